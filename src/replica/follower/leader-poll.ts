/**
 * A follower's periodic poll of its leader. The response has the apply delay (a delayed standby is delayed on
 * all its replicas), the LSN from which log is retained for archives, standbys and snapshots (so that the log
 * is still there if this replica becomes leader), and whether the leader serves as primary, which implies
 * that its restart check is done.
 *
 * A follower whose log is parked (`palf/quiet-follower.ts`) polls once more, and then has no timer. That
 * response stays true until the log wakes, because the leader wakes its followers when the response changes.
 * The follower also polls when that retention exceeds its quota.
 *
 * A new leader sends the same request to the other members, to learn when any of them last knew a serving
 * leader.
 */
import { isSurvivable, ObError } from '../../base/errors.ts';
import { followerHoldMs, recycleAtShare, refuseAtShare } from '../../base/limits.ts';
import type { LogHold } from '../../base/log-access.ts';
import { type Lsn, lsn, type MonoMs, type NodeId, type TenantId, wallMicros } from '../../base/scalars.ts';
import type { LogStream } from '../../logstream/log-stream.ts';
import { sleep, type Timer } from '../../platform/clock.ts';
import { type RequestOf, type ResponseOf, toServer } from '../../rpc/call-table.ts';
import { replicaCalls } from '../calls.ts';
import type { ClusterPorts, ReplicaHost, TenantSettings } from '../host.ts';
import { heardLeaderMs, leaderPollMs, leaderPollRetryMs } from '../limits.ts';
import { type Moment, momentOf } from '../moment.ts';
import type { PollScheduler } from './poll-scheduler.ts';
import type { ReplicaIdentity } from '../storage/replica-log.ts';

/** A leader whose log fills this share of its quota releases the retention that it inherited. */
const keptShareMax = (recycleAtShare + refuseAtShare) / 2;

export type Guidance = Extract<ResponseOf<typeof replicaCalls, 'replica.guide'>, { keptFrom: Lsn }>;

/** The part of the guidance that a follower keeps between polls. */
export type LeaderPolicy = Pick<Guidance, 'keptFrom' | 'delayMs' | 'applyBound' | 'serves' | 'owes'>;

const before = ({ at, wall }: Moment, ms: number): Moment => ({
  at: (at - ms) as MonoMs,
  wall: wallMicros(wall - ms * 1_000),
});

/** A local replica that answers polls. `guidance` throws OBS_TENANT_NOT_LEADER if it does not lead. */
export interface GuideSource {
  readonly tenant: Pick<ReplicaIdentity, 'incarnation'>;
  guidance(): Guidance;
  /** Null if the replica knows of no leader that served. */
  readonly servedAgoMs: number | null;
}

export function serveGuide(
  find: (tenant: TenantId) => GuideSource | undefined,
  { tenantId, incarnation, want }: RequestOf<typeof replicaCalls, 'replica.guide'>,
): Guidance | Pick<GuideSource, 'servedAgoMs'> {
  const source = find(tenantId);
  if (source?.tenant.incarnation !== incarnation)
    throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: tenantId });
  return want === 'last-served' ? { servedAgoMs: source.servedAgoMs } : source.guidance();
}

export interface LeaderPollOptions {
  readonly host: Pick<ReplicaHost, 'clock' | 'onFatal' | 'self'> & {
    readonly settings: Pick<TenantSettings, 'logDiskBytesMax'>;
  };
  readonly links: Pick<ClusterPorts['links'], 'request'>;
  readonly tenant: Pick<ReplicaIdentity, 'id' | 'incarnation'>;
  readonly log: Pick<
    LogStream,
    | 'hold'
    | 'state'
    | 'onStateChanged'
    | 'onCommitted'
    | 'isParked'
    | 'isDormant'
    | 'parkedAsOf'
    | 'isCutOff'
    | 'isQuiet'
    | 'stir'
  >;
  readonly polls: PollScheduler;
  /** `asked` is the time of the request, so the guidance held then or later. */
  readonly onTold: (told: Guidance, asked: Moment) => void;
  /** Reports a time when this replica served as primary or, while it is not polling, when its leader did. */
  readonly onServed: (moment: Moment) => void;
  /** Returns what this replica reports to its followers, or null while it does not answer polls. */
  readonly policy: () => LeaderPolicy | null;
}

type Asker = Pick<LeaderPollOptions, 'host' | 'links' | 'tenant'>;

/** One poll. Null if the response is not guidance; throws what the request throws. */
export async function askLeader(
  { host, links, tenant }: Asker,
  leader: NodeId,
  timeoutMs: number,
): Promise<{ readonly guidance: Guidance; readonly asked: Moment } | null> {
  const asked = momentOf(host.clock);
  const body = { tenantId: tenant.id, incarnation: tenant.incarnation };
  const told = await replicaCalls.ask(toServer(links, leader), 'replica.guide', body, { timeoutMs });
  return 'keptFrom' in told ? { guidance: told, asked } : null;
}

/** When that member last knew a serving leader, or slightly earlier. Null if it knows or reports none. */
export async function askLastServed({ host, links, tenant }: Asker, member: NodeId): Promise<Moment | null> {
  const asked = momentOf(host.clock);
  const body = { tenantId: tenant.id, incarnation: tenant.incarnation, want: 'last-served' } as const;
  try {
    const told = await replicaCalls.ask(toServer(links, member), 'replica.guide', body);
    if ('keptFrom' in told || told.servedAgoMs === null) return null;
    const agoMs = Math.ceil(told.servedAgoMs);
    return agoMs > heardLeaderMs ? null : before(asked, agoMs);
  } catch (error) {
    if (!isSurvivable(error)) throw error;
    return null;
  }
}

export class LeaderPoll {
  readonly #options: LeaderPollOptions;
  readonly #unsubscribe: readonly (() => void)[];
  #hold: LogHold | null;
  #isTold = false;
  #isClosed = false;
  // --- as the leader ---
  /** The start of this replica's current period as leader. */
  #ledSince: MonoMs | null = null;
  /** The policy that the followers may have received. */
  #policy: LeaderPolicy | null = null;
  /** A follower was answered while the lease had lapsed. */
  #isPolicyUnsure = false;
  #unwatchCommits: (() => void) | null = null;
  // --- as a follower ---
  #leader: NodeId | null = null;
  #timer: Timer | null = null;
  #isAsking = false;
  #dueAt = 0;
  /** The pause after a response. It is short if the leader is not serving, because it may start soon. */
  #restMs = leaderPollRetryMs;
  /** The time since which the leader has not responded. */
  #failingSince: MonoMs | null = null;
  /** Counts the log's state changes. */
  #changes = 0;
  /** The last response, while it is valid without further polls: at most until the log passes `fitsUntil`. */
  #final: { readonly serves: boolean; readonly fitsUntil: number } | null = null;

  /** Retains the whole log until the leader reports how much is needed. */
  constructor(options: LeaderPollOptions) {
    this.#options = options;
    this.#hold = this.#keep(options.log.state().beginLsn);
    this.#unsubscribe = [
      options.log.onStateChanged(() => this.#onStateChanged()),
      options.log.onCommitted(end => {
        if (end.lsn > (this.#final?.fitsUntil ?? Infinity)) this.#onStateChanged();
      }),
    ];
    this.#onStateChanged();
  }

  close(): void {
    this.#isClosed = true;
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
    this.#endLeading();
    this.#timer?.cancel();
    this.#hold?.release();
  }

  /** Call whenever the leader may stop serving or its delay changes, since a quiet leader is seldom swept. */
  touch(): void {
    this.#options.polls.touch(this);
  }

  /** Calls `onServed` with what is known now. */
  reportServed(): void {
    const { host, log, policy, onServed } = this.#options;
    if (policy()?.serves === true) return onServed(momentOf(host.clock));
    const asOf = this.#final?.serves === true ? log.parkedAsOf : null;
    // The leader notices within a sweep that it has stopped serving.
    if (asOf !== null) onServed(before(asOf, leaderPollMs));
  }

  #onStateChanged(): void {
    const { host, log } = this.#options;
    this.reportServed();
    this.touch();
    this.#changes += 1;
    this.#final = null;
    const { role, leader, beginLsn } = log.state();
    if (role === 'leader') this.#beginLeading();
    else {
      this.#endLeading();
      this.#hold ??= this.#keep(beginLsn);
    }
    const followed = role === 'leader' || leader === host.self ? null : leader;
    if (followed !== this.#leader) {
      this.#leader = followed;
      this.#timer?.cancel();
      this.#timer = null;
      this.#dueAt = 0;
      this.#restMs = leaderPollRetryMs;
      this.#failingSince = null;
    }
    this.#schedule();
  }

  // --- as the leader ---

  #beginLeading(): void {
    if (this.#ledSince !== null) return;
    const { host, log, polls } = this.#options;
    let checkedAt = host.clock.now();
    this.#ledSince = checkedAt;
    polls.add(this);
    this.#unwatchCommits = log.onCommitted(() => {
      if (host.clock.now() - checkedAt < leaderPollRetryMs) return;
      checkedAt = host.clock.now();
      this.touch();
      // A busy log fills its disk share faster than sweeps come.
      this.#reviewHold();
    });
    this.#reviewHold();
  }

  #endLeading(): void {
    this.#ledSince = null;
    this.#policy = null;
    this.#options.polls.remove(this);
    this.#unwatchCommits?.();
    this.#unwatchCommits = null;
  }

  /** The scheduler calls this periodically. */
  sweep(): boolean {
    const { host, log, policy, onServed } = this.#options;
    // No follower concludes anything from an expired lease, and a stall must not wake every leader.
    if (log.isCutOff) return false;
    const now = policy();
    this.notePolicy(now);
    if (now?.serves === true) onServed(momentOf(host.clock));
    this.#reviewHold();
    return log.isQuiet;
  }

  /** Wakes followers on a policy change. Also runs per response, as the policy may revert before a sweep. */
  notePolicy(now: LeaderPolicy | null): void {
    // Under overload the lease lapses often, and each woken follower would poll again.
    if (this.#options.log.isCutOff) {
      this.#isPolicyUnsure = true;
      return this.touch();
    }
    const last = this.#policy;
    const isSame =
      now?.keptFrom === last?.keptFrom &&
      now?.delayMs === last?.delayMs &&
      now?.applyBound === last?.applyBound;
    if (isSame && now?.serves === last?.serves && now?.owes === last?.owes && !this.#isPolicyUnsure) return;
    this.#isPolicyUnsure = false;
    this.#policy = now;
    this.#options.log.stir();
  }

  /**
   * Keeps the old leader's retention until standbys and archives hold the log here, unless it is a guess or
   * the disk is full.
   */
  #reviewHold(): void {
    if (this.#hold === null || this.#ledSince === null) return;
    const { host, log } = this.#options;
    const { beginLsn, maxLsn } = log.state();
    const isNearlyFull = maxLsn - beginLsn > keptShareMax * host.settings.logDiskBytesMax;
    if (this.#isTold && !isNearlyFull && host.clock.now() - this.#ledSince < followerHoldMs) return;
    this.#move(null);
  }

  // --- as a follower ---

  #schedule(): void {
    const leader = this.#leader;
    if (this.#isClosed || leader === null || this.#final !== null || this.#isAsking || this.#timer !== null)
      return;
    const { host, log, polls } = this.#options;
    this.#timer = host.clock.after(Math.max(0, this.#dueAt - host.clock.now()), () => {
      this.#timer = null;
      // The leader is lost, and the election of the next may wait for minutes.
      if (log.isDormant) {
        this.#dueAt = host.clock.now() + leaderPollMs;
        return this.#schedule();
      }
      this.#isAsking = true;
      polls
        .inTurn(leader, () => this.#ask(leader))
        .then(() => {
          this.#isAsking = false;
          this.#schedule();
        }, host.onFatal);
    });
  }

  async #ask(leader: NodeId): Promise<void> {
    const { host, log, onTold } = this.#options;
    const isCurrent = (): boolean => !this.#isClosed && leader === this.#leader;
    if (!isCurrent()) return;
    const changes = this.#changes;
    const wasParked = log.isParked;
    const told = await askLeader(this.#options, leader, leaderPollMs).catch((error: unknown) => {
      // The node is not the leader, or is unreachable.
      if (!isSurvivable(error)) throw error;
      return null;
    });
    if (!isCurrent()) return;
    const now = host.clock.now();
    if (told === null) {
      this.#failingSince ??= now;
      this.#dueAt = now + Math.min(leaderPollMs, (now - this.#failingSince) / 4);
      // The poll keeps its slot, so that thousands of followers do not dial a dead server in a loop.
      return sleep(host.clock, leaderPollRetryMs);
    }
    const { guidance, asked } = told;
    this.#isTold = true;
    this.#failingSince = null;
    this.#restMs = guidance.serves ? leaderPollMs : Math.min(leaderPollMs, this.#restMs * 2);
    this.#dueAt = now + this.#restMs;
    // A leader that was copied may ask to retain more of this log than its own quota allows.
    const { logDiskBytesMax } = host.settings;
    const keptFrom = lsn(Math.max(guidance.keptFrom, log.state().maxLsn - logDiskBytesMax));
    if (wasParked && changes === this.#changes)
      this.#final = { serves: guidance.serves, fitsUntil: keptFrom + logDiskBytesMax };
    this.#move(keptFrom);
    onTold(guidance, asked);
  }

  /** The leader has said between two polls that it keeps no log below `from`. */
  releaseBelow(from: Lsn): void {
    this.#hold?.advance(from);
  }

  /** Replaces the hold. It may also move back to older log that is still present. */
  #move(from: Lsn | null): void {
    const old = this.#hold;
    this.#hold = from === null ? null : this.#keep(from);
    old?.release();
  }

  #keep(from: Lsn): LogHold {
    return this.#options.log.hold("the leader's retention", from);
  }
}
