/** Serves the calls that other servers make to this server's replicas, and to its tables of `sys`. */
import { sysTenantId, type TenantId } from '../base/scalars.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';
import type { NodeLinks } from '../rpc/node-links.ts';
import { runSysCall, sysCalls } from '../sys/calls.ts';
import { serveSysRead } from '../sys/remote-engine.ts';
import { replicaCalls } from './calls.ts';
import { serveClosedEnds } from './follower/follower-scns.ts';
import { serveGuide } from './follower/leader-poll.ts';
import type { TenantHost } from './host.ts';
import type { ReplicaSet } from './lifecycle/replica-set.ts';
import type { TenantRegistry } from './lifecycle/tenant-registry.ts';
import { copyStreamOp, serveCopy } from './storage/rebuild.ts';
import type { TenantReplica } from './tenant-replica.ts';
import type { Verifier } from './verify/verifier.ts';

interface Parts {
  readonly host: TenantHost;
  readonly calls: NodeCalls;
  /** Null on a standalone server. */
  readonly links: NodeLinks | null;
  readonly registry: TenantRegistry;
  readonly replicas: ReplicaSet;
  readonly verifier: Verifier;
  /** Throws OBS_CLUSTER_NOT_LEADER for the sys tenant. */
  readonly notLeading: () => never;
}

/** Call the returned function before the replicas close. */
export function serveReplicaCalls({
  host,
  calls,
  links,
  registry,
  replicas,
  verifier,
  notLeading,
}: Parts): () => void {
  const find = (id: TenantId): TenantReplica | undefined =>
    id === sysTenantId ? replicas.sys?.replica : registry.replica(id)?.userTenant?.replica;
  // These handlers stay until the links close, because the new leaders of a stopping server's tenants need
  // its sys tenant.
  sysCalls.serve(calls, {
    'sys.store': ({ method, parameters }) =>
      runSysCall(replicas.sys?.store ?? notLeading(), method, parameters),
    'sys.read': query => {
      const sys = find(sysTenantId);
      return sys?.leads === true ? serveSysRead(sys.engine, query) : notLeading();
    },
  });
  replicaCalls.serve(calls, {
    'replica.guide': request => serveGuide(find, request),
    'replica.closed-ends': request => serveClosedEnds(registry, request),
    'replica.recycle': async ({ tenantId, incarnation, below }) => {
      const replica = find(tenantId);
      if (replica?.tenant.incarnation === incarnation) await replica.recycleBelow(below);
    },
  });
  const sourceOf: Parameters<typeof serveCopy>[0] = id => {
    const replica = find(id);
    return replica && { engine: replica.engine, log: replica.log, incarnation: replica.tenant.incarnation };
  };
  // These two read whole databases, so a server that is about to close them accepts no more.
  const stops = [
    replicaCalls.serve(calls, { 'replica.verify': request => verifier.serveReplica(find, request) }),
    links?.onStream(copyStreamOp, (body, from, sink) => serveCopy(sourceOf, host.clock, body, from, sink)),
  ];
  return () => stops.forEach(stop => stop?.());
}
