/** The role manager's store in the sys tenant. The role row and the journal are updated atomically. */
import { ObError } from '../base/errors.ts';
import { roleHistoryMax, roleJournalsMax } from '../base/limits.ts';
import type { TenantId } from '../base/scalars.ts';
import type { RoleStore } from '../role/ports.ts';
import type { RoleRow } from '../role/row.ts';
import type { JournalEntry, StepId } from '../role/steps.ts';
import type { RowChange } from '../role/transition.ts';
import { groupsVersion } from './sys-schema.ts';
import type { Statements, SysRow, SysSession } from './sys-session.ts';

const latestOperations =
  'SELECT operation_id FROM __obs_role_journal WHERE tenant_id = ? GROUP BY operation_id ORDER BY max(begun) DESC LIMIT ?';

export class SysRoleStore implements RoleStore {
  readonly #session: SysSession;
  readonly #id: TenantId;
  readonly #onStep: (step: StepId) => void;

  constructor(session: SysSession, id: TenantId, onStep: (step: StepId) => void) {
    this.#session = session;
    this.#id = id;
    this.#onStep = onStep;
  }

  async load(): Promise<RoleRow> {
    return roleRow(await this.#session.rowsOf('__obs_role', this.#id), this.#id);
  }

  async compareAndSet(
    expected: RoleRow,
    next: RoleRow,
    journal: readonly JournalEntry[],
  ): Promise<{ stored: boolean; row: RoleRow }> {
    const outcome = await this.#session.transaction(async statements => {
      if (!(await storeRole(statements, this.#id, { expected, next, journal }))) {
        const rows = await statements.query('SELECT row FROM __obs_role WHERE tenant_id = ?', this.#id);
        return { stored: false, row: roleRow(rows, this.#id) };
      }
      return { stored: true, row: next };
    });
    if (outcome.stored && next.step !== null && next.step !== expected.step) this.#onStep(next.step);
    return outcome;
  }

  writeJournal(entries: readonly JournalEntry[]): Promise<void> {
    return this.#session.transaction(statements => writeEntries(statements, this.#id, entries));
  }

  async readJournal(operationId: string): Promise<readonly JournalEntry[]> {
    const rows = await this.#session.query(
      'SELECT entry FROM __obs_role_journal WHERE tenant_id = ? AND operation_id = ? ORDER BY begun',
      this.#id,
      operationId,
    );
    return rows.map(row => JSON.parse(String(row['entry'])) as JournalEntry);
  }

  async latestJournals(): Promise<readonly JournalEntry[]> {
    const rows = await this.#session.query(
      `SELECT entry FROM __obs_role_journal WHERE tenant_id = ? AND operation_id IN (${latestOperations}) ORDER BY begun`,
      this.#id,
      this.#id,
      roleHistoryMax,
    );
    return rows.map(row => JSON.parse(String(row['entry'])) as JournalEntry);
  }
}

/** The compare-and-set of one row, inside a transaction. */
export async function storeRole(
  statements: Statements,
  id: TenantId,
  { expected, next, journal }: RowChange,
): Promise<boolean> {
  const changed = await statements.run(
    `UPDATE __obs_role SET revision = ?, role = ?, switchover_status = ?, epoch = ?, step = ?, row = ?
     WHERE tenant_id = ? AND revision = ? AND role = ? AND switchover_status = ? AND epoch = ? AND step IS ?`,
    next.revision,
    next.role,
    next.switchoverStatus,
    next.epoch,
    next.step,
    JSON.stringify(next),
    id,
    expected.revision,
    expected.role,
    expected.switchoverStatus,
    expected.epoch,
    expected.step,
  );
  if (changed === 0) return false;
  await writeEntries(statements, id, journal, expected.operation?.id);
  if (next.group !== undefined && expected.group === undefined) await markGroups(statements);
  if (next.group === undefined && expected.group !== undefined) await unmarkGroups(statements);
  return true;
}

/** Replaces rows that this transaction has read. Their groups must be unchanged. */
export async function replaceRoles({ run }: Statements, rows: ReadonlyMap<TenantId, RoleRow>): Promise<void> {
  if (rows.size === 0) return;
  await run(
    `UPDATE __obs_role SET revision = value ->> '$[1].revision', role = value ->> '$[1].role',
       switchover_status = value ->> '$[1].switchoverStatus', epoch = value ->> '$[1].epoch',
       step = value ->> '$[1].step', row = value ->> 1
     FROM json_each(?) WHERE tenant_id = value ->> 0`,
    JSON.stringify([...rows]),
  );
}

/** Call in the transaction that stores a member's row. */
export async function markGroups({ run }: Statements): Promise<void> {
  await run('INSERT INTO __obs_version SELECT ? EXCEPT SELECT version FROM __obs_version', groupsVersion);
}

/** Lets earlier releases in again, once the last member has gone. */
export async function unmarkGroups({ query, run }: Statements): Promise<void> {
  if ((await query('SELECT 1 FROM __obs_version WHERE version = ?', groupsVersion)).length === 0) return;
  const members = await query("SELECT 1 FROM __obs_role WHERE row ->> '$.group.name' IS NOT NULL LIMIT 1");
  if (members.length === 0) await run('DELETE FROM __obs_version WHERE version = ?', groupsVersion);
}

/**
 * The key is (operation, site, step). A repeat overwrites its entry in place. The oldest operations are
 * deleted, unless all entries belong to the `running` one.
 */
async function writeEntries(
  { run }: Statements,
  id: TenantId,
  entries: readonly JournalEntry[],
  running?: string,
): Promise<void> {
  if (entries.length === 0) return;
  await run(
    `INSERT INTO __obs_role_journal (tenant_id, operation_id, site, step, begun, entry)
     SELECT ?, value ->> 'operationId', value ->> 'site', value ->> 'step',
       (SELECT coalesce(max(begun), 0) + 1 FROM __obs_role_journal WHERE tenant_id = ?) + key, value
     FROM json_each(?) WHERE true ORDER BY key
     ON CONFLICT (tenant_id, operation_id, site, step) DO UPDATE SET entry = excluded.entry`,
    id,
    id,
    JSON.stringify(entries),
  );
  if (entries.every(({ operationId }) => operationId === running)) return;
  await run(
    `DELETE FROM __obs_role_journal WHERE tenant_id = ? AND operation_id NOT IN (${latestOperations})`,
    id,
    id,
    roleJournalsMax,
  );
}

function roleRow([row]: readonly SysRow[], id: TenantId): RoleRow {
  if (row === undefined) throw new ObError('OBS_SERVER_TENANT_NO_ROLE', { tenant: id });
  return JSON.parse(String(row['row'])) as RoleRow;
}
