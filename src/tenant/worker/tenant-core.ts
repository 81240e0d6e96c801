/**
 * One tenant's database in its worker thread, and the sole owner of its connections and file descriptors. It
 * recovers the database from the log, runs statements, captures their commits (leader) or injects redo from
 * the log (follower), undoes commits that the log rejected, and copies committed pages into the file.
 *
 * Synchronous except for its flushes. It never decides what is committed: the main thread tells it what to
 * undo and what to copy. Invariants: each commit is captured before the next request runs (K4), only
 * committed changes reach the database file, a follower shows only complete prefixes of the log (D2), and no
 * page that fails its checksum is captured, used as a base or sent in a snapshot.
 */
import fs from 'node:fs';
import { dirname, join } from 'node:path';
import { assert, must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { LogChunk, LogPosition } from '../../base/log-access.ts';
import { type Lsn, lsn, scn } from '../../base/scalars.ts';
import { decodeRedo, redoPageNumbers } from '../../codec/redo.ts';
import { mayHaveFamilyTable } from '../column-families.ts';
import { checksumsPath, databasePath } from '../database-path.ts';
import type { EngineMode } from '../engine.ts';
import { HeldReadMarks } from './held-read-marks.ts';
import { failedOpenCheckBytesMax, readerCacheKibibytes, writerCacheKibibytesMin } from '../limits.ts';
import { OpenSnapshots } from './open-snapshots.ts';
import { CheckpointMeta } from '../pages/checkpoint-meta.ts';
import { Checkpointer } from '../pages/checkpointer.ts';
import { ChecksumFile } from '../pages/checksum-file.ts';
import { checkBeforeReopening, fileVersion, firstPages } from '../pages/closed-file.ts';
import type { Connection } from '../pages/connection.ts';
import { DatabaseFiles } from '../pages/database-files.ts';
import { PageChecksums, verifyClosedFile } from '../pages/page-checksums.ts';
import { RawRedo } from '../pages/raw-redo.ts';
import { refuseForeignHolders, resetSideFiles } from '../pages/recovery-guard.ts';
import { type CapturedCommit, type TakeLarge, WalCapture } from '../pages/wal-capture.ts';
import type { WalMark } from '../pages/wal-format.ts';
import { WalInjector } from '../pages/wal-injector.ts';
import { rewindWal, shrinkWal } from '../pages/wal-rewind.ts';
import type { RewindRecord } from '../rewind-record.ts';
import { openPastState, preparePastState } from './past-state.ts';
import { RedoReader } from './redo-reader.ts';
import type { SizeLimit } from './size-limit.ts';
import { openReadOnly, SqlConnection } from './sql-connection.ts';
import { isSqliteError } from '../sqlite-errors.ts';
import { hasOutcomeRows } from '../stored-outcomes.ts';
import { StagedWriter } from './staged-writer.ts';
import { asStatement } from './statement-faults.ts';
import { StatementRunner } from './statement-runner.ts';
import { isWorthShrinking, TransactionLimit } from './transaction-limit.ts';
import { UndoMarks } from './undo-marks.ts';
import type {
  AppliedState,
  CopiedState,
  LeaderEnd,
  ReadAccess,
  RecoveryStart,
  SessionHandle,
  SnapshotEnd,
  SnapshotPiece,
  Statement,
  StorageState,
  SuspendedDatabase,
  SuspendRefusal,
  VerifiedPages,
  WorkerOperations,
} from '../worker-messages.ts';

/** A captured commit with its number. */
export interface NumberedCommit {
  readonly sequence: number;
  readonly commit: CapturedCommit;
}

const logStart: LogPosition = { lsn: lsn(0), scn: scn(0), checksum: 0 };

/** The state between `recover` and `start`, when there are no readers and redo goes directly to the file. */
interface Recovery {
  readonly reader: RedoReader;
  raw: RawRedo | undefined;
  /** Reads beyond the redo, if another program may have copied more into the file. */
  readonly ahead: RedoReader | undefined;
}

/** The state between `start` and `close`. */
interface Serving {
  readonly files: DatabaseFiles;
  readonly writer: SqlConnection;
  readonly guard: Connection;
  readonly checkpointer: Checkpointer;
  readonly checksums: PageChecksums;
  readonly runner: StatementRunner;
  readonly readMarks: HeldReadMarks;
  /** Set on a leader. */
  capture: WalCapture | undefined;
  /** These two are set on a follower. */
  injector: WalInjector | undefined;
  redo: RedoReader | undefined;
}

export class TenantCore {
  readonly staged = new StagedWriter<NumberedCommit>({
    served: () => this.#served(),
    refuseIfChanged: () => this.#refuseIfChanged(),
    rewindUnseen: mark => {
      this.#rewindWal(mark);
      this.runner.forgetUnseen();
    },
    inject: parts => this.#inject(parts),
  });
  readonly #directory: string;
  readonly #path: string;
  readonly #tenant: string;
  readonly #incarnation: string;
  readonly #meta: CheckpointMeta;
  readonly #checksumFile: ChecksumFile;
  #recovery: Recovery | undefined;
  #serving: Serving | undefined;
  /** The last number given to a commit. */
  #lastSequence = 0;
  /** The newest commit in the database. */
  #visibleSequence = 0;
  #undoMarks = new UndoMarks();
  /** Where the newest change is: in the WAL, in the file, or in a durable checkpoint. */
  #newest: 'in-wal' | 'copied' | 'durable' = 'durable';
  /** Recovery wrote the log up to this LSN into the file. */
  #recoveredLsn: Lsn = lsn(0);
  /** The database's LSN at its last demotion. The redo reader may still be before it. */
  #demotedLsn: Lsn = lsn(0);
  #flush: Promise<LogPosition> | undefined;
  #cacheKibibytes = writerCacheKibibytesMin;
  /** The writer's counters as of the last capture. */
  #failedCommits = 0;
  #cacheDrops = -1;
  readonly #snapshots: OpenSnapshots;

  private constructor(
    directory: string,
    tenant: string,
    incarnation: string,
    redoTo: Lsn,
    isReopened: boolean,
  ) {
    this.#directory = directory;
    this.#path = databasePath(directory);
    this.#incarnation = incarnation;
    this.#tenant = tenant;
    this.#meta = new CheckpointMeta(join(dirname(this.#path), 'checkpoint'), incarnation, isReopened);
    const checkpoint = this.#meta.record?.position.lsn;
    try {
      this.#checksumFile = new ChecksumFile(checksumsPath(directory), incarnation, checkpoint, redoTo);
    } catch (error) {
      this.#meta.close();
      throw error;
    }
    this.#snapshots = new OpenSnapshots(tenant);
  }

  /**
   * Opens the database exclusively. Redo will reach at least `redoTo`. Throws OBS_TENANT_FILE_IN_USE,
   * OBS_TENANT_CHECKPOINT_CORRUPT.
   */
  static recover(directory: string, tenant: string, incarnation: string, redoTo: Lsn = lsn(0)): TenantCore {
    const path = databasePath(directory);
    fs.mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    refuseForeignHolders(path);
    const { wasCheckpointedByAnother } = resetSideFiles(path);
    const core = new TenantCore(directory, tenant, incarnation, redoTo, false);
    core.#beginRecovery(wasCheckpointedByAnother && core.#checksumFile.wasUsable);
    return core;
  }

  /** Continues where `suspend` stopped. Throws what `recover` throws, and OBS_TENANT_PAGE_DAMAGED. */
  static reopen(database: SuspendedDatabase, cacheKibibytes: number): TenantCore {
    const { directory, tenantName, incarnation, checksumsLsn, follows, storage } = database;
    const core = new TenantCore(directory, tenantName, incarnation, checksumsLsn, true);
    core.#cacheKibibytes = cacheKibibytes;
    core.staged.stagedFromBytes = database.stagedFromBytes;
    core.numberFrom(database.lastSequence);
    core.#visibleSequence = database.visibleSequence;
    core.#recoveredLsn = checksumsLsn;
    core.#demotedLsn = follows?.appliedLsn ?? lsn(0);
    try {
      checkBeforeReopening(core.#path, database.fileVersion, storage.pageBytes, core.#checksumFile.table);
      const reader = follows && new RedoReader(core.#path, follows.position, follows.appliedLsn);
      core.#serve(reader, storage.pageBytes, database.sizeBytesMax);
    } catch (error) {
      core.#meta.close();
      throw error;
    }
    return core;
  }

  /** Continues the sequences of an earlier core. */
  numberFrom(lastSequence: number): void {
    this.#lastSequence = lastSequence;
    this.#undoMarks = new UndoMarks(lastSequence);
  }

  get mode(): EngineMode {
    if (this.#serving === undefined) return 'closed';
    return this.#serving.capture === undefined ? 'follower' : 'leader';
  }

  get visibleSequence(): number {
    return this.#visibleSequence;
  }

  get recoveryStart(): RecoveryStart {
    return {
      checkpoint: this.#meta.record?.position,
      hasChecksums: this.#checksumFile.wasUsable,
      isNewCopy: this.#meta.isFirst && !fs.existsSync(checksumsPath(this.#directory)),
      mayBeAhead: this.#recovery?.ahead !== undefined,
    };
  }

  get sizeLimit(): SizeLimit | undefined {
    return this.#serving?.writer.sizeLimit;
  }

  get runner(): StatementRunner {
    return this.#served().runner;
  }

  /** Runs a read outside transactions. With `mayLeave`, a long one is left to a separate process. */
  read(statement: Statement, mayLeave: boolean, isNested = false): WorkerOperations['read']['answer'] {
    const { readMarks, runner } = this.#served();
    const answer = asStatement(() => runner.read(statement, mayLeave, isNested));
    if (answer.kind === 'runs-long') readMarks.beforeLongReader();
    return answer;
  }

  /** A read would see a commit that has no sequence yet: an earlier one of the batch that is running. */
  get hasUncapturedCommit(): boolean {
    return this.#served().capture?.hasAll() === false;
  }

  beginRead(session: SessionHandle, access?: ReadAccess): void {
    const { readMarks, runner } = this.#served();
    readMarks.beforeLongReader();
    runner.beginRead(session, this.#visibleSequence, access);
  }

  /** Throws OBS_TENANT_PAGE_DAMAGED once a damaged page has been found. */
  refuseIfDamaged(): void {
    const damage = this.#serving?.checksums.damage;
    if (damage !== undefined) throw damage;
  }

  /** A null chunk ends the pass and saves its result, because the next recovery will find a `-wal` again. */
  async lookAhead(chunk: LogChunk | null): Promise<void> {
    const reader = must(this.#recovery?.ahead, 'the file may be ahead of its checksums');
    if (chunk === null) await this.#checksumFile.save();
    else reader.take(chunk, (records, endLsns) => this.#checksumFile.mayContain(records, endLsns));
  }

  redo(chunk: LogChunk): void {
    const recovery = must(this.#recovery, 'redo runs in recovery');
    recovery.reader.take(chunk, (records, endLsns) => {
      const first = records[0];
      if (first === undefined) return;
      recovery.raw ??= new RawRedo(this.#path, {
        pageBytes: this.#meta.record?.pageBytes ?? first.pageBytes,
        databasePages: this.#meta.record?.databasePages ?? 0,
      });
      this.#checksumFile.mayContain(records, endLsns);
      recovery.raw.apply(records);
    });
  }

  /** Opens the database at the end of the log fed to `redo`. `pageBytes` applies only to a new database. */
  start(mode: 'leader' | 'follower', pageBytes: number, sizeBytesMax = 0): AppliedState {
    const recovery = must(this.#recovery, 'a start ends a recovery');
    recovery.raw?.finish();
    this.#recoveredLsn = recovery.reader.position.lsn;
    this.#recovery = undefined;
    if (recovery.raw !== undefined || this.#meta.record === undefined) this.#newest = 'in-wal';
    const { table } = this.#checksumFile;
    // SQLite trusts the settings in page 1, and would turn an empty or missing file into a new database.
    verifyClosedFile(this.#path, this.#meta.record?.pageBytes ?? pageBytes, table, [1, table.highest]);
    this.#serve(mode === 'leader' ? null : recovery.reader, pageBytes, sizeBytesMax);
    if (mode === 'leader') this.#findOutcomeRows();
    return this.#applied(recovery.reader);
  }

  /** Opens the connections, as a follower that continues with `reader` or, if that is null, as a leader. */
  #serve(reader: RedoReader | null, pageBytes: number, sizeBytesMax: number): void {
    const opened: { close(): void }[] = [];
    try {
      this.#serving = this.#open(pageBytes, reader, opened);
      this.#serving.writer.sizeLimit.defaultBytes = sizeBytesMax;
    } catch (error) {
      // Close in the order of `#closeConnections`, because a new core in this process may try again.
      for (const part of opened) part.close();
      if (isSqliteError(error, 'SQLITE_CORRUPT')) {
        const { table } = this.#checksumFile;
        const storedPageBytes = this.#meta.record?.pageBytes ?? pageBytes;
        const pages = firstPages(Math.min(table.highest, failedOpenCheckBytesMax / storedPageBytes));
        verifyClosedFile(this.#path, storedPageBytes, table, pages);
      }
      throw error;
    }
  }

  /** @param opened receives everything that was opened, the writer first */
  #open(pageBytes: number, reader: RedoReader | null, opened: { close(): void }[]): Serving {
    const writer = SqlConnection.openWriter(this.#path, pageBytes);
    opened.push(writer);
    writer.cacheKibibytes = this.#cacheKibibytes;
    const guard = openReadOnly(this.#path);
    opened.push(guard);
    // This reads the schema, and so opens the WAL.
    guard.pragma(`cache_size = -${readerCacheKibibytes}`);
    const files = DatabaseFiles.open(this.#path);
    opened.push(files);
    const checkpointer = new Checkpointer({
      files,
      guard,
      worker: writer.connection,
      meta: this.#meta,
      incarnation: this.#incarnation,
    });
    const checksums = new PageChecksums(files, this.#checksumFile);
    this.#checksumFile.recovered(checksums.databasePages);
    const leads = reader === null;
    const openReader = () => SqlConnection.openReader(this.#path);
    writer.sizeLimit.transactionLimit = new TransactionLimit(files, () => checksums.databasePages);
    return {
      files,
      writer,
      guard,
      checkpointer,
      checksums,
      runner: new StatementRunner({ tenant: this.#tenant, writer, openReader, writerServes: leads }),
      readMarks: new HeldReadMarks(openReader),
      capture: leads ? new WalCapture(files, checksums) : undefined,
      injector: leads ? undefined : new WalInjector(files, writer.connection, checksums),
      redo: reader ?? undefined,
    };
  }

  /**
   * Captures and numbers the last call's commit. Call directly after each call that may have committed. On a
   * damaged database it rewinds the commit instead, and throws OBS_TENANT_PAGE_DAMAGED.
   *
   * With `onRewound`, a large commit is taken out of the WAL and staged instead, or refused with
   * OBS_TENANT_NO_ROOM. Either calls `onRewound`.
   */
  capture(transactions: number, onRewound?: () => void): NumberedCommit | undefined {
    const { capture, writer } = this.#served();
    assert(capture !== undefined, 'a leader captures');
    if (writer.failedCommits !== this.#failedCommits) capture.commitFailed();
    if (writer.cacheDrops !== this.#cacheDrops) capture.writerCacheBytes = this.#cacheKibibytes * 1_024;
    this.#cacheDrops = writer.cacheDrops;
    this.#failedCommits = writer.failedCommits;
    const takeLarge: TakeLarge | undefined =
      onRewound && (frames => this.staged.takeLarge(frames, transactions, onRewound));
    const commit = this.#captureVerified(capture, transactions, takeLarge);
    return commit && this.#numbered(commit);
  }

  /** Gives back the disk space of a large transaction that was rolled back, or of a large WAL. */
  shrinkWal(): void {
    if (this.#serving === undefined || this.#serving.runner.inWriteTransaction) return;
    const { capture, files, injector, writer } = this.#serving;
    const usedBytes = must(capture ?? injector, 'an open database is captured or injected').walBytes;
    if (!isWorthShrinking(files.path, files.walFileFrames() * files.frameBytes - usedBytes)) return;
    try {
      shrinkWal(files, writer.connection);
    } catch (error) {
      // Another program has the write lock. The next checkpoint tries again.
      if (!isObError(error, 'OBS_TENANT_FILE_IN_USE')) throw error;
    }
  }

  #numbered(commit: CapturedCommit): NumberedCommit {
    this.#newest = 'in-wal';
    const sequence = ++this.#lastSequence;
    this.#visibleSequence = sequence;
    this.#undoMarks.add(sequence, commit.frameStart);
    this.#served().readMarks.onCommit();
    return { sequence, commit };
  }

  #captureVerified(
    capture: WalCapture,
    transactions: number,
    takeLarge?: TakeLarge,
  ): CapturedCommit | undefined {
    const { checksums } = this.#served();
    // Without new commits, a damaged database can still be checkpointed and demoted.
    if (checksums.damage !== undefined && capture.hasAll()) return undefined;
    try {
      const commit = capture.capture(transactions, takeLarge);
      if (commit === undefined || checksums.damage === undefined) return commit;
      this.#rewind(commit.frameStart);
    } catch (error) {
      if (!isObError(error, 'OBS_TENANT_PAGE_DAMAGED')) throw error;
      this.#rewind(capture.position);
    }
    throw must(checksums.damage, 'the damage that the commit was rewound for');
  }

  /** Captures another program's commit. Its frames reach the WAL first, so only the count proves a commit. */
  captureForeign(): NumberedCommit | undefined {
    const capture = must(this.#served().capture, 'a leader captures');
    capture.commitFailed();
    if (capture.hasAll()) return undefined;
    capture.writerCacheDropped();
    const captured = this.capture(1);
    capture.writerCacheDropped();
    return captured;
  }

  preparePast(path: string, record: RewindRecord): WorkerOperations['preparePast']['answer'] {
    this.#refuseIfChanged();
    return preparePastState(path, this.#served().writer.connection, record);
  }

  /** Stages the state of a file that `preparePast` has prepared. */
  stagePast(path: string): void {
    const { files, runner } = this.#served();
    runner.forget();
    this.staged.begin(openPastState(path, files.pageBytes), 1);
  }

  #refuseIfChanged(): void {
    this.refuseIfDamaged();
    if (this.hasUncapturedCommit)
      throw new ObError('OBS_SQL_BUSY', { message: 'another program has written to the database' });
    this.#served().checksums.followCopies();
  }

  /** Commits redo on a leader, in the way that its followers will apply it. */
  #inject(parts: CapturedCommit['parts']): NumberedCommit {
    const { capture, checksums, files, runner, writer } = this.#served();
    assert(capture !== undefined && !runner.inWriteTransaction, "a leader's writer is held");
    const record = decodeRedo(Buffer.concat(parts));
    assert(record.kind === 'redo', 'the redo is valid');
    const injector = new WalInjector(files, writer.connection, checksums);
    const { frame, databasePages } = injector.position;
    try {
      injector.apply([record]);
    } finally {
      capture.reset();
    }
    runner.forgetUnseen();
    const frameEnd = injector.position;
    return this.#numbered({
      parts,
      bytes: record.body.length,
      databasePages: record.databasePages,
      commits: 1,
      // The first frame of a WAL may have given it its salts.
      frameStart: { ...frameEnd, frame, databasePages },
      frameEnd,
    });
  }

  apply(chunk: LogChunk, listsPages = false): AppliedState {
    const { injector, redo, runner } = this.#served();
    if (injector === undefined || redo === undefined) {
      throw new ObError('OBS_TENANT_NOT_OPEN', {
        tenant: this.#tenant,
        state: 'the leader and does not apply log',
      });
    }
    let pages: ReadonlySet<number> | undefined;
    redo.take(chunk, records => {
      if (records.length === 0) return;
      this.#newest = 'in-wal';
      injector.apply(records);
      runner.applied();
      if (listsPages) pages = redoPageNumbers(records);
    });
    return { ...this.#applied(redo), ...(pages && { pages }) };
  }

  promote(): StorageState {
    const serving = this.#served();
    assert(serving.injector !== undefined, 'a follower is promoted');
    // This step may fail, so it comes first, while the database is still a follower.
    serving.injector.restorePageOne();
    serving.capture = new WalCapture(serving.files, serving.checksums);
    serving.injector = undefined;
    serving.redo = undefined;
    serving.runner.serveFromWriter(true);
    this.staged.mayHaveSparePages = true;
    this.#findOutcomeRows();
    return this.storage();
  }

  /**
   * `position`: a group boundary to apply from; entries that end at or before `appliedLsn` are in the
   * database. Null, with nothing changed, if another program has committed what was not captured yet.
   */
  demote(position: LogPosition, appliedLsn: Lsn): AppliedState | null {
    const serving = this.#served();
    assert(serving.capture !== undefined, 'a leader is demoted');
    assert(!serving.runner.inWriteTransaction, 'write transactions end before a demotion');
    if (!serving.capture.hasAll()) return null;
    serving.readMarks.close();
    serving.capture = undefined;
    serving.injector = new WalInjector(serving.files, serving.writer.connection, serving.checksums);
    this.#demotedLsn = appliedLsn;
    serving.redo = new RedoReader(this.#path, position, appliedLsn);
    serving.runner.serveFromWriter(false);
    return this.#applied(serving.redo);
  }

  /**
   * Undoes every commit after `sequence`, in place. Only committed frames are ever copied, so the WAL cannot
   * have been copied or restarted since the first of them, except by another program
   * (OBS_TENANT_CAPTURE_LOST).
   */
  undo(sequence: number): void {
    const { capture, runner } = this.#served();
    assert(capture !== undefined, 'a leader undoes its commits');
    runner.dropAfter(sequence);
    if (this.#visibleSequence <= sequence) return;
    this.#rewind(this.#undoMarks.firstAfter(sequence));
    this.#visibleSequence = sequence;
    this.#undoMarks.cut(sequence);
  }

  #rewind(mark: WalMark | undefined): void {
    this.#rewindWal(mark);
    this.runner.forget();
  }

  #rewindWal(mark: WalMark | undefined): void {
    const { capture, checkpointer, files, readMarks, writer } = this.#served();
    readMarks.release();
    if (
      mark === undefined ||
      checkpointer.wasCopiedByAnother() ||
      !rewindWal(files, writer.connection, mark)
    ) {
      const detail = 'the WAL was checkpointed or restarted before its last commits could be undone';
      throw new ObError('OBS_TENANT_CAPTURE_LOST', { path: this.#path, detail });
    }
    must(capture, 'a leader rewinds').rewound(mark);
  }

  /** Makes the checksums of what `copy` will copy durable. Returns the LSN that the database is at. */
  async prepareCopy(given: LeaderEnd | null, verifiesWal: boolean): Promise<Lsn> {
    const { checksums, injector, redo } = this.#served();
    injector?.restorePageOne();
    // The log is never truncated below this LSN, and a failover must be able to remove an unfinished record.
    const at = given?.committedLsn ?? lsn(Math.max(must(redo, 'a follower').wholeEnd.lsn, this.#demotedLsn));
    if (verifiesWal) checksums.verifyWal();
    const entries = checksums.changes();
    await this.#checksumFile.append({ lsn: at, databasePages: checksums.databasePages, entries });
    return at;
  }

  /** Copies what is committed into the file. */
  copy(given: LeaderEnd | null, readersWaitMs: number): CopiedState {
    const { capture, checkpointer, checksums, injector, readMarks, redo, runner } = this.#served();
    assert(!runner.inWriteTransaction, 'a copy runs outside write transactions');
    const position = given?.position ?? must(redo, 'a follower knows its position').resume;
    // Another program has just written. The next attempt finds that write captured and committed.
    if (capture?.hasAll() === false) return { kind: 'held-back', position, storage: this.storage() };
    readMarks.release();
    checkpointer.pin(position, given?.committedLsn ?? must(redo, 'a follower').wholeEnd.lsn);
    let { kind } = checkpointer.copy();
    if (kind !== 'complete') {
      checkpointer.release();
      // A follower's visible state matches a restart position only between two records.
      const settled = redo === undefined || redo.resume.lsn === redo.position.lsn;
      if (readersWaitMs > 0 && settled) ({ kind } = checkpointer.copyAll(position, readersWaitMs));
    }
    checksums.followCopies();
    if (kind === 'complete') {
      this.#newest = 'copied';
      injector?.restartLog();
      // Only SQLite's own writes restart a WAL, and a staged commit makes none.
      if (this.staged.isActive && checkpointer.truncate()) capture?.reset();
      this.shrinkWal();
    }
    return { kind: kind === 'complete' ? 'complete' : 'held-back', position, storage: this.storage() };
  }

  /** Makes the last complete copy durable, and records it. */
  async makeDurable(): Promise<LogPosition> {
    assert(this.#flush === undefined, 'one flush at a time');
    try {
      if (this.#newest === 'copied') this.#newest = 'durable';
      this.#flush = this.#served().checkpointer.makeDurableLater();
      const [position] = await Promise.all([this.#flush, this.#checksumFile.compact()]);
      return position;
    } finally {
      this.#flush = undefined;
    }
  }

  openSnapshot(from = 0): WorkerOperations['openSnapshot']['answer'] {
    this.refuseIfDamaged();
    const { files, checkpointer } = this.#served();
    return this.#snapshots.open(files, checkpointer, this.#meta, from);
  }

  readSnapshot(snapshot: number): SnapshotPiece | SnapshotEnd {
    this.refuseIfDamaged();
    return this.#snapshots.read(snapshot, this.#served().checksums, this.#recoveredLsn);
  }

  closeSnapshot(snapshot: number): void {
    this.#snapshots.close(snapshot);
  }

  /** Verifies one slice. After the last one, saves the checksums that were computed from the file. */
  async verifyPages(first: number): Promise<VerifiedPages> {
    this.refuseIfDamaged();
    const slice = this.#served().checksums.verifySlice(first);
    if (slice.isLast && this.#meta.record !== undefined) await this.#checksumFile.save();
    return slice;
  }

  /** Releases memory. Otherwise each connection keeps a buffer of twenty pages. */
  rest(): void {
    this.#serving?.runner.rest();
    this.#serving?.readMarks.close();
    this.#serving?.guard.pragma('shrink_memory');
  }

  /** How much page cache the writer may take, now and after it is opened. */
  set cacheKibibytes(kibibytes: number) {
    this.#cacheKibibytes = kibibytes;
    if (this.#serving !== undefined) this.#serving.writer.cacheKibibytes = kibibytes;
  }

  /** Closes a database whose file has every commit, and which nothing uses. */
  async suspend(): Promise<SuspendedDatabase | SuspendRefusal> {
    const { capture, checkpointer, checksums, injector, readMarks, redo, runner, writer } = this.#served();
    const isBetweenRecords = redo === undefined || redo.resume.lsn === redo.position.lsn;
    const isUsed =
      !runner.idle || this.staged.isActive || !this.#snapshots.isEmpty || this.#flush !== undefined;
    if (isUsed || !isBetweenRecords || checksums.damage !== undefined) return 'in-use';
    if (this.#newest !== 'durable') return 'unsaved';
    await this.#checksumFile.save();
    const checksumsLsn = this.#checksumFile.savedLsn;
    if (checksumsLsn === undefined || capture?.hasAll() === false) return 'unsaved';
    injector?.restorePageOne();
    readMarks.release();
    // A cold tenant reports this, also after a promotion or a change of the server's limit.
    writer.sizeLimit.forget();
    this.#findOutcomeRows();
    const last = this.storage();
    const storage = { ...last, walBytes: 0, usage: writer.sizeLimit.measure(last, 'always') };
    const mayHaveFamilies = mayHaveFamilyTable(writer.connection);
    if (!checkpointer.truncate()) return 'in-use';
    this.#closeConnections();
    const appliedLsn = lsn(Math.max(redo?.position.lsn ?? 0, this.#demotedLsn));
    return {
      directory: this.#directory,
      tenantName: this.#tenant,
      incarnation: this.#incarnation,
      follows: redo === undefined ? null : { position: redo.position, appliedLsn },
      lastSequence: this.#lastSequence,
      visibleSequence: this.#visibleSequence,
      checksumsLsn,
      fileVersion: fileVersion(this.#path),
      sizeBytesMax: writer.sizeLimit.defaultBytes,
      stagedFromBytes: this.staged.stagedFromBytes,
      mayHaveFamilies,
      storage,
    };
  }

  /** Waits for a running flush, then closes everything without a checkpoint. */
  async close(): Promise<void> {
    await this.#flush;
    await this.#checksumFile.idle();
    this.#recovery?.raw?.abandon();
    this.#recovery = undefined;
    if (this.#serving !== undefined) this.#closeConnections();
    this.#meta.close();
  }

  #findOutcomeRows(): void {
    const { writer } = this.#served();
    writer.mayHaveOutcomeRows = hasOutcomeRows(writer);
  }

  storage(): StorageState {
    const { files, capture, injector, writer } = this.#served();
    const source = must(capture ?? injector, 'an open database is captured or injected');
    const size = {
      pageBytes: files.pageBytes,
      databasePages: source.position.databasePages,
      walBytes: source.walBytes,
      walSalt: source.position.salt1,
      mayHaveOutcomeRows: writer.mayHaveOutcomeRows,
    };
    const usage = capture && writer.sizeLimit.measure(size, 'if-limited');
    return usage === undefined ? size : { ...size, usage };
  }

  #served(): Serving {
    if (this.#serving === undefined)
      throw new ObError('OBS_TENANT_NOT_OPEN', { tenant: this.#tenant, state: 'closed' });
    return this.#serving;
  }

  #beginRecovery(mayBeAhead: boolean): void {
    const start = this.#meta.record?.position;
    // Without a checkpoint record the file cannot be trusted, so it is rebuilt from the log.
    if (start === undefined) fs.rmSync(this.#path, { force: true });
    const newReader = () => new RedoReader(this.#path, start ?? logStart);
    this.#recovery = { reader: newReader(), raw: undefined, ahead: mayBeAhead ? newReader() : undefined };
  }

  #applied(reader: RedoReader): AppliedState {
    return { position: reader.position, wholeScn: reader.wholeEnd.scn, storage: this.storage() };
  }

  /** The guard goes last: a connection that can only read leaves the WAL and the file as they are. */
  #closeConnections(): void {
    const { runner, readMarks, writer, guard, files, checkpointer } = this.#served();
    checkpointer.release();
    runner.close();
    readMarks.close();
    writer.close();
    guard.close();
    files.close();
    this.#snapshots.clear();
    this.#serving = undefined;
  }
}
