/**
 * Closed SCNs: statements that a log has no entry after an LSN with an SCN at or below some value. An idle
 * tenant writes nothing, so the SCN of its last entry does not say how current a copy is. The closed SCN
 * does, and it follows the primary's clock. Pure.
 *
 * Must never place a copy at or after the SCN of an entry that it lacks (D8).
 */
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import { type Lsn, type Scn, scn } from '../base/scalars.ts';
import { decodeGroup, isProblem } from '../codec/clog.ts';
import { decodeEntries } from '../codec/clog-entry.ts';
import { quietGapMicros } from './limits.ts';

/** No entry after `lsn` has an SCN up to `scn`. The SCN of the last entry before `lsn` always qualifies. */
export interface ClosedEnd {
  readonly lsn: Lsn;
  readonly scn: Scn;
}

export const laterScn = (one: Scn, other: Scn): Scn => (one > other ? one : other);

/** Returns a log end as it is reported to a standby: with its closed SCN, if one is known. */
export const withClosed = (end: LogPosition, closed: Scn | undefined): LogPosition =>
  closed === undefined || closed <= end.scn ? end : { ...end, scn: closed };

/** Returns the closed SCN just before a chunk's first entry. A chunk that spans no pause is not decoded. */
export function closedBefore({ start, end, bytes }: LogChunk): Scn {
  if (end.scn - start.scn < quietGapMicros) return start.scn;
  for (let at = start; at.lsn < end.lsn;) {
    const group = decodeGroup(bytes, at.lsn - start.lsn, at);
    if (isProblem(group)) break;
    const entries = decodeEntries(group);
    if (isProblem(entries)) break;
    const [first] = entries;
    if (first !== undefined) return scn(first.scn - 1);
    at = group.end;
  }
  return start.scn;
}

/** The two statements that a standby needs: the newest, and the newest whose LSN is durable. */
export class ClosedEnds {
  #durable: ClosedEnd | null = null;
  #newest: ClosedEnd | null = null;

  note(closed: ClosedEnd, flushedLsn: Lsn): void {
    const newest = this.#newest;
    if (newest !== null && newest.scn >= closed.scn && newest.lsn <= closed.lsn) return;
    if (newest !== null && newest.lsn <= flushedLsn) this.#durable = newest;
    this.#newest = closed;
  }

  /** The closed SCN of a copy that has the log up to `position`. */
  at(position: ClosedEnd): Scn {
    return closedAt(closedAt(position.scn, this.#durable, position.lsn), this.#newest, position.lsn);
  }

  /** Drops the statements about log after `lsn`, which may be replaced by another history. */
  truncate(lsn: Lsn): void {
    if (this.#durable !== null && this.#durable.lsn > lsn) this.#durable = null;
    if (this.#newest !== null && this.#newest.lsn > lsn) this.#newest = null;
  }

  /** Drops the statements that an entry with this SCN disproves: the primary's clock was set back. */
  disprove(entryScn: Scn): void {
    if (this.#durable !== null && this.#durable.scn >= entryScn) this.#durable = null;
    if (this.#newest !== null && this.#newest.scn >= entryScn) this.#newest = null;
  }
}

/** `known`, or the SCN of `closed` if that is later and holds for a copy that has the log up to `lsn`. */
export const closedAt = (known: Scn, closed: ClosedEnd | null, lsn: Lsn): Scn =>
  closed !== null && closed.lsn <= lsn && closed.scn > known ? closed.scn : known;
