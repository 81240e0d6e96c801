/**
 * One replica of a tenant on this server: its log stream and its engine. As a follower, the engine applies the local log. As
 * leader, the replica starts the tenant's leader-only services and stops them when the term ends.
 *
 * All state changes (leadership gained or lost, a rebuild, reopening the engine) run in one serial queue and move towards
 * the log's current state, so terms that have already ended are skipped. One change is immediate: an engine whose term has
 * ended appends nothing more. Makes no role decisions.
 */

import type { ReplicaFailure } from '../api/tenant-types.ts';
import { isObError, isSurvivable, ObError } from '../base/errors.ts';
import type { LogHold } from '../base/log-access.ts';
import { type LogStreamId, type Lsn, lsn, type NodeId } from '../base/scalars.ts';
import type { LogStream } from '../logstream/log-stream.ts';
import type { RebuildNeed, RoleChange } from '../logstream/log-stream-options.ts';
import { sleep } from '../platform/clock.ts';
import { FollowerApply } from '../standby/follower-apply.ts';
import type { ReplyHold } from '../tenant/main/commit-pipeline.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import { openTenantEngine } from '../tenant/main/sqlite-engine.ts';
import { Admission } from './admission.ts';
import type { ReplicaHost } from './host.ts';
import {
  ageMs,
  askLastServed,
  type Guidance,
  type LeaderPolicy,
  LeaderPoll,
  type Moment,
  momentOf,
} from './leader-poll.ts';
import { type Leadership, LeaderTerm, type Led } from './leader-term.ts';
import { heardLeaderMs, leadRetryHopelessMs, leadRetryMs, rebuildRetryMs } from './limits.ts';
import { damageInfo } from './page-damage.ts';
import { ReplicaScns } from './replica-scns.ts';
import { ReadIndex } from './read-index-request.ts';
import { rebuildFrom } from './rebuild.ts';
import { followSuccessors } from './planned-transfer.ts';
import { openReplicaLog, type ReplicaBirth, type ReplicaIdentity, userLogStream } from './replica-log.ts';
import { tenantPaths } from './tenant-paths.ts';

/** Added to the election priority. Ranks behind a stopped server with a full disk, which can still serve. */
const damagedPriority = 2_000;

export interface ReplicaOptions {
  readonly host: ReplicaHost;
  readonly tenant: ReplicaIdentity;
  readonly stream: LogStreamId;
  readonly birth?: ReplicaBirth;
  /** How old log must be to be shown, while the replica follows; default: what its leader says, and nothing before that. */
  readonly delayMs?: number;
  /** Archives and standbys may lack some of its log: all of it stays while nobody knows what they have. */
  readonly isArchived?: boolean;
  /** Begins what a leader does besides its log. Awaits through the term, so that it ends with it. */
  readonly lead: (replica: TenantReplica, term: LeaderTerm) => Promise<Leadership>;
}

export class TenantReplica {
  readonly tenant: ReplicaIdentity;
  readonly apply: FollowerApply;
  /** Set by each leadership before it promotes the engine, and left in place for the commits that outlive it. */
  replyHold: ReplyHold | null = null;
  readonly #options: ReplicaOptions;
  #log: LogStream | null = null;
  /** of all the log, while neither a leadership here nor the leader elsewhere keeps what others lack */
  #hold: LogHold | null = null;
  #engine: TenantEngine | null = null;
  #engineOpening: Promise<void> = Promise.resolve();
  /** the log leads here */
  #term: LeaderTerm | null = null;
  #led: Led | null = null;
  #need: RebuildNeed | null = null;
  /** the engine cannot open before the log has come so far */
  #engineFrom: Lsn | null = null;
  #problem: ObError | null = null;
  /** the last time that a leader of this log, here or elsewhere, is known to have served as primary */
  #served: Moment | null = null;
  readonly #admission: Admission;
  readonly scns: ReplicaScns;
  #leaderPoll: LeaderPoll | null = null;
  /** what the engine has applied behind this is not in the log any more */
  #cut: Lsn | null = null;
  /** what the engine was given next could not be applied, or it could not lead */
  #damage: Damage | null = null;
  /** a page failed its checksum; kept until the replica is rebuilt */
  #damagedPage: ObError | null = null;
  #damagesFound = 0;
  #priority: number;
  #changes: Promise<void> = Promise.resolve();
  #isChanging = false;
  /** something happened since the running change looked */
  #isDirty = false;
  #closed = false;
  readonly #closing = Promise.withResolvers<void>();

  private constructor(options: ReplicaOptions) {
    const { host, tenant } = options;
    this.#options = options;
    this.tenant = tenant;
    this.#priority = options.birth?.priority ?? 0;
    this.apply = new FollowerApply({
      log: {
        state: () => this.log.state(),
        read: (from, bytesMax) => this.log.read(from, bytesMax),
        readRecent: (from, bytesMax) => this.log.readRecent(from, bytesMax),
        onCommitted: listener => this.log.onCommitted(listener),
        onStateChanged: listener => this.log.onStateChanged(listener),
        closedScn: () => this.log.closedScn(),
        hold: (name, from) => this.log.hold(name, from),
      },
      apply: async chunk => this.engine.apply(chunk),
      applied: () => {
        const { appliedLsn, readableScn } = this.engine.state();
        return { lsn: appliedLsn, scn: readableScn };
      },
      delayMs: options.delayMs ?? (host.cluster === null ? 0 : Number.POSITIVE_INFINITY),
      clock: host.clock,
      logger: host.logger.child({ tenant: tenant.name }),
      onFailed: error => this.#applyFailed(error),
      onFatal: host.onFatal,
    });
    const readIndex =
      host.cluster === null
        ? null
        : new ReadIndex({
            host,
            links: host.cluster.links,
            tenant,
            log: { state: () => this.log.state() },
            onTold: (told, asked) => this.#told(told, asked),
          });
    const askLeader = readIndex === null ? null : () => void readIndex.request().catch(host.onFatal);
    this.scns = new ReplicaScns(this, host.clock, askLeader);
    this.#admission = new Admission({
      replica: this,
      clock: host.clock,
      readIndex: readIndex === null ? null : () => readIndex.request(),
      isTruncated: () => this.#cut !== null,
      notLeader: () => this.#notLeader(),
      notOpen: state => this.#notOpen(state),
    });
  }

  /**
   * Recovers the log and the engine. A log that leads already (its only member is here) is led when this resolves. Throws
   * what the log, the engine and `lead` throw.
   */
  static async open(options: ReplicaOptions): Promise<TenantReplica> {
    const replica = new TenantReplica(options);
    replica.#isChanging = true;
    try {
      const log = await openReplicaLog(options.host, options.tenant, options.stream, {
        ...(options.birth === undefined ? {} : { birth: options.birth }),
        onRole: change => replica.#roleChanged(change),
        ...(options.stream === userLogStream ? { onSuccessor: followSuccessors(replica, options.host) } : {}),
        onRebuild: need => replica.#rebuildWanted(need),
        onCutBack: to => replica.#cutBack(to.lsn),
      });
      replica.#log = log;
      replica.#holdLog();
      log.onCommitted(() => replica.#retryOpening());
      // A rebuilt replica of an idle tenant becomes whole without a further commit.
      log.onStateChanged(() => replica.#retryOpening());
      // Where there are others, whatever fails here can be mended by them, or be tried again.
      const { host, tenant } = options;
      if (host.cluster !== null) {
        const { links, polls } = host.cluster;
        replica.#leaderPoll = new LeaderPoll({
          host,
          links,
          tenant,
          log,
          onTold: (told, asked) => replica.#told(told, asked),
          polls,
          onServed: moment => replica.#noteServed(moment),
          policy: () => replica.#policy(),
        });
      } else {
        await replica.#openEngine();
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
    if (this.#log === null) throw this.#notOpen('opening its log');
    return this.#log;
  }

  /** Throws OBS_TENANT_NOT_OPEN while it is rebuilt. */
  get engine(): TenantEngine {
    if (this.#engine === null) throw this.#notOpen('catching up');
    return this.#engine;
  }

  get hasEngine(): boolean {
    return this.#engine !== null;
  }

  /** What there is besides the log while it leads here; null elsewhere, and while that is being begun or ended. */
  get leadership(): Leadership | null {
    return this.#led === null || this.#led.term.over ? null : this.#led.leadership;
  }

  /** The log leads here. */
  get leads(): boolean {
    return this.#term !== null;
  }

  /** Why it does not do what it should, or null. */
  get problem(): ObError | null {
    return this.#damagedPage ?? this.#problem;
  }

  /** OBS_TENANT_PAGE_DAMAGED, from when it is found until the replica is rebuilt; else null. */
  get damage(): ObError | null {
    return this.#damagedPage;
  }

  /** The damage with the operator's next step. */
  get damageInfo(): ReplicaFailure | null {
    if (this.#damagedPage === null) return null;
    const asPrimary = this.#engine?.leads === true ? 'primary' : 'closed';
    const alone = this.log.state().accessMode === 'APPEND' ? asPrimary : 'standby';
    return damageInfo(this.tenant.name, this.#damagedPage, this.#hasPeers ? 'replicated' : alone);
  }

  /** How often damage was found since the replica opened. */
  get damagesFound(): number {
    return this.#damagesFound;
  }

  /** Sets the election priority. A damaged replica ranks behind all others. */
  setPriority(priority: number): void {
    this.#priority = priority;
    this.log.setPriority(priority + (this.#damagedPage === null ? 0 : damagedPriority));
  }

  get #hasPeers(): boolean {
    const { cluster, self } = this.#options.host;
    return cluster !== null && this.log.state().config.members.some(member => member !== self);
  }

  get servedAgoMs(): number | null {
    this.#noteServing();
    return this.#served === null ? null : ageMs(this.#options.host.clock, this.#served);
  }

  /** A leader of this log served as primary so recently that no failover can have taken this site for dead. */
  get wasServedRecently(): boolean {
    return (this.servedAgoMs ?? Number.POSITIVE_INFINITY) <= heardLeaderMs;
  }

  /** Asks the other members if this replica knows of no recent serving leader: it may have been down or cut off. */
  async learnLastServed(): Promise<void> {
    const { host, tenant } = this.#options;
    if (host.cluster === null || this.wasServedRecently) return;
    const asker = { host, tenant, links: host.cluster.links };
    const others = this.log.state().config.members.filter(member => member !== host.self);
    const known = Promise.withResolvers<void>();
    const asks = others.map(async member => {
      const moment = await askLastServed(asker, member);
      if (moment !== null) this.#noteServed(moment);
      if (this.wasServedRecently) known.resolve();
    });
    await Promise.race([known.promise, Promise.all(asks)]);
  }

  /** What followers are told. Throws OBS_TENANT_NOT_LEADER. */
  guidance(): Guidance {
    const policy = this.#policy();
    if (policy === null) throw this.#notLeader();
    this.#leaderPoll?.notePolicy(policy);
    const { isActive, end } = this.log.state();
    return {
      ...policy,
      readIndex: isActive ? end.lsn : null,
      closed: this.scns.end,
    };
  }

  /** It serves only inside the lease: a process that was suspended does not know yet that its term is over. */
  #policy(): LeaderPolicy | null {
    const { leadership, log } = this;
    if (leadership === null) return null;
    return {
      keptFrom: log.kept().from,
      delayMs: leadership.delayMs,
      serves: leadership.serves && log.holdsLease(),
    };
  }

  /** Why the engine here takes no write, or may not release an answer. */
  notLeading(): ObError {
    const { name: tenant } = this.tenant;
    const { accessMode, isActive } = this.log.state();
    const closedBy = isActive ? (this.leadership?.closedBy ?? null) : null;
    if (closedBy !== null) return closedBy;
    // An admitted statement has seen the current access mode.
    if (accessMode !== 'APPEND') return new ObError('OBS_TENANT_READ_ONLY', { tenant });
    if (this.#term === null || !isActive || this.#engine?.leads === true) return this.#notLeader();
    const why = this.#problem?.message ?? 'its leader is still opening it';
    return new ObError('OBS_TENANT_WRITES_REFUSED', { tenant, why });
  }

  #notLeader(): ObError {
    const { host, tenant } = this.#options;
    const { leader } = this.log.state();
    return leadsElsewhere(host, tenant.name, leader === host.self ? null : leader);
  }

  /** A write or a strong read may run here: undefined at once, or when the promise resolves (see `Admission`). */
  admit(): Promise<void> | undefined {
    if (this.#engine?.leads === true && this.log.holdsLease()) return undefined;
    this.log.expedite();
    return this.#admission.wait();
  }

  /** The engine leads from here on, on everything the log has. Throws OBS_ROLE_STOPPED when the term is over. */
  async promote(term: LeaderTerm): Promise<void> {
    term.mustLast();
    const { engine } = this;
    await this.apply.stop();
    try {
      term.mustLast();
      if (this.#cut !== null) throw this.#notOpen('being reopened');
      await engine.promote().catch((error: unknown) => {
        this.#applyFailed(error);
        throw error;
      });
      // What could not be applied was cut away.
      this.#damage = null;
      if (this.log.holdsLease()) this.#noteServed(momentOf(this.#options.host.clock));
    } catch (error) {
      this.#startApply();
      throw error;
    }
  }

  /** The engine follows from here on. */
  async demote(): Promise<void> {
    const { engine } = this;
    if (engine.state().mode === 'leader') await engine.demote();
    this.#startApply();
  }

  /** Resolves when the replica is what its log says it is, as far as it can be now. */
  settled(): Promise<void> {
    return this.#changes;
  }

  /** Resolves when the current attempt to open the engine has ended, whatever its outcome. */
  async engineAttempted(): Promise<void> {
    await this.#engineOpening.catch(() => undefined);
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#closing.resolve();
    this.#holdLog();
    this.#leaderPoll?.close();
    this.#term?.end();
    await this.#changes;
    await this.#led?.leadership.close();
    this.#led = null;
    await this.#closeEngine();
    await this.#log?.close();
  }

  // --- what the log tells ---

  #roleChanged({ role }: RoleChange): void {
    if (role === 'leader') {
      // Comes again when the leader opens another proposal: the term goes on.
      if (this.#term !== null) return;
      this.#term = new LeaderTerm(this.tenant.name);
    } else {
      if (this.#term === null) return;
      this.#term.end();
      this.#term = null;
      this.#engine?.leadershipEnded();
    }
    this.#holdLog();
    this.#change();
  }

  #rebuildWanted(need: RebuildNeed): void {
    this.#need = need;
    this.#change();
  }

  /** What the engine was given is partly no more: it begins again from its file, which has less. */
  #cutBack(to: Lsn): void {
    if (this.#engine === null || this.apply.reached <= to) return;
    this.#cut = this.#cut === null || to < this.#cut ? to : this.#cut;
    void this.apply.stop();
    this.#change();
  }

  #told({ delayMs, serves, closed }: Guidance, asked: Moment): void {
    this.scns.told(closed);
    if (serves) this.#noteServed(asked);
    // While it leads, it knows better.
    if (this.#term !== null) return;
    this.apply.setDelay(delayMs);
    this.#letLogGo();
  }

  #noteServing(): void {
    if (this.#leaderPoll !== null) this.#leaderPoll.reportServed();
    else if (this.leadership?.serves === true) this.#noteServed(momentOf(this.#options.host.clock));
  }

  #noteServed(moment: Moment): void {
    if (this.#served === null || moment.at > this.#served.at) this.#served = moment;
  }

  #holdLog(): void {
    if (this.#options.isArchived !== true) return;
    this.#hold ??= this.#log?.hold('archive (position unknown)', lsn(0)) ?? null;
  }

  #letLogGo(): void {
    // What is needed at the next start must not go while those who kept it close.
    if (this.#closed) return;
    this.#hold?.release();
    this.#hold = null;
  }

  #retryOpening(): void {
    if (this.#engine === null && this.#need === null) this.#change();
  }

  #applyFailed(error: unknown): void {
    this.#damage = damageOf(error);
    if (isObError(error)) this.#problem = error;
    this.#change();
  }

  #databaseDamaged(error: ObError): void {
    if (error.code === 'OBS_TENANT_PAGE_DAMAGED') {
      if (this.#damagedPage !== null) return;
      this.#damagedPage = error;
      this.#damagesFound += 1;
      this.setPriority(this.#priority);
    }
    this.#options.host.logger.error(
      { tenant: this.tenant.name, ...error.toJSON() },
      'replica database is damaged',
    );
    this.#applyFailed(error);
  }

  // --- one change at a time ---

  #change(): void {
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
        while (again && !this.#closed) again = await this.#settleOnce();
      }
    } finally {
      this.#isChanging = false;
    }
  }

  /** One step towards what the log says; false when nothing is left to do. */
  async #settleOnce(): Promise<boolean> {
    const term = this.#term;
    if (this.#led !== null && this.#led.term !== term) {
      await this.#stepDown(this.#led);
      return true;
    }
    if (this.#need !== null && term === null) {
      await this.#rebuild(this.#need);
      return true;
    }
    if (this.#damagedPage !== null && this.#hasPeers) {
      await this.#turnToOthers();
      return true;
    }
    if (this.#cut !== null && this.#engine !== null) {
      await this.#closeEngine();
      return true;
    }
    if (this.#engine === null) {
      if (!this.#mayOpenEngine()) return false;
      await this.#tryOpenEngine();
      return true;
    }
    // First: where nobody else can lead, an operator decides what to do with the damage.
    if (term !== null && this.#led === null) {
      await this.#tryStepUp(term);
      return true;
    }
    if (this.#damage !== null) {
      await this.#mend(this.#damage);
      return true;
    }
    return false;
  }

  async #stepDown(led: Led): Promise<void> {
    led.term.end();
    await led.leadership.close();
    this.#led = null;
    // One that was closed meanwhile opens as a follower.
    if (this.#engine !== null) await this.demote();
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
    this.#problem = null;
    if (term.over) return;
    this.#letLogGo();
    this.#options.host.logger.info({ tenant: this.tenant.name }, 'replica became leader');
  }

  /** Tried again while the term lasts: the sys tenant may have no leader at this moment. */
  async #tryStepUp(term: LeaderTerm): Promise<void> {
    try {
      await this.#stepUp(term);
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      if (term.over) return;
      const isPassing = ['unavailable', 'not-leader', 'unknown'].includes(error.kind);
      this.#problem = error;
      const { logger } = this.#options.host;
      const { name: tenant } = this.tenant;
      if (isPassing) logger.info({ tenant, code: error.code }, 'replica is leader but cannot serve yet');
      else logger.error({ tenant, ...error.toJSON() }, 'replica is leader but cannot serve');
      if (error.kind === 'corrupt' && this.#options.host.cluster !== null)
        await handOver(this.log, this.#options.host.self, () => this.#term !== null);
      await this.#pause(isPassing ? leadRetryMs : leadRetryHopelessMs, term);
      // The next try has another one.
      if (this.#damage === 'engine') await this.#closeEngine();
    }
  }

  // --- the engine ---

  #mayOpenEngine(): boolean {
    const { isImpaired, end } = this.log.state();
    // The file may have pages from up to there: before all of that is redone it is no state that there ever was.
    const from = Math.max(this.log.kept().checkpointLsn, this.#engineFrom ?? 0);
    return !isImpaired && end.lsn >= from;
  }

  #startApply(): void {
    if (this.#cut === null) this.apply.start();
  }

  async #closeEngine(): Promise<void> {
    await this.apply.stop();
    await this.#engine?.close();
    this.#engine = null;
    this.#options.host.engineClosed(this.tenant.name);
    this.#damage = null;
  }

  /** Opens the engine if the log allows it now; else `#change` does it when it does. */
  async #openEngine(): Promise<void> {
    if (!this.#mayOpenEngine()) return;
    const { host, tenant } = this.#options;
    const { log } = this;
    try {
      this.#engine = await openTenantEngine({
        pool: host.pool,
        directory: tenantPaths(host.dataDirectory, tenant.id).directory,
        tenant: tenant.name,
        incarnation: tenant.incarnation,
        log,
        mode: 'follower',
        // What goes straight into the file can never be cut off again: the rest is applied beside it.
        replayTo: log.kept().checkpointLsn,
        pageBytes: tenant.pageBytes,
        limits: host.settings.engine,
        clock: host.clock,
        logger: host.logger,
        onFatal: host.onFatal,
        onDamage: error => this.#databaseDamaged(error),
        notLeading: () => this.notLeading(),
        replyHold: () => this.replyHold,
        beforeCopy: async to => {
          if (this.#cut !== null) throw this.#notOpen('being reopened');
          await log.forbidCutsBelow(to);
        },
        onCheckpoint: position => {
          if (this.#cut !== null) return;
          log.advanceBase(position.lsn).catch((error: unknown) => {
            // A stream that is closing does not recycle any more.
            if (!isSurvivable(error)) host.onFatal(error);
          });
        },
      });
    } catch (error) {
      // The log is there, but not all of it is known to be committed yet: the others will tell.
      if (!isObError(error, 'OBS_TENANT_LOG_SHORT') || !this.#isBehind(error)) throw error;
      this.#engineFrom = lsn(Number(error.details['checkpoint']));
      return;
    }
    this.#engineFrom = null;
    await this.#mustBeBelowCut();
    this.apply.start();
  }

  /** A checkpoint may have come between the cut and the engine's end. */
  async #mustBeBelowCut(): Promise<void> {
    const cut = this.#cut;
    const { checkpointLsn } = this.engine.state();
    if (cut === null || checkpointLsn <= cut) {
      this.#cut = null;
      return;
    }
    await this.#closeEngine();
    throw new ObError('OBS_TENANT_LOG_SHORT', {
      tenant: this.tenant.name,
      end: cut,
      checkpoint: checkpointLsn,
    });
  }

  #isBehind(error: ObError): boolean {
    const checkpoint = Number(error.details['checkpoint']);
    if (this.#options.host.cluster === null || (this.#cut !== null && checkpoint > this.#cut)) return false;
    return checkpoint <= this.log.state().maxLsn;
  }

  async #tryOpenEngine(): Promise<void> {
    try {
      this.#engineOpening = this.#openEngine();
      await this.#engineOpening;
      this.#problem = null;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      const { host } = this.#options;
      if (error.code === 'OBS_TENANT_PAGE_DAMAGED') this.#databaseDamaged(error);
      if (this.#problem?.code !== error.code)
        host.logger.error({ tenant: this.tenant.name, ...error.toJSON() }, 'replica engine failed to open');
      this.#problem = error;
      const isMendable = this.#hasPeers && error.kind === 'corrupt';
      if (!isMendable) {
        await this.#pause(leadRetryHopelessMs, null);
        return;
      }
      await this.#turnToOthers();
    }
  }

  /** It goes on, or is opened anew from its file, or, where others are, what this replica has is taken from one of them. */
  async #mend(damage: Damage): Promise<void> {
    if (damage !== 'corrupt') {
      await this.#pause(leadRetryHopelessMs, this.#term);
      // None is left if it leads by now.
      if (this.#damage === 'engine') await this.#closeEngine();
      else if (this.#damage !== null) this.#startApply();
      this.#damage = null;
      this.#problem = null;
    } else if (this.#hasPeers) await this.#turnToOthers();
    // Alone, it shows what it has: a prefix of the history.
    else this.#damage = null;
  }

  /** What this replica has is damaged; others have it whole, and one of them has to lead. */
  async #turnToOthers(): Promise<void> {
    if (this.#term !== null) await handOver(this.log, this.#options.host.self, () => this.#term !== null);
    const { leader, end } = this.log.state();
    if (this.#term === null && leader !== null && leader !== this.#options.host.self)
      this.#need = { peer: leader, base: end };
    else await this.#pause(leadRetryMs, null);
  }

  /** Its own log or database is of no use any more: takes over a copy of another replica's. */
  async #rebuild(need: RebuildNeed): Promise<void> {
    const { host } = this.#options;
    const { name } = this.tenant;
    try {
      await this.#closeEngine();
      await rebuildFrom(host, this.tenant, this.log, need, {
        closing: this.#closing.promise,
        keepsVoting: this.#damagedPage !== null,
      });
      this.#need = null;
      this.#damagedPage = null;
      this.#damage = null;
      this.setPriority(this.#priority);
      this.#cut = null;
      this.#engineFrom = null;
      host.logger.info({ tenant: name, from: need.peer }, 'replica rebuilt');
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      if (this.#closed) return;
      // Begun, it is finished, with whoever has a copy: where nobody leads the log does not ask again, and this replica may be the
      // one whose vote is missing. Else the log asks again when it has to, naming who leads by then.
      if (!this.log.isBeingRebuilt) this.#need = null;
      else if (this.#need === need)
        this.#need = { ...need, peer: otherSource(this.log, host.self, need.peer) };
      this.#problem = error;
      host.logger.warn(
        { tenant: name, from: need.peer, ...error.toJSON() },
        'replica rebuild failed; retrying',
      );
      const hasNoRoom = error.code === 'OBS_REPLICA_COPY_NO_ROOM';
      await this.#pause(hasNoRoom ? leadRetryHopelessMs : rebuildRetryMs, null);
    }
  }

  /** Ends early with the term, or with the replica. */
  async #pause(ms: number, term: LeaderTerm | null): Promise<void> {
    const { clock } = this.#options.host;
    const passed = sleep(clock, ms);
    const wait = Promise.race([passed, this.#closing.promise]);
    await (term === null ? wait : term.race(wait).catch(() => undefined));
  }

  #notOpen(state: string): ObError {
    return new ObError('OBS_TENANT_NOT_OPEN', { tenant: this.tenant.name, state });
  }
}

/**
 * Offers the lead to one member after another, while it is still here. Starts with the member after this one, so that two
 * damaged replicas do not pass it back and forth.
 */
async function handOver(log: LogStream, self: NodeId, leads: () => boolean): Promise<void> {
  const { members } = log.state().config;
  const next = members.indexOf(self) + 1;
  for (const member of [...members.slice(next), ...members.slice(0, next)]) {
    if (member === self || !leads()) continue;
    try {
      await log.transfer(member);
      return;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
    }
  }
}

/** Who leads, as far as this replica heard, unless that one was asked in vain; else the member behind it. */
function otherSource(log: LogStream, self: NodeId, asked: NodeId): NodeId {
  const { leader, config } = log.state();
  if (leader !== null && leader !== self && leader !== asked) return leader;
  const others = config.members.filter(member => member !== self);
  return others[(others.indexOf(asked) + 1) % others.length] ?? asked;
}

/** What clients are told who need the leader, which is another node, or nobody yet. */
export function leadsElsewhere(host: ReplicaHost, tenant: string, leader: NodeId | null): ObError {
  const at = leader === null ? null : (host.cluster?.endpointsOf(leader)?.sql ?? null);
  return new ObError('OBS_TENANT_NOT_LEADER', {
    tenant,
    leader: at ?? 'an address that is not known yet',
    node: leader,
  });
}

export type Damage =
  /** the log or the database is damaged: the copy of another replica */
  | 'corrupt'
  /** another program has the database's lock: to try again (opened anew, the engine waits until that program has ended) */
  | 'in use'
  /** anything else: another engine */
  | 'engine';

function damageOf(error: unknown): Damage {
  if (!isObError(error)) return 'engine';
  if (error.kind === 'corrupt') return 'corrupt';
  return error.code === 'OBS_TENANT_FILE_IN_USE' ? 'in use' : 'engine';
}
