/** The refusal of a request for the root service at a server that does not run it. */
import { ObError } from '../base/errors.ts';
import { type NodeId, sysTenantId } from '../base/scalars.ts';
import type { LeaderCalls } from '../rpc/leader-calls.ts';

/** It names the known leader, unless that is this server, whose root service is still starting. */
export function notRootLeader(self: NodeId, leaders: Pick<LeaderCalls, 'leaderOf'>): ObError {
  const leader = leaders.leaderOf(sysTenantId);
  const node = leader === self ? null : leader;
  return new ObError('OBS_CLUSTER_NOT_LEADER', { what: 'the root service', self, node });
}
