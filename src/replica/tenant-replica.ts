/**
 * One replica of a tenant on this server: its log stream and its engine. As a follower, the engine applies
 * the local log. As leader, the replica starts the tenant's leader-only services and stops them when the term
 * ends.
 *
 * All state changes (leadership gained or lost, a rebuild, reopening the engine) run in one serial queue and
 * move towards the log's current state, so terms that have already ended are skipped. One change is
 * immediate: an engine whose term has ended appends nothing more. Makes no role decisions.
 */

import type { ReplicaFailure } from '../api/tenant-types.ts';
import { isObError, isSurvivable, ObError } from '../base/errors.ts';
import type { LogHold } from '../base/log-access.ts';
import { type LogStreamId, type Lsn, lsn, type NodeId } from '../base/scalars.ts';
import { Urgency } from '../base/urgency.ts';
import type { LogStream } from '../logstream/log-stream.ts';
import type { RoleChange } from '../logstream/log-stream-options.ts';
import type { FollowerApply } from '../standby/follower-apply.ts';
import type { ReplyHold } from '../tenant/main/commit-pipeline.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import { Admission } from './admission.ts';
import type { ReplicaHost } from './host.ts';
import { askLastServed, type Guidance, type LeaderPolicy, LeaderPoll } from './follower/leader-poll.ts';
import { type Leadership, LeaderTerm, type Led } from './leader-term.ts';
import { heardLeaderMs } from './limits.ts';
import { ageMs, type Moment, momentOf } from './moment.ts';
import { LogRecycler } from './storage/log-recycler.ts';
import type { ReplayTap } from './storage/replay-tap.ts';
import { ReplicaEngine } from './storage/replica-engine.ts';
import { ReplicaRecovery } from './storage/replica-recovery.ts';
import { ReplicaScns } from './replica-scns.ts';
import { ReplicaWaits } from './replica-waits.ts';
import { ReadIndex } from './follower/read-index-request.ts';
import { followSuccessors } from './planned-transfer.ts';
import {
  openReplicaLog,
  type ReplicaBirth,
  type ReplicaIdentity,
  userLogStream,
} from './storage/replica-log.ts';

export interface ReplicaOptions {
  readonly host: ReplicaHost;
  readonly tenant: ReplicaIdentity;
  readonly stream: LogStreamId;
  readonly birth?: ReplicaBirth;
  readonly urgency?: Urgency | undefined;
  /** A follower's apply delay. By default a follower applies nothing until its leader reports the delay. */
  readonly delayMs?: number;
  /** Archives and standbys may need the log, so the replica keeps it all until their positions are known. */
  readonly isArchived?: boolean;
  /** While the replica follows, its engine stays closed until `resumeEngine`. */
  readonly putsEngineOff?: boolean;
  /** Starts the leader-only services. Every wait in it must end with the term. */
  readonly lead: (replica: TenantReplica, term: LeaderTerm) => Promise<Leadership>;
}

export class TenantReplica {
  readonly tenant: ReplicaIdentity;
  readonly urgency: Urgency;
  readonly apply: FollowerApply;
  readonly tap: ReplayTap;
  readonly scns: ReplicaScns;
  readonly waits: ReplicaWaits;
  readonly recycler: LogRecycler;
  /** Each leader term sets this before promoting the engine. It remains for commits that outlive the term. */
  replyHold: ReplyHold | null = null;
  /** Called at each `policyMayChange`. */
  onPolicyChange: (() => void) | undefined;
  readonly #options: ReplicaOptions;
  readonly #engine: ReplicaEngine;
  readonly #recovery: ReplicaRecovery;
  readonly #admission: Admission;
  #log: LogStream | null = null;
  /** Retains the whole log until a local or remote leader knows what archives and standbys need. */
  #hold: LogHold | null = null;
  #engineOpening: Promise<void> = Promise.resolve();
  #term: LeaderTerm | null = null;
  #led: Led | null = null;
  /** Some leader of this log, here or elsewhere, is known to have served as primary at this moment. */
  #served: Moment | null = null;
  #leaderPoll: LeaderPoll | null = null;
  #changes: Promise<void> = Promise.resolve();
  #isChanging = false;
  #isDirty = false;
  /** Set during a takeover. */
  #endRecovery: ((hasSucceeded?: boolean) => void) | undefined;
  #putsEngineOff: boolean;
  #closed = false;

  private constructor(options: ReplicaOptions) {
    const { host, tenant } = options;
    this.#options = options;
    this.tenant = tenant;
    this.#putsEngineOff = options.putsEngineOff === true;
    this.urgency = options.urgency ?? new Urgency(host.clock);
    this.waits = new ReplicaWaits(host.clock);
    this.recycler = new LogRecycler(this, host);
    this.#engine = new ReplicaEngine(this, options, {
      onDamage: error => this.#recovery.noteDamage(error),
      onFailed: error => {
        if (isObError(error)) this.#recovery.problem = error;
        this.#change();
      },
    });
    this.apply = this.#engine.apply;
    this.apply.onApplied(() => this.waits.changed());
    this.tap = this.#engine.tap;
    this.#recovery = new ReplicaRecovery(this, this.#engine, options);
    const readIndex =
      host.cluster === null
        ? null
        : new ReadIndex({
            host,
            links: host.cluster.links,
            tenant,
            log: { state: () => this.log.state() },
            onTold: (told, asked) => this.#onGuidance(told, asked),
          });
    const askLeader = (): void => {
      const { leader } = this.log.state();
      if (leader === null || leader === host.self) return;
      host.cluster?.closedEnds.ask(leader, tenant.id).then(end => this.scns.told(end), host.onFatal);
    };
    this.scns = new ReplicaScns(this, host.clock, askLeader);
    this.#admission = new Admission({
      replica: this,
      clock: host.clock,
      readIndex: readIndex === null ? null : () => readIndex.request(),
      isTruncated: () => this.#engine.isTruncated,
      notLeader: () => this.#notLeader(),
      notOpen: state => this.notOpen(state),
    });
  }

  /**
   * Recovers the log and the engine. On a standalone server, the replica is leader when this resolves. Throws
   * what the log, the engine and `lead` throw.
   */
  static async open(options: ReplicaOptions): Promise<TenantReplica> {
    const replica = new TenantReplica(options);
    replica.#isChanging = true;
    try {
      const log = await openReplicaLog(options.host, options.tenant, options.stream, {
        ...(options.birth === undefined ? {} : { birth: options.birth }),
        urgency: replica.urgency,
        onRole: change => replica.#roleChanged(change),
        ...(options.stream === userLogStream ? { onSuccessor: followSuccessors(replica, options.host) } : {}),
        onRebuild: need => {
          replica.#recovery.rebuildNeed = need;
          replica.#change();
        },
        onCutBack: to => {
          if (replica.#engine.noteTruncation(to.lsn)) replica.#change();
        },
      });
      replica.#log = log;
      replica.#holdLog();
      log.onCommitted(() => replica.#logChanged());
      // A rebuilt replica of an idle tenant becomes whole without a further commit.
      log.onStateChanged(() => replica.#logChanged());
      const { host, tenant } = options;
      if (host.cluster !== null) {
        const { links, polls } = host.cluster;
        replica.#leaderPoll = new LeaderPoll({
          host,
          links,
          tenant,
          log,
          onTold: (told, asked) => replica.#onGuidance(told, asked),
          polls,
          onServed: moment => replica.#noteServed(moment),
          policy: () => replica.#policy(),
        });
      } else {
        // No other replica can repair this one, so a failure goes to the caller.
        await replica.#engine.open();
        if (replica.#term !== null) await replica.#stepUp(replica.#term);
      }
      replica.#isChanging = false;
      replica.#change();
      return replica;
    } catch (error) {
      await replica.close();
      throw error;
    }
  }

  get log(): LogStream {
    if (this.#log === null) throw this.notOpen('opening its log');
    return this.#log;
  }

  /** Throws OBS_TENANT_NOT_OPEN while the engine is closed, as it is during a rebuild. */
  get engine(): TenantEngine {
    if (this.#engine.current === null) throw this.notOpen('catching up');
    return this.#engine.current;
  }

  get hasEngine(): boolean {
    return this.#engine.current !== null;
  }

  /** The replica follows, and has been told to leave its engine closed. */
  get isEnginePutOff(): boolean {
    return this.#putsEngineOff && this.#term === null;
  }

  resumeEngine(): void {
    this.#putsEngineOff = false;
    this.#change();
  }

  /** Returns the leader-only services, or null on a follower and while they start or stop. */
  get leadership(): Leadership | null {
    return this.#led === null || this.#led.term.over ? null : this.#led.leadership;
  }

  get leads(): boolean {
    return this.#term !== null;
  }

  /** Returns the error that keeps the replica from applying log or serving, if there is one. */
  get problem(): ObError | null {
    return this.#recovery.damagedPage ?? this.#recovery.problem;
  }

  /** Returns OBS_TENANT_PAGE_DAMAGED from when the damage is found until the replica is rebuilt. */
  get damage(): ObError | null {
    return this.#recovery.damagedPage;
  }

  get damageInfo(): ReplicaFailure | null {
    return this.#recovery.damageInfo;
  }

  get damagesFound(): number {
    return this.#recovery.damagesFound;
  }

  /** Sets the election priority. A damaged replica ranks behind all others. */
  setPriority(priority: number): void {
    this.#recovery.setPriority(priority);
  }

  get otherMembers(): readonly NodeId[] {
    return this.log.state().config.members.filter(member => member !== this.#options.host.self);
  }

  get servedAgoMs(): number | null {
    this.#noteServing();
    return this.#served === null ? null : ageMs(this.#options.host.clock, this.#served);
  }

  /** A leader of this log served as primary too recently for any failover to have presumed this site dead. */
  get wasServedRecently(): boolean {
    return (this.servedAgoMs ?? Number.POSITIVE_INFINITY) <= heardLeaderMs;
  }

  /** Asks other members if this replica knows no recent serving leader. It may have been down or isolated. */
  async learnLastServed(): Promise<void> {
    const { host, tenant } = this.#options;
    if (host.cluster === null || this.wasServedRecently) return;
    const asker = { host, tenant, links: host.cluster.links };
    const known = Promise.withResolvers<void>();
    const asks = this.otherMembers.map(async member => {
      const moment = await askLastServed(asker, member);
      if (moment !== null) this.#noteServed(moment);
      if (this.wasServedRecently) known.resolve();
    });
    await Promise.race([known.promise, Promise.all(asks)]);
  }

  /** Answers a follower's poll. Throws OBS_TENANT_NOT_LEADER. */
  guidance(): Guidance {
    const policy = this.#policy();
    if (policy === null) throw this.#notLeader();
    this.#leaderPoll?.notePolicy(policy);
    const { isActive, end } = this.log.state();
    // A primary that has yet to open may lack commits, and a leader that is taking its role may end up
    // as the primary. Its followers must not answer as standbys.
    const isUnsettled = this.leadership?.isUnopened === true || this.leadership?.isTakingRole === true;
    return {
      ...policy,
      readIndex: isActive && !isUnsettled ? end.lsn : null,
      closed: this.scns.end,
    };
  }

  /** Call after a change of the leadership or the role. Followers and local waiters then look again. */
  policyMayChange(): void {
    const { leadership } = this;
    if (leadership !== null) this.urgency.setOwing(leadership.owes === true);
    this.waits.changed();
    this.#leaderPoll?.touch();
    this.#reviewTakeover();
    this.onPolicyChange?.();
  }

  /** A leader serves only within its lease, as a suspended process does not yet know that its term ended. */
  #policy(): LeaderPolicy | null {
    const { leadership, log } = this;
    if (leadership === null) return null;
    return {
      keptFrom: log.kept().from,
      delayMs: leadership.delayMs,
      ...(leadership.applyBound && { applyBound: leadership.applyBound }),
      serves: leadership.serves && log.holdsLease(),
      owes: leadership.owes === true,
    };
  }

  /** Explains why the engine refuses a write or withholds a response. */
  notLeading(): ObError {
    const { name: tenant } = this.tenant;
    const { accessMode, isActive } = this.log.state();
    const closedBy = isActive ? (this.leadership?.closedBy ?? null) : null;
    if (closedBy !== null) return closedBy;
    // An admitted statement has seen the current access mode.
    if (accessMode !== 'APPEND') return new ObError('OBS_TENANT_READ_ONLY', { tenant });
    if (this.#term === null || !isActive || this.#engine.current?.leads === true) return this.#notLeader();
    const why = this.#recovery.problem?.message ?? 'its leader is still opening it';
    return new ObError('OBS_TENANT_WRITES_REFUSED', { tenant, why });
  }

  notOpen(state: string): ObError {
    return new ObError('OBS_TENANT_NOT_OPEN', { tenant: this.tenant.name, state });
  }

  #notLeader(): ObError {
    const { host, tenant } = this.#options;
    const { leader } = this.log.state();
    return leadsElsewhere(host, tenant.name, leader === host.self ? null : leader);
  }

  /** Returns undefined if a write or strong read may run now, and otherwise a promise (see `Admission`). */
  admit(): Promise<void> | undefined {
    if (this.#engine.current?.leads === true && this.log.holdsLease()) return undefined;
    this.log.want();
    return this.#admission.wait();
  }

  /** Applies the remaining log and makes the engine writable. Throws OBS_ROLE_STOPPED if the term is over. */
  async promote(term: LeaderTerm): Promise<void> {
    await this.#engine.promote(term);
    this.policyMayChange();
    if (this.log.holdsLease()) this.#noteServed(momentOf(this.#options.host.clock));
  }

  async demote(): Promise<void> {
    const { engine } = this;
    if (engine.state().mode === 'leader') await engine.demote();
    this.policyMayChange();
    this.#engine.startApply();
  }

  /** Resolves when the serial queue has nothing left to do. */
  settled(): Promise<void> {
    return this.#changes;
  }

  /** Resolves when the current attempt to open the engine has ended, whatever its outcome. */
  async engineAttempted(): Promise<void> {
    await this.#engineOpening.catch(() => undefined);
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.waits.close();
    this.#recovery.close();
    this.recycler.close();
    this.#holdLog();
    this.#leaderPoll?.close();
    this.#term?.end();
    this.#endRecovery?.();
    await this.#changes;
    await this.#led?.leadership.close();
    this.#led = null;
    await this.#engine.close();
    this.waits.changed();
    await this.#log?.close();
  }

  #roleChanged({ role }: RoleChange): void {
    if (role === 'leader') {
      // The log repeats the event when the leader opens another proposal within the same term.
      if (this.#term !== null) return;
      this.#term = new LeaderTerm(this.tenant.name);
      this.#setTakingOver(true);
    } else {
      if (this.#term === null) return;
      this.#term.end();
      this.#term = null;
      this.#endRecovery?.();
      this.#engine.current?.leadershipEnded();
    }
    this.#holdLog();
    this.#change();
  }

  /** The log stays awake during a takeover, and so keeps its turn in the election queue. */
  #setTakingOver(isRunning: boolean): void {
    this.#endRecovery?.(!isRunning && this.leadership?.serves === true);
    const { pressure } = this.#options.host;
    this.#endRecovery = isRunning && !this.#closed ? pressure.beginRecovery(this.urgency) : undefined;
    this.#log?.inform({ kind: 'takeover', isRunning });
  }

  #reviewTakeover(): void {
    const { leadership } = this;
    if (this.#endRecovery === undefined || leadership === null) return;
    if (leadership.isOpening && !leadership.serves) return;
    // Otherwise the next sweep would find a new policy, and wake the followers again.
    this.#leaderPoll?.notePolicy(this.#policy());
    this.#setTakingOver(false);
  }

  #onGuidance({ delayMs, applyBound, serves, owes = false, closed }: Guidance, asked: Moment): void {
    this.waits.changed();
    this.scns.told(closed);
    if (serves) this.#noteServed(asked);
    // A leader has its own, newer settings.
    if (this.#term !== null) return;
    this.urgency.setOwing(owes);
    this.apply.limit.set(applyBound ?? null);
    this.apply.setDelay(delayMs);
    this.#releaseLog();
  }

  #noteServing(): void {
    if (this.#leaderPoll !== null) this.#leaderPoll.reportServed();
    else if (this.leadership?.serves === true) this.#noteServed(momentOf(this.#options.host.clock));
  }

  #noteServed(moment: Moment): void {
    if (this.#served === null || moment.at > this.#served.at) this.#served = moment;
  }

  /** Recycles at the leader's request, without waiting for a poll: the tenant may be cold before that. */
  recycleBelow(from: Lsn): Promise<void> {
    this.#leaderPoll?.releaseBelow(from);
    return this.log.recycleBelow(from);
  }

  #holdLog(): void {
    if (this.#options.isArchived !== true) return;
    this.#hold ??= this.#log?.hold('archive (position unknown)', lsn(0)) ?? null;
  }

  #releaseLog(): void {
    // The archiver and the standbys release their holds on close, but still need the log at the next start.
    if (this.#closed) return;
    this.#hold?.release();
    this.#hold = null;
  }

  #logChanged(): void {
    this.waits.changed();
    if (!this.hasEngine && !this.isEnginePutOff && this.#recovery.rebuildNeed === null) this.#change();
  }

  #change(): void {
    this.waits.changed();
    this.#isDirty = true;
    if (this.#isChanging || this.#closed) return;
    this.#isChanging = true;
    this.#changes = this.#settle().catch(this.#options.host.onFatal);
  }

  async #settle(): Promise<void> {
    try {
      while (this.#isDirty && !this.#closed) {
        this.#isDirty = false;
        let again = true;
        while (again && !this.#closed) {
          this.policyMayChange();
          again = await this.#settleOnce();
        }
      }
    } finally {
      this.#isChanging = false;
    }
  }

  /** Takes one step towards the state of the log. Returns false when nothing is left to do. */
  async #settleOnce(): Promise<boolean> {
    const term = this.#term;
    const engine = this.#engine;
    const recovery = this.#recovery;
    if (this.#led !== null && this.#led.term !== term) await this.#stepDown(this.#led);
    else if (recovery.rebuildNeed !== null && term === null) await recovery.rebuild(recovery.rebuildNeed);
    else if (recovery.damagedPage !== null && recovery.hasPeers) await recovery.requestRebuild();
    else if (engine.current === null) {
      if (!engine.mayOpen || this.isEnginePutOff) return false;
      await this.#tryOpenEngine();
    } else if (engine.isTruncated) await engine.close();
    // Leadership precedes recovery, so that an operator can handle damage when no other replica can lead.
    else if (term !== null && this.#led === null) await this.#tryStepUp(term);
    else if (engine.failure !== null) await recovery.afterFailedApply(term);
    else return false;
    return true;
  }

  async #stepDown(led: Led): Promise<void> {
    led.term.end();
    await led.leadership.close();
    this.#led = null;
    // An engine that was closed meanwhile reopens as a follower.
    if (this.hasEngine) await this.demote();
    this.#options.host.logger.info({ tenant: this.tenant.name }, 'replica became follower');
  }

  async #stepUp(term: LeaderTerm): Promise<void> {
    try {
      const leadership = await this.#options.lead(this, term);
      this.#led = { term, leadership };
    } catch (error) {
      if (this.engine.state().mode === 'leader') await this.demote();
      throw error;
    }
    this.#recovery.problem = null;
    if (term.over) return;
    this.#releaseLog();
    this.recycler.review();
    this.#reviewTakeover();
    this.#options.host.logger.info({ tenant: this.tenant.name }, 'replica became leader');
  }

  async #tryStepUp(term: LeaderTerm): Promise<void> {
    try {
      await this.#stepUp(term);
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      if (!term.over) await this.#recovery.afterFailedStepUp(error, term);
    }
  }

  async #tryOpenEngine(): Promise<void> {
    try {
      this.#engineOpening = this.#engine.open();
      await this.#engineOpening;
      this.#recovery.problem = null;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      await this.#recovery.afterFailedOpen(error);
    }
  }
}

/** Builds the error that sends a client to the leader, whose address may be unknown. */
export function leadsElsewhere(host: ReplicaHost, tenant: string, leader: NodeId | null): ObError {
  const at = leader === null ? null : (host.cluster?.endpointsOf(leader)?.sql ?? null);
  return new ObError('OBS_TENANT_NOT_LEADER', {
    tenant,
    leader: at ?? 'an address that is not known yet',
    node: leader,
  });
}
