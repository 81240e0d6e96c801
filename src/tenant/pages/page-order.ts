/**
 * Orders the page changes of many redo records by page. A change reads and writes only its own page, so the
 * result is the same as in log order, provided that the changes of one page keep their order and no record
 * shrinks the database.
 */
import { type DecodedRedo, type RedoVisitor, visitRedoPage } from '../../codec/redo.ts';

/** Fewer changes fit the processor's cache in any order. */
const changesMin = 1_024;
/** A page number and the index of a change share one double. */
const changesMax = 2 ** 21;

const changesOf = (records: readonly DecodedRedo[]): number =>
  records.reduce((sum, { pageCount }) => sum + pageCount, 0);

/** `databasePages`: the size before the first record. */
export function isWorthSorting(records: readonly DecodedRedo[], databasePages: number): boolean {
  const changes = changesOf(records);
  if (changes < changesMin || changes > changesMax) return false;
  return records.every(
    (each, index) => each.databasePages >= (records[index - 1]?.databasePages ?? databasePages),
  );
}

/** Notes which page a change is for. */
class PageNumber implements RedoVisitor {
  pgno = 0;

  wholePage(pgno: number): void {
    this.pgno = pgno;
  }

  beginPage(pgno: number): void {
    this.pgno = pgno;
  }

  range(): void {}
}

/** `visit` gets a change's record index, its offset in the body, and whether it is the first of its page. */
export function forEachByPage(
  records: readonly DecodedRedo[],
  visit: (record: number, at: number, isNextPage: boolean) => void,
): void {
  const count = changesOf(records);
  const keys = new Float64Array(count);
  const recordOf = new Uint32Array(count);
  const offsetOf = new Uint32Array(count);
  const found = new PageNumber();
  let change = 0;
  for (const [index, record] of records.entries()) {
    for (let page = 0, at = record.pagesAt; page < record.pageCount; page++, change++) {
      recordOf[change] = index;
      offsetOf[change] = at;
      at = visitRedoPage(record, at, found);
      keys[change] = found.pgno * changesMax + change;
    }
  }
  let lastPage = 0;
  for (const key of keys.sort()) {
    const pgno = Math.floor(key / changesMax);
    const index = key - pgno * changesMax;
    visit(recordOf[index] as number, offsetOf[index] as number, pgno !== lastPage);
    lastPage = pgno;
  }
}
