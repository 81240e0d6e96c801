/** The rows that clients were told are committed, and the two safety properties that follow from them. */
import type { LossCertificate } from '../../../src/role/row.ts';
import { Violation } from '../clusters/history.ts';

export interface Row {
  readonly id: number;
  readonly site: string;
  readonly epoch: number;
  /** At or after the end of the commit in the log. */
  readonly lsn: number;
  /** The SCN at that position. */
  readonly time: number;
}

/** One tenant's rows, in the order of their acknowledgement. */
export class Ledger {
  readonly name: string;
  rows: Row[] = [];
  /** The latest acknowledgement, also if its row has been given up since. */
  last: Row | undefined;
  #lastId = 0;

  constructor(name: string) {
    this.name = name;
  }

  nextId(): number {
    return ++this.#lastId;
  }

  /** `before` is what `last` was when the write was sent. */
  acknowledged(row: Row, before: Row | undefined): void {
    if (before !== undefined && before.site !== row.site && before.epoch >= row.epoch)
      throw new Violation(
        `two primaries: ${row.site} commits to ${this.name} in epoch ${row.epoch}, after ${before.site} did in epoch ${before.epoch}`,
      );
    this.rows.push(row);
    this.last = row;
  }

  /** Gives up the rows that a failover has declared lost. */
  certified({ newEpoch, cutLsn }: LossCertificate): void {
    this.rows = this.rows.filter(({ epoch, lsn }) => epoch >= newEpoch || lsn <= cutLsn);
  }

  /** The rows that were acknowledged by `time` and are not among `ids`. */
  missingFrom(ids: readonly number[], time = Infinity): number[] {
    return this.rows.flatMap(row => (row.time > time || ids.includes(row.id) ? [] : row.id));
  }

  mustBeIn(ids: readonly number[], where: string, time = Infinity): void {
    const missing = this.missingFrom(ids, time);
    if (missing.length > 0)
      throw new Violation(`lost commit: ${where} lacks rows ${missing.join()} of ${this.name}`);
  }
}
