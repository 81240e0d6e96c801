/**
 * Finds the objects that a versioned bucket had at a past time, by the store's clock. Later overwrites and
 * deletions only add versions, so they do not change the result.
 */
import type { ListObjectVersionsCommandInput, ListObjectVersionsCommandOutput } from '@aws-sdk/client-s3';
import { ObError } from '../../base/errors.ts';
import { knownVersionsMax, listedKeysMaxDefault, listedVersionsMin, versionPagesMax } from '../limits.ts';

type Request = Omit<ListObjectVersionsCommandInput, 'Bucket'>;
type Page = Omit<ListObjectVersionsCommandOutput, '$metadata'>;

export class PastVersions {
  readonly #dest: string;
  readonly #timeMs: number;
  readonly #listVersions: (request: Request) => Promise<Page>;
  readonly #known = new Map<string, string>();

  constructor(dest: string, timeMs: number, listVersions: (request: Request) => Promise<Page>) {
    this.#dest = dest;
    this.#timeMs = timeMs;
    this.#listVersions = listVersions;
  }

  /** Undefined if the object did not exist at that time. */
  async versionOf(key: string): Promise<string | undefined> {
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    // A key sorts before all others that begin with it.
    for await (const [found, version] of this.#scan(key, '', 1)) return found === key ? version : undefined;
    return undefined;
  }

  async list(prefix: string, after: string, max: number): Promise<string[]> {
    const keys: string[] = [];
    for await (const [key, version] of this.#scan(prefix, after, max))
      if (version !== undefined && keys.push(key) >= max) break;
    return keys;
  }

  /** Yields the keys that had been written by then, in order. One that was deleted has no version. */
  async *#scan(Prefix: string, after: string, wanted: number): AsyncGenerator<[string, string | undefined]> {
    let position: Request = after === '' ? {} : { KeyMarker: after };
    let decided = after;
    for (let pages = 0; pages < versionPagesMax; pages += 1) {
      const MaxKeys = Math.min(listedKeysMaxDefault, Math.max(listedVersionsMin, wanted) * 2 ** pages);
      const page = await this.#listVersions({ Prefix, MaxKeys, ...position });
      const entries = entriesOf(page);
      for (const { key, timeMs, version } of entries) {
        if (key <= decided || timeMs > this.#timeMs) continue;
        decided = key;
        if (this.#known.size >= knownVersionsMax) this.#known.clear();
        if (version !== undefined) this.#known.set(key, version);
        yield [key, version];
      }
      if (page.IsTruncated !== true) return;
      // The older versions of a hint or a watermark may fill many pages.
      position =
        entries.at(-1)?.key === decided && position.KeyMarker !== decided
          ? { KeyMarker: decided }
          : { KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker };
    }
    const why = `the versions of ${Prefix} fill more than ${versionPagesMax} pages`;
    throw new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: this.#dest, why });
  }
}

/** Sorted by key, and then newest first. At equal times, a version goes before a delete marker. */
const entriesOf = ({ Versions = [], DeleteMarkers = [] }: Page) =>
  [...Versions, ...DeleteMarkers]
    .map(({ Key: key = '', LastModified, VersionId = 'null' }, index) => ({
      key,
      timeMs: LastModified?.getTime() ?? 0,
      version: index < Versions.length ? VersionId : undefined,
    }))
    .sort(
      (one, other) => Number(one.key > other.key) - Number(one.key < other.key) || other.timeMs - one.timeMs,
    );
