/**
 * A writer and a strong reader at every server. They reach the engine the way a MySQL session does: lookup,
 * admission, statement.
 */
import type { Cell } from '../../../src/base/cell.ts';
import { must } from '../../../src/base/assert.ts';
import { isObError, ObError } from '../../../src/base/errors.ts';
import type { StatementResult } from '../../../src/tenant/engine.ts';
import type { SimRandom } from '../../support/sim/random.ts';
import type { History } from './history.ts';
import type { Scheduler } from './scheduler.ts';
import { type Server, type Serving, tenant } from './server.ts';

export const createTable = 'CREATE TABLE list (position INTEGER PRIMARY KEY, id INTEGER NOT NULL)';

/** Throws what a client would be told. */
export function executeAt(
  { process, sql: directory }: Serving,
  tenant: string,
  sql: string,
  ...parameters: Cell[]
) {
  const run = async (): Promise<StatementResult> => {
    const access = directory.find(tenant);
    if (access === undefined) throw new ObError('OBS_SERVER_TENANT_CLOSED', { tenant });
    directory.noteVisit?.(tenant);
    const session = access.engine.openSession();
    try {
      await access.admit();
      return await session.execute({ sql, parameters, rowsMax: 1_000_000 });
    } finally {
      void session.close();
    }
  };
  return process.serve(run(), () => new ObError('OBS_API_OUTCOME_UNKNOWN', { verb: 'a statement' }));
}

/** Resolves with whether the write was acknowledged. */
export async function write(server: Server, history: History): Promise<boolean> {
  const { serving, site } = server;
  if (serving === null) return false;
  const call = history.call(site.name);
  const id = history.nextId();
  try {
    const result = await executeAt(serving, tenant, 'INSERT INTO list (id) VALUES (?)', id);
    const userTenant = must(serving.parts.registry.find(tenant), 'the tenant that committed');
    const position = Number(result.kind === 'done' && result.lastInsertRowid);
    const commit = {
      id,
      position,
      site: site.name,
      epoch: server.openedEpoch,
      lsn: userTenant.log.state().end.lsn,
    };
    history.committed(call, commit, server.name);
    return true;
  } catch (error) {
    if (!isObError(error)) throw error;
    if (['OBS_TENANT_READ_ONLY', 'OBS_TENANT_NOT_LEADER'].includes(error.code)) history.refused(id);
    return false;
  }
}

/** Resolves with the list, or with null if the read was refused. */
export async function read(server: Server, history: History): Promise<number[] | null> {
  const { serving, site } = server;
  if (serving === null) return null;
  const call = history.call(site.name);
  const epoch = server.isWritable ? server.openedEpoch : null;
  let ids: number[] = [];
  try {
    const result = await executeAt(serving, tenant, 'SELECT group_concat(id ORDER BY position) FROM list');
    ids = JSON.parse(`[${String((result.kind === 'rows' && result.rows[0]?.[0]) ?? '')}]`);
  } catch (error) {
    if (!isObError(error)) throw error;
    // A missing table is an answer too: the database as it was before the first write.
    if (error.code !== 'OBS_SQL_NO_SUCH_TABLE') return null;
  }
  history.read(call, ids, server.name, epoch);
  return ids;
}

/** They run until the simulation ends. */
export function startClients(
  server: Server,
  history: History,
  scheduler: Scheduler,
  random: SimRandom,
): void {
  const repeat = async (operation: typeof read | typeof write, pauseMsMax: number, pauses: SimRandom) => {
    for (;;) {
      // The first moments after a start matter most.
      while (server.serving === null) await scheduler.sleep(20);
      await operation(server, history);
      await scheduler.sleep(pauses.between(1, pauseMsMax));
    }
  };
  repeat(write, 800, random.fork()).catch((error: unknown) => scheduler.fail(error));
  repeat(read, 600, random.fork()).catch((error: unknown) => scheduler.fail(error));
}
