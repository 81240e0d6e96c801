/**
 * The closed SCN of a log stream (CockroachDB's closed timestamp): no entry beyond the committed end has, or
 * will get, an SCN at or below it. It tells readers that an idle log is complete up to a recent time, without
 * a keep-alive entry.
 *
 * This replica's appends stay above every value it has given out, whatever its wall clock does. A later
 * leader's appends do so as long as its wall clock is at most `closedScnMarginMs` behind this one.
 */
import { closedScnMarginMs } from '../base/limits.ts';
import { type Scn, scn, type WallMicros } from '../base/scalars.ts';
import type { PalfView } from '../palf/view.ts';

export class ClosedScn {
  /** The highest value taken from the wall clock in the access mode of `#modeVersion`. */
  #closed = 0;
  #modeVersion = 0;

  read(view: PalfView, holdsLease: boolean, wall: WallMicros): Scn {
    const { accessMode, modeVersion, committed, maxLsn } = view;
    // In another mode the log can be truncated, or continued by another site.
    if (accessMode !== 'APPEND') return committed.scn;
    if (modeVersion !== this.#modeVersion) {
      this.#modeVersion = modeVersion;
      this.#closed = 0;
    }
    if (holdsLease && maxLsn === committed.lsn && !view.modeChanging)
      this.#closed = Math.max(this.#closed, wall - closedScnMarginMs * 1_000);
    return scn(Math.max(this.#closed, committed.scn));
  }

  /** The lowest SCN that an entry appended now may get, if it must also be `above` some SCN. */
  floor(wall: WallMicros, above = 0): Scn {
    return scn(Math.max(wall, this.#closed + 1, above + 1));
  }
}
