/**
 * An online copy of a tenant's database for a rebuild, a base backup or a new standby. It consists of raw
 * chunks of the file, which become consistent after redo from `startLsn` to at least `minimumLsn`. While the
 * snapshot is open, the log from its start is retained (L7). The copy goes on if the worker is lost:
 * like a checkpoint, a recovery writes only log that the redo covers.
 */
import { assert } from '../../base/assert.ts';
import { isObError } from '../../base/errors.ts';
import type { LogHold, LogPosition, LogReader } from '../../base/log-access.ts';
import type { Lsn, Scn } from '../../base/scalars.ts';
import type { EngineSnapshot } from '../engine.ts';
import { workerLossesMax } from '../limits.ts';
import type { SnapshotEnd, SnapshotPiece, WorkerOperations } from '../worker-messages.ts';
import type { Asker } from './lost-requests.ts';

interface Channel {
  pinned(): Asker;
}

/** The snapshot in one worker. Its number means nothing to the next. */
type Source = WorkerOperations['openSnapshot']['answer'] & { readonly worker: Asker };

export class HotSnapshot implements EngineSnapshot {
  readonly startLsn: Lsn;
  readonly startScn: Scn;
  readonly startChecksum: number;
  readonly startPages: number;
  readonly pageBytes: number;
  readonly #channel: Channel;
  readonly #hold: LogHold;
  #source: Source;
  /** The file offset of the next chunk. */
  #position: number;
  #end: { readonly minimumLsn: Lsn; readonly fileBytes: number } | undefined;
  #closed = false;

  private constructor(channel: Channel, hold: LogHold, source: Source, from: number) {
    this.#channel = channel;
    this.#hold = hold;
    this.#source = source;
    this.#position = from;
    this.startLsn = source.start.lsn;
    this.startScn = source.start.scn;
    this.startChecksum = source.start.checksum;
    this.startPages = source.startPages;
    this.pageBytes = source.pageBytes;
  }

  /** `checkpoint`: the last durable one; the copy starts there or at a newer one. */
  static async open(
    channel: Channel,
    log: LogReader,
    checkpoint: LogPosition,
    from: number,
  ): Promise<HotSnapshot> {
    const hold = log.hold('snapshot', checkpoint.lsn);
    try {
      const source = await despiteLosses(() => openSource(channel, from));
      hold.advance(source.start.lsn);
      return new HotSnapshot(channel, hold, source, from);
    } catch (error) {
      hold.release();
      throw error;
    }
  }

  async next(): Promise<{ readonly position: number; readonly bytes: Uint8Array } | undefined> {
    if (this.#end !== undefined) return undefined;
    const piece = await despiteLosses(isAgain => this.#read(isAgain));
    if (piece.kind === 'end') {
      this.#end = { minimumLsn: piece.minimumLsn, fileBytes: piece.fileBytes };
      return undefined;
    }
    this.#position = piece.position + piece.bytes.length;
    return { position: piece.position, bytes: piece.bytes };
  }

  finish(): { readonly minimumLsn: Lsn; readonly fileBytes: number } {
    assert(this.#end !== undefined, 'a snapshot is finished at its end');
    return this.#end;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#hold.release();
    await closeSource(this.#source);
  }

  async #read(reopens: boolean): Promise<SnapshotPiece | SnapshotEnd> {
    if (reopens) {
      this.#source = await openSource(this.#channel, this.#position);
      if (this.#closed) await closeSource(this.#source);
    }
    const { worker, snapshot } = this.#source;
    return worker.ask('readSnapshot', { snapshot });
  }
}

async function openSource(channel: Channel, from: number): Promise<Source> {
  const worker = channel.pinned();
  return { ...(await worker.ask('openSnapshot', { from })), worker };
}

async function closeSource({ worker, snapshot }: Source): Promise<void> {
  try {
    await worker.ask('closeSnapshot', { snapshot });
  } catch (error) {
    if (!isObError(error, 'OBS_TENANT_ENGINE_LOST')) throw error;
  }
}

async function despiteLosses<Value>(work: (isAgain: boolean) => Promise<Value>): Promise<Value> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work(attempt > 1);
    } catch (error) {
      if (!isObError(error, 'OBS_TENANT_ENGINE_LOST') || attempt === workerLossesMax) throw error;
    }
  }
}
