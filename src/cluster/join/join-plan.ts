/**
 * The bootstrap messages, and the state that each server stores during a bootstrap. These schemas validate
 * everything received from the network. A plan is created once, and its id becomes the cluster id.
 */
import { z } from 'zod';
import type { NodeId } from '../../base/scalars.ts';
import { nodeShape } from '../../rpc/node-body.ts';
import { type ClusterServer, clusterServerSchema } from '../cluster-file.ts';
import { sysReplicasMax } from '../limits.ts';

export const joinPlanSchema = z.object({
  planId: z.uuid(),
  servers: z.array(clusterServerSchema).min(1).max(256),
  sysNodes: z.array(nodeShape).min(1),
  /** The key of the sys tenant's credentials, encrypted with the cluster secret. */
  sealedKey: z.base64().max(512),
});

export type JoinPlan = Readonly<z.output<typeof joinPlanSchema>>;

/** `prepared`: this server awaits the decision. `committing`: it has decided, and is notifying the others. */
export const joinStateSchema = z.object({
  plan: joinPlanSchema,
  phase: z.enum(['prepared', 'committing']),
});

export type JoinState = Readonly<z.output<typeof joinStateSchema>>;

export const serverDescriptionSchema = clusterServerSchema.extend({
  clusterName: z.string().max(64),
  version: z.string().max(64),
  leaseMs: z.number(),
  /** The cluster that the server belongs to, if any. */
  clusterId: z.uuid().nullable(),
  /** A description of the data that the server already holds, or null. */
  contents: z.string().max(256).nullable(),
  join: joinStateSchema.nullable(),
});

export type ServerDescription = Readonly<z.output<typeof serverDescriptionSchema>>;

export const sameAddresses = (one: readonly string[], other: readonly string[]): boolean =>
  [...one].sort().join() === [...other].sort().join();

export const addressesOf = (plan: JoinPlan): string[] => plan.servers.map(({ address }) => address);

/**
 * Places the sys tenant's full replicas: one in each zone, then second ones, in the order of the list. With
 * more than two servers their number is odd, so that each replica adds to the fault tolerance.
 */
export function chooseSysNodes(servers: readonly ClusterServer[]): readonly NodeId[] {
  const zones = new Set(servers.map(({ zone }) => zone)).size;
  const wanted = Math.min(servers.length, sysReplicasMax, Math.max(zones, 3));
  const count = wanted > 2 && wanted % 2 === 0 ? wanted - 1 : wanted;
  const taken = new Map<string, number>();
  const rank = new Map<NodeId, number>();
  for (const { nodeId: server, zone } of servers) {
    const before = taken.get(zone) ?? 0;
    taken.set(zone, before + 1);
    rank.set(server, before);
  }
  return [...rank]
    .sort(([, one], [, other]) => one - other)
    .slice(0, count)
    .map(([server]) => server);
}
