/**
 * Runs an operator's script on one tenant, as its root user. A named migration commits in one transaction
 * with its row in the hidden table `__obs_migration`, so it is applied exactly once, also across a failover,
 * a restore or a rewind.
 */
import { hash } from 'node:crypto';
import type { ScriptOutcome, ScriptRequest } from '../../api/data-operations.ts';
import type { Cell } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { firstToken } from '../../base/sqlite-script.ts';
import { toLocal } from '../../builtins/values/time-zones.ts';
import { shownRows } from '../../mysql/result-set.ts';
import type { TenantAccess } from '../directory.ts';
import { firstRow, withInternalSession } from '../internal-session.ts';
import { scriptResultBytesMax } from '../limits.ts';
import { Session } from '../session.ts';
import type { SessionHost } from '../session-host.ts';
import { tableShapesOf } from '../table-shapes.ts';
import { rootUser } from '../users.ts';
import { inEnclosingTransaction } from './enclosing-transaction.ts';

export async function runScript(
  host: SessionHost,
  tenant: TenantAccess,
  { sql, migration }: ScriptRequest,
): Promise<ScriptOutcome> {
  if (migration === null) return runStatements(host, tenant, sql);
  // An editor or a checkout may change the line ends.
  const digest = hash('sha256', sql.replaceAll('\r\n', '\n').trim());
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
  return tableShapesOf(tenant.engine).change(() =>
    inEnclosingTransaction(tenant.engine, async engine => {
      const [applied] = await withInternalSession(engine, {}, async session => {
        await firstRow(
          session,
          'CREATE TABLE IF NOT EXISTS __obs_migration (name TEXT PRIMARY KEY, digest TEXT) WITHOUT ROWID',
        );
        const found = await firstRow(session, 'SELECT digest FROM __obs_migration WHERE name = ?', migration);
        await firstRow(session, 'INSERT OR IGNORE INTO __obs_migration VALUES (?, ?)', migration, digest);
        return found;
      });
      if (applied === undefined) return runStatements(enclosedHost, { ...tenant, engine }, sql);
      if (applied !== digest) throw new ObError('OBS_MIGRATION_CHANGED', { migration, tenant: tenant.name });
      return { wasApplied: true, changes: 0, results: [] };
    }),
  );
}

async function runStatements(host: SessionHost, tenant: TenantAccess, sql: string): Promise<ScriptOutcome> {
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
    await session.connectTo(tenant.name);
    const results: ScriptOutcome['results'][number][] = [];
    let [changes, bytes] = [0, 0];
    for (const text of await session.translator.split({ text: sql, textIsBytes: false })) {
      if (firstToken(text) === undefined && !text.includes('/*!')) continue;
      const answer = await session.run({ text, textIsBytes: false }, []);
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
    return { wasApplied: false, changes, results };
  } finally {
    await session.close();
  }
}

function jsonCell(cell: Cell): string | number | null {
  if (cell instanceof Uint8Array) return `x'${Buffer.from(cell).toString('hex')}'`;
  return cell === null || (typeof cell === 'number' && Number.isFinite(cell)) ? cell : String(cell);
}
