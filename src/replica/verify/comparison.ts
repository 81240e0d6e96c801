/** Compares the page hashes that the copies report for one range. Pure. */
import { pageHashBytes } from './page-range.ts';

export interface Difference {
  /** Counted from the first page of the range. */
  readonly index: number;
  /** False if no version of the page is the most common. Every copy then has this difference. */
  readonly isMinority: boolean;
}

/** Returns each copy's pages that differ from the most common version. A missing page counts as a version. */
export function differences(copies: readonly Buffer[]): Difference[][] {
  const found = copies.map((): Difference[] => []);
  const [first] = copies;
  if (first === undefined || copies.every(hashes => hashes.equals(first))) return found;
  const pages = Math.max(...copies.map(({ length }) => length)) / pageHashBytes;
  for (let index = 0; index < pages; index++) {
    const versions = copies.map(hashes =>
      hashes.toString('hex', index * pageHashBytes, (index + 1) * pageHashBytes),
    );
    const [largest, second] = [...Map.groupBy(versions, version => version).values()].sort(
      (one, other) => other.length - one.length,
    );
    if (largest === undefined || second === undefined) continue;
    const isMinority = largest.length > second.length;
    for (const [copy, version] of versions.entries())
      if (!isMinority || version !== largest[0]) found[copy]?.push({ index, isMinority });
  }
  return found;
}
