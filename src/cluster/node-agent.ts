/**
 * Executes the root service's commands on one server: creates and removes replicas, and reconfigures the log
 * streams that this server leads. Every command names the replica or configuration it was based on, so a
 * stale command has no effect.
 */
import { z } from 'zod';
import { ObError } from '../base/errors.ts';
import type { NodeId, TenantId } from '../base/scalars.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import { compareVersions } from '../codec/config-record.ts';
import {
  type LocalReplica,
  type LocalReplicas,
  replicaSpecSchema,
} from '../replica/lifecycle/local-replicas.ts';
import { nodeShape, parseBody, tenantShape, versionShape } from '../rpc/node-body.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';
import { isNewer, type Revision, revisionSchema } from './topology.ts';

const ofTenant = z.object({ tenantId: tenantShape });
const numberOrder = z.object({ tenantId: tenantShape, replicaId: z.int() });
/** `tenantGone`: the whole tenant is being dropped, including its leader. */
const dropOrder = numberOrder.extend({ tenantGone: z.boolean().default(false) });
/** `fence` identifies the observation of the stream on which a command is based. */
const lookOrder = z.object({ tenantId: tenantShape, fence: revisionSchema });
const changeOrder = lookOrder.extend({
  change: z.discriminatedUnion('kind', [
    z.object({
      kind: z.enum(['add-learner', 'promote', 'demote', 'remove', 'set-arbiter', 'remove-arbiter']),
      node: nodeShape,
    }),
    z.object({ kind: z.literal('replace'), old: nodeShape, new: nodeShape }),
  ]),
  version: versionShape,
});
const transferOrder = z.object({ tenantId: tenantShape, to: nodeShape });

/** A stream's state as its leader reports it. */
export const streamLookSchema = z.object({
  leader: nodeShape,
  version: versionShape,
  members: z.array(nodeShape),
  learners: z.array(nodeShape),
  degraded: z.array(nodeShape).default([]),
  arbiter: nodeShape.nullable().default(null),
  endLsn: z.int(),
  blockBytes: z.int(),
});
export type StreamLook = Readonly<z.output<typeof streamLookSchema>>;

/** A replica on disk, whether it leads or not. */
export const replicaLookSchema = z.object({
  replicaId: z.int(),
  endLsn: z.int(),
  isImpaired: z.boolean(),
  leads: z.boolean(),
});
export type ReplicaLook = Readonly<z.output<typeof replicaLookSchema>>;

export interface NodeAgentOptions {
  readonly self: NodeId;
  readonly calls: NodeCalls;
  readonly replicas: LocalReplicas;
}

export class NodeAgent {
  readonly #options: NodeAgentOptions;
  readonly #fences = new Map<TenantId, Revision>();
  readonly #stops: (() => void)[];
  /** Serializes the creation and removal of each tenant's replica. */
  readonly #turns = new Map<TenantId, SerialQueue>();

  constructor(options: NodeAgentOptions) {
    this.#options = options;
    const { calls } = options;
    this.#stops = [
      calls.onRequest('replica.create', body => this.#create(body)),
      calls.onRequest('replica.drop', body => this.#drop(body)),
      calls.onRequest('replica.number', body => this.#number(body)),
      calls.onRequest('replica.look', body => Promise.resolve(this.#lookAtReplica(body))),
      calls.onRequest('stream.look', body => Promise.resolve(this.#lookAtStream(body))),
      calls.onRequest('stream.change', body => this.#change(body)),
      calls.onRequest('stream.transfer', body => this.#transfer(body)),
    ];
  }

  stop(): void {
    for (const stop of this.#stops) stop();
  }

  async #create(body: unknown): Promise<void> {
    const spec = parseBody(replicaSpecSchema, body);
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

  async #drop(body: unknown): Promise<void> {
    const { tenantId: id, replicaId, tenantGone } = parseBody(dropOrder, body);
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

  async #number(body: unknown): Promise<void> {
    const { tenantId: id, replicaId } = parseBody(numberOrder, body);
    const { replicas } = this.#options;
    await this.#alone(id, async () => {
      if (replicas.find(id)?.replicaId === 0) await replicas.number(id, replicaId);
    });
  }

  #lookAtReplica(body: unknown): ReplicaLook | null {
    const { tenantId: id } = parseBody(ofTenant, body);
    const replica = this.#options.replicas.find(id);
    if (replica === undefined) return null;
    const { end, isImpaired, isActive } = replica.state();
    return { replicaId: replica.replicaId, endLsn: end.lsn, isImpaired, leads: isActive };
  }

  /** Also acts as a fence: commands based on an older observation can no longer change the stream. */
  #lookAtStream(body: unknown): StreamLook {
    const { tenantId: id, fence } = parseBody(lookOrder, body);
    const replica = this.#leading(id);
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

  async #change(body: unknown): Promise<void> {
    const { tenantId: id, fence, change, version } = parseBody(changeOrder, body);
    const replica = this.#leading(id);
    const known = this.#fences.get(id);
    // A leader that was never observed under this fence has not excluded earlier commands.
    if (known === undefined || isNewer(known, fence) || isNewer(fence, known))
      throw stale(`change the members of tenant ${id}`);
    const { config } = replica.state();
    if (compareVersions(config.version, version) !== 0) throw stale(`change the members of tenant ${id}`);
    await replica.changeConfig(change, config.version);
  }

  async #transfer(body: unknown): Promise<void> {
    const { tenantId: id, to } = parseBody(transferOrder, body);
    const replica = this.#leading(id);
    if (to !== this.#options.self) await replica.transfer(to);
  }

  /** Throws OBS_CLUSTER_NOT_LEADER with the leader that is known here. */
  #leading(id: TenantId): LocalReplica {
    const { replicas, self } = this.#options;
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

const stale = (what: string): ObError => new ObError('OBS_CLUSTER_STALE_ORDER', { what });
