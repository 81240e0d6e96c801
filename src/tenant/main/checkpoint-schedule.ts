/**
 * Decides when a tenant's committed pages are copied into its database file, and which log that releases. The WAL can restart
 * only after it has been copied to its end, so a checkpoint briefly holds the writer: until all in-flight commits are
 * committed, and while the worker copies. The file is flushed concurrently with new writes. A WAL that grows large before a
 * checkpoint is due is only copied; the file is then ahead of its checkpoint record, as it is during any flush.
 *
 * Must never record a position before the file is durable up to it (L7). The worker writes the record; this module only
 * requests it.
 */
import { isObError, ObError } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { type Lsn, lsn, scn } from '../../base/scalars.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import type { EngineLimits } from '../engine-limits.ts';
import type { LeaderEnd, StorageState } from '../worker-messages.ts';
import type { WorkerChannel } from './worker-pool.ts';

/** The writer is held and nothing is in flight. */
export interface Quiet {
  /** null on a follower, whose worker knows */
  readonly end: LeaderEnd | null;
  /** nothing in the database is from behind this */
  readonly lsn: Lsn;
  release(): void;
}

/** Each attempt stops the writer: while readers hold one back, the next ones are this far apart. */
const heldBackRetryMs = 1_000;

/** How far one attempt goes. */
interface Attempt {
  readonly waitsForReaders: boolean;
  /** the copy is made durable, and recorded */
  readonly flushes: boolean;
  /** the frames are read and verified before they are copied */
  readonly verifiesWal: boolean;
  /** how long it waits for the writer; absent: as a client would */
  readonly lockWaitMs?: number;
  /** runs once the checkpoint is durable; the writer stays held until then */
  readonly whileQuiet?: () => Promise<void>;
}

const checkpoint: Attempt = { waitsForReaders: false, flushes: true, verifiesWal: true };

export interface CheckpointScheduleOptions {
  readonly tenant: string;
  readonly channel: WorkerChannel;
  readonly clock: Clock;
  readonly limits: EngineLimits;
  /** how much of the log the database has */
  readonly end: () => Lsn;
  readonly quiesce: (lockWaitMs: number) => Promise<Quiet>;
  /** The file may get pages from up to there once this resolves. */
  readonly beforeCopy: (to: Lsn) => Promise<void>;
  readonly onStorage: (storage: StorageState) => void;
  /** The file is durable up to here. */
  readonly onCheckpoint: (position: LogPosition) => void;
  /** A checkpoint that nobody asked for has failed. */
  readonly onFailure: (error: unknown) => void;
}

export class CheckpointSchedule {
  readonly #options: CheckpointScheduleOptions;
  #position: LogPosition = { lsn: lsn(0), scn: scn(0), checksum: 0 };
  #taken = false;
  #running: Promise<LogPosition> | undefined;
  #paused = false;
  /** when the last attempt began, and the last that was to flush */
  #copiedMs: number;
  #checkpointMs: number;
  /** how much of the log the database had then */
  #checkpointEnd = lsn(0);
  /** something was written that no checkpoint has */
  #dirty = false;
  /** readers, a cut of the log or another program kept the last one from finishing */
  #heldBack = false;

  constructor(options: CheckpointScheduleOptions) {
    this.#options = options;
    this.#copiedMs = options.clock.now();
    this.#checkpointMs = this.#copiedMs;
  }

  /** The last durable checkpoint; LSN 0 if there is none. */
  get position(): LogPosition {
    return this.#position;
  }

  /** There is a durable checkpoint. */
  get taken(): boolean {
    return this.#taken;
  }

  /** The database was opened: its last checkpoint, and whether recovery has brought it further. */
  opened(checkpoint: LogPosition | undefined, recovered: LogPosition): void {
    if (checkpoint !== undefined) this.#position = checkpoint;
    this.#taken = checkpoint !== undefined;
    this.#checkpointEnd = recovered.lsn;
    this.#dirty = checkpoint === undefined || recovered.lsn > checkpoint.lsn;
  }

  /** The WAL has grown to `walBytes`: starts a checkpoint, or a copy, if one is due. */
  grown(walBytes: number): void {
    this.#dirty = true;
    const { clock, end, limits } = this.#options;
    // Copies keep the WAL small, not the log that only a checkpoint lets go of.
    const bytes = Math.max(walBytes, end() - this.#checkpointEnd);
    const now = clock.now();
    const spaced = now - this.#checkpointMs >= limits.checkpointSpacingMs;
    const sinceCopyMs = now - this.#copiedMs;
    const mayTry = !this.#heldBack || sinceCopyMs >= Math.min(heldBackRetryMs, limits.checkpointSpacingMs);
    if (bytes >= limits.walBytesMax) {
      if (mayTry)
        this.#background({ waitsForReaders: spaced || this.#heldBack, flushes: true, verifiesWal: spaced });
    } else if (bytes >= limits.checkpointWalBytes && spaced) this.#background(checkpoint);
    else if (walBytes >= limits.copyWalBytes && sinceCopyMs >= limits.copySpacingMs && mayTry)
      this.#background({ waitsForReaders: false, flushes: false, verifiesWal: false });
  }

  /** Starts a checkpoint if the last one is long ago, and there are pages to copy, or there is much log to let go of. */
  tick(): void {
    const { clock, end, limits } = this.#options;
    if (clock.now() - this.#checkpointMs < limits.checkpointIntervalMs) return;
    if (this.#dirty || end() - this.#position.lsn >= limits.checkpointLogBytes) this.#background(checkpoint);
  }

  /** Takes a checkpoint now. Throws OBS_TENANT_CHECKPOINT_HELD if readers keep it from finishing. */
  async run(): Promise<LogPosition> {
    // one that is running may have begun before the caller's last write
    await this.#running?.catch(() => undefined);
    const { clock, limits, tenant } = this.#options;
    const deadline = clock.now() + limits.lockWaitMs;
    for (;;) {
      const position = await this.#start(checkpoint);
      if (position !== undefined) return position;
      if (clock.now() >= deadline) throw new ObError('OBS_TENANT_CHECKPOINT_HELD', { tenant });
      await sleep(clock, limits.readersWaitMs);
    }
  }

  /** Tries one checkpoint, unless they are paused or one is running. */
  async attempt(): Promise<void> {
    if (!this.#paused && this.#running === undefined) await this.#start(checkpoint);
  }

  /** Tries one checkpoint, unless they are paused, and runs `work` while the file still has every change. */
  async attemptThen(lockWaitMs: number, work: () => Promise<void>): Promise<void> {
    if (!this.#paused) await this.#start({ ...checkpoint, lockWaitMs, whileQuiet: work });
  }

  /** Waits for a running checkpoint; none starts before `resume`. */
  async pause(): Promise<void> {
    this.#paused = true;
    // its failure is told to who asked for it
    await this.#running?.catch(() => undefined);
  }

  resume(): void {
    this.#paused = false;
  }

  #background(attempt: Attempt): void {
    if (this.#paused || this.#running !== undefined) return;
    this.#start(attempt).catch((error: unknown) => this.#options.onFailure(error));
  }

  /** Undefined if readers held it back, or it was not to flush. One at a time. */
  async #start(attempt: Attempt): Promise<LogPosition | undefined> {
    if (this.#paused) {
      throw new ObError('OBS_TENANT_NOT_OPEN', { tenant: this.#options.tenant, state: 'changing its role' });
    }
    const before = this.#position;
    // The attempt before may have waited less for the writer than this one may. Its other failures apply to this one too.
    const previous = this.#running?.catch((error: unknown) => {
      if (!isObError(error, 'OBS_TENANT_LOCK_WAIT')) throw error;
    });
    const running = Promise.resolve(previous).then(() => this.#copy(attempt));
    const settled = running.then(position => position ?? before);
    this.#running = settled;
    // its failure is thrown to this caller, below
    settled.catch(() => undefined);
    try {
      return await running;
    } finally {
      if (this.#running === settled) this.#running = undefined;
    }
  }

  async #copy(attempt: Attempt): Promise<LogPosition | undefined> {
    const { beforeCopy, channel, clock, limits, onStorage, quiesce } = this.#options;
    const quiet = await quiesce(attempt.lockWaitMs ?? limits.lockWaitMs);
    try {
      const readersWaitMs = attempt.waitsForReaders ? limits.readersWaitMs : 0;
      this.#copiedMs = clock.now();
      if (attempt.flushes) {
        this.#checkpointMs = this.#copiedMs;
        this.#checkpointEnd = quiet.lsn;
      }
      // The checksums are durable before the log promises that recovery will reach their LSN. A busy tenant's copies
      // do not verify the WAL: a damaged frame keeps its checksum in the file, and is found there.
      const to = await channel.ask('prepareCopy', { end: quiet.end, verifiesWal: attempt.verifiesWal });
      try {
        await beforeCopy(to);
      } catch (error) {
        // The log is being cut: what is left of it is known in a moment.
        if (!isObError(error, 'OBS_LOG_BUSY')) throw error;
        this.#heldBack = true;
        return undefined;
      }
      this.#dirty = !attempt.flushes;
      const copied = await channel.ask('copy', { end: quiet.end, readersWaitMs });
      onStorage(copied.storage);
      this.#heldBack = copied.kind === 'held-back';
      if (this.#heldBack) {
        this.#dirty = true;
        return undefined;
      }
      if (attempt.whileQuiet !== undefined) {
        const position = await this.#makeDurable();
        await attempt.whileQuiet();
        return position;
      }
    } finally {
      quiet.release();
    }
    return attempt.flushes ? this.#makeDurable() : undefined;
  }

  async #makeDurable(): Promise<LogPosition> {
    this.#position = await this.#options.channel.ask('makeDurable', {});
    this.#taken = true;
    this.#options.onCheckpoint(this.#position);
    return this.#position;
  }
}
