/**
 * An online copy of a tenant's database for a rebuild, a base backup or a new standby. It consists of raw
 * chunks of the file, which become consistent after redo from `startLsn` to at least `minimumLsn`. While the
 * snapshot is open, the log from its start is retained (L7).
 */
import { assert } from '../../base/assert.ts';
import { isObError } from '../../base/errors.ts';
import type { LogHold, LogPosition, LogReader } from '../../base/log-access.ts';
import type { Lsn, Scn } from '../../base/scalars.ts';
import type { EngineSnapshot } from '../engine.ts';
import type { Asker } from './lost-requests.ts';

export class HotSnapshot implements EngineSnapshot {
  readonly startLsn: Lsn;
  readonly startScn: Scn;
  readonly startChecksum: number;
  readonly startPages: number;
  readonly pageBytes: number;
  readonly #channel: Asker;
  readonly #snapshot: number;
  readonly #hold: LogHold;
  #end: { readonly minimumLsn: Lsn; readonly fileBytes: number } | undefined;
  #closed = false;

  private constructor(
    channel: Asker,
    hold: LogHold,
    opened: { snapshot: number; start: LogPosition; startPages: number; pageBytes: number },
  ) {
    this.#channel = channel;
    this.#hold = hold;
    this.#snapshot = opened.snapshot;
    this.startLsn = opened.start.lsn;
    this.startScn = opened.start.scn;
    this.startChecksum = opened.start.checksum;
    this.startPages = opened.startPages;
    this.pageBytes = opened.pageBytes;
  }

  /** `checkpoint`: the last durable one; the copy starts there or at a newer one. */
  static async open(
    channel: Asker,
    log: LogReader,
    checkpoint: LogPosition,
    from: number,
  ): Promise<HotSnapshot> {
    const hold = log.hold('snapshot', checkpoint.lsn);
    try {
      const opened = await channel.ask('openSnapshot', { from });
      hold.advance(opened.start.lsn);
      return new HotSnapshot(channel, hold, opened);
    } catch (error) {
      hold.release();
      throw error;
    }
  }

  async next(): Promise<{ readonly position: number; readonly bytes: Uint8Array } | undefined> {
    if (this.#end !== undefined) return undefined;
    const piece = await this.#channel.ask('readSnapshot', { snapshot: this.#snapshot });
    if (piece.kind === 'piece') return { position: piece.position, bytes: piece.bytes };
    this.#end = { minimumLsn: piece.minimumLsn, fileBytes: piece.fileBytes };
    return undefined;
  }

  finish(): { readonly minimumLsn: Lsn; readonly fileBytes: number } {
    assert(this.#end !== undefined, 'a snapshot is finished at its end');
    return this.#end;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#hold.release();
    await this.#channel.ask('closeSnapshot', { snapshot: this.#snapshot }).catch((error: unknown) => {
      if (!isObError(error, 'OBS_TENANT_ENGINE_LOST')) throw error;
    });
  }
}
