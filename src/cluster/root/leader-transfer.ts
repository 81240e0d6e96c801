/**
 * Transfers leadership to a chosen server. A transfer is a single unacknowledged message, and is rejected if
 * the target has not caught up. It is therefore retried until the target leads, for as long as the caller
 * waits.
 *
 * Must never report success before the target itself reports that it leads.
 */
import { isObError, ObError } from '../../base/errors.ts';
import { rootCallMs } from '../../base/limits.ts';
import { monoMs, type NodeId, type TenantId } from '../../base/scalars.ts';
import { toLeader, toServer } from '../../rpc/call-table.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import { clusterCalls } from '../calls.ts';
import { leaderTransferMs, leaderTransferPauseMs } from '../limits.ts';
import type { ServerEntry } from '../topology.ts';
import type { RootContext } from './root-context.ts';

/** Resolves when that server leads. Throws OBS_LOCALITY_LEADER_NOT_MOVED on timeout, or a permanent error. */
export async function transferLeader(
  context: RootContext,
  tenant: Pick<StoredTenant, 'id' | 'name'>,
  { nodeId, address }: Pick<ServerEntry, 'nodeId' | 'address'>,
): Promise<void> {
  let why = '';
  let askAt = context.now;
  // The last attempt leaves time for an election after a lost transfer, so the error can name the leader.
  const lastAskAt = askAt + leaderTransferMs - rootCallMs;
  const isThere = await context.until(leaderTransferMs, async () => {
    if (context.now >= askAt && context.now <= lastAskAt) {
      why = (await ask(context, tenant, nodeId)) ?? 'the transfer was requested, but it was not elected';
      askAt = monoMs(context.now + leaderTransferPauseMs);
    }
    return leads(context, nodeId, tenant.id);
  });
  if (isThere) return;
  const leader = (await leaderNow(context, tenant.id)) ?? 'nobody';
  throw new ObError('OBS_LOCALITY_LEADER_NOT_MOVED', { address, tenant: tenant.name, leader, why });
}

/** Requests a transfer from the current leader. Returns its temporary reason for refusing, or null. */
async function ask(
  { options }: RootContext,
  { id, name }: Pick<StoredTenant, 'id' | 'name'>,
  to: NodeId,
): Promise<string | null> {
  // A leader transfers or refuses within one lease.
  const limits = { timeoutMs: options.leaseMs + rootCallMs };
  try {
    await clusterCalls.ask(
      toLeader(options.leaders, id, name),
      'stream.transfer',
      { tenantId: id, to },
      limits,
    );
    return null;
  } catch (error) {
    if (!isObError(error)) throw error;
    const isPassing = error.kind === 'unavailable' || error.kind === 'not-leader' || error.kind === 'unknown';
    if (!isPassing) throw error;
    return error.message;
  }
}

/** The address of the server that says that it leads. */
async function leaderNow(context: RootContext, tenant: TenantId): Promise<string | null> {
  const { rootState } = context;
  for (const { node } of rootState.replicasOf(tenant))
    if (rootState.isAlive(node) && (await leads(context, node, tenant)))
      return rootState.server(node)?.address ?? node;
  return null;
}

async function leads({ options }: RootContext, node: NodeId, tenantId: TenantId): Promise<boolean> {
  try {
    const look = await clusterCalls.ask(toServer(options.calls, node), 'replica.look', { tenantId });
    return look?.leads ?? false;
  } catch (error) {
    if (isObError(error)) return false;
    throw error;
  }
}
