/**
 * The tenant engine (interface: engine.ts): connects a tenant's worker, log and sessions on the main thread.
 * The database file is a cache of the log, so opening the engine first recovers the file to the committed end
 * of the log. As leader, the engine appends captured redo to the log and gates replies (commit-pipeline.ts).
 * As follower, it passes committed log to the worker. The role manager decides mode changes; the engine never
 * does. If its worker is lost, it recovers the database on another, and keeps its mode and its sessions.
 */
import { isObError, ObError } from '../../base/errors.ts';
import type { LogAppender, LogChunk, LogPosition, LogReader } from '../../base/log-access.ts';
import { type Lsn, type Scn } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import { nodeDisk } from '../../platform/disk.ts';
import type { ResourceBudget } from '../../platform/resource-budget.ts';
import { ApplyGate } from './apply-gate.ts';
import { BusyTime } from '../busy-time.ts';
import { CheckpointSchedule, type Quiet } from './checkpoint-schedule.ts';
import { CommitPipeline, type ReplyHold } from './commit-pipeline.ts';
import { databasePath } from '../database-path.ts';
import { DatabaseRecovery, type RecoveryOptions } from './database-recovery.ts';
import type {
  AppliedLog,
  EndedWork,
  EngineMode,
  EngineSession,
  EngineSnapshot,
  EngineState,
  PageCheckOptions,
  Rewound,
  RunningWork,
  SessionOptions,
  TenantEngine,
} from '../engine.ts';
import { type EngineLimits, engineLimitsDefault } from '../engine-limits.ts';
import { type SessionHost, TenantSession, type UndoCount } from './engine-session.ts';
import { HotSnapshot } from './hot-snapshot.ts';
import { IdleTicker } from './idle-ticker.ts';
import { drainStatementMsMin, moveLockWaitMs } from '../isolation/limits.ts';
import type { Movable } from '../isolation/placement.ts';
import type { StatementLimit } from '../isolation/statement-limit.ts';
import { engineSessionsMax, gatherWritersMin, sharedRewindBytesMax, workerLossesMax } from '../limits.ts';
import { feedLog } from './log-feed.ts';
import type { LongRead, LongReadOrder, SeenWal } from './long-reads.ts';
import { pauseAfter, transactionLost } from './lost-requests.ts';
import { OutcomeExpiry } from './outcome-expiry.ts';
import { PageScrub } from './page-scrub.ts';
import { writePastState } from './rewind.ts';
import { SpaceLedger } from '../space/ledger.ts';
import { Staging } from './staging.ts';
import { SuspendableChannel } from './suspendable-channel.ts';
import {
  type AppliedState,
  appliedEnd,
  type CommitEvent,
  errorMessage,
  type StorageState,
} from '../worker-messages.ts';
import type { Captured, WorkerPool } from './worker-pool.ts';
import { WriterQueue } from './writer-queue.ts';

export interface TenantEngineOptions extends RecoveryOptions {
  readonly pool: WorkerPool;
  /** With a budget, the database may have to wait to open, and is closed early to make room for others. */
  readonly budget?: ResourceBudget | undefined;
  /** Shared by the engines on one disk. Without it, the engine reserves space as if it were alone. */
  readonly space?: SpaceLedger | undefined;
  readonly log: LogAppender & LogReader;
  readonly mode: 'leader' | 'follower';
  /** The page size for a new database. An existing one keeps its own. */
  readonly pageBytes: number;
  readonly limits?: Partial<EngineLimits>;
  readonly clock: Clock;
  /** The process must end. */
  readonly onFatal: (error: Error) => void;
  /** Called when a page fails its checksum, or background work finds the database corrupt. */
  readonly onDamage?: (error: ObError) => void;
  /** The file may receive pages up to `to` once this resolves (`forbidCutsBelow`). */
  readonly beforeCopy?: (to: Lsn) => Promise<void>;
  /** The file is durable up to `position`, so older log may be recycled (`advanceBase`). */
  readonly onCheckpoint?: (position: LogPosition) => void;
  /** Called before an idle database is closed. It may read from it, and must not reject for a failed read. */
  readonly beforeSuspend?: ((engine: TenantEngine) => Promise<void>) | undefined;
  /** Called when the worker was lost. Must resolve when the caller's processes have closed the database. */
  readonly onLost?: () => Promise<void>;
  /** The error for clients that need a leader while this engine is not one. The default reports a standby. */
  readonly notLeading?: () => ObError;
  /** Delays acknowledgements and strong reads beyond the local commit, if set. */
  readonly replyHold?: () => ReplyHold | null;
}

/**
 * Opens a tenant's engine: recovers the database to the log's committed end, then serves. Leader: the log
 * must lead in APPEND. Throws OBS_TENANT_FILE_IN_USE, OBS_TENANT_CHECKPOINT_CORRUPT, OBS_TENANT_LOG_SHORT,
 * OBS_LOG_RECYCLED, OBS_TENANT_REDO_CORRUPT, OBS_TENANT_PAGE_DAMAGED, OBS_SERVER_EXHAUSTED.
 */
export async function openTenantEngine(options: TenantEngineOptions): Promise<TenantEngine> {
  const open = (): Promise<TenantEngine> => new SqliteEngine(options).open();
  for (let attempt = 1; ; attempt++) {
    try {
      return await (options.budget?.admitDatabase(open) ?? open());
    } catch (error) {
      if (!isObError(error, 'OBS_TENANT_ENGINE_LOST') || attempt === workerLossesMax) throw error;
    }
    await pauseAfter(options.clock, attempt);
  }
}

class SqliteEngine implements TenantEngine, SessionHost, Movable {
  readonly tenant: string;
  readonly channel: SuspendableChannel;
  readonly pipeline: CommitPipeline;
  readonly writers: WriterQueue;
  readonly clock: Clock;
  readonly limits: EngineLimits;
  modeChanges = 0;
  damage: ObError | null = null;
  readonly busy = new BusyTime();
  readonly whenVerified = (): Promise<void> | undefined => this.channel.whenVerified();
  readonly beginClose = (): void => this.channel.beginClose();
  readonly #options: TenantEngineOptions;
  readonly #log: LogAppender & LogReader;
  readonly #sessions = new Set<TenantSession>();
  readonly #checkpoints: CheckpointSchedule;
  readonly #recovery: DatabaseRecovery;
  readonly #ticker: IdleTicker;
  readonly #scrub: PageScrub;
  readonly #outcomes: OutcomeExpiry;
  readonly #gate = new ApplyGate();
  readonly #staging: Staging;
  readonly #unsubscribe: () => void;
  #mode: EngineMode = 'closed';
  #nextSession = 1;
  /** On a follower, the end of the last group that readers see. */
  #applied: LogPosition;
  #wholeScn: Scn;
  #storage: StorageState;
  /** A leader's newest commit, and the end of its WAL unless an undo has changed that. */
  #newest: { readonly sequence: number; readonly storage?: StorageState } = { sequence: 0 };
  #refusal: ObError | undefined;
  /** Leadership ended while this engine was being promoted. */
  #outrun = false;
  #term = 0;
  #undosBegun = 0;
  #undosEnded = 0;
  readonly #databasePath: string;

  constructor(options: TenantEngineOptions) {
    const { log, clock, tenant } = options;
    this.#options = options;
    this.#databasePath = databasePath(options.directory);
    this.tenant = tenant;
    this.clock = clock;
    this.limits = { ...engineLimitsDefault, ...options.limits };
    this.#log = log;
    this.#staging = new Staging(this, {
      ledger: options.space ?? new SpaceLedger(clock, () => nodeDisk.freeBytes(options.directory)),
      giveBack: () => this.#giveSpaceBack().catch(error => this.#backgroundFailure(error, 'checkpoint')),
    });
    this.channel = new SuspendableChannel({
      tenant,
      pool: options.pool,
      clock,
      onCaptured: captured => this.#captured(captured),
      onCorrupt: error => this.#corrupt(error),
      onEvent: (event, owners) => this.#noteEvent(event, owners),
      movable: this,
      budget: options.budget,
      onSuspended: ({ usage }) => {
        this.#storage = { ...this.#storage, usage };
        options.budget?.closed(this.#ticker);
      },
      onReopened: () => {
        if (this.#mode !== 'closed') options.budget?.opened(this.#ticker);
        // A scrub is no use, or it would keep many idle databases open.
        if (this.#scrub.isRunning) this.#ticker.wake();
        else this.#ticker.busy();
        this.#scrub.waitAnew();
      },
      // A replica is elected before its role is known, and long before its engine is promoted.
      isAwaited: () => this.#sessions.size > 0 || this.isVital || log.state().role === 'leader',
      onUnverified: error => this.#backgroundFailure(error, 'page check'),
      onLost: () => this.#lost(),
      recover: async attach => {
        this.#storage = await this.#recovery.reopen(attach);
      },
      onRecovered: skipsVerification => this.#recovered(skipsVerification),
      onUnrecovered: error => {
        if (isObError(error) && error.kind === 'corrupt' && options.onDamage) options.onDamage(error);
        else if (this.#mode !== 'closed') this.#backgroundFailure(error, 'recovery after a lost worker');
      },
      lastStorage: () => this.#storage,
    });
    this.writers = new WriterQueue(
      tenant,
      clock,
      () => this.pipeline.hasRoom && this.#staging.ended === undefined,
    );
    const { end } = log.state();
    this.pipeline = new CommitPipeline(
      {
        tenant,
        log,
        clock,
        expectsMore: () => this.writers.length >= gatherWritersMin,
        undo: (keep, cause) => this.#undo(keep, cause),
        stagingEnded: () => this.#staging.ended,
        onLost: cause => this.#logLost(cause),
        hold: options.replyHold,
        appliedEnd: () => (this.#mode === 'leader' ? undefined : this.#applied.lsn),
        onRoom: () => this.writers.pump(),
        onFatal: error => this.#fatal(error),
      },
      end,
    );
    this.#applied = end;
    this.#wholeScn = end.scn;
    this.#storage = { pageBytes: options.pageBytes, databasePages: 0, walBytes: 0 };
    this.#checkpoints = new CheckpointSchedule({
      tenant,
      pinWorker: () => this.channel.pinned(),
      clock,
      limits: this.limits,
      // This runs at every commit. Reading the log state is expensive, and the schedule may lag by a commit.
      end: () => (this.#mode === 'leader' ? this.pipeline.resume : this.#applied).lsn,
      isStaging: () => this.#staging.ended !== undefined,
      isLogFull: () => log.state().noRoom !== null,
      quiesce: lockWaitMs => this.#quiesce(lockWaitMs),
      onStorage: storage => {
        this.#storage = storage;
      },
      beforeCopy: async to => {
        await options.beforeCopy?.(to);
        this.#recovery.noteCopy(to);
      },
      onCheckpoint: position => options.onCheckpoint?.(position),
      onFailure: error => this.#backgroundFailure(error, 'checkpoint'),
    });
    const { sizeBytesMax, stagedFromBytes } = this.limits;
    this.#recovery = new DatabaseRecovery(options, {
      pipeline: this.pipeline,
      settings: {
        pageBytes: options.pageBytes,
        sizeBytesMax,
        stagedFromBytes,
      },
      follows: () => (this.#mode === 'leader' ? undefined : this.#applied),
      refuseAll: () => this.refuseAll(),
      onStarted: (checkpoint, position) => {
        this.#checkpoints.opened(checkpoint, position);
        // A crash may have left the last checkpoint unreported. The log must know it before any truncation.
        if (checkpoint !== undefined) options.onCheckpoint?.(checkpoint);
      },
    });
    this.#ticker = new IdleTicker({
      clock,
      limits: this.limits,
      log,
      channel: this.channel,
      databaseBytes: () => this.#storage.databasePages * this.#storage.pageBytes,
      leads: () => this.#mode === 'leader' && this.#refusal === undefined,
      checkpoints: this.#checkpoints,
      maySuspend: () => this.pipeline.quiet && !this.#scrub.isRunning,
      beforeSuspend: options.beforeSuspend?.bind(null, this),
      onFailure: error => this.#backgroundFailure(error, 'idle work'),
    });
    this.#scrub = new PageScrub({
      tenant,
      pool: options.pool,
      channel: this.channel,
      clock,
      onFailure: error => this.#backgroundFailure(error, 'page check'),
    });
    this.#outcomes = new OutcomeExpiry(this, clock, error =>
      this.#backgroundFailure(error, 'expiry of outcomes'),
    );
    this.#unsubscribe = log.onCommitted(end => this.#logAdvanced(end));
  }

  async open(): Promise<this> {
    try {
      const { mode } = this.#options;
      const applied = await this.#recovery.open(this.channel.pinned(), mode);
      this.#follow(applied);
      this.#gate.begin(applied.position.lsn);
      this.pipeline.lead(applied.position);
      this.#mode = mode;
    } catch (error) {
      this.#unsubscribe();
      await this.channel.ask('close', {});
      this.channel.release();
      throw error;
    }
    this.channel.verifyFirst();
    this.#ticker.start();
    this.#scrub.awaitTurn();
    this.#noteOutcomes();
    this.#options.budget?.opened(this.#ticker);
    return this;
  }

  state(): EngineState {
    const end = this.#visibleEnd();
    return {
      mode: this.#mode,
      pageBytes: this.#storage.pageBytes,
      databasePages: this.#storage.databasePages,
      appliedLsn: end.lsn,
      readableScn: end.scn,
      wholeScn: this.#mode === 'leader' ? end.scn : this.#wholeScn,
      checkpointLsn: this.#checkpoints.position.lsn,
      walBytes: this.#storage.walBytes,
      sessions: this.#sessions.size,
      isSuspended: this.channel.isSuspended,
      mayHaveFamilies: this.channel.mayHaveFamilies,
      usage: this.#storage.usage,
    };
  }

  /** The position that readers see. After a loss of leadership it stays at the last committed position. */
  #visibleEnd(): LogPosition {
    if (this.#mode !== 'leader') return this.#applied;
    return this.pipeline.lost ? this.pipeline.resume : this.#log.state().end;
  }

  openSession(options: SessionOptions = {}): EngineSession {
    this.refuseAll();
    if (this.#sessions.size >= engineSessionsMax) {
      throw new ObError('OBS_TENANT_OVERLOADED', {
        tenant: this.tenant,
        count: engineSessionsMax,
        what: 'sessions',
      });
    }
    const session = new TenantSession(this, this.#nextSession++, options);
    this.#sessions.add(session);
    return session;
  }

  async apply(chunk: LogChunk, listsPages = false): Promise<AppliedLog> {
    this.#mustBe('follower');
    try {
      return appliedEnd(await this.#gate.pass(chunk, () => this.#applyNext(chunk, listsPages)));
    } catch (error) {
      // The database contains none of this chunk, so a failover may still truncate it.
      this.#gate.begin(this.#applied.lsn);
      throw error;
    }
  }

  async promote(isJustVerified = false): Promise<void> {
    this.#mustBe('follower');
    this.#outrun = false;
    await this.#scrub.beforeLeading(this.#storage.databasePages * this.#storage.pageBytes, isJustVerified);
    this.#mustBe('follower');
    await this.#checkpoints.pause();
    try {
      // Entries after the last apply belong to the role manager, and change no page.
      await feedLog(this.#log, this.#applied, chunk => this.#applyNext(chunk));
      this.#storage = await this.channel.ask('promote', {});
    } catch (error) {
      // The engine remains a follower at its current position.
      this.#gate.begin(this.#applied.lsn);
      this.#checkpoints.resume();
      throw error;
    }
    // The engine may have been closed in the meantime, to be reopened.
    this.#mustBe('follower');
    this.pipeline.lead(this.#applied);
    this.#newest = { sequence: 0, storage: this.#storage };
    this.#refusal = undefined;
    this.#mode = 'leader';
    this.modeChanges += 1;
    this.#checkpoints.resume();
    this.#noteOutcomes();
    if (this.#outrun) this.leadershipEnded();
  }

  leadershipEnded(): void {
    this.#outrun = true;
    this.#term += 1;
    if (this.#mode !== 'leader' || this.pipeline.lost) return;
    this.pipeline.leadershipEnded(this.#notLeader());
  }

  async drainWrites(why: string, drainMs: number): Promise<void> {
    this.#mustBe('leader');
    this.#refusal = new ObError('OBS_TENANT_WRITES_REFUSED', { tenant: this.tenant, why });
    this.writers.refuseWaiting(this.#refusal);
    const refusal = this.#refusal;
    const late = this.clock.after(Math.max(drainMs, drainStatementMsMin), () => {
      for (const session of this.#sessions) session.interruptStatement(refusal);
    });
    try {
      await this.#endTransactions(why, drainMs);
      await this.#afterStaging(() => this.#barrier());
    } finally {
      late.cancel();
    }
    await this.pipeline.whenQuiet();
  }

  resumeWrites(): void {
    if (this.#mode !== 'leader' || this.pipeline.lost) return;
    this.#refusal = undefined;
    this.writers.pump();
  }

  async demote(): Promise<void> {
    if (this.#mode === 'follower') return;
    await this.drainWrites('the tenant is becoming a standby', 0);
    await this.#checkpoints.pause();
    for (;;) {
      const { resume, reachedLsn: appliedLsn } = this.pipeline;
      const applied = await this.channel.ask('demote', { position: resume, appliedLsn });
      if (applied !== null) {
        this.#gate.begin(appliedLsn);
        this.#recovery.demotedLsn = appliedLsn;
        this.#mode = 'follower';
        this.modeChanges += 1;
        this.#follow(applied);
        this.#checkpoints.resume();
        return;
      }
      await this.#catchUp();
    }
  }

  keepAwake(): () => void {
    return this.#ticker.keepAwake();
  }

  async rewindTo(path: string, untilScn: Scn): Promise<Rewound> {
    if (this.#storage.databasePages * this.#storage.pageBytes > sharedRewindBytesMax)
      await this.isolate(true);
    this.refuseWrites();
    const turn = await this.writers.acquire(this.limits.lockWaitMs);
    try {
      await this.#afterStaging(() => this.#catchUp());
      return await writePastState(this, this.#log, path, untilScn);
    } finally {
      this.modeChanges += 1;
      await this.#staging.ended;
      turn.release();
    }
  }

  async checkpoint(): Promise<Lsn> {
    this.refuseAll();
    return (await this.#checkpoints.run()).lsn;
  }

  deferCheckpoints(): () => void {
    return this.#checkpoints.defer();
  }

  async snapshot(from = 0): Promise<EngineSnapshot> {
    this.refuseAll();
    if (!this.#checkpoints.taken) await this.#checkpoints.run();
    return HotSnapshot.open(this.channel, this.#log, this.#checkpoints.position, from);
  }

  async checkPages(options: PageCheckOptions): Promise<{ readonly pages: number }> {
    this.refuseAll();
    return this.#scrub.check(options);
  }

  async close(): Promise<void> {
    if (this.#mode === 'closed') return;
    this.beginClose();
    if (this.#mode === 'leader') await this.drainWrites('the server is shutting down', 0);
    this.#mode = 'closed';
    this.#ticker.stop();
    this.#options.budget?.closed(this.#ticker);
    this.#scrub.stop();
    this.#outcomes.stop();
    this.#unsubscribe();
    await this.#checkpoints.pause();
    await Promise.all([...this.#sessions].map(session => session.close()));
    await this.#options.pool.longReads.end(this.#databasePath, this.#notOpen());
    await this.channel.ask('close', {});
    this.channel.release();
  }

  startLongRead(order: Omit<LongReadOrder, 'path'>, limitMs: number): LongRead {
    const { longReads } = this.#options.pool;
    const isServed = this.#mode === 'leader';
    return longReads.start(this.tenant, { ...order, isServed, path: this.#databasePath }, limitMs, this.busy);
  }

  sequenceOf({ walSalt, walBytes, isCopied }: SeenWal): number | undefined {
    const { sequence, storage } = this.#newest;
    const isKnown = isCopied || (storage?.walSalt === walSalt && storage.walBytes === walBytes);
    return this.#mode === 'leader' && isKnown ? sequence : undefined;
  }

  isolate(canMove: boolean): Promise<void> {
    return this.#options.pool.isolate(this, canMove);
  }

  async move(): Promise<boolean> {
    let hasClosed = this.channel.isSuspended;
    if (hasClosed || this.#mode === 'closed') return hasClosed;
    try {
      await this.#checkpoints.attemptThen(moveLockWaitMs, async () => {
        hasClosed = (await this.channel.suspend()) === 'suspended';
      });
    } catch (error) {
      if (!isObError(error, 'OBS_TENANT_LOCK_WAIT')) this.#backgroundFailure(error, 'move to another worker');
    }
    if (hasClosed) this.#options.logger.info({ tenant: this.tenant }, 'moving to another worker');
    return hasClosed;
  }

  get undone(): UndoCount {
    return { begun: this.#undosBegun, ended: this.#undosEnded };
  }

  beginCall(isClient: boolean): void {
    this.refuseAll();
    this.#ticker.busy(isClient);
  }

  refuseAll(): void {
    if (this.#mode === 'closed') throw this.#notOpen();
  }

  #notOpen(): ObError {
    return new ObError('OBS_TENANT_NOT_OPEN', { tenant: this.tenant, state: 'closed' });
  }

  refuseWrites(): void {
    this.refuseAll();
    if (this.#mode === 'follower' || this.pipeline.lost) throw this.#notLeading();
    if (this.#refusal !== undefined) throw this.#refusal;
  }

  get stalledMs(): number {
    return this.channel.stalledMs();
  }

  get busyMs(): number {
    return this.busy.total(this.running?.turnMs);
  }

  get running(): RunningWork | undefined {
    return this.channel.running();
  }

  get endedWork(): EndedWork | undefined {
    return this.#options.pool.endedWork(this.tenant);
  }

  get isVital(): boolean {
    return this.tenant === 'sys';
  }

  get leads(): boolean {
    return this.#mode === 'leader' && !this.pipeline.lost;
  }

  term(): number | undefined {
    if (this.#mode === 'leader') return this.#term;
    // A primary's leader serves current reads even before it opens for writes.
    return this.#log.isAppending() ? this.#term : undefined;
  }

  outdated(term: number): ObError | undefined {
    if (term === this.#term && this.#log.holdsLease()) return undefined;
    return this.#options.notLeading?.() ?? this.#notLeader();
  }

  forget(session: TenantSession): void {
    this.#sessions.delete(session);
  }

  #lost(): void {
    this.#undosBegun += 1;
    const { pool, onLost } = this.#options;
    this.#recovery.noteLoss(pool.longReads.end(this.#databasePath, this.#notOpen()), onLost?.());
    const notice = transactionLost();
    for (const session of this.#sessions) session.endTransaction(notice, true);
    if (this.#staging.ended !== undefined) this.#noteEvent('staging-ended');
  }

  #recovered(skipsVerification: boolean): void {
    this.#options.logger.info({ tenant: this.tenant }, 'database recovered after the loss of its worker');
    this.#undosEnded = this.#undosBegun;
    this.#newest = { sequence: 0, storage: this.#storage };
    if (this.#mode !== 'closed') this.#options.budget?.opened(this.#ticker);
    this.#ticker.wake();
    if (this.#storage.walBytes > 0) this.#checkpoints.grown(this.#storage.walBytes);
    if (skipsVerification) void this.#scrub.checkSoon();
  }

  async #applyNext(chunk: LogChunk, listsPages = false): Promise<AppliedState> {
    const applied = await this.channel.ask('apply', { chunk, listsPages });
    const { walBytes } = this.#storage;
    this.#follow(applied);
    // Log without redo, such as an idle leader's, leaves nothing to copy.
    if (applied.storage.walBytes !== walBytes) this.#checkpoints.grown(applied.storage.walBytes);
    return applied;
  }

  #follow(applied: AppliedState): void {
    this.#applied = applied.position;
    this.#wholeScn = applied.wholeScn;
    this.#storage = applied.storage;
  }

  #captured(captured: Captured): void {
    this.#storage = captured.storage;
    this.#recovery.lastSequence = captured.sequence;
    this.#newest = { sequence: captured.sequence, storage: captured.storage };
    this.pipeline.captured(captured);
    this.#checkpoints.grown(captured.storage.walBytes);
    this.#noteOutcomes();
  }

  #noteOutcomes(): void {
    if (this.#storage.mayHaveOutcomeRows === true) this.#outcomes.schedule();
  }

  #logAdvanced(end: LogPosition): void {
    this.#ticker.wake();
    if (this.#mode !== 'leader' || this.pipeline.lost) return;
    // Another site's log, which the database lacks, may arrive before the role manager demotes this engine.
    if (this.#log.isAppending()) this.pipeline.advanced(end);
  }

  #undo(keep: number, cause: ObError): void {
    this.#options.logger.warn({ tenant: this.tenant, keep }, 'rolling back local commits');
    this.#undosBegun += 1;
    this.channel.send(
      'undo',
      { sequence: keep, cause: errorMessage(cause) },
      {
        settle: settled => {
          this.#undosEnded += 1;
          this.#newest = { sequence: settled.sequence };
          if (settled.kind === 'failure') this.#fatal(settled.error);
          else this.pipeline.undone();
        },
      },
    );
    // The undo must precede later writes, so it goes first: ending a transaction frees the writer at once.
    const notice = new ObError('OBS_TENANT_TRANSACTION_ENDED', { why: 'the log stopped accepting changes' });
    for (const session of this.#sessions) if (session.writes) session.endTransaction(notice, true);
  }

  #logLost(cause: ObError): void {
    this.#refusal = cause;
    this.writers.refuseWaiting(cause);
  }

  #notLeading(): ObError {
    const told = this.#options.notLeading?.();
    if (told !== undefined) return told;
    return this.#mode === 'follower'
      ? new ObError('OBS_TENANT_READ_ONLY', { tenant: this.tenant })
      : this.#notLeader();
  }

  /** The fallback error when the leader's address is unknown. */
  #notLeader(): ObError {
    const leader = 'an unknown address';
    return new ObError('OBS_TENANT_NOT_LEADER', { tenant: this.tenant, leader, node: null });
  }

  /** Lets write transactions finish within `waitMs`, then rolls back the rest. */
  async #endTransactions(why: string, waitMs: number): Promise<void> {
    try {
      const turn = await this.writers.acquire(waitMs);
      turn.release();
      return;
    } catch (error) {
      if (!isObError(error, 'OBS_TENANT_LOCK_WAIT')) throw error;
    }
    const notice = new ObError('OBS_TENANT_TRANSACTION_ENDED', { why });
    // A running COMMIT determines its own outcome. A refused one leaves its transaction for the next round.
    for (;;) {
      const writing = [...this.#sessions].filter(session => session.writes);
      if (writing.length === 0) return;
      for (const session of writing) session.endTransaction(notice, false);
      await this.#barrier();
    }
  }

  /** Resolves when everything sent to the worker so far has run, and its commits were announced. */
  async #barrier(): Promise<void> {
    await this.channel.ask('barrier', {});
  }

  /** Resolves when every commit in a leader's database is committed in the log, or undone. */
  async #catchUp(): Promise<void> {
    const commits = await this.channel.ask('catchUp', {});
    if (commits > 0) {
      const { logger, tenant } = this.#options;
      logger.warn(
        { tenant, commits },
        'another program wrote to the database file; its commits are treated as client commits',
      );
    }
    await this.pipeline.whenQuiet();
  }

  /** Repeats `settle` until it finds no staged commit, behind which writes could still be waiting. */
  async #afterStaging(settle: () => Promise<void>): Promise<void> {
    for (;;) {
      const { changes, ended } = this.#staging;
      await (ended ?? settle());
      if (this.#staging.changes === changes) return;
    }
  }

  /**
   * Holds a leader's writer until nothing is in flight, or pauses the staged commit that has the writer. On a
   * follower, it pauses apply.
   */
  async #quiesce(lockWaitMs: number): Promise<Quiet> {
    if (this.#mode === 'follower') return { end: null, lsn: this.#gate.passed, release: this.#gate.shut() };
    for (;;) {
      const { changes, ended } = this.#staging;
      const turn = ended === undefined ? await this.writers.acquire(lockWaitMs) : this.#staging.pause();
      try {
        await this.#catchUp();
      } catch (error) {
        turn.release();
        throw error;
      }
      if (this.#staging.changes === changes) {
        const { resume: position, reachedLsn: committedLsn } = this.pipeline;
        return { end: { position, committedLsn }, lsn: committedLsn, release: () => turn.release() };
      }
      turn.release();
    }
  }

  /** The beginning of a write drops the pages of an aborted commit, which the checkpoint then spares. */
  async #giveSpaceBack(): Promise<void> {
    if (!this.leads || this.#refusal !== undefined) return;
    const session = this.openSession({ internal: true });
    try {
      await session.begin('write');
    } finally {
      await session.close();
    }
    await this.checkpoint();
  }

  #noteEvent(event: CommitEvent, owners: readonly StatementLimit[] = []): void {
    if (event === 'rewound') this.#rewound();
    else if (event === 'staging') this.#staging.begin(owners);
    else {
      this.#staging.end();
      this.writers.pump();
    }
  }

  #corrupt(error: ObError): void {
    if (this.#mode === 'closed' || this.damage !== null) return;
    // The checksums tell whether this replica alone is affected.
    if (error.code === 'OBS_SQL_CORRUPT') void this.#scrub.checkSoon();
    if (error.code !== 'OBS_TENANT_PAGE_DAMAGED') return;
    this.damage = error;
    this.#rewound();
    this.#options.onDamage?.(error);
  }

  /** The worker may have rewound a commit that a long read has seen. */
  #rewound(): void {
    this.#undosBegun += 1;
    this.#undosEnded += 1;
  }

  #backgroundFailure(error: unknown, what: string): void {
    // `#corrupt` has reported it.
    if (isObError(error, 'OBS_TENANT_PAGE_DAMAGED')) return;
    if (this.channel.isAbandoned && isObError(error, 'OBS_TENANT_NOT_OPEN')) return;
    const { onDamage } = this.#options;
    // One tenant's corrupt data must not stop the other tenants.
    if (isObError(error, 'OBS_SQL_CORRUPT') && onDamage !== undefined) return onDamage(error);
    const fatal = !(error instanceof ObError) || ['disk', 'bug', 'corrupt'].includes(error.kind);
    if (fatal) this.#fatal(error);
    else this.#options.logger.warn({ tenant: this.tenant, code: error.code, what }, error.message);
  }

  #fatal(error: unknown): void {
    this.#options.onFatal(error instanceof Error ? error : new Error(String(error)));
  }

  #mustBe(mode: EngineMode): void {
    this.refuseAll();
    if (this.#mode !== mode) {
      throw new ObError('OBS_TENANT_NOT_OPEN', {
        tenant: this.tenant,
        state: `a ${this.#mode}, not a ${mode}`,
      });
    }
  }
}
