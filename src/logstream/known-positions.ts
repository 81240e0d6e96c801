/**
 * Group boundaries from which a read of a block file can start. Groups can be found only by scanning and
 * verifying them one by one; from the start of a block, that can mean scanning the whole block on the event
 * loop.
 *
 * Caches two kinds of group offset: the end of recent reads, for sequential readers, and a sparse index of
 * recent writes, for readers that just missed the tail cache.
 *
 * Must never keep a position in truncated log.
 */
import type { LogPosition } from '../base/log-access.ts';
import type { Lsn } from '../base/scalars.ts';
import { landmarkSpacingBytes, readPositionsMax } from './limits.ts';

/** The index covers 64 MiB of log. */
const landmarksMax = 256;

export class KnownPositions {
  /** Oldest first. */
  #readEnds: LogPosition[] = [];
  /** In ascending order. */
  #landmarks: LogPosition[] = [];

  onRead(end: LogPosition): void {
    this.#readEnds = [...this.#readEnds.filter(known => known.lsn !== end.lsn), end].slice(-readPositionsMax);
  }

  /** Call in log order when a group that ends here is durable. */
  onWritten(end: LogPosition): void {
    if (end.lsn - (this.#landmarks.at(-1)?.lsn ?? 0) < landmarkSpacingBytes) return;
    this.#landmarks.push(end);
    if (this.#landmarks.length > landmarksMax) this.#landmarks.shift();
  }

  /** Forgets the positions after `to`. */
  cut(to: Lsn): void {
    this.#readEnds = this.#readEnds.filter(position => position.lsn <= to);
    this.#landmarks = this.#landmarks.filter(position => position.lsn <= to);
  }

  /** The last one in [first, last], if any. */
  lastWithin(first: Lsn, last: Lsn): LogPosition | undefined {
    let best: LogPosition | undefined;
    for (const known of [...this.#readEnds, ...this.#landmarks]) {
      if (known.lsn >= first && known.lsn <= last && (best === undefined || known.lsn > best.lsn))
        best = known;
    }
    return best;
  }
}
