/**
 * One wake of a cold or dormant replica, from the first request for it until it leads or follows.
 *
 * | Stage | Waits for | Done by |
 * |---|---|---|
 * | `queued` | A slot | `open-queue.ts` |
 * | `opening` | The log's recovery | `tenant-registry.ts`, `user-tenant.ts` |
 * | `electing` | A leader, here or elsewhere | `logstream/election-queue.ts` |
 * | `taking-role` | The leader's database, its role row, and any deferred role change | `tenant-leader.ts` |
 * | `replaying` | The log that was committed when the leader became known | `replica-engine.ts` |
 *
 * A replica that is open but awaits its turn for an election begins at `electing`. The end of a wake admits
 * no statement: `admission.ts` decides that.
 *
 * Must always end once it has left the queue, because it holds a slot that other tenants need.
 */
import { ObError } from '../../base/errors.ts';
import type { Lsn, MonoMs } from '../../base/scalars.ts';
import type { Timer } from '../../platform/clock.ts';
import type { ReplicaHost } from '../host.ts';
import { wakeMsMax, wakeStageMs } from '../limits.ts';
import type { TenantReplica } from '../tenant-replica.ts';
import type { Demand } from './open-queue.ts';

/** What each stage waits for, in the words of an error message. */
const awaited = {
  queued: 'other tenants to wake first',
  opening: 'its log to open',
  electing: 'a majority of its replicas to elect a leader',
  'taking-role': 'its leader to open the database and read its role from the sys tenant',
  replaying: 'its database to open and apply the log',
} as const;

type Stage = keyof typeof awaited;
type Outcome = 'leading' | 'following' | ObError;
type WakeHost = Pick<ReplicaHost, 'clock' | 'cluster' | 'load' | 'logger' | 'onFatal'>;

export class Wake {
  readonly #host: WakeHost;
  readonly #tenant: string;
  readonly #ended = Promise.withResolvers<Outcome>();
  #demand: Demand;
  #stage: Stage = 'queued';
  #outcome: Outcome | null = null;
  #leftQueueAt: MonoMs | undefined;
  #stageSince: MonoMs;
  #timer: Timer | undefined;
  #replica: TenantReplica | undefined;
  /** The end of the log when the leader became known. */
  #replayTo: Lsn | undefined;
  /** As of the last check of the time. */
  #roleRevision: number | undefined;

  constructor(host: WakeHost, tenant: string, demand: Demand) {
    this.#host = host;
    this.#tenant = tenant;
    this.#demand = demand;
    this.#stageSince = host.clock.now();
  }

  get stage(): Stage {
    return this.#stage;
  }

  get demand(): Demand {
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

  /** A client's demand is never lowered. */
  want(demand: Demand): void {
    if (this.#demand !== 'client') this.#demand = demand;
  }

  /** Gives the current stage its full time again, for a request that has only now begun to wait. */
  renew(): void {
    this.#stageSince = this.#host.clock.now();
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
    this.#timer?.cancel();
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
    } else this.end(replica.problem);
    return this.#outcome !== null;
  }

  /** Null when nothing is left to wait for. */
  #stageOf(replica: TenantReplica): Stage | null {
    const { log, apply } = replica;
    const { leader, end } = log.state();
    if (leader !== null && !log.isDormant) this.#replayTo ??= end.lsn;
    if (this.#replayTo === undefined) return 'electing';
    if (replica.leads && replica.leadership?.isTakingRole !== false) return 'taking-role';
    if (!replica.hasEngine) return 'replaying';
    const isHeldBack = apply.isLimited || (apply.delayMs > 0 && Number.isFinite(apply.delayMs));
    if (apply.applied.lsn >= this.#replayTo || isHeldBack) return null;
    apply.hurry();
    return 'replaying';
  }

  #enter(stage: Stage): void {
    if (stage === this.#stage || this.#outcome !== null) return;
    const { clock } = this.#host;
    this.#stage = stage;
    this.#stageSince = clock.now();
    this.#leftQueueAt ??= this.#stageSince;
    this.#timer ??= clock.after(wakeStageMs, () => this.#checkTime());
  }

  /**
   * Whether the stage may take long only because servers are busy. Starting further wakes would then slow
   * them all. This is not so for an election without a majority, or a replay that waits for a lost leader.
   */
  #isOnlySlow(): boolean {
    const { cluster, load } = this.#host;
    if (!load.isBusy || this.#stage === 'replaying') return false;
    if (this.#stage !== 'electing' || cluster === null) return true;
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
    if (hasAdvanced || this.#isOnlySlow()) this.renew();
    const leftMs = Math.min(this.#stageSince + wakeStageMs - now, wakeMsMax - ms);
    if (leftMs > 0) {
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
