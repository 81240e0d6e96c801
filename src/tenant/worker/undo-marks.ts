/**
 * Records where each captured commit began in the WAL, so that it can be undone. Keeps a bounded number of the newest commits
 * that have not been undone; older ones were committed long ago or are left to recovery. Sequence numbers increase by one and
 * are never reused, so those of the remaining commits may have gaps of any length.
 */
import { assert, must } from '../../base/assert.ts';
import { undoMarksMax } from '../limits.ts';
import type { WalMark } from '../pages/wal-format.ts';

export class UndoMarks {
  /** Two rings, since an object for each commit would cost more: entry n is at n modulo their size. */
  readonly #sequences: number[] = [];
  readonly #marks: WalMark[] = [];
  /** the oldest entry */
  #begin = 0;
  /** behind the newest entry */
  #end = 0;
  #last: number;
  /** newest commit whose mark had to make room */
  #dropped = 0;

  /** @param last the number of the commit before the first that is added */
  constructor(last = 0) {
    this.#last = last;
  }

  add(sequence: number, mark: WalMark): void {
    assert(sequence === this.#last + 1, 'commits are numbered one by one');
    if (this.#end - this.#begin === undoMarksMax) {
      this.#dropped = this.#sequenceOf(this.#begin);
      this.#begin += 1;
    }
    const index = this.#end % undoMarksMax;
    this.#sequences[index] = sequence;
    this.#marks[index] = mark;
    this.#end += 1;
    this.#last = sequence;
  }

  /** Where the first commit after `sequence` that is still there began; undefined if that is not known any more. */
  firstAfter(sequence: number): WalMark | undefined {
    if (this.#dropped > sequence) return undefined;
    const entry = this.#entryAfter(sequence);
    assert(entry < this.#end, 'there is a commit to take back');
    return must(this.#marks[entry % undoMarksMax], 'the undo mark of a commit that is there');
  }

  /** Commits after `sequence` were taken back. */
  cut(sequence: number): void {
    this.#end = this.#entryAfter(sequence);
  }

  /** From the newest on: what is taken back is never much. */
  #entryAfter(sequence: number): number {
    let entry = this.#end;
    while (entry > this.#begin && this.#sequenceOf(entry - 1) > sequence) entry -= 1;
    return entry;
  }

  #sequenceOf(entry: number): number {
    return must(this.#sequences[entry % undoMarksMax], 'the number of a commit that is there');
  }
}
