/**
 * Runs an operator's script on one tenant, as its root user. A named migration commits in one transaction
 * with its row in the hidden table `__obs_migration`, so it is applied exactly once, also across a failover,
 * a restore or a rewind.
 */
import { setImmediate } from 'node:timers/promises';
import type { ScriptOutcome, ScriptRequest } from '../../api/data-operations.ts';
import type { Cell } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { toLocal } from '../../builtins/values/time-zones.ts';
import { shownRows } from '../../mysql/result-set.ts';
import type { TenantAccess } from '../directory.ts';
import { scriptPartLength, scriptResultBytesMax, statementsPerTurn } from '../limits.ts';
import { misreadValue } from '../native/client-escapes.ts';
import { readLocalZone, takeZoneOfServer, usesLocalTime } from '../native/local-zone.ts';
import { dialectVariable } from '../native/tenant-dialect.ts';
import { Session, type StatementAnswer } from '../session.ts';
import type { SessionHost } from '../session-host.ts';
import { TableLock } from '../table-lock.ts';
import { tableShapesOf } from '../table-shapes.ts';
import { rootUser } from '../users.ts';
import { refuseCascadingDrop } from './cascading-drop.ts';
import { EnclosingTransaction } from './enclosing-transaction.ts';
import { hasApplied, recordMigration } from './migration-record.ts';
import { MigrationStatements } from './migration-statements.ts';
import { MigrationText } from './migration-text.ts';
import { mayChangeMode, ScriptReader, type TextCheck } from './script-reader.ts';

const alreadyApplied: ScriptOutcome = { wasApplied: true, changes: 0, results: [] };

export async function runScript(
  host: SessionHost,
  tenant: TenantAccess,
  request: ScriptRequest,
): Promise<ScriptOutcome> {
  const { sql, migration, action = 'run' } = request;
  if (migration === null) return runStatements(host, tenant, request);
  const recorded = action === 'mark' && sql.trim() === '' ? null : sql;
  // A standby gets the migration from its primary.
  const isStandby = !tenant.writable() && tenant.info().role === 'STANDBY';
  if (isStandby && (await hasApplied(tenant, migration, recorded))) return alreadyApplied;
  // The migration's session would store the zone beside its statements, in the one transaction that they
  // share.
  const local = await readLocalZone(tenant.engine);
  if (local.isNeeded || (local.zone === undefined && usesLocalTime(sql))) await takeZoneOfServer(tenant);
  const refuse = (): never => {
    throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'administration statements in a migration' });
  };
  // A rollback could not undo them.
  const enclosedHost: SessionHost = {
    ...host,
    operationsFor: refuse,
    sessions: () => [],
    connection: refuse,
  };
  const ending = action === 'try' ? 'rollback' : 'commit';
  const migrate = (): Promise<ScriptOutcome> =>
    EnclosingTransaction.around(tenant.engine, ending, async (engine, transaction) => {
      const enclosed = { ...tenant, engine };
      if (await hasApplied(enclosed, migration, recorded)) return alreadyApplied;
      await recordMigration(engine, migration, recorded);
      if (action === 'mark') return { wasApplied: false, changes: 0, results: [] };
      return runStatements(enclosedHost, enclosed, request, new MigrationStatements(transaction));
    });
  const tables = new TableLock(tenant, host.clock);
  return tables.pass(host.limits.lockWaitMs, () => tableShapesOf(tenant.engine).change(migrate));
}

async function runStatements(
  host: SessionHost,
  tenant: TenantAccess,
  { sql, dialect }: ScriptRequest,
  migration?: MigrationStatements,
): Promise<ScriptOutcome> {
  const session = new Session(host, {
    tenant,
    user: rootUser,
    host: 'localhost',
    privileges: new Set(['ALL']),
    connectionId: 0,
    clientName: 'obstandby',
  });
  try {
    await session.useTenantDefaults();
    await session.useSchema(tenant.name);
    if (dialect !== undefined)
      await session.parts.assign({ scope: 'session', name: dialectVariable, value: dialect });
    if (migration !== undefined) await checkAhead(sql, session);
    const results: ScriptOutcome['results'][number][] = [];
    let [changes, bytes] = [0, 0];
    for await (const text of statementsOf(sql, session, migration && new MigrationText())) {
      const answer = await (migration?.run(session, text) ?? runOutsideMigration(session, text));
      if (answer.kind === 'ok') {
        changes += answer.changes;
        continue;
      }
      answer.rest?.close();
      const { timeZone } = session.settings;
      const localTime = timeZone === undefined ? undefined : (utc: string) => toLocal(utc, timeZone);
      const rows = shownRows(answer, localTime).map(row => row.map(jsonCell));
      bytes += JSON.stringify(rows).length;
      if (answer.rest !== undefined || bytes > scriptResultBytesMax) {
        const nextStep = 'Select fewer rows, or run the query on one tenant at a time.';
        throw new ObError('OBS_SQL_RESULT_TOO_LARGE', { max: scriptResultBytesMax, unit: 'bytes', nextStep });
      }
      results.push({ columns: answer.columns.map(({ name }) => name), rows });
    }
    if (session.inTransaction) throw new ObError('OBS_SCRIPT_UNFINISHED');
    migration?.finish();
    return { wasApplied: false, changes, results };
  } finally {
    await session.close();
  }
}

async function runOutsideMigration(session: Session, text: string): Promise<StatementAnswer> {
  const run = (sql: string): Promise<StatementAnswer> => session.run({ text: sql, textIsBytes: false }, []);
  if (session.settings.dialect === 'sqlite')
    await refuseCascadingDrop(text, sql =>
      run(sql).then(answer => (answer.kind === 'ok' ? [] : answer.rows)),
    );
  return run(text);
}

/**
 * Reads a migration before any of it runs. How the text after a change of the mode is read shows only when
 * that change has run, so the run checks the text again. Its transaction is then rolled back.
 */
async function checkAhead(sql: string, session: Session): Promise<void> {
  for await (const text of statementsOf(sql, session, new MigrationText())) if (mayChangeMode(text)) return;
}

/** It pauses for other work, because reading and statements such as SET use only the main thread. */
async function* statementsOf(
  sql: string,
  session: Session,
  check: TextCheck | undefined,
): AsyncGenerator<string> {
  // A caller of the API may have escaped values by MySQL's rules, which shows only in the whole text.
  const what =
    session.settings.dialect === 'sqlite' ? misreadValue(sql, session.owner.clientName) : undefined;
  if (what !== undefined) throw new ObError('OBS_SQL_NOT_SUPPORTED', { what });
  const reader = new ScriptReader(() => session.settings, check);
  let count = 0;
  for (let at = 0; at < sql.length; at += scriptPartLength) {
    if (at > 0) await setImmediate();
    for (const statement of reader.read(sql.slice(at, at + scriptPartLength))) {
      yield statement;
      if (++count % statementsPerTurn === 0) await setImmediate();
    }
  }
  yield* reader.end();
}

function jsonCell(cell: Cell): string | number | null {
  if (cell instanceof Uint8Array) return `x'${Buffer.from(cell).toString('hex')}'`;
  return cell === null || (typeof cell === 'number' && Number.isFinite(cell)) ? cell : String(cell);
}
