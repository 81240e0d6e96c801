/**
 * Records where each captured commit began in the WAL, so that it can be undone. Keeps a bounded number of
 * the newest commits that have not been undone; older ones were committed long ago or are left to recovery.
 * Sequence numbers increase by one and are never reused, so those of the remaining commits may have gaps of
 * any length.
 */
import { assert, must } from '../../base/assert.ts';
import { undoMarksMax } from '../limits.ts';
import type { WalMark } from '../pages/wal-format.ts';

export class UndoMarks {
  /** Two rings are cheaper than an object for each commit. Entry n is at n modulo their size. */
  readonly #sequences: number[] = [];
  readonly #marks: WalMark[] = [];
  /** The entries are those from `#begin` up to, but excluding, `#end`. */
  #begin = 0;
  #end = 0;
  #last: number;
  /** The newest commit whose mark was evicted. */
  #dropped = 0;

  /** @param last The number of the commit before the first one that is added. */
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

  /** Returns where the first remaining commit after `sequence` began, or undefined if that was evicted. */
  firstAfter(sequence: number): WalMark | undefined {
    if (this.#dropped > sequence) return undefined;
    const entry = this.#entryAfter(sequence);
    assert(entry < this.#end, 'there is a commit to take back');
    return must(this.#marks[entry % undoMarksMax], 'the undo mark of a commit that is there');
  }

  /** Removes the marks of the undone commits after `sequence`. */
  cut(sequence: number): void {
    this.#end = this.#entryAfter(sequence);
  }

  /** Searches from the end, because an undo covers few commits. */
  #entryAfter(sequence: number): number {
    let entry = this.#end;
    while (entry > this.#begin && this.#sequenceOf(entry - 1) > sequence) entry -= 1;
    return entry;
  }

  #sequenceOf(entry: number): number {
    return must(this.#sequences[entry % undoMarksMax], 'the number of a commit that is there');
  }
}
