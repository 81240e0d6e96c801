/**
 * Brings the closed SCNs of all followers on this server up to date, with one request to each server that leads some. It runs
 * before the metrics are collected, so that the SCNs of idle followers follow the clock as their leaders' do.
 */
import { z } from 'zod';
import { isSurvivable } from '../base/errors.ts';
import { lsn, type NodeId, scn, tenantId } from '../base/scalars.ts';
import type { ReplicaHost } from './host.ts';
import { followerScnsWaitMs } from './limits.ts';
import type { TenantRegistry } from './tenant-registry.ts';

/** Name of the request between nodes. An earlier release rejects it, and has keep-alive entries. */
export const closedEndsOp = 'replica.closed-ends';

const whole = z.int().min(0);
const closedEnds = z.array(
  z.tuple([z.int().min(1).transform(tenantId), whole.transform(lsn), whole.transform(scn)]),
);

/** Rows of tenant id, committed end and closed SCN, for the tenants that this server leads. */
export const serveClosedEnds = ({
  userTenants,
}: Pick<TenantRegistry, 'userTenants'>): z.output<typeof closedEnds> =>
  userTenants.flatMap(({ record, replica }) => {
    if (replica.leadership === null) return [];
    const { end } = replica.scns;
    return [[record.id, end.lsn, end.scn]];
  });

export async function refreshFollowerScns(
  { cluster, self }: Pick<ReplicaHost, 'cluster' | 'self'>,
  { userTenants }: Pick<TenantRegistry, 'userTenants'>,
): Promise<void> {
  if (cluster === null) return;
  const replicas = new Map(userTenants.map(({ record, replica }) => [record.id, replica]));
  const leaders = new Set(userTenants.flatMap(({ log }) => log.state().leader ?? []));
  leaders.delete(self);
  const ask = async (leader: NodeId): Promise<void> => {
    try {
      const reply = await cluster.links.request(leader, closedEndsOp, {}, { timeoutMs: followerScnsWaitMs });
      for (const [id, lsn, scn] of closedEnds.safeParse(reply).data ?? [])
        replicas.get(id)?.scns.told({ lsn, scn });
    } catch (error) {
      if (!isSurvivable(error)) throw error;
    }
  };
  await Promise.all([...leaders].map(ask));
}
