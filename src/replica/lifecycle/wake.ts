/**
 * One wake of a stored replica, from the first request for it, or from its open, until it serves.
 *
 * | Stage | Waits for | Done by |
 * |---|---|---|
 * | `queued` | A slot | `open-queue.ts` |
 * | `opening` | The log's recovery | `tenant-registry.ts`, `user-tenant.ts` |
 * | `electing` | A leader, here or elsewhere | `logstream/election-queue.ts` |
 * | `taking-role` | The leader's database, its role row, and any deferred role change | `tenant-leader.ts` |
 * | `replaying` | The log that was committed when the leader became known | `replica-engine.ts` |
 * | `checking` | A primary's restart check | `role/fencing/restart-check.ts` |
 * | `reconnecting` | The connections to other sites | `standby-pull.ts`, `standby-call.ts` |
 *
 * A replica that is open but awaits its turn for an election begins at `electing`.
 *
 * Slots and logins wait only until `ended`, which comes before the last two stages or when a stage is late.
 * That must always come once the wake has left the queue, because other tenants need the slot. It admits no
 * statement: `admission.ts` decides that. For `tenantOpenMs` afterwards, the wake still reports its stage.
 */
import { ObError } from '../../base/errors.ts';
import { askedMs, tenantOpenMs } from '../../base/limits.ts';
import type { Lsn, MonoMs } from '../../base/scalars.ts';
import { type Demand, precedes, type Urgency } from '../../base/urgency.ts';
import type { Timer } from '../../platform/clock.ts';
import type { ReplicaHost } from '../host.ts';
import { wakeMsMax, wakeStageMs } from '../limits.ts';
import type { TenantReplica } from '../tenant-replica.ts';

/** What each stage waits for, in the words of an error message. */
const awaited = {
  queued: 'other tenants to wake first',
  opening: 'its log to open',
  electing: 'a majority of its replicas to elect a leader',
  'taking-role': 'its leader to open the database and read its role from the sys tenant',
  replaying: 'its database to open and apply the log',
} as const;

type TimedStage = keyof typeof awaited;
type Stage = TimedStage | 'checking' | 'reconnecting';
type Outcome = 'leading' | 'following' | ObError;
type WakeHost = Pick<ReplicaHost, 'clock' | 'cluster' | 'pressure' | 'logger' | 'onFatal'>;

export class Wake {
  /** The replica had a cold mark when it opened. */
  wasCold = false;
  /** `ColdMark.logins`, if the cold record still stood. The users may change once the tenant serves. */
  logins: string | undefined;
  readonly #host: WakeHost;
  readonly #tenant: string;
  readonly #urgency: Urgency;
  readonly #ended = Promise.withResolvers<Outcome>();
  #demand: Demand | null = null;
  #stage: TimedStage = 'queued';
  #outcome: Outcome | null = null;
  #leftQueueAt: MonoMs | undefined;
  /** When the current stage began, or the wake ended. */
  #since: MonoMs;
  #timer: Timer | undefined;
  #endRecovery: ((hasSucceeded: boolean) => void) | undefined;
  #replica: TenantReplica | undefined;
  /** The end of the log when the leader became known. */
  #replayTo: Lsn | undefined;
  /** As of the last check of the time. */
  #roleRevision: number | undefined;
  #wasAwaited = false;

  constructor(host: WakeHost, tenant: string, urgency: Urgency) {
    this.#host = host;
    this.#tenant = tenant;
    this.#urgency = urgency;
    this.#since = host.clock.now();
  }

  /** Null once the wake is over. */
  get stage(): Stage | null {
    const replica = this.#replica;
    if (this.#outcome === null) return this.#stage;
    if (replica?.problem !== null || this.#host.clock.now() - this.#since > tenantOpenMs) return null;
    const stage = this.#outcome instanceof ObError ? this.#stageOf(replica) : null;
    if (stage !== null) return stage;
    const { leadership } = replica;
    const isOpening = leadership === null || leadership.isTakingRole === true || leadership.isOpening;
    return replica.leads && isOpening && leadership?.serves !== true ? 'checking' : 'reconnecting';
  }

  /** Why the wake is stuck, for as long as it stays in the stage that was late. */
  get failure(): ObError | undefined {
    return this.#outcome instanceof ObError && this.stage === this.#stage ? this.#outcome : undefined;
  }

  /**
   * The open is recent, or no stage is late, including the last two. Otherwise a tenant that does not serve
   * needs attention.
   */
  get isOnTime(): boolean {
    if (this.#outcome === null) return true;
    if (this.stage === null) return false;
    const now = this.#host.clock.now();
    if (this.#leftQueueAt !== undefined && now - this.#leftQueueAt < askedMs) return true;
    return now - this.#since < wakeStageMs && this.failure === undefined;
  }

  /** Clients have reason to wait. A leader that is late still does, because it has its majority. */
  get isUnderWay(): boolean {
    const { stage } = this;
    if (stage === null || stage === 'reconnecting') return false;
    return this.failure === undefined || this.#replica?.leads === true;
  }

  /** The most urgent one so far. Null if the replica opens in its turn, or for another member. */
  get demand(): Demand | null {
    return this.#demand;
  }

  /** Never rejects. After a timeout the replica keeps trying, but without a slot. */
  get ended(): Promise<Outcome> {
    return this.#ended.promise;
  }

  /** Null until it has ended. */
  get outcome(): Outcome | null {
    return this.#outcome;
  }

  want(demand: Demand): void {
    if (this.#demand === null || precedes(demand, this.#demand)) this.#demand = demand;
  }

  /** Whether a request that comes now needs a wake of its own. Requests do not wait out a longer outage. */
  isSpentFor({ log }: TenantReplica): boolean {
    return this.failure === undefined ? this.#outcome !== null && log.isDormant : !this.#wasAwaited;
  }

  /** The first request that waits gives the current stage its full time again. */
  wait(): Promise<Outcome> {
    if (!this.#wasAwaited && this.#outcome === null) this.#since = this.#host.clock.now();
    this.#wasAwaited = true;
    return this.ended;
  }

  beginOpening(): void {
    this.#enter('opening');
  }

  /** The log has opened. From here on, the replica's changes advance the wake. */
  follow(replica: TenantReplica): void {
    this.#replica = replica;
    replica.waits
      .until(Number.POSITIVE_INFINITY, () => this.#advance(replica))
      .then(() => this.end(replica.notOpen('closed')), this.#host.onFatal);
  }

  /** The first outcome counts. */
  end(outcome: Outcome): void {
    if (this.#outcome !== null) return;
    this.#outcome = outcome;
    this.#since = this.#host.clock.now();
    this.#timer?.cancel();
    // A follower's server must not turn to idle tenants while the client still waits for the leader.
    this.#endRecovery?.(!(outcome instanceof ObError));
    this.#ended.resolve(outcome);
    this.#replica?.waits.changed();
  }

  /** Returns whether the wake has ended. */
  #advance(replica: TenantReplica): boolean {
    if (this.#outcome !== null) return true;
    if (replica.problem === null) {
      const stage = this.#stageOf(replica);
      if (stage === null) this.end(replica.leads ? 'leading' : 'following');
      else this.#enter(stage);
      if (stage === 'replaying' && replica.hasEngine) replica.apply.hurry();
    } else this.end(replica.problem);
    return this.#outcome !== null;
  }

  /** Null when the replica leads or follows. */
  #stageOf(replica: TenantReplica): TimedStage | null {
    const { log, apply } = replica;
    const { leader, end } = log.state();
    if (leader !== null && !log.isDormant) this.#replayTo ??= end.lsn;
    if (this.#replayTo === undefined) return 'electing';
    if (replica.leads && replica.leadership?.isTakingRole !== false) return 'taking-role';
    // Such a follower gets another wake when its engine opens.
    if (!replica.hasEngine) return replica.isEnginePutOff ? null : 'replaying';
    const isHeldBack = apply.isLimited || (apply.delayMs > 0 && Number.isFinite(apply.delayMs));
    return apply.applied.lsn >= this.#replayTo || isHeldBack ? null : 'replaying';
  }

  #enter(stage: TimedStage): void {
    if (stage === this.#stage || this.#outcome !== null) return;
    const { clock, pressure } = this.#host;
    this.#stage = stage;
    this.#since = clock.now();
    this.#leftQueueAt ??= this.#since;
    this.#timer ??= clock.after(wakeStageMs, () => this.#checkTime());
    this.#endRecovery ??= pressure.beginRecovery(this.#urgency);
    // The request may be older than an urgency remembers.
    if (this.#demand !== null) this.#urgency.ask(this.#demand);
  }

  /**
   * Whether the stage may take long only because servers are busy. Starting further wakes would then slow
   * them all. This is not so for an election without a majority, or a replay that waits for a lost leader.
   */
  #isOnlySlow(): boolean {
    const { cluster, pressure } = this.#host;
    const isLoaded = pressure.loop.isBusy || pressure.sysCalls.repliesLate;
    if (this.#stage !== 'electing' || cluster === null) return isLoaded && this.#stage !== 'replaying';
    // A crowd of wakes leaves this server idle at times, while it waits for the other members.
    if (!isLoaded && pressure.loop.busyAt <= this.#since) return false;
    const others = this.#replica?.otherMembers ?? [];
    return 2 * others.filter(node => cluster.isConnected(node)).length >= others.length;
  }

  #checkTime(): void {
    const { clock, logger } = this.#host;
    const now = clock.now();
    const ms = now - (this.#leftQueueAt ?? now);
    const stage = this.#stage;
    // A role change takes many commits of `sys`, whose leader may be busy while this server is not.
    const roleRevision = this.#replica?.leadership?.roleRevision;
    const hasAdvanced = stage === 'taking-role' && roleRevision !== this.#roleRevision;
    this.#roleRevision = roleRevision;
    if (hasAdvanced || this.#isOnlySlow()) this.#since = now;
    const leftMs = Math.min(this.#since + wakeStageMs - now, wakeMsMax - ms);
    if (leftMs > 0) {
      if (this.#demand !== null) this.#urgency.ask(this.#demand);
      this.#timer = clock.after(leftMs, () => this.#checkTime());
      return;
    }
    const tenant = this.#tenant;
    const error = new ObError('OBS_SERVER_WAKE_TIMEOUT', {
      tenant,
      stage,
      ms: Math.round(ms),
      awaited: awaited[stage],
    });
    if (this.#demand === 'client') logger.info({ tenant, ...error.toJSON() }, 'tenant did not wake in time');
    this.end(error);
  }
}
