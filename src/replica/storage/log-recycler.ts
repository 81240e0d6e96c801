/**
 * Frees the log blocks that nothing needs any more, without waiting for the quota or a full disk. After a
 * checkpoint the leader finds the oldest log that another replica, a standby or an archive may still ask for,
 * and has every replica recycle the blocks below it. It has a timer only while such log holds a block back.
 *
 * Must never give up log for a reader whose position is unknown (L12). Unlike a hold, this retention yields
 * to the quota and to a full disk, so an absent reader cannot stop the writes.
 */
import { coalesced } from '../../base/coalesced.ts';
import { isSurvivable } from '../../base/errors.ts';
import { type Lsn, lsn, type NodeId } from '../../base/scalars.ts';
import { blockIdOf } from '../../codec/block-header.ts';
import { Periodic } from '../../platform/periodic.ts';
import { toServer } from '../../rpc/call-table.ts';
import { replicaCalls } from '../calls.ts';
import type { ReplicaHost } from '../host.ts';
import type { TenantReplica } from '../tenant-replica.ts';

/** The pause doubles from the first to the second while a reader holds a block back. */
const retryMs = { min: 1_000, max: 60_000 };

export class LogRecycler {
  /** Resolves when the blocks that are unneeded now are gone, on the members that respond too. */
  readonly run: () => Promise<void>;
  readonly #replica: TenantReplica;
  readonly #host: ReplicaHost;
  readonly #retries: Periodic;
  /** The first block that each other replica was told to keep. */
  readonly #told = new Map<NodeId, number>();
  #pauseMs = retryMs.min;

  constructor(replica: TenantReplica, host: ReplicaHost) {
    const pass = coalesced<null, void>(() => this.#pass(), Number.POSITIVE_INFINITY);
    this.#replica = replica;
    this.#host = host;
    this.run = () => pass(null);
    const retry = async (): Promise<number | null> => {
      await this.run();
      this.#pauseMs = Math.min(retryMs.max, 2 * this.#pauseMs);
      return this.#hasWork ? this.#pauseMs / 2 : null;
    };
    this.#retries = new Periodic(host.clock, null, retry, host.onFatal);
  }

  /** Call after a checkpoint, and when the replica has become leader. */
  review(): void {
    if (!this.#hasWork) return;
    this.#pauseMs = retryMs.min;
    this.#retries.wake();
  }

  close(): void {
    this.#retries.stop();
  }

  get #others(): NodeId[] {
    const { members, learners, degraded } = this.#replica.log.state().config;
    return [...members, ...learners, ...degraded].filter(node => node !== this.#host.self);
  }

  get #hasWork(): boolean {
    const { leadership, log } = this.#replica;
    if (leadership === null) return false;
    const { baseLsn, beginLsn, end } = log.state();
    const first = blockIdOf(lsn(Math.min(baseLsn, Math.max(0, end.lsn - 1))), log.blockBytes);
    const isOwed = (node: NodeId): boolean => (this.#told.get(node) ?? 0) < first;
    return blockIdOf(beginLsn, log.blockBytes) < first || this.#others.some(isOwed);
  }

  async #pass(): Promise<void> {
    const { leadership, log, tenant } = this.#replica;
    if (!this.#hasWork) return;
    try {
      const shipped = (await leadership?.neededFrom?.()) ?? log.state().end.lsn;
      if (this.#replica.leadership !== leadership) return;
      const flushed = new Map(log.replicas().map(({ node, flushedLsn }) => [node, flushedLsn]));
      const others = this.#others;
      const below = lsn(Math.min(shipped, log.kept().from, ...others.map(node => flushed.get(node) ?? 0)));
      await Promise.all([log.recycleBelow(below), ...others.map(node => this.#tell(node, below))]);
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      this.#host.logger.debug({ tenant: tenant.name, code: error.code }, 'cannot recycle log yet');
    }
  }

  async #tell(node: NodeId, below: Lsn): Promise<void> {
    const { log, tenant } = this.#replica;
    const first = blockIdOf(below, log.blockBytes);
    if ((this.#told.get(node) ?? 0) >= first) return;
    const body = { tenantId: tenant.id, incarnation: tenant.incarnation, below };
    const { cluster } = this.#host;
    if (cluster !== null) await replicaCalls.ask(toServer(cluster.links, node), 'replica.recycle', body);
    this.#told.set(node, first);
  }
}
