/** The root service's part in `cluster recover`: it forgets the lost members, and never admits them again. */
import { ObError } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import type { Statements, SysSession } from '../../sys/sys-session.ts';

const nodeTables = ['__obs_server', '__obs_arbitration', '__obs_arbiter_replaced'];
const placementTables = ['__obs_ls', '__obs_replica', '__obs_job', '__obs_arb_task'];

/**
 * Deletes the rows of the old cluster, unless they know the survivor's new id. The root service then creates
 * the first rows from the local replicas. Closes the session.
 */
export async function forgetLostServers(session: SysSession, self: NodeId): Promise<void> {
  try {
    await session.transaction(async ({ query, run }) => {
      if ((await query('SELECT 1 FROM __obs_server WHERE node_id = ?', self)).length > 0) return;
      await run('CREATE TABLE IF NOT EXISTS __obs_lost_node (node_id TEXT PRIMARY KEY) WITHOUT ROWID');
      for (const table of nodeTables)
        await run(`INSERT OR IGNORE INTO __obs_lost_node SELECT node_id FROM ${table}`);
      for (const table of [...nodeTables, ...placementTables]) await run(`DELETE FROM ${table}`);
    });
  } finally {
    await session.close();
  }
}

/** Throws OBS_CLUSTER_SERVER_NOT_EMPTY for a server or an arbiter that a recovery gave up. */
export async function mustNotBeLost(
  query: Statements['query'],
  node: NodeId,
  address: string,
): Promise<void> {
  if ((await query("SELECT 1 FROM sqlite_schema WHERE name = '__obs_lost_node'")).length === 0) return;
  if ((await query('SELECT 1 FROM __obs_lost_node WHERE node_id = ?', node)).length === 0) return;
  const what = 'data from before the recovery of this cluster';
  throw new ObError('OBS_CLUSTER_SERVER_NOT_EMPTY', { address, what });
}
