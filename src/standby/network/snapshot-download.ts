/**
 * Receives a snapshot: yields chunks of the database file and returns credit as they are consumed. The credit
 * bounds the buffered data. The download fails if the source stalls.
 */
import { must } from '../../base/assert.ts';
import type { ObError } from '../../base/errors.ts';
import type { LogPosition, ProposalEra } from '../../base/log-access.ts';
import { type Lsn, lsn } from '../../base/scalars.ts';
import type { PeerMessageOf } from '../../codec/peer-message.ts';
import type { Clock } from '../../platform/clock.ts';
import { peerSnapshotStillMs } from '../limits.ts';

export interface SnapshotPiece {
  /** The byte offset in the database file. */
  readonly position: number;
  readonly bytes: Uint8Array;
}

export interface SnapshotEnd {
  /** The copy is consistent once the log up to this LSN has been applied to it. */
  readonly minimumLsn: Lsn;
  readonly fileBytes: number;
}

export class SnapshotDownload {
  readonly #giveCredit: (bytes: number) => void;
  readonly #clock: Clock;
  readonly #onStill: () => void;
  #begin: PeerMessageOf<'snapshot-begin'> | null = null;
  #pieces: SnapshotPiece[] = [];
  #end: SnapshotEnd | null = null;
  #failure: ObError | null = null;
  #wake: (() => void) | null = null;

  /** `onStill` is called when the download stalls, and must lead to a call of `fail`. */
  constructor(giveCredit: (bytes: number) => void, clock: Clock, onStill: () => void) {
    this.#giveCredit = giveCredit;
    this.#clock = clock;
    this.#onStill = onStill;
  }

  /** The log continues the copy from here. */
  get start(): LogPosition {
    return must(this.#begin, 'a snapshot that has begun').start;
  }

  /** The source's eras, up to its end when the copy began. */
  get proposalHistory(): readonly ProposalEra[] {
    return must(this.#begin, 'a snapshot that has begun').proposalHistory;
  }

  get pageBytes(): number {
    return must(this.#begin, 'a snapshot that has begun').pageBytes;
  }

  /** The size of the file when the copy began, or null if the source does not report it. */
  get expectedBytes(): number | null {
    return this.#begin?.startPages === undefined ? null : this.#begin.startPages * this.pageBytes;
  }

  /** Returns the next chunk, or undefined at the end. Calls must not overlap. Throws after a disconnect. */
  async next(): Promise<SnapshotPiece | undefined> {
    for (;;) {
      const piece = this.#pieces.shift();
      if (piece !== undefined) {
        this.#giveCredit(piece.bytes.length);
        return piece;
      }
      if (this.#end !== null) return undefined;
      if (this.#failure !== null) throw this.#failure;
      const still = this.#clock.after(peerSnapshotStillMs, this.#onStill);
      await new Promise<void>(resolve => {
        this.#wake = resolve;
      });
      this.#wake = null;
      still.cancel();
    }
  }

  /** Call after `next` has returned undefined. */
  finish(): SnapshotEnd {
    const { minimumLsn, fileBytes } = must(this.#end, 'the end of a snapshot');
    // A source with no writes since startup may report an LSN before its checkpoint, where the copy begins.
    return { minimumLsn: lsn(Math.max(minimumLsn, this.start.lsn)), fileBytes };
  }

  /** The connection calls this method and the following ones. */
  begin(message: PeerMessageOf<'snapshot-begin'>): void {
    this.#begin = message;
  }

  piece(message: PeerMessageOf<'snapshot-piece'>): void {
    this.#pieces.push(message);
    this.#wake?.();
  }

  end(message: PeerMessageOf<'snapshot-end'>): void {
    this.#end = message;
    this.#wake?.();
  }

  fail(error: ObError): void {
    this.#failure ??= error;
    this.#wake?.();
  }
}
