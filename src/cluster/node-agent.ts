/**
 * Executes the root service's commands on one server: creates and removes replicas, and reconfigures the log
 * streams that this server leads. Every command names the replica or configuration it was based on, so a
 * stale command has no effect.
 */
import { ObError } from '../base/errors.ts';
import type { NodeId, TenantId } from '../base/scalars.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import { compareVersions } from '../codec/config-record.ts';
import type { LocalReplica, LocalReplicas } from '../replica/lifecycle/local-replicas.ts';
import type { RequestOf } from '../rpc/call-table.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';
import { clusterCalls, type ReplicaLook, type StreamLook } from './calls.ts';
import { isNewer, type Revision } from './topology.ts';

type Order<Name extends keyof typeof clusterCalls.rows> = RequestOf<typeof clusterCalls, Name>;

export interface NodeAgentOptions {
  readonly self: NodeId;
  readonly calls: NodeCalls;
  readonly replicas: LocalReplicas;
}

export class NodeAgent {
  readonly stop: () => void;
  readonly #options: NodeAgentOptions;
  readonly #fences = new Map<TenantId, Revision>();
  /** Serializes the creation and removal of each tenant's replica. */
  readonly #turns = new Map<TenantId, SerialQueue>();

  constructor(options: NodeAgentOptions) {
    this.#options = options;
    this.stop = clusterCalls.serve(options.calls, {
      'replica.create': spec => this.#create(spec),
      'replica.drop': order => this.#drop(order),
      'replica.number': order => this.#number(order),
      'replica.look': ({ tenantId }) => this.#lookAtReplica(tenantId),
      'stream.look': order => this.#lookAtStream(order),
      'stream.change': order => this.#change(order),
      'stream.transfer': order => this.#transfer(order),
    });
  }

  async #create(spec: Order<'replica.create'>): Promise<void> {
    const { id } = spec.tenant;
    const { replicas } = this.#options;
    await this.#alone(id, async () => {
      const known = replicas.find(id);
      if (known?.replicaId === spec.replicaId) return;
      if (known !== undefined && known.replicaId > spec.replicaId) throw this.#replaced(id, spec.replicaId);
      if (known !== undefined) this.#mustNotLead(known);
      await replicas.create(spec);
    });
  }

  async #drop({ tenantId: id, replicaId, tenantGone }: Order<'replica.drop'>): Promise<void> {
    const { replicas } = this.#options;
    await this.#alone(id, async () => {
      // A copy in progress is cancelled too, or it would become a replica later.
      await replicas.endCopy(id, replicaId);
      const known = replicas.find(id);
      if (known?.replicaId !== replicaId) return;
      if (!tenantGone) this.#mustNotLead(known);
      await replicas.drop(id);
      this.#fences.delete(id);
    });
  }

  async #number({ tenantId: id, replicaId }: Order<'replica.number'>): Promise<void> {
    const { replicas } = this.#options;
    await this.#alone(id, async () => {
      if (replicas.find(id)?.replicaId === 0) await replicas.number(id, replicaId);
    });
  }

  #lookAtReplica(id: TenantId): ReplicaLook | null {
    const replica = this.#options.replicas.find(id);
    if (replica === undefined) return null;
    const { end, isImpaired, isActive } = replica.state();
    return { replicaId: replica.replicaId, endLsn: end.lsn, isImpaired, leads: isActive };
  }

  /** Also acts as a fence: commands based on an older observation can no longer change the stream. */
  #lookAtStream({ tenantId: id, fence }: Order<'stream.look'>): StreamLook {
    const replica = ledReplica(this.#options, id);
    const known = this.#fences.get(id);
    if (known !== undefined && isNewer(known, fence)) throw stale('inspect a log stream');
    this.#fences.set(id, fence);
    const { config, end } = replica.state();
    return {
      leader: this.#options.self,
      version: config.version,
      members: [...config.members],
      learners: [...config.learners],
      degraded: [...config.degraded],
      arbiter: config.arbiter,
      endLsn: end.lsn,
      blockBytes: replica.blockBytes,
    };
  }

  async #change({ tenantId: id, fence, change, version }: Order<'stream.change'>): Promise<void> {
    const replica = ledReplica(this.#options, id);
    const known = this.#fences.get(id);
    // A leader that was never observed under this fence has not excluded earlier commands.
    if (known === undefined || isNewer(known, fence) || isNewer(fence, known))
      throw stale(`change the members of tenant ${id}`);
    const { config } = replica.state();
    if (compareVersions(config.version, version) !== 0) throw stale(`change the members of tenant ${id}`);
    await replica.changeConfig(change, config.version);
  }

  async #transfer({ tenantId: id, to }: Order<'stream.transfer'>): Promise<void> {
    const replica = ledReplica(this.#options, id);
    if (to !== this.#options.self) await replica.transfer(to);
  }

  #mustNotLead(replica: LocalReplica): void {
    if (!replica.state().isActive) return;
    throw new ObError('OBS_CLUSTER_REPLICA_LEADS', {
      tenant: replica.tenantId,
      self: this.#options.self,
    });
  }

  #replaced(id: TenantId, replicaId: number): ObError {
    return stale(`replica ${replicaId} of tenant ${id} was replaced by a newer one`);
  }

  async #alone(id: TenantId, work: () => Promise<void>): Promise<void> {
    const turns = this.#turns.get(id) ?? new SerialQueue();
    this.#turns.set(id, turns);
    const mine = turns.run(work);
    const last = turns.settled;
    try {
      await mine;
    } finally {
      // No other task was queued after this one.
      if (turns.settled === last) this.#turns.delete(id);
    }
  }
}

/** Throws OBS_CLUSTER_NOT_LEADER with the leader that is known here. */
export function ledReplica({ replicas, self }: NodeAgentOptions, id: TenantId): LocalReplica {
  replicas.want?.(id);
  const replica = replicas.find(id);
  const state = replica?.state();
  if (replica !== undefined && state?.isActive === true) return replica;
  const leader = state?.leader ?? null;
  throw new ObError('OBS_CLUSTER_NOT_LEADER', {
    what: `tenant ${id}`,
    self,
    node: leader === self ? null : leader,
  });
}

const stale = (what: string): ObError => new ObError('OBS_CLUSTER_STALE_ORDER', { what });
