/**
 * The SCNs that a replica reports: as of when its log and its database are current. While a tenant is idle
 * they follow the closed SCN. A follower learns that from its leader, and asks only while a client or a proxy
 * reads from it.
 */
import type { LogReader } from '../base/log-access.ts';
import { type Scn, scn } from '../base/scalars.ts';
import type { Clock } from '../platform/clock.ts';
import { type ClosedEnd, closedAt, laterScn } from '../standby/closed-scn.ts';
import type { LocalApply } from '../standby/follower-apply.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import type { Leadership } from './leader-term.ts';
import { closedScnRefreshMs } from './limits.ts';

interface Replica {
  readonly log: Pick<LogReader, 'state' | 'closedScn'>;
  readonly apply: Pick<LocalApply, 'applied'>;
  readonly hasEngine: boolean;
  readonly engine: Pick<TenantEngine, 'state'>;
  readonly leadership: Pick<Leadership, 'closedScn'> | null;
  readonly leads: boolean;
}

export class ReplicaScns {
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #askLeader: () => void;
  #told: ClosedEnd | null = null;
  #askedAt = Number.NEGATIVE_INFINITY;

  /** @param askLeader Starts a request to the leader, whose response goes to `told`. */
  constructor(replica: Replica, clock: Clock, askLeader: () => void) {
    this.#replica = replica;
    this.#clock = clock;
    this.#askLeader = askLeader;
  }

  /** The committed end with its closed SCN. */
  get end(): ClosedEnd {
    const { log, leadership } = this.#replica;
    const { end } = log.state();
    const own = leadership === null ? end.scn : (leadership.closedScn?.() ?? log.closedScn());
    return { lsn: end.lsn, scn: closedAt(laterScn(end.scn, own), this.#told, end.lsn) };
  }

  /** Readers see every commit up to this SCN. */
  get readable(): Scn {
    const { log, apply, hasEngine } = this.#replica;
    const engine = hasEngine ? this.#replica.engine.state() : null;
    if (engine !== null && engine.readableScn >= log.state().end.scn) return this.end.scn;
    if (engine?.mode === 'leader') return engine.readableScn;
    const { applied } = apply;
    const known = laterScn(applied.scn, engine?.readableScn ?? scn(0));
    return closedAt(known, this.#told, applied.lsn);
  }

  /** Returns `readable` for the choice of a replica. A follower that lags the clock asks its leader again. */
  probe(): Scn {
    const { readable } = this;
    const now = this.#clock.now();
    const isDue = now - this.#askedAt >= closedScnRefreshMs;
    if (isDue && !this.#replica.leads && this.#clock.wall() - readable >= closedScnRefreshMs * 1_000) {
      this.#askedAt = now;
      this.#askLeader();
    }
    return readable;
  }

  told(closed: ClosedEnd | undefined): void {
    if (closed === undefined) return;
    // A new leader may know less than the one before.
    if (closed.lsn !== this.#told?.lsn || closed.scn > this.#told.scn) this.#told = closed;
  }
}
