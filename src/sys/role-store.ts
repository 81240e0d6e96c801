/** The role manager's store in the sys tenant. The role row and the journal are updated atomically. */
import { ObError } from '../base/errors.ts';
import { roleHistoryMax, roleJournalsMax } from '../base/limits.ts';
import { type TenantId, tenantId } from '../base/scalars.ts';
import type { RoleStore } from '../role/ports.ts';
import type { RoleRow } from '../role/row.ts';
import type { JournalEntry, StepId } from '../role/steps.ts';
import type { RowChange } from '../role/transition.ts';
import { concernsCopies, sealRefusal } from './seal-holder.ts';
import type { Draft } from './sys-plan.ts';
import { groupsVersion } from './sys-schema.ts';
import type { SysRow, SysSession } from './sys-session.ts';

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
    const [stored] = await this.#session.rowsOf('__obs_role', this.#id);
    if (stored === undefined) throw new ObError('OBS_SERVER_TENANT_NO_ROLE', { tenant: this.#id });
    return parseRow(stored);
  }

  async compareAndSet(
    expected: RoleRow,
    next: RoleRow,
    journal: readonly JournalEntry[],
  ): Promise<{ stored: boolean; row: RoleRow }> {
    const row = await this.#session.batched(storeRoles, { id: this.#id, expected, next, journal }, this.#id);
    if (row === undefined) throw new ObError('OBS_SERVER_TENANT_NO_ROLE', { tenant: this.#id });
    if (row instanceof ObError) throw row;
    if (row !== 'stored') return { stored: false, row };
    if (next.step !== null && next.step !== expected.step) this.#onStep(next.step);
    return { stored: true, row: next };
  }

  writeJournal(entries: readonly JournalEntry[]): Promise<void> {
    return this.#session.batched(writeJournals, { id: this.#id, journal: entries }, this.#id);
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

interface JournalWrite {
  readonly id: TenantId;
  readonly journal: readonly JournalEntry[];
  readonly expected?: RoleRow;
}

export type RoleWrite = JournalWrite & RowChange;

const comparedFields = ['revision', 'role', 'switchoverStatus', 'epoch', 'step'] as const;

/**
 * Compares and sets rows in order. The result of a write that fails is its refusal, or else the row that it
 * found, if any.
 */
export async function storeRoles(
  draft: Draft,
  writes: readonly RoleWrite[],
): Promise<('stored' | ObError | RoleRow | undefined)[]> {
  const found = await draft.query(
    'SELECT tenant_id, row FROM __obs_role WHERE tenant_id IN (SELECT value FROM json_each(?))',
    JSON.stringify(writes.map(({ id }) => id)),
  );
  const before = new Map(found.map(each => [Number(each['tenant_id']), parseRow(each)]));
  const copies = await copiesOf(draft, writes.filter(concernsCopies));
  const after = new Map<TenantId, RoleRow>();
  const results = writes.map(({ id, expected, next }) => {
    const row = after.get(id) ?? before.get(id);
    if (comparedFields.some(field => row?.[field] !== expected[field])) return row;
    const others = copies.flatMap(([copy, its]) => (copy === id ? [] : (after.get(copy) ?? its)));
    const refusal = sealRefusal({ expected, next }, others);
    if (refusal !== null) return refusal;
    after.set(id, next);
    return 'stored';
  });
  const stored = writes.filter((_, index) => results[index] === 'stored');
  replaceRoles(draft, after);
  writeJournals(draft, stored);
  if (stored.some(({ expected, next }) => next.group && !expected.group)) markGroups(draft);
  if (stored.some(({ expected, next }) => expected.group && !next.group)) unmarkGroups(draft);
  return results;
}

/** The rows of all copies of these tenants at this site. */
async function copiesOf(draft: Draft, writes: readonly RoleWrite[]): Promise<[TenantId, RoleRow][]> {
  if (writes.length === 0) return [];
  const found = await draft.query(
    `SELECT tenant_id, row FROM __obs_tenant JOIN __obs_role ON tenant_id = id
     WHERE incarnation IN (SELECT value FROM json_each(?))`,
    JSON.stringify(writes.map(({ next }) => next.incarnation)),
  );
  return found.map(each => [tenantId(Number(each['tenant_id'])), parseRow(each)]);
}

/** Replaces rows that this plan has read. The caller marks any change of their groups. */
export function replaceRoles({ write }: Draft, rows: ReadonlyMap<TenantId, RoleRow>): void {
  if (rows.size === 0) return;
  write(
    `UPDATE __obs_role SET revision = value ->> '$[1].revision', role = value ->> '$[1].role',
       switchover_status = value ->> '$[1].switchoverStatus', epoch = value ->> '$[1].epoch',
       step = value ->> '$[1].step', row = value ->> 1
     FROM json_each(?) WHERE tenant_id = value ->> 0`,
    JSON.stringify([...rows]),
  );
}

/** Call in the plan that stores a member's row. */
export function markGroups({ write }: Draft): void {
  write('INSERT INTO __obs_version SELECT ? EXCEPT SELECT version FROM __obs_version', groupsVersion);
}

/** Removes the marker of groups, once the last member has gone. */
export function unmarkGroups({ write }: Draft): void {
  // CASE avoids the scan of all roles at a site without groups.
  write(
    `DELETE FROM __obs_version WHERE CASE WHEN version = ?
     THEN NOT EXISTS (SELECT 1 FROM __obs_role WHERE row ->> '$.group.name' IS NOT NULL) END`,
    groupsVersion,
  );
}

/**
 * The key is (operation, site, step). A repeat overwrites its entry in place. The oldest operations are
 * deleted, unless all entries belong to the one that is running.
 */
function writeJournals({ write }: Draft, writes: readonly JournalWrite[]): undefined[] {
  const entries = writes.flatMap(({ id, journal }) => journal.map(entry => [id, entry]));
  if (entries.length > 0)
    write(
      `INSERT INTO __obs_role_journal (tenant_id, operation_id, site, step, begun, entry)
       SELECT value ->> 0, value ->> '$[1].operationId', value ->> '$[1].site', value ->> '$[1].step',
         (SELECT coalesce(max(begun), 0) + 1 FROM __obs_role_journal WHERE tenant_id = value ->> 0) + key,
         value ->> 1
       FROM json_each(?) WHERE true ORDER BY key
       ON CONFLICT (tenant_id, operation_id, site, step) DO UPDATE SET entry = excluded.entry`,
      JSON.stringify(entries),
    );
  const grown = writes.filter(({ journal, expected }) =>
    journal.some(({ operationId }) => operationId !== expected?.operation?.id),
  );
  if (grown.length > 0)
    write(
      `DELETE FROM __obs_role_journal WHERE (tenant_id, operation_id) IN (
         SELECT tenant_id, operation_id FROM (
           SELECT tenant_id, operation_id,
             row_number() OVER (PARTITION BY tenant_id ORDER BY max(begun) DESC) AS age
           FROM __obs_role_journal WHERE tenant_id IN (SELECT value FROM json_each(?)) GROUP BY 1, 2
         ) WHERE age > ?)`,
      JSON.stringify(grown.map(({ id }) => id)),
      roleJournalsMax,
    );
  return [];
}

const parseRow = (stored: SysRow): RoleRow => JSON.parse(String(stored['row'])) as RoleRow;
