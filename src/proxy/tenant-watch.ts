/**
 * Follows one tenant, at all its sites, while sessions use it. Feeds the route table, probe results and
 * refusals to the routing core, and holds requests in a bounded FIFO queue until the core names a leader.
 *
 * While the tenant has a primary, its servers report only changes. The SCNs in their reports then grow old,
 * so a read must call `knowsLag` before it chooses a replica.
 *
 * A probe wakes a cold replica, but at first only that of the leader in the route table. Replicas that
 * wake together compete in the election, and a standby that wakes early keeps logging in at its primary.
 */
import { proxyParameterDefaults } from '../api/proxy/proxy-parameters.ts';
import type { RouteSource } from '../api/proxy/route-types.ts';
import { ObError } from '../base/errors.ts';
import type { MonoMs } from '../base/scalars.ts';
import { routesOf } from '../client/route-lookup.ts';
import {
  type BlockReason,
  copiesOf,
  decideRouting,
  isReplacedPrimary,
  isSuperseded,
  leaderFor,
  listedLeader,
  type Member,
  membersOf,
  type Observation,
  onlyStandby,
  type Routing,
  type Target,
} from '../client/routing.ts';
import { wakeWaitMsMax } from '../mysql/limits.ts';
import type { ReplicaReport } from '../mysql/proxy-frames.ts';
import { sleep, type Timer } from '../platform/clock.ts';
import { type History, SlotPool } from './continuity-core.ts';
import {
  lagAfterLookMs,
  lagAfterReadMs,
  lagProbeMs,
  roleChangeWaitMsMax,
  twoPrimariesIntervals,
  unknownTenantWaitMs,
} from './limits.ts';
import { type ProbeListener, type ProbeOptions, ServerProbe } from './server-probe.ts';
import type { ProxyCounters } from './settings.ts';

export interface WatchOptions extends ProbeOptions {
  readonly routes: RouteSource;
  readonly counters: ProxyCounters;
  /** The probes of all watches, by site and address. */
  readonly probes: Map<string, ServerProbe>;
}

export interface WatchingSession {
  /** A command is on its way to the leader, or is running there. */
  readonly isBusy: boolean;
  /** A server is hung, or a leader changed: the session may have to give up a connection. */
  checkLinks(): void;
  /** Logs in at the leader if the session has no connection there. Never rejects. */
  attach(): Promise<void>;
  /** A copy of the tenant has left the route table. */
  endIfDropped(): void;
}

/** A statement or a login on its way to a leader. */
export interface Hold {
  readonly target: Target;
  /** The tenant name that the client gave. */
  readonly tenant: string;
  readonly isLogin: boolean;
  /** Set when the request first has to wait or be resent. */
  deadline: number | undefined;
  /** True if a leader that accepts no writes has refused the request. */
  needsWrites: boolean;
  /** The last refusal or failure. */
  why: string | undefined;
}

export const newHold = ({ target, tenant }: Pick<Hold, 'target' | 'tenant'>, isLogin: boolean): Hold => ({
  target,
  tenant,
  isLogin,
  deadline: undefined,
  needsWrites: false,
  why: undefined,
});

export interface BlockedServer {
  readonly cluster: string;
  readonly zone: string;
  readonly address: string;
  /** Null if the server is blocklisted for all tenants. */
  readonly tenant: string | null;
  readonly reason: BlockReason;
  /** Milliseconds since the Unix epoch. */
  readonly sinceMs: number;
}

interface Waiter {
  readonly hold: Hold;
  readonly settle: (result: Member | ObError) => void;
}

export class TenantWatch {
  readonly identity: string;
  readonly sessions = new Set<WatchingSession>();
  readonly slots = new SlotPool();
  members: readonly Member[] = [];
  routing: Routing;
  twoPrimaries = false;
  /** Stops the watch when it has had no session for a while. */
  expiry: Timer | undefined;
  readonly #options: WatchOptions;
  readonly #listeners = new Map<string, { readonly member: Member; readonly listener: ProbeListener }>();
  readonly #observations = new Map<string, Observation>();
  /** Each member's last report, which is kept after a failed probe. */
  readonly #reports = new Map<string, ReplicaReport>();
  readonly #hints = new Map<string, string>();
  readonly #waiters = new Map<WatchingSession, Waiter>();
  readonly #blockedSince = new Map<string, { readonly now: MonoMs; readonly wallMs: number }>();
  /** The sessions that may have no connection to the leader. */
  readonly #detached = new Set<WatchingSession>();
  #isAttaching = false;
  /** The tenant's copies that are in the route table or have only just left it. */
  #copies = new Set<string>();
  #copiesTimer: Timer | undefined;
  #isSuperseded = false;
  /** The most recently read records of the route table. */
  #records: readonly object[] = [];
  /** The member that is left to wake the tenant, until it has done so or has failed. */
  #waker: string | undefined;
  #conflictSince: MonoMs | undefined;
  #lastFailure: string | undefined;
  /** When a replica was last known to be waking. */
  #wakingAt = Number.NEGATIVE_INFINITY;
  /** When a site last reported a role change. */
  #changingAt = Number.NEGATIVE_INFINITY;
  /** Until then, every probe asks for the SCNs. */
  #measuresUntil: number;
  #measuring: Promise<void> | undefined;
  /** The primary has not reported its SCN since measuring began again, so lag would be underestimated. */
  #isHeadOld = false;

  constructor(options: WatchOptions, identity: string) {
    this.#options = options;
    this.identity = identity;
    this.#measuresUntil = options.clock.now() + lagAfterLookMs;
    this.routing = decideRouting([], this.#observations, options.settings, 0);
    this.#waker = listedLeader(options.routes.table(), identity);
    this.readTable();
  }

  get held(): number {
    return this.#waiters.size;
  }

  holds(session: WatchingSession): boolean {
    return this.#waiters.has(session);
  }

  /** Keeps the replicas' lag current for `ms`. If it was not, resolves when the reports should be in. */
  measureLag(ms: number): Promise<void> | undefined {
    const now = this.#options.clock.now();
    if (now >= this.#measuresUntil) {
      this.#isHeadOld = true;
      this.#measuring = this.#measureAgain();
    }
    this.#measuresUntil = Math.max(this.#measuresUntil, now + ms);
    return this.#measuring;
  }

  /**
   * Call before each read that a replica may serve. Resolves with false if `routing.readers` may lag more
   * than they seem to, or if the session has ended. Unless `waits`, it does not wait for a new measurement.
   */
  async knowsLag(session: WatchingSession, waits: boolean): Promise<boolean> {
    const measuring = this.measureLag(lagAfterReadMs);
    if (measuring !== undefined && waits) await measuring;
    return (!this.#isHeadOld || this.routing.primary === null) && this.sessions.has(session);
  }

  async #measureAgain(): Promise<void> {
    for (let probes = 0; probes < 2; probes++) {
      this.#hurry();
      await sleep(this.#options.clock, lagProbeMs);
    }
    this.#measuring = undefined;
  }

  get #measuresLag(): boolean {
    return this.#options.clock.now() < this.#measuresUntil;
  }

  /** Reports signal demand, which speeds up an election or a promotion. A conflict is timed by them. */
  #needsReports(): boolean {
    const { primary, twoPrimaries } = this.routing;
    if (twoPrimaries || this.#waiters.size > 0 || this.#measuresLag) return true;
    return this.sessions.size > 0 && primary?.answersWrites !== true;
  }

  /** The route table changed. */
  readTable(): void {
    const table = this.#options.routes.table();
    const wasSuperseded = this.#isSuperseded;
    this.#isSuperseded = isSuperseded(table, this.identity);
    if (this.#isSuperseded && !wasSuperseded) this.#endDropped();
    const records = [...table.sites, ...routesOf(table, this.identity)];
    const before = this.#records;
    if (records.length === before.length && records.every((each, index) => each === before[index])) return;
    this.#records = records;
    this.#setMembers(membersOf(table, this.identity, this.#hints));
    // A waking leader is listed without writes for a moment, which leaves it the waker.
    const leader = listedLeader(table, this.identity) ?? this.#waker;
    if (leader !== this.#waker || !this.#listeners.has(leader ?? '')) this.#waker = undefined;
    // A tenant without sessions may have become cold, and a probe that names it would wake it.
    if (this.sessions.size > 0) this.#hurry();
    this.#decide();
    const listed = copiesOf(table, this.identity);
    for (const copy of listed) this.#copies.add(copy);
    if (this.#copies.size === listed.size) return;
    this.#copiesTimer ??= this.#options.clock.after(unknownTenantWaitMs, () => this.#forgetCopies());
  }

  /** The tenant is gone or has lost its name. A new one of the same name has another identity. */
  isDropped({ copy }: Target): boolean {
    return copy === null ? this.#copies.size === 0 || this.#isSuperseded : !this.#copies.has(copy);
  }

  /** Attaches sessions one at a time, so that idle ones do not delay those with work for a new leader. */
  async attach(sessions: Iterable<WatchingSession>): Promise<void> {
    for (const session of sessions) this.#detached.add(session);
    if (this.#isAttaching) return;
    this.#isAttaching = true;
    for (const session of this.#detached) {
      this.#detached.delete(session);
      await session.attach();
    }
    this.#isAttaching = false;
  }

  stop(): void {
    this.#copiesTimer?.cancel();
    this.#setMembers([]);
  }

  /** The leader, if a request can be sent to it now. */
  leaderNow({ target, needsWrites }: Hold): Member | undefined {
    const leader = leaderFor(this.routing, target);
    return leader === null || (needsWrites && !leader.answersWrites) ? undefined : leader.member;
  }

  /**
   * Waits for a leader. Throws OBS_PROXY_NO_LEADER, OBS_PROXY_STANDBY_ONLY, OBS_PROXY_TENANT_DROPPED or
   * OBS_PROXY_QUEUE_FULL.
   */
  async leader(session: WatchingSession, hold: Hold): Promise<Member> {
    const { clock, counters, routes, settings } = this.#options;
    if (this.isDropped(hold.target)) throw dropped(hold);
    const began = clock.now();
    hold.deadline ??= began + settings.holdMs;
    const { deadline } = hold;
    if (began > this.#extended(deadline)) throw this.#timedOut(hold);
    const known = this.leaderNow(hold);
    if (known !== undefined) return known;
    if (this.#waiters.size >= settings.holdMax) {
      counters.holdOverflows++;
      throw new ObError('OBS_PROXY_QUEUE_FULL', { tenant: hold.tenant, max: settings.holdMax });
    }
    counters.holds++;
    // The session has named its site, which may be the standby's.
    if (hold.target.copy !== null) this.#waker = undefined;
    const { promise, resolve: settle } = Promise.withResolvers<Member | ObError>();
    this.#waiters.set(session, { hold, settle });
    const expire = (): void => {
      const extended = this.#extended(deadline);
      if (extended > deadline && extended > clock.now()) timer = clock.after(extended - clock.now(), expire);
      else this.#release(session, this.#timedOut(hold));
    };
    let timer = clock.after(Math.max(0, deadline - began), expire);
    // One copy cannot be in a switchover, and a client's connect timeout would hide an error after `holdMs`.
    const loginTimer = clock.after(unknownTenantWaitMs, () => {
      const error = hold.isLogin && this.#copies.size === 1 ? this.#standbyOnly(hold) : undefined;
      if (error !== undefined) this.#release(session, error);
    });
    this.#hurry();
    routes.refresh();
    const result = await promise;
    timer.cancel();
    loginTimer.cancel();
    counters.holdSeconds += (clock.now() - began) / 1_000;
    if (result instanceof ObError) throw result;
    return result;
  }

  /** The replicas of the target whose wakes are queued or running. */
  waking({ copy }: Pick<Target, 'copy'>): Member[] {
    return this.members.filter(member => (copy ?? member.copy) === member.copy && this.#isWaking(member));
  }

  probeOf(member: Member): ServerProbe | undefined {
    return this.#options.probes.get(this.#serverOf(member));
  }

  #isWaking({ key }: Member): boolean {
    const observation = this.#observations.get(key);
    return typeof observation === 'object' && observation.isWaking === true;
  }

  /**
   * A tenant that waits its turn to wake has not lost its leader, so `holdMs` counts from the end of its
   * wake. Likewise it counts from the time at which an automatic failover would begin, and from the end of a
   * role change that is running.
   */
  #extended(deadline: number): number {
    const { clock, settings } = this.#options;
    if (this.#isImpatient) return deadline;
    const wakingAt = this.members.some(member => this.#isWaking(member)) ? clock.now() : this.#wakingAt;
    return Math.max(
      deadline + this.#failoverMs,
      Math.min(wakingAt + settings.holdMs, deadline + wakeWaitMsMax),
      Math.min(this.#changingAt + settings.holdMs, deadline + roleChangeWaitMsMax),
    );
  }

  /** An operator who has lowered `holdMs` wants a quick error, and keeps it. */
  get #isImpatient(): boolean {
    return this.#options.settings.holdMs < proxyParameterDefaults.holdMs;
  }

  get #failoverMs(): number {
    return Math.max(0, ...[...this.#reports.values()].map(({ failoverMs = 0 }) => failoverMs));
  }

  /** The session has ended. What it was waiting with is never sent. */
  leave(session: WatchingSession): void {
    this.sessions.delete(session);
    this.#detached.delete(session);
    this.#release(session, new ObError('OBS_SQL_INTERRUPTED'));
  }

  /** A server refused a command or dropped a connection: it gets nothing until it has answered a probe. */
  suspect(member: Member, leader: string | null): void {
    if (leader !== null) this.#hint(member, leader);
    if (typeof this.#observations.get(member.key) !== 'object') return;
    this.#observations.delete(member.key);
    this.#hurry();
    this.#decide();
  }

  /** Undefined unless the member last reported that it leads a primary. */
  historyOf({ key, copy }: Member): History | undefined {
    const report = this.#reports.get(key);
    if (report?.primary !== true || report.intactSince === undefined) return undefined;
    return { copy, epoch: report.epoch, intactSince: report.intactSince };
  }

  /** Whether the member last reported a long request of the tenant. Waiting for a commit does not count. */
  ranLong({ key }: Member): boolean {
    return this.#reports.get(key)?.runsLong === true;
  }

  isReplaced({ key }: Member): boolean {
    return isReplacedPrimary(this.routing, this.#reports.get(key));
  }

  /** For how long the server has not responded to probes; undefined if it does. */
  hungMs({ key }: Member): number | undefined {
    const since = this.#observations.get(key) === 'hung' ? this.#blockedSince.get(key) : undefined;
    return since === undefined ? undefined : this.#options.clock.now() - since.now;
  }

  blocklist(): BlockedServer[] {
    return this.members.flatMap(({ key, cluster, zone, address, tenant }) => {
      const reason = this.routing.blocked.get(key);
      if (reason === undefined || (reason === 'lagging' && !this.#measuresLag)) return [];
      const isWhole = reason === 'stopped' || typeof this.#observations.get(key) === 'string';
      const sinceMs = this.#blockedSince.get(key)?.wallMs ?? 0;
      return [{ cluster, zone, address, tenant: isWhole ? null : tenant, reason, sinceMs }];
    });
  }

  #forgetCopies(): void {
    this.#copiesTimer = undefined;
    this.#copies = copiesOf(this.#options.routes.table(), this.identity);
    this.#endDropped();
  }

  #endDropped(): void {
    for (const [session, { hold }] of this.#waiters)
      if (this.isDropped(hold.target)) this.#release(session, dropped(hold));
    for (const session of this.sessions) session.endIfDropped();
  }

  #setMembers(members: readonly Member[]): void {
    const { probes } = this.#options;
    this.members = members;
    for (const [key, { member, listener }] of this.#listeners) {
      if (members.some(each => each.key === key)) continue;
      if (probes.get(this.#serverOf(member))?.unlisten(listener) === true)
        probes.delete(this.#serverOf(member));
      this.#listeners.delete(key);
      this.#observations.delete(key);
      this.#reports.delete(key);
    }
    for (const member of members) {
      if (this.#listeners.has(member.key)) continue;
      const probe = probes.get(this.#serverOf(member)) ?? new ServerProbe(this.#options, member);
      if (member.key === this.#waker && probe.hasFailed) this.#waker = undefined;
      const listener: ProbeListener = {
        observe: (observation, why) => this.#observed(member, observation, why),
        needsReport: () => !this.#isSpared(member) && this.#needsReports(),
        isSpared: () => this.#isSpared(member),
        isAwaited: () => this.#isAwaited,
      };
      probes.set(this.#serverOf(member), probe);
      this.#listeners.set(member.key, { member, listener });
      probe.listen(member.tenant, listener);
    }
  }

  #observed(member: Member, observation: Observation, why: string): void {
    if (typeof observation === 'string') this.#lastFailure = `${member.address}: ${why}`;
    // While any request waits, a dead server fails a probe many times a second, for all its tenants.
    if (observation === 'dead' && this.#observations.get(member.key) === 'dead') return;
    if (this.#isWaking(member)) this.#wakingAt = this.#options.clock.now();
    if (typeof observation === 'string') this.#observations.set(member.key, observation);
    else {
      // The name may belong to another tenant by now.
      const identity = observation.identity === this.identity ? this.identity : null;
      this.#observations.set(member.key, { ...observation, identity });
      this.#reports.set(member.key, observation);
      if (observation.isChangingRole === true) this.#changingAt = this.#options.clock.now();
      if (observation.leader !== null) this.#hint(member, observation.leader);
    }
    const before = this.#leaderKeys();
    this.#decide();
    if (this.routing.primary?.member.key === member.key) this.#isHeadOld = false;
    const hasChanged = this.#leaderKeys() !== before;
    if (observation === 'hung' || hasChanged) for (const session of this.sessions) session.checkLinks();
    if (hasChanged) void this.attach(this.sessions);
    const hasWakeEnded = member.key === this.#waker && !this.#isWaking(member);
    if (hasWakeEnded || this.routing.primary?.answersWrites === true) this.#waker = undefined;
    if (hasWakeEnded && this.#isAwaited) this.#hurry();
  }

  /** A command that is stuck at a hung leader is not held, but it too moves as soon as another one leads. */
  get #isAwaited(): boolean {
    if (this.#waiters.size > 0) return true;
    const isLeaderHung =
      this.routing.primary === null && this.#observations.values().some(each => each === 'hung');
    return isLeaderHung && this.sessions.values().some(({ isBusy }) => isBusy);
  }

  #isSpared({ key }: Member): boolean {
    return this.#waker !== undefined && key !== this.#waker;
  }

  #leaderKeys(): string {
    const { primary, leaders } = this.routing;
    return [primary, ...leaders.values()].map(leader => leader?.member.key).join();
  }

  #hint({ copy, pin }: Member, address: string): void {
    // A hint names an SQL port, which is not how the proxy reaches a pinned site.
    if (pin !== undefined) return;
    if (this.members.some(each => each.copy === copy && each.address === address)) return;
    this.#hints.set(copy, address);
    this.#setMembers(membersOf(this.#options.routes.table(), this.identity, this.#hints));
  }

  /** Tenants share a probe only if one key is valid for all of them. */
  #serverOf({ site, identity, address }: Member): string {
    return `${this.#options.siteKeys.has(site) ? site : `${site}/${identity}`}@${address}`;
  }

  #hurry(): void {
    for (const member of this.members) this.probeOf(member)?.hurry(this.#listeners.get(member.key)?.listener);
  }

  #decide(): void {
    const { clock, logger, settings } = this.#options;
    const [now, wall] = [clock.now(), clock.wall()];
    this.routing = decideRouting(this.members, this.#observations, settings, wall, this.routing.epochs);
    const { blocked, primary, twoPrimaries } = this.routing;
    for (const key of this.#blockedSince.keys()) if (!blocked.has(key)) this.#blockedSince.delete(key);
    for (const key of blocked.keys())
      if (!this.#blockedSince.has(key)) this.#blockedSince.set(key, { now, wallMs: wall / 1_000 });

    this.#conflictSince = twoPrimaries ? (this.#conflictSince ?? now) : undefined;
    const isLasting = now - (this.#conflictSince ?? now) > twoPrimariesIntervals * settings.probeIntervalMs;
    if (isLasting && !this.twoPrimaries) {
      const context = { tenant: this.members[0]?.tenant, chosen: primary?.member.cluster ?? null };
      logger.error(context, 'two sites accept writes; only the one with the higher role epoch gets them');
    }
    this.twoPrimaries = isLasting;

    for (const [session, { hold }] of this.#waiters) {
      const leader = this.leaderNow(hold);
      if (leader !== undefined) this.#release(session, leader);
    }
  }

  #release(session: WatchingSession, result: Member | ObError): void {
    this.#waiters.get(session)?.settle(result);
    this.#waiters.delete(session);
  }

  #standbyOnly({ target, tenant }: Hold): ObError | undefined {
    const standby = target.copy === null ? onlyStandby(this.routing) : undefined;
    return (
      standby &&
      new ObError('OBS_PROXY_STANDBY_ONLY', { tenant, standby: standby.tenant, cluster: standby.cluster })
    );
  }

  #timedOut(hold: Hold): ObError {
    const { counters, settings } = this.#options;
    const { tenant, why } = hold;
    counters.holdTimeouts++;
    const failure = [...this.#observations.values()].some(each => typeof each === 'string');
    const ms = settings.holdMs + (this.#isImpatient ? 0 : this.#failoverMs);
    const waking = this.waking(hold.target).length > 0 ? 'it is still waking' : undefined;
    const cause = why ?? waking ?? (failure ? this.#lastFailure : undefined) ?? 'no server leads its primary';
    return this.#standbyOnly(hold) ?? new ObError('OBS_PROXY_NO_LEADER', { tenant, ms, why: cause });
  }
}

const dropped = ({ tenant }: Hold): ObError => new ObError('OBS_PROXY_TENANT_DROPPED', { tenant });
