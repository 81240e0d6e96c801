/** Serves the requests that other servers make to this server's replicas and to its tables of `sys`. */
import { sysTenantId, type TenantId } from '../../base/scalars.ts';
import { notRootLeader } from '../../cluster/not-leader.ts';
import { closedEndsOp, serveClosedEnds } from '../../replica/follower/follower-scns.ts';
import { guideOp, serveGuide } from '../../replica/follower/leader-poll.ts';
import { recycleOp, serveRecycle } from '../../replica/storage/log-recycler.ts';
import { copyStreamOp, serveCopy } from '../../replica/storage/rebuild.ts';
import type { TenantReplica } from '../../replica/tenant-replica.ts';
import { verifyReplicaOp } from '../../replica/verify/messages.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { NodeLinks } from '../../rpc/node-links.ts';
import { serveSysRead, sysReadOp } from '../../sys/remote-engine.ts';
import { serveSysCall } from '../../sys/sys-calls.ts';
import type { SysTables } from '../../sys/sys-tables.ts';
import type { Service } from './services.ts';
import type { TenantComponents } from './tenants.ts';

type Components = Pick<TenantComponents, 'host' | 'registry' | 'replicas' | 'control' | 'local' | 'box'>;

export class ReplicaCalls implements Service {
  readonly #parts: Components;
  /** Null on a standalone server. */
  readonly #links: NodeLinks | null;
  readonly #removals: (() => void)[] = [];

  constructor(parts: Components, links: NodeLinks | null) {
    this.#parts = parts;
    this.#links = links;
  }

  registerCalls(calls: NodeCalls): void {
    const { box, registry, local } = this.#parts;
    // These handlers stay until the links close, because the new leaders of a stopping server's tenants need
    // its sys tenant.
    calls.onRequest('sys.store', async body => serveSysCall(this.sysTables(), box, body));
    calls.onRequest(sysReadOp, body => this.#serveSysRead(body));
    calls.onRequest(guideOp, body => Promise.resolve(serveGuide(this.#replica, body)));
    calls.onRequest(recycleOp, body => serveRecycle(this.#replica, body));
    calls.onRequest(closedEndsOp, body => Promise.resolve(serveClosedEnds(registry, body)));
    // These two read whole databases, so a server that is about to close them accepts no more.
    this.#removals.push(
      calls.onRequest(verifyReplicaOp, body => local.verifier.serveReplica(this.#replica, body)),
    );
    if (this.#links !== null) this.#removals.push(this.#serveCopies(this.#links));
  }

  stop(): void {
    for (const remove of this.#removals) remove();
  }

  /** Throws OBS_CLUSTER_NOT_LEADER unless this server leads the sys tenant. */
  sysTables(): SysTables {
    return this.#parts.replicas.sys?.store ?? this.#notLeading();
  }

  async #serveSysRead(body: unknown): Promise<unknown> {
    const { replicas, box } = this.#parts;
    const replica = replicas.sys?.replica;
    return replica?.leads === true ? serveSysRead(replica.engine, box, body) : this.#notLeading();
  }

  #notLeading(): never {
    throw notRootLeader(this.#parts.host.self, this.#parts.control.node.leaders);
  }

  readonly #replica = (id: TenantId): TenantReplica | undefined => {
    const { replicas, registry } = this.#parts;
    return id === sysTenantId ? replicas.sys?.replica : registry.replica(id)?.userTenant?.replica;
  };

  #serveCopies(links: NodeLinks): () => void {
    const sourceOf: Parameters<typeof serveCopy>[0] = id => {
      const replica = this.#replica(id);
      return replica && { engine: replica.engine, log: replica.log, incarnation: replica.tenant.incarnation };
    };
    const { clock } = this.#parts.host;
    return links.onStream(copyStreamOp, (body, from, sink) => serveCopy(sourceOf, clock, body, from, sink));
  }
}
