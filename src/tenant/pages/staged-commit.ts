/**
 * Brings a database to a state that differs too much for one log entry. All entries are ordinary redo, and
 * after each of them the database is wholly in the old state or wholly in the new one (K12).
 *
 * The pages that the database does not use go first, in slices that no reader can notice. One *switch* entry
 * then changes the pages that are in use.
 *
 * If the switch itself would be too large, as for an update of every row, this is done twice. The first pass
 * leads to the new state with those pages relocated to the end of the file, and commits the transaction.
 * Their own places are free then, so the second pass moves them back and truncates the file. If it is
 * interrupted, the database merely has more free pages.
 *
 * Each step of the generators is short, so that the thread can serve other requests in between.
 */
import { ObError } from '../../base/errors.ts';
import { entryBodyBytesMax } from '../../base/limits.ts';
import { DeltaRanges } from '../../codec/page-delta.ts';
import { varintBytesMax } from '../../codec/varint.ts';
import { stagedSliceShare, switchPageBytesMax } from '../limits.ts';
import { usedPages } from './freelist.ts';
import type { PageChecksums } from './page-checksums.ts';
import type { PageSource, TargetState } from './page-source.ts';
import { Relocation } from './relocation.ts';
import { threadScratch } from './scratch.ts';

/** The entry must be applied to the database before the next step. */
interface StagedEntry {
  readonly parts: Uint8Array<ArrayBuffer>[];
  /** The transaction takes effect with this entry. */
  readonly commits: boolean;
}

export type Steps<Result = void> = Generator<StagedEntry | undefined, Result, undefined>;

export interface StagedDatabase {
  readonly current: PageChecksums;
  readonly pageBytes: number;
  /** A larger switch is avoided by relocation. */
  readonly stagedFromBytes: number;
  /** Called once, at the end of the last step that writes nothing. */
  readonly onPlanned: (plan: StagedPlan) => void;
}

/** Upper bounds on what a staged commit writes. */
export interface StagedPlan {
  readonly logBytes: number;
  /** The size of the WAL, provided that no reader keeps it from restarting. */
  readonly walBytes: number;
  /** The largest size of the database file. */
  readonly fileBytes: number;
}

const slicePagesOf = ({ stagedFromBytes, pageBytes }: StagedDatabase): number =>
  Math.ceil((stagedFromBytes * stagedSliceShare) / pageBytes);

interface Difference {
  readonly source: PageSource;
  readonly databasePages: number;
  /** The pages that differ, in ascending order, by whether the database uses them now. */
  readonly unused: readonly number[];
  readonly inUse: readonly number[];
  /** An upper bound on the size of the switch. */
  readonly switchBytes: number;
}

/** Throws OBS_TENANT_PAGE_DAMAGED, and what `target` throws. */
export function* stageCommit(database: StagedDatabase, target: TargetState, transactions: number): Steps {
  const { current, pageBytes, stagedFromBytes } = database;
  const direct = yield* compare(database, target);
  const { inUse } = direct;
  const isDirect = direct.switchBytes <= stagedFromBytes && inUse.length * pageBytes <= switchPageBytesMax;
  database.onPlanned(planOf(database, direct, isDirect));
  yield;
  if (isDirect) return yield* write(database, direct, transactions);
  const relocated = new Relocation(target, pageBytes, current.databasePages);
  yield* relocated.move(inUse, slicePagesOf(database));
  yield* write(database, yield* compare(database, relocated), transactions);
  yield* write(database, yield* compare(database, target), 0);
}

function planOf(database: StagedDatabase, direct: Difference, isDirect: boolean): StagedPlan {
  const { current, pageBytes, stagedFromBytes } = database;
  const inUseBytes = direct.inUse.length * pageBytes;
  const slicedBytes = direct.unused.length * pageBytes + (isDirect ? 0 : 2 * inUseBytes);
  // A WAL of `stagedFromBytes` is copied and restarts, while two more slices may be under way.
  const slicedWalBytes = Math.min(slicedBytes, stagedFromBytes * (1 + 2 * stagedSliceShare));
  return {
    logBytes: slicedBytes + (isDirect ? direct.switchBytes : 0),
    walBytes: slicedWalBytes + (isDirect ? inUseBytes : 0),
    fileBytes:
      Math.max(current.databasePages, direct.databasePages) * pageBytes + (isDirect ? 0 : inUseBytes),
  };
}

function* compare(database: StagedDatabase, source: PageSource): Steps<Difference> {
  const { current, pageBytes } = database;
  const { frames, previous } = threadScratch();
  const usedNow = usedPages((pgno, into) => current.read(pgno, into));
  const usedThen = usedPages(source.read);
  const databasePages = usedThen.length - 1;
  const slicePages = slicePagesOf(database);
  const ranges = new DeltaRanges();
  const [unused, inUse]: [number[], number[]] = [[], []];
  // The header of the entry needs less than a page.
  let switchBytes = pageBytes;
  let reads = 0;
  let freed = 0;
  for (let pgno = 1; pgno <= Math.max(databasePages, current.databasePages); pgno++) {
    if (pgno > current.databasePages) {
      unused.push(pgno);
      continue;
    }
    const isTruncated = pgno > databasePages;
    if (isTruncated ? usedNow[pgno] !== 1 : !source.mayDiffer(pgno)) continue;
    if (++reads % slicePages === 0) yield;
    // This verifies the page. Even if it is freed or truncated, its rows may have moved to other pages.
    const hasBase = current.read(pgno, previous.bytes);
    if (isTruncated) continue;
    source.read(pgno, frames.bytes);
    ranges.find(frames, 0, previous, 0, pageBytes >> 2);
    if (hasBase && ranges.count === 0) continue;
    // A freed page may keep its content, as after a DELETE. That pays off only if there are many.
    if (usedThen[pgno] === 0 && ++freed > slicePages) continue;
    if (usedNow[pgno] !== 1) {
      unused.push(pgno);
      continue;
    }
    inUse.push(pgno);
    // The gap and the length of a range take one byte each, and more only from 128 bytes on.
    const numbers = 2 * ranges.count + Math.min(4 * ranges.count, pageBytes / 128);
    switchBytes += (hasBase ? ranges.bytes + numbers : pageBytes) + 2 * varintBytesMax;
  }
  return { source, databasePages, unused, inUse, switchBytes };
}

function* write(
  database: StagedDatabase,
  { source, databasePages, unused, inUse, switchBytes }: Difference,
  transactions: number,
): Steps {
  const { current, pageBytes } = database;
  // The pointers to relocated pages reach this size when a transaction overwrites about 100 GiB.
  if (switchBytes > entryBodyBytesMax)
    throw new ObError('OBS_LOG_ENTRY_TOO_LARGE', { bytes: switchBytes, limit: entryBodyBytesMax });
  const entryOf = (pages: readonly number[], count: number, size: number): StagedEntry => {
    const { encoder, frames, previous } = threadScratch();
    encoder.begin(pageBytes);
    for (const pgno of pages) {
      source.read(pgno, frames.bytes);
      if (pgno <= current.databasePages && current.read(pgno, previous.bytes))
        encoder.changedPage(pgno, frames, 0, previous, 0);
      else encoder.wholePage(pgno, frames, 0);
    }
    return { parts: encoder.finish(count, size), commits: count > 0 };
  };
  const slicePages = slicePagesOf(database);
  for (let at = 0; at < unused.length; at += slicePages) {
    const pages = unused.slice(at, at + slicePages);
    yield entryOf(pages, 0, Math.max(current.databasePages, pages.at(-1) ?? 0));
  }
  yield entryOf(inUse, transactions, databasePages);
}
