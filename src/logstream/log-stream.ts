/**
 * One replica of a log stream. Translates the calls of higher layers (`LogAccess`, membership, rebuild) into
 * inputs of its palf core, and returns the results. `stream-driver.ts` executes the core's effects, and
 * `log-files.ts` stores the bytes.
 *
 * The appends of one turn share one durable write, and later ones are batched while it is in flight. When the
 * committed end advances, its listeners run in the same tick, before any waiter resumes. When leadership
 * ends, callers waiting for a commit get an unknown outcome, and the stream continues as a follower. A failed
 * durable write ends the stream: it calls `onFatal` and acknowledges nothing more. Maintains L5–L9 and M1–M3
 * through the core, and H1 by reading only committed log.
 */
import { AssertionError, assert, must } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import { blockBytesMin } from '../base/limits.ts';
import type {
  AccessMode,
  AppendedEntry,
  ConfigVersion,
  LogAccess,
  LogChunk,
  LogHold,
  LogPosition,
  LogState,
  NewEntry,
  ProposalEra,
  ReplicatedLog,
} from '../base/log-access.ts';
import { type Lsn, lsn, type MonoMs, type NodeId, type Scn, type WallMicros } from '../base/scalars.ts';
import { type Demand, Urgency } from '../base/urgency.ts';
import { decodeChunk, isProblem } from '../codec/clog.ts';
import { replicasOf } from '../codec/config-record.ts';
import { PalfCore } from '../palf/core.ts';
import type { PalfEffect, PalfOutcome, PalfRefusal, PalfReply } from '../palf/effects.ts';
import type { ArbitrationNews, ConfigChange, PalfInput, StayNews, Token } from '../palf/inputs.ts';
import { votersOf } from '../palf/quorum.ts';
import { palfSettingsDefault } from '../palf/settings.ts';
import type { PalfView } from '../palf/view.ts';
import { type Logger, silentLogger } from '../platform/logger.ts';
import { ClosedScn } from './closed-scn.ts';
import { CommitWaiters } from './commit-waiters.ts';
import { CoreCalls } from './core-calls.ts';
import { committedListenersMax, committedWaitersMax, logHoldsMax, readBytesMax } from './limits.ts';
import { LogFiles } from './log-files.ts';
import { LogRoom } from './log-room.ts';
import {
  closedSince,
  initialLog,
  type LogStreamOptions,
  noteClose,
  progressOf,
  type ReplicaProgress,
} from './log-stream-options.ts';
import { RangeRepair } from './range-repair.ts';
import { type RecoveredLog, recoverLog, soleMember } from './recovery.ts';
import { diskError, isNoRoom, type RefusedCall, refusalError } from './refusals.ts';
import { StreamDriver } from './stream-driver.ts';

/** Token of calls that are answered inside their own step. */
const syncToken: Token = 0;

interface Parts {
  readonly recovered: RecoveredLog;
  readonly repair: RangeRepair | null;
  readonly leaveNet: () => void;
}

export class LogStream implements LogAccess, ReplicatedLog {
  readonly #options: LogStreamOptions;
  readonly #self: NodeId;
  readonly urgency: Urgency;
  readonly #driver: StreamDriver;
  readonly #files: LogFiles;
  readonly #repair: RangeRepair | null;
  readonly #leaveNet: () => void;
  readonly #waiters = new CommitWaiters();
  readonly #closed = new ClosedScn();
  /** Entries get SCNs above this one. The leader of a member of a tenant group sets it. */
  scnFloor: (() => Scn) | null = null;
  readonly #room: LogRoom;
  readonly #listeners = new Set<(end: LogPosition) => void>();
  readonly #calls = new CoreCalls();
  readonly #logger: Logger;
  #booting: { readonly resolve: () => void; readonly reject: (error: Error) => void } | undefined;
  #syncOutcome: PalfOutcome | undefined;
  /** The end of the log that this replica ordered. */
  #ordered: Lsn = lsn(0);
  /** Log ordered here but not known to be committed when the term ended. It may have been overwritten. */
  #lost: { readonly from: Lsn; readonly to: Lsn } | undefined;
  #isClosing = false;
  #fatal: ObError | undefined;

  /**
   * Recovers the log in `directory`. A sole member is the leader when this resolves; any other starts as a
   * follower. Throws OBS_LOG_CORRUPT (damage to an unreplicated log, not a crash), OBS_LOG_FOREIGN,
   * OBS_LOG_OTHER_NODE and OBS_LOG_DISK_FAILED. It does not call `onFatal`, because the caller decides what
   * to do with a log that fails to open.
   */
  static async open(options: LogStreamOptions): Promise<LogStream> {
    assert(options.limits.blockBytes >= blockBytesMin, 'a block has at least its smallest size');
    const { clock, self = soleMember, key, net = null, late } = options;
    let stream: LogStream | undefined;
    let repair: RangeRepair | null = null;
    let leaveNet = () => {};
    if (net !== null) {
      assert(key !== undefined, 'a log stream with a network has a name there');
      const asks = new RangeRepair({
        clock,
        net,
        key,
        peers: () => (stream === undefined ? [] : stream.#others),
        lastCut: () => (stream === undefined ? null : stream.#now.lastCut),
        read: (from, bytesMax) =>
          stream === undefined ? undefined : stream.#readForPeer(from.lsn, bytesMax),
      });
      repair = asks;
      late?.onListening();
      leaveNet = net.onMessages(key, (from, payload) => {
        if (asks.receive(from, payload)) return;
        if (stream === undefined) late?.messages.set(from, payload);
        else stream.#driver.receive(from, payload);
      });
    }
    try {
      const recovered = await recoverLog({
        ...options,
        self,
        logger: (options.logger ?? silentLogger).child({ stream: options.stream }),
        blockBytes: options.limits.blockBytes,
        initial: initialLog(options, self),
        fetch: repair === null ? null : (at, who) => must(repair, 'repair').fetch(at, who),
      });
      stream = new LogStream(options, { recovered, repair, leaveNet });
      await stream.#boot(recovered);
      for (const [from, payload] of late?.messages ?? []) stream.#driver.receive(from, payload);
      late?.messages.clear();
      return stream;
    } catch (error) {
      leaveNet();
      repair?.close();
      noteClose(options);
      throw error instanceof ObError || error instanceof AssertionError
        ? error
        : diskError(options.stream, 'open its log', error);
    }
  }

  private constructor(options: LogStreamOptions, { recovered, repair, leaveNet }: Parts) {
    const { clock, stream, key, net, timing, services, priority = 0 } = options;
    const leaseMs = timing?.leaseMs ?? palfSettingsDefault.leaseMs;
    assert(
      (services?.leases.leaseMs ?? leaseMs) === leaseMs,
      'the log streams of a server share one lease duration',
    );
    this.#options = options;
    this.#self = recovered.meta.self;
    this.#logger = (options.logger ?? silentLogger).child({ stream });
    this.#repair = repair;
    this.#leaveNet = leaveNet;
    this.#files = new LogFiles({
      stream,
      store: recovered.store,
      begin: recovered.begin,
      headerLostAt: recovered.damage?.isHeaderLost === true ? recovered.end.lsn : null,
      fetch: repair === null ? null : at => repair.fetch(at),
      onFull: () => this.#room.recycle(),
      onFailed: error => this.#driver.fail(error),
      logger: this.#logger,
    });
    this.urgency = options.urgency ?? new Urgency(clock);
    this.#driver = new StreamDriver({
      core: new PalfCore({
        ...palfSettingsDefault,
        ...timing,
        priority,
        drainsBeforeTransfer: options.onSuccessor !== undefined,
      }),
      clock,
      stream,
      files: this.#files,
      metaFile: recovered.metaFile,
      endRecord: options.durableEnds?.of(options.directory),
      peers: net === undefined || net === null || key === undefined ? null : { net, key },
      services,
      urgency: this.urgency,
      releaseAfterMs: options.releaseAfterMs,
      events: {
        committed: end => this.#onCommitted(end),
        replied: reply => this.#settle(reply),
        roleChanged: change => this.#onRole(change),
        // Not inside the step, which cannot take another input.
        successorFound: ({ node, mayStay }) => queueMicrotask(() => options.onSuccessor?.(node, mayStay)),
        rebuildWanted: ({ peer, base }) => options.onRebuild?.({ peer, base }),
        cutBack: to => options.onCutBack?.(to),
        failed: error => this.#onFailed(error),
      },
      logger: this.#logger,
    });
    this.#room = new LogRoom({
      stream,
      files: this.#files,
      limits: options.limits,
      now: () => this.#now,
      onFailed: error => this.#driver.fail(diskError(stream, 'recycle its log', error)),
      logger: this.#logger,
    });
  }

  /** Exact end of the log when it last left APPEND; null while in APPEND or if it never was. */
  get sealed(): LogPosition | null {
    return this.#now.sealed;
  }

  /** Size of this log's block files; a standby of it must use the same. */
  get blockBytes(): number {
    return this.#files.blockBytes;
  }

  /** The database holds everything below `checkpointLsn`. Log is retained from `from`, for it or a hold. */
  kept(): { readonly checkpointLsn: Lsn; readonly from: Lsn } {
    const { base, checkpointLsn } = this.#now;
    return { checkpointLsn, from: this.#room.holds.lowest(base.lsn) };
  }

  state(): LogState {
    const view = this.#now;
    const { version, members, learners, degraded, arbiter } = view.governing;
    // One literal: spreading another object into it costs several times as much.
    return {
      leader: view.leader,
      isImpaired: view.impaired !== null,
      config: { version, members, learners, degraded, arbiter },
      proposalId: view.proposalId,
      accessMode: view.accessMode,
      modeVersion: view.modeVersion,
      baseLsn: view.base.lsn,
      end: view.committed,
      maxLsn: view.maxLsn,
      maxScn: view.maxScn,
      proposalHistory: view.history,
      stream: this.#options.stream,
      role: this.#fatal === undefined ? view.role : 'follower',
      isActive: this.holdsLease(),
      isStuck: this.#isStuck(),
      noRoom: this.#room.problem(view.maxLsn),
      beginLsn: this.#files.begin,
    };
  }

  #isStuck(): boolean {
    const { clock, timing } = this.#options;
    const { writingSince } = this.#now;
    const leaseMs = timing?.leaseMs ?? palfSettingsDefault.leaseMs;
    return writingSince !== null && clock.now() - writingSince >= leaseMs;
  }

  /** How far the other replicas are, as this leader knows; empty on others. */
  replicas(): readonly ReplicaProgress[] {
    return progressOf(this.#now);
  }

  holdsLease(): boolean {
    const { isActive, leaseUntil } = this.#driver.outline;
    if (this.#fatal !== undefined || !isActive) return false;
    return this.#options.clock.now() < leaseUntil || this.#driver.holdsServerLease;
  }

  isAppending(): boolean {
    const { isLeader, record } = this.#driver.outline;
    return this.#fatal === undefined && isLeader && record.accessMode === 'APPEND';
  }

  closedScn(): Scn {
    return this.#closed.read(this.#now, this.holdsLease(), this.#options.clock.wall());
  }

  onStateChanged(listener: () => void): () => void {
    return this.#driver.watch.add(listener);
  }

  // --- quiescence ---

  /**
   * Whether this follower's grant relies on its server's grant. State listeners are called when that ends,
   * such as when the leader calls `stir` or dies.
   */
  get isParked(): boolean {
    return this.#now.isParked && this.#driver.rest?.hasTicket === true;
  }

  /** The latest local time at which the leader is known not to have woken this follower since it parked. */
  get parkedAsOf(): { readonly at: MonoMs; readonly wall: WallMicros } | null {
    return this.#driver.rest?.confirmed ?? null;
  }

  /** This leader or follower sends nothing and needs no timer. */
  get isQuiet(): boolean {
    const { isParked, role, peers } = this.#now;
    return (
      isParked || (role === 'leader' && peers.every(({ rest }) => rest === 'parked' || rest === 'absent'))
    );
  }

  /** This quiet leader hears none of its followers' servers. It steps down or resumes once it is woken. */
  get isCutOff(): boolean {
    return this.#driver.rest?.isCutOff(this.#options.clock.now()) === true;
  }

  /** Wakes this leader's parked followers, if only for a moment. */
  stir(): void {
    if (!this.#isClosing) this.#driver.step({ kind: 'stir' });
  }

  /** The stream awaits its turn to elect a leader or renew its lease, so `state().leader` may be stale. */
  get isDormant(): boolean {
    return this.#driver.turn?.isDormant === true;
  }

  /** Raises the tenant's rank. For a client, a leader that is cut off also looks for its followers. */
  want(demand: Demand = 'client'): void {
    this.urgency.ask(demand);
    if ((demand === 'client' || demand === 'guest') && this.isCutOff) this.stir();
  }

  // --- appending ---

  append(entry: NewEntry): AppendedEntry {
    this.#mustLive();
    const bytes = entry.body.reduce((sum, fragment) => sum + fragment.length, 0);
    // A role change must be able to end the load that filled the disk.
    if (entry.kind !== 'role')
      this.#room.mustHave(bytes, Math.max(this.#ordered, this.#driver.committed.lsn));
    const wall = this.#closed.floor(this.#options.clock.wall(), this.scnFloor?.());
    this.#syncOutcome = undefined;
    this.#driver.step({ kind: 'propose', entry, wall, token: syncToken });
    const outcome = must<PalfOutcome>(this.#syncOutcome, 'answer of a proposal');
    if (outcome.kind === 'refused') throw this.#refused(outcome.refusal, { bytes });
    assert(outcome.kind === 'ordered', 'a proposal is ordered or refused');
    this.#ordered = outcome.endLsn;
    return { endLsn: outcome.endLsn, scn: outcome.scn };
  }

  committed(at: Lsn): Promise<void> {
    const isLost = this.#lost !== undefined && at > this.#lost.from && at <= this.#lost.to;
    if (isLost) return Promise.reject(this.#unknown(at));
    if (at <= this.#driver.committed.lsn) return Promise.resolve();
    if (this.#fatal !== undefined || this.#isClosing) return Promise.reject(this.#unknown(at));
    if (this.#waiters.size >= committedWaitersMax)
      return Promise.reject(this.#refused({ why: 'window-full' }, {}));
    return this.#waiters.add(at);
  }

  onCommitted(listener: (end: LogPosition) => void): () => void {
    assert(this.#listeners.size < committedListenersMax, 'listeners of a log stream are bounded');
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async rawWrite(chunk: LogChunk): Promise<LogPosition> {
    this.#mustLive();
    this.#room.mustHave(chunk.bytes.length, this.#now.maxLsn);
    const groups = decodeChunk(chunk);
    if (isProblem(groups))
      throw new ObError('OBS_LOG_CORRUPT', {
        stream: this.#options.stream,
        lsn: groups.lsn,
        what: `${groups.what} (received)`,
      });
    const outcome = await this.#call(
      token => ({ kind: 'rawWrite', start: chunk.start, groups, token }),
      'write raw groups',
      { lsn: chunk.start.lsn },
    );
    assert(outcome.kind === 'written', 'a raw write is written or refused');
    return outcome.end;
  }

  // --- reading ---

  async read(from: Lsn, bytesMax: number, into?: Uint8Array): Promise<LogChunk> {
    const recent = this.readRecent(from, bytesMax);
    if (recent !== undefined) return recent;
    return this.#readDisk(from, bytesMax, true, into);
  }

  /** Like `read`, but from memory only. Returns an empty chunk at the end, and undefined on a cache miss. */
  readRecent(from: Lsn, bytesMax: number): LogChunk | undefined {
    const { committed } = this.#driver;
    if (from === committed.lsn) return { start: committed, end: committed, bytes: new Uint8Array(0) };
    if (from > committed.lsn || from < this.#files.begin) this.#mustBeReadable(from);
    return this.#files.recent(from, Math.min(bytesMax, readBytesMax), committed.lsn);
  }

  async #readDisk(from: Lsn, bytesMax: number, mends: boolean, into?: Uint8Array): Promise<LogChunk> {
    this.#mustBeReadable(from);
    const end = this.#driver.committed.lsn;
    try {
      return await this.#files.read(from, Math.min(bytesMax, readBytesMax), end, { mends, into });
    } catch (error) {
      if (error instanceof ObError || error instanceof AssertionError) throw error;
      // A block that was recycled while it was read.
      this.#mustBeReadable(from);
      throw diskError(this.#options.stream, `read its log from LSN ${from}`, error);
    }
  }

  async readElsewhere(at: LogPosition): Promise<LogChunk | undefined> {
    return this.#repair?.search(at);
  }

  /** Reads for another replica's repair. Damage found here is not repaired in turn. */
  async #readForPeer(from: Lsn, bytesMax: number): Promise<LogChunk> {
    this.#mustLive();
    return this.readRecent(from, bytesMax) ?? this.#readDisk(from, bytesMax, false);
  }

  /**
   * Throws OBS_LOG_HOLDS_FULL.
   * @param isOnly replaces another hold of this name, whose owner may be gone
   */
  hold(name: string, from: Lsn, isOnly = false): LogHold {
    const hold = this.#room.holds.add(name, from, isOnly);
    if (hold !== undefined) return hold;
    throw new ObError('OBS_LOG_HOLDS_FULL', { stream: this.#options.stream, limit: logHoldsMax, name });
  }

  // --- changes ---

  async changeMode(change: {
    to: AccessMode;
    expectedModeVersion: number;
    referenceScn: Scn;
  }): Promise<number> {
    this.#mustLive();
    const outcome = await this.#call(
      token => ({ kind: 'changeMode', ...change, token }),
      `change its access mode to ${change.to}`,
      change,
    );
    assert(outcome.kind === 'mode-changed', 'a mode is changed or refused');
    return outcome.modeVersion;
  }

  async flashback(to: Scn): Promise<LogPosition> {
    this.#mustLive();
    const { accessMode, base, checkpointLsn, committed } = this.#now;
    if (accessMode !== 'FLASHBACK') throw this.#refused({ why: 'access-mode', accessMode }, {});
    if (base.scn > to) throw this.#refused({ why: 'below-base', base: base.lsn }, { scn: to });
    // The search reads all log after its start. A failover usually keeps everything but trailing padding.
    const keepsAll = committed.scn <= to && committed.lsn > base.lsn;
    const from = keepsAll ? (await this.read(lsn(committed.lsn - 1), 1)).start : base;
    const cut = await this.#files.cutPosition(to, from, committed.lsn, checkpointLsn);
    if (isProblem(cut))
      throw new ObError('OBS_LOG_CORRUPT', { stream: this.#options.stream, lsn: cut.lsn, what: cut.what });
    const outcome = await this.#call(
      token => ({ kind: 'flashback', cut, token }),
      `truncate its log at SCN ${to}`,
      { scn: to },
    );
    assert(outcome.kind === 'flashed-back', 'a flashback is done or refused');
    this.#ordered = outcome.end.lsn;
    return outcome.end;
  }

  async forbidCutsBelow(to: Lsn): Promise<void> {
    this.#mustLive();
    const { base } = this.#now;
    await this.#call(
      token => ({ kind: 'advanceBase', base, checkpointLsn: to, token }),
      'record the checkpoint LSN of its database',
      { lsn: to },
    );
  }

  async advanceBase(to: Lsn): Promise<void> {
    this.#mustLive();
    if (to <= this.#now.base.lsn) return;
    // Use the group that holds the byte, because an entry, and so a checkpoint, may end inside a group.
    const base = (await this.read(to, 1)).start;
    this.#mustLive();
    await this.#call(token => ({ kind: 'advanceBase', base, checkpointLsn: to, token }), 'advance its base');
    this.#room.recycle();
  }

  /** Recycles all unneeded log, whatever the quota. Call repeatedly while disk space is low. */
  recycle(): void {
    this.#room.recycle(true);
  }

  /** `LogRoom.recycleBelow`. */
  recycleBelow(neededFrom: Lsn): Promise<void> {
    return this.#room.recycleBelow(neededFrom);
  }

  // --- members ---

  /** One step of membership, compare-and-set on the version. Resolves when a majority has taken it. */
  async changeConfig(change: ConfigChange, expectedVersion: ConfigVersion): Promise<ConfigVersion> {
    this.#mustLive();
    const outcome = await this.#call(
      token => ({ kind: 'changeConfig', change, expectedVersion, token }),
      `change its members (${change.kind})`,
      { expectedVersion },
    );
    assert(outcome.kind === 'config-changed', 'a configuration is changed or refused');
    return outcome.version;
  }

  /** Forwards inputs for a leader's degrades, upgrades and transfers. Verdicts expire and must be resent. */
  inform(news: ArbitrationNews | StayNews): void {
    if (!this.#isClosing) this.#driver.step(news);
  }

  /** Transfers leadership. Resolves when this replica has stepped down and notified the target. */
  async transfer(target: NodeId, { isOptional = false } = {}): Promise<void> {
    this.#mustLive();
    const outcome = await this.#call(
      token => ({ kind: 'transfer', target, token, isOptional }),
      `transfer leadership to node ${target}`,
    );
    assert(outcome.kind === 'transferred', 'a leadership is transferred or not');
  }

  /** Sets the rank in the primary zone list. Lower is preferred. */
  setPriority(priority: number): void {
    if (!this.#isClosing) this.#driver.step({ kind: 'setPriority', priority });
  }

  // --- rebuild ---

  /** A rebuild was begun, and is not finished. */
  get isBeingRebuilt(): boolean {
    return this.#now.impaired === 'rebuilding';
  }

  /**
   * Lets the database be replaced by a copy. From here on, even across restarts, this replica accepts no log
   * and does not vote, until `finishRebuild` has run and its leader has repaired it.
   */
  async beginRebuild(): Promise<void> {
    this.#mustLive();
    const outcome = await this.#call(token => ({ kind: 'beginRebuild', token }), 'begin its rebuild');
    assert(outcome.kind === 'rebuild-begun', 'a rebuild begins or is refused');
  }

  /** Restarts the log, empty, at `base`. The copy must be in place and durable up to `checkpointLsn`. */
  async finishRebuild(copy: {
    /** The group boundary at or before `checkpointLsn`. */
    base: LogPosition;
    checkpointLsn: Lsn;
    /** The source's eras up to that position. */
    history: readonly ProposalEra[];
  }): Promise<void> {
    this.#mustLive();
    assert(this.isBeingRebuilt, 'a rebuild begins before it is finished');
    try {
      await this.#files.clear(copy.base.lsn);
    } catch (error) {
      const failure = diskError(this.#options.stream, 'remove its old log', error);
      this.#driver.fail(failure);
      throw failure;
    }
    const outcome = await this.#call(
      token => ({ kind: 'finishRebuild', ...copy, token }),
      'finish its rebuild',
    );
    assert(outcome.kind === 'rebuild-finished', 'a rebuild is finished or refused');
  }

  /** Finishes the ordered log, records the exact end and closes the files. New calls are refused at once. */
  async close(): Promise<void> {
    if (this.#isClosing) return;
    this.#isClosing = true;
    this.#room.close();
    if (this.#fatal === undefined) {
      // A write that waits for space was never acknowledged, so its callers get an unknown outcome.
      this.#files.endWaiting();
      const outcome = await this.#ask(token => ({ kind: 'close', token })).catch((error: unknown) => {
        if (!isNoRoom(error)) throw error;
      });
      assert(outcome === undefined || outcome.kind === 'closed', 'a log stream closes once');
    }
    this.#leaveNet();
    this.#repair?.close();
    this.#driver.stop();
    noteClose(this.#options);
    this.#waiters.abandon(at => this.#unknown(at));
    await this.#files.close();
  }

  // --- the core ---

  async #boot({ meta, end, committed, tail, history, hadTornTail, damage }: RecoveredLog): Promise<void> {
    if (hadTornTail) this.#logger.warn({ lsn: end.lsn }, 'erased a torn write at the end of the log');
    if (damage !== null)
      this.#logger.error(
        { lsn: end.lsn, what: damage.what },
        'the log is damaged: this replica does not vote',
      );
    const isAlone = votersOf(meta.config).join() === meta.self && meta.impaired === null;
    await new Promise<void>((resolve, reject) => {
      this.#booting = { resolve, reject };
      const corrupt = damage !== null;
      const log = { meta, end, history, committed, tail, corrupt };
      this.#driver.step({ kind: 'boot', self: meta.self, ...log, closedSince: closedSince(this.#options) });
      // A sole voter's open waits until it leads.
      if (!isAlone) this.#booted();
    });
  }

  #booted(): void {
    this.#booting?.resolve();
    this.#booting = undefined;
  }

  get #now(): PalfView {
    return this.#driver.view;
  }

  get #others(): readonly NodeId[] {
    return replicasOf(this.#now.governing).filter(node => node !== this.#self);
  }

  #onCommitted(end: LogPosition): void {
    for (const listener of this.#listeners) listener(end);
    this.#waiters.reached(end.lsn);
  }

  #onRole(change: Extract<PalfEffect, { kind: 'roleChanged' | 'leaderHint' }>): void {
    const { committed, maxLsn } = this.#now;
    if (change.kind === 'roleChanged') {
      if (change.role === 'leader') {
        this.#lost = undefined;
        // This also covers a flashback that shortened the log, since the leader then opens a new proposal.
        this.#ordered = maxLsn;
        this.#booted();
      } else {
        this.#lost = { from: committed.lsn, to: this.#ordered };
        this.#waiters.abandon(at => this.#unknown(at));
      }
    }
    const { role, proposalId } = change.kind === 'roleChanged' ? change : this.#now;
    this.#options.onRole?.({ role, leader: change.leader, proposalId });
  }

  #settle(reply: PalfReply): void {
    if (reply.token === syncToken) this.#syncOutcome = reply.outcome;
    else this.#calls.settle(reply);
  }

  #ask(input: (token: Token) => PalfInput): Promise<PalfOutcome> {
    return this.#calls.ask(token => this.#driver.step(input(token)));
  }

  /** Calls the core, and throws if it refuses. `what` names the operation in an unknown-outcome error. */
  async #call(
    input: (token: Token) => PalfInput,
    what: string,
    details: RefusedCall = {},
  ): Promise<PalfOutcome> {
    const outcome = await this.#ask(input);
    if (outcome.kind === 'refused') throw this.#refused(outcome.refusal, details);
    if (outcome.kind === 'abandoned')
      throw new ObError('OBS_LOG_CHANGE_UNKNOWN', { stream: this.#options.stream, what });
    return outcome;
  }

  // --- errors ---

  #mustLive(): void {
    if (this.#fatal !== undefined) throw this.#fatal;
    if (this.#isClosing) throw this.#refused({ why: 'closed' }, {});
  }

  #mustBeReadable(from: Lsn): void {
    const { committed } = this.#driver;
    const { begin } = this.#files;
    const { stream } = this.#options;
    if (from < begin) throw new ObError('OBS_LOG_RECYCLED', { from, begin });
    if (from > committed.lsn)
      throw new ObError('OBS_LOG_POSITION_INVALID', { lsn: from, stream, end: committed.lsn });
  }

  #unknown(at: Lsn): ObError {
    return new ObError('OBS_LOG_OUTCOME_UNKNOWN', { stream: this.#options.stream, lsn: at }, this.#fatal);
  }

  /** Stops all acknowledgements, and gives every waiter an unknown outcome. */
  #onFailed(error: ObError): void {
    this.#fatal = error;
    this.#room.close();
    const isOpen = this.#booting === undefined;
    this.#booting?.reject(error);
    this.#calls.rejectAll(error);
    this.#waiters.abandon(at => this.#unknown(at));
    this.#leaveNet();
    this.#repair?.close();
    // A log that never opened, or was closed while it waited for space, has no partly acknowledged write.
    const isHarmless = !isOpen || (this.#isClosing && isNoRoom(error));
    if (!isHarmless) this.#options.onFatal(error);
  }

  #refused(refusal: PalfRefusal, details: RefusedCall): ObError {
    return refusalError(refusal, {
      stream: this.#options.stream,
      blockBytes: this.blockBytes,
      pendingBytes: this.#now.pendingBytes,
      ...details,
    });
  }
}
