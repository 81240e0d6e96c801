/**
 * Recovers a tenant's database from the log: when its engine opens, and again after the loss of its worker.
 * The second kind restores exactly the state that the engine knows, so nothing above it has to change.
 * Log after that state stays out: it may be delayed, or another leader's (K14).
 */
import { ObError } from '../../base/errors.ts';
import type { LogChunk, LogPosition, LogReader } from '../../base/log-access.ts';
import { type Lsn, lsn, scn } from '../../base/scalars.ts';
import type { Logger } from '../../platform/logger.ts';
import type { AppliedState, StorageState, WorkerOperations } from '../worker-messages.ts';
import type { CommitPipeline } from './commit-pipeline.ts';
import { feedLog } from './log-feed.ts';
import type { Asker } from './lost-requests.ts';

export interface RecoveryOptions {
  /** The tenant's directory, which contains `db/tenant.db`. */
  readonly directory: string;
  readonly tenant: string;
  readonly incarnation: string;
  readonly log: LogReader;
  readonly logger: Logger;
  /** Stops replay at the group that reaches this LSN, if a follower's log may be truncated or is delayed. */
  readonly replayTo?: Lsn;
}

interface RecoveryHost {
  readonly pipeline: CommitPipeline;
  readonly settings: Omit<WorkerOperations['start']['request'], 'mode' | 'lastSequence'>;
  /** Returns the position from which a follower goes on, or undefined on a leader. */
  readonly follows: () => LogPosition | undefined;
  /** Throws once the engine is closed. */
  readonly refuseAll: () => void;
  readonly onStarted: (checkpoint: LogPosition | undefined, position: LogPosition) => void;
}

const logStart: LogPosition = { lsn: lsn(0), scn: scn(0), checksum: 0 };

export class DatabaseRecovery {
  /** The sequence of the last captured commit. */
  lastSequence = 0;
  /** The database's LSN at its last demotion. A follower's position may still be before it. */
  demotedLsn = lsn(0);
  readonly #options: RecoveryOptions;
  readonly #host: RecoveryHost;
  /** The file may have pages up to here. Later log can still be truncated, so it is replayed into the WAL. */
  #fileLsn = lsn(0);
  #readersEnded: Promise<unknown> | undefined;

  constructor(options: RecoveryOptions, host: RecoveryHost) {
    this.#options = options;
    this.#host = host;
  }

  noteCopy(to: Lsn): void {
    this.#fileLsn = lsn(Math.max(this.#fileLsn, to));
  }

  /** `endings` resolve when this server's other processes have closed the database. */
  noteLoss(...endings: (Promise<void> | undefined)[]): void {
    this.#readersEnded = Promise.all([this.#readersEnded, ...endings]).then(() => undefined);
  }

  async open(worker: Asker, mode: 'leader' | 'follower', options = this.#options): Promise<AppliedState> {
    const { settings, onStarted } = this.#host;
    const checkpoint = await recoverFile(worker, options);
    const applied = await worker.ask('start', { ...settings, mode, lastSequence: this.lastSequence });
    this.#fileLsn = applied.position.lsn;
    onStarted(checkpoint, applied.position);
    return applied;
  }

  /**
   * The commits that the lost worker delivered first get their outcome from the log. All others are discarded
   * with the WAL. Throws OBS_TENANT_NOT_OPEN if a flashback has removed a part of the database's state.
   */
  async reopen(attach: () => Asker): Promise<StorageState> {
    const { pipeline, follows, refuseAll } = this.#host;
    const { log, tenant } = this.#options;
    await Promise.all([this.#readersEnded, pipeline.whenQuiet()]);
    refuseAll();
    const attached = attach();
    const ask: Asker['ask'] = async (kind, request) => {
      refuseAll();
      return attached.ask(kind, request);
    };
    let applied = await this.open({ ask }, 'follower', { ...this.#options, replayTo: this.#fileLsn });
    const followed = follows();
    const position = followed ?? pipeline.resume;
    const endLsn = followed ? lsn(Math.max(followed.lsn, this.demotedLsn)) : pipeline.reachedLsn;
    const apply = async (chunk: LogChunk): Promise<void> => {
      applied = await ask('apply', { chunk });
    };
    await feedLog(log, applied.position, apply, endLsn);
    const endsAtPosition = endLsn === position.lsn;
    if (applied.position.lsn < endLsn || (endsAtPosition && applied.position.checksum !== position.checksum))
      throw new ObError('OBS_TENANT_NOT_OPEN', { tenant, state: 'being reopened' });
    if (followed && endsAtPosition) return applied.storage;
    const storage = await ask('promote', {});
    // Only a demotion gives a follower entries beyond its position.
    if (followed) await ask('demote', { position, appliedLsn: endLsn });
    return storage;
  }
}

/** Recovers the database file to the log's committed end. Returns the checkpoint that it started from. */
async function recoverFile(
  channel: Asker,
  { directory, incarnation, log, logger, replayTo, tenant }: RecoveryOptions,
): Promise<LogPosition | undefined> {
  const redoTo = lsn(Math.min(replayTo ?? Number.POSITIVE_INFINITY, log.state().end.lsn));
  const request = { directory, tenantName: tenant, incarnation, redoTo };
  const { checkpoint, hasChecksums, isNewCopy, mayBeAhead } = await channel.ask('recover', request);
  const from = checkpoint ?? logStart;
  const { end } = log.state();
  if (end.lsn < from.lsn) {
    throw new ObError('OBS_TENANT_LOG_SHORT', { tenant, end: end.lsn, checkpoint: from.lsn });
  }
  if (checkpoint !== undefined && !hasChecksums && !isNewCopy)
    logger.warn({ tenant }, 'no usable page checksums; computing them from the database file as it is');
  if (mayBeAhead) {
    await feedLog(log, from, chunk => channel.ask('lookAhead', { chunk }), end.lsn);
    await channel.ask('lookAhead', { chunk: null });
  }
  await feedLog(log, from, chunk => channel.ask('redo', { chunk }), replayTo);
  return checkpoint;
}
