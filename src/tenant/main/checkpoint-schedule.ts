/**
 * Decides when a tenant's committed pages are copied into its database file, and which log that releases. The
 * WAL can restart only after it has been copied to its end, so a checkpoint briefly holds the writer: until
 * all in-flight commits are committed, and while the worker copies. The file is flushed concurrently with new
 * writes. A WAL that grows large before a checkpoint is due is only copied; the file is then ahead of its
 * checkpoint record, as it is during any flush.
 *
 * Must never record a position before the file is durable up to it (L7). The worker writes the record; this
 * module only requests it.
 */
import { isObError, ObError } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { type Lsn, lsn, scn } from '../../base/scalars.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import type { EngineLimits } from '../engine-limits.ts';
import type { LeaderEnd, StorageState } from '../worker-messages.ts';
import type { Asker } from './lost-requests.ts';

/** The writer is held and nothing is in flight. */
export interface Quiet {
  /** Null on a follower, whose worker knows the position. */
  readonly end: LeaderEnd | null;
  /** The database contains no change after this LSN. */
  readonly lsn: Lsn;
  release(): void;
}

/** The retry interval while readers block a checkpoint. Each attempt stops the writer. */
const heldBackRetryMs = 1_000;

interface Attempt {
  readonly waitsForReaders: boolean;
  readonly flushes: boolean;
  readonly verifiesWal: boolean;
  /** How long the attempt waits for the writer. Defaults to a client's limit. */
  readonly lockWaitMs?: number;
  /** Runs once the checkpoint is durable, with the writer still held. */
  readonly whileQuiet?: () => Promise<void>;
}

const checkpoint: Attempt = { waitsForReaders: false, flushes: true, verifiesWal: true };

export interface CheckpointScheduleOptions {
  readonly tenant: string;
  /** The steps of one attempt must run on one worker. */
  readonly pinWorker: () => Asker;
  readonly clock: Clock;
  readonly limits: EngineLimits;
  /** Returns the LSN that the database has reached. */
  readonly end: () => Lsn;
  readonly isLogFull: () => boolean;
  readonly isStaging: () => boolean;
  readonly quiesce: (lockWaitMs: number) => Promise<Quiet>;
  /** The file may receive pages up to `to` once this resolves. */
  readonly beforeCopy: (to: Lsn) => Promise<void>;
  readonly onStorage: (storage: StorageState) => void;
  readonly onCheckpoint: (position: LogPosition) => void;
  readonly onFailure: (error: unknown) => void;
}

export class CheckpointSchedule {
  readonly #options: CheckpointScheduleOptions;
  #position: LogPosition = { lsn: lsn(0), scn: scn(0), checksum: 0 };
  #taken = false;
  #running: Promise<LogPosition> | undefined;
  #paused = false;
  #deferrals = 0;
  /** The start times of the last attempt and of the last flushing attempt. */
  #copiedMs: number;
  #checkpointMs: number;
  /** When `tick` last looked for a reason not to wait for the interval. */
  #lookedMs = Number.NEGATIVE_INFINITY;
  /** The LSN of the database at the last flushing attempt. */
  #checkpointEnd = lsn(0);
  /** The database has changes that no checkpoint contains. */
  #dirty = false;
  /** Readers, a log truncation or another program kept the last attempt from finishing. */
  #heldBack = false;

  constructor(options: CheckpointScheduleOptions) {
    this.#options = options;
    this.#copiedMs = options.clock.now();
    this.#checkpointMs = this.#copiedMs;
  }

  get position(): LogPosition {
    return this.#position;
  }

  get taken(): boolean {
    return this.#taken;
  }

  opened(checkpoint: LogPosition | undefined, recovered: LogPosition): void {
    if (checkpoint !== undefined) this.#position = checkpoint;
    this.#taken = checkpoint !== undefined;
    this.#checkpointEnd = recovered.lsn;
    this.#dirty = checkpoint === undefined || recovered.lsn > checkpoint.lsn;
  }

  /** The WAL has grown to `walBytes`: starts a checkpoint, or a copy, if one is due. */
  grown(walBytes: number): void {
    this.#dirty = true;
    const { clock, end, isStaging, limits } = this.#options;
    // Copies keep the WAL small, but only a checkpoint releases log.
    const bytes = Math.max(walBytes, end() - this.#checkpointEnd);
    const now = clock.now();
    const spaced = now - this.#checkpointMs >= limits.checkpointSpacingMs;
    const sinceCopyMs = now - this.#copiedMs;
    const mayTry = !this.#heldBack || sinceCopyMs >= Math.min(heldBackRetryMs, limits.checkpointSpacingMs);
    // A staged commit has reserved only this much disk space for its WAL.
    const isCopyDue =
      sinceCopyMs >= limits.copySpacingMs || (walBytes >= limits.stagedFromBytes && isStaging());
    if (bytes >= limits.walBytesMax) {
      if (mayTry)
        this.#background({ waitsForReaders: spaced || this.#heldBack, flushes: true, verifiesWal: spaced });
    } else if (this.#deferrals > 0) return;
    else if (bytes >= limits.checkpointWalBytes && spaced) this.#background(checkpoint);
    else if (walBytes >= limits.copyWalBytes && isCopyDue && mayTry)
      this.#background({ waitsForReaders: false, flushes: false, verifiesWal: false });
  }

  /** Starts a checkpoint if the last one is old and there are pages to copy or much log to release. */
  tick(): void {
    const { clock, end, limits } = this.#options;
    if (this.#deferrals > 0) return;
    const now = clock.now();
    if (now - this.#checkpointMs < limits.checkpointIntervalMs && !this.#isDueEarly(now)) return;
    if (this.#dirty || end() - this.#position.lsn >= limits.checkpointLogBytes) this.#background(checkpoint);
  }

  /** `grown` sees no write after a burst that ended within the spacing, or that has filled the log. */
  #isDueEarly(now: number): boolean {
    const { end, isLogFull, limits } = this.#options;
    if (!this.#dirty || now - Math.max(this.#checkpointMs, this.#lookedMs) < limits.checkpointSpacingMs)
      return false;
    this.#lookedMs = now;
    return end() - this.#position.lsn >= limits.checkpointWalBytes || isLogFull();
  }

  /** Takes a checkpoint now. Throws OBS_TENANT_CHECKPOINT_HELD if readers keep it from finishing. */
  async run(): Promise<LogPosition> {
    // A running checkpoint may have begun before the caller's last write.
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

  async attempt(): Promise<void> {
    if (!this.#paused && this.#deferrals === 0 && this.#running === undefined) await this.#start(checkpoint);
  }

  defer(): () => void {
    this.#deferrals += 1;
    return () => {
      this.#deferrals -= 1;
    };
  }

  /** Tries one checkpoint, unless they are paused, and runs `work` while the file still has every change. */
  async attemptThen(lockWaitMs: number, work: () => Promise<void>): Promise<void> {
    if (!this.#paused) await this.#start({ ...checkpoint, lockWaitMs, whileQuiet: work });
  }

  /** Waits for a running checkpoint; none starts before `resume`. */
  async pause(): Promise<void> {
    this.#paused = true;
    // The caller that started the checkpoint receives its failure.
    await this.#running?.catch(() => undefined);
  }

  resume(): void {
    this.#paused = false;
  }

  #background(attempt: Attempt): void {
    if (this.#paused || this.#running !== undefined) return;
    this.#start(attempt).catch((error: unknown) => this.#options.onFailure(error));
  }

  /** Serializes attempts. Returns undefined if this one was blocked or lost, or if it does not flush. */
  async #start(attempt: Attempt): Promise<LogPosition | undefined> {
    if (this.#paused) {
      throw new ObError('OBS_TENANT_NOT_OPEN', { tenant: this.#options.tenant, state: 'changing its role' });
    }
    const before = this.#position;
    // The previous attempt may have had a shorter wait for the writer. Its other failures apply here too.
    const previous = this.#running?.catch((error: unknown) => {
      if (!isObError(error, 'OBS_TENANT_LOCK_WAIT')) throw error;
    });
    const running = Promise.resolve(previous).then(() => this.#attempt(attempt));
    const settled = running.then(position => position ?? before);
    this.#running = settled;
    // The await below throws the failure to this caller.
    settled.catch(() => undefined);
    try {
      return await running;
    } finally {
      if (this.#running === settled) this.#running = undefined;
    }
  }

  async #attempt(attempt: Attempt): Promise<LogPosition | undefined> {
    try {
      return await this.#copy(attempt, this.#options.pinWorker());
    } catch (error) {
      if (!isObError(error, 'OBS_TENANT_ENGINE_LOST')) throw error;
      this.#dirty = true;
      return undefined;
    }
  }

  async #copy(attempt: Attempt, channel: Asker): Promise<LogPosition | undefined> {
    const { beforeCopy, clock, limits, onStorage, quiesce } = this.#options;
    const quiet = await quiesce(attempt.lockWaitMs ?? limits.lockWaitMs);
    try {
      const readersWaitMs = attempt.waitsForReaders ? limits.readersWaitMs : 0;
      this.#copiedMs = clock.now();
      if (attempt.flushes) {
        this.#checkpointMs = this.#copiedMs;
        this.#checkpointEnd = quiet.lsn;
      }
      // The checksums are durable before the log promises that recovery will reach their LSN. A busy tenant's
      // copies do not verify the WAL: a damaged frame keeps its checksum in the file, and is found there.
      const to = await channel.ask('prepareCopy', { end: quiet.end, verifiesWal: attempt.verifiesWal });
      try {
        await beforeCopy(to);
      } catch (error) {
        // The log is being truncated, and its new end will be known shortly.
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
        const position = await this.#makeDurable(channel);
        await attempt.whileQuiet();
        return position;
      }
    } finally {
      quiet.release();
    }
    return attempt.flushes ? this.#makeDurable(channel) : undefined;
  }

  async #makeDurable(channel: Asker): Promise<LogPosition> {
    this.#position = await channel.ask('makeDurable', {});
    this.#taken = true;
    this.#options.onCheckpoint(this.#position);
    return this.#position;
  }
}
