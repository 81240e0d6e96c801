/**
 * Records in an archive, as an unordered set of immutable JSON objects. A change adds one small object, and a
 * writer may replace objects with their merge, so sites that share a location need no lock. The objects are
 * encrypted like data, and each archive key has its own set. An object that is damaged or in cold storage is
 * passed over and left in place.
 *
 * Must never delete an object before the records that replace it are stored.
 */
import { hash } from 'node:crypto';
import { z } from 'zod';
import { isObError, ObError } from '../base/errors.ts';
import { parseJson } from '../codec/json-bytes.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import { objectRecordsMax, recordListingsMax } from './limits.ts';
import { isCold } from './store/cold-storage.ts';
import { listAll } from './store/listing.ts';

const version = 1;
const envelope = z.object({
  magic: z.enum(['obstandby catalogue', 'obstandby events']),
  version: z.int().min(1),
  records: z.unknown(),
});

export interface RecordFormat<Item> {
  /** The folder in the archive, and the last word of each object's `magic`. */
  readonly kind: 'catalogue' | 'events';
  readonly record: z.ZodType<Item>;
}

export type OnDamaged = (error: ObError) => void;

interface Visit<Item> {
  /** Asked just before an object is read. */
  readonly isWanted: (key: string) => boolean;
  readonly use: (records: Item[], key: string) => Promise<void> | void;
  readonly onDamaged?: OnDamaged | undefined;
  readonly order?: (one: string, other: string) => number;
}

const digestOf = (bytes: Uint8Array): string => hash('sha256', bytes).slice(0, 16);

/** Whether an object has room for more records. */
export const isSmall = (key: string): boolean => key.includes('/small-');

/** An object of any kind and version, or undefined. */
export const decodeRecordObject = (bytes: Uint8Array): z.output<typeof envelope> | undefined =>
  envelope.safeParse(parseJson(new TextDecoder().decode(bytes))).data;

export class RecordObjects<Item> {
  readonly #store: ObjectStore;
  readonly #format: RecordFormat<Item>;
  readonly #prefix: string;

  /** `folder` selects a part of the set. A reader without one sees all parts. */
  constructor(store: ObjectStore, format: RecordFormat<Item>, folder?: string) {
    this.#store = store;
    this.#format = format;
    const all = `${format.kind}/${store.traits?.keyId ?? 'plain'}/`;
    this.#prefix = folder === undefined ? all : `${all}${folder}/`;
  }

  async list(): Promise<string[]> {
    const keys = await listAll(this.#store, this.#prefix);
    return keys.filter(key => /\/(small|full)-[\w-]+\.[0-9a-f]{16}$/.test(key));
  }

  /**
   * Passes each wanted object to `use` once, and misses no record while writers replace objects. Returns the
   * last listing. Throws OBS_ARCHIVE_FORMAT_NEWER.
   */
  async visit({ isWanted, use, onDamaged, order }: Visit<Item>): Promise<string[]> {
    const visited = new Set<string>();
    for (let listings = 0; listings < recordListingsMax; listings += 1) {
      const keys = await this.list();
      let hasVanished = false;
      for (const key of order === undefined ? keys : keys.toSorted(order)) {
        if (visited.has(key) || !isWanted(key)) continue;
        const found = await this.#readOne(key);
        hasVanished ||= found === undefined;
        if (found === undefined) continue;
        visited.add(key);
        if (Array.isArray(found)) await use(found, key);
        else onDamaged?.(found);
      }
      // An object that has vanished was merged into one that the next listing shows.
      if (!hasVanished) return keys;
    }
    const why = `the objects under ${this.#format.kind}/ keep changing`;
    throw new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: this.#store.name, why });
  }

  /** Leaves out the objects that cannot be read or no longer exist. */
  async read(keys: readonly string[]): Promise<Map<string, Item[]>> {
    const objects = new Map<string, Item[]>();
    for (const key of keys) {
      const found = await this.#readOne(key);
      if (Array.isArray(found)) objects.set(key, found);
    }
    return objects;
  }

  /**
   * Stores the records in their order, and then deletes the objects `replaced`.
   *
   * @param labelOf makes each key new, so that another writer's late deletion cannot remove an equal object
   */
  async replace(
    replaced: Iterable<string>,
    records: readonly Item[],
    labelOf: (part: readonly Item[]) => string,
  ): Promise<void> {
    const magic = `obstandby ${this.#format.kind}`;
    for (let at = 0; at < records.length; at += objectRecordsMax) {
      const part = records.slice(at, at + objectRecordsMax);
      const bytes = new TextEncoder().encode(`${JSON.stringify({ magic, version, records: part })}\n`);
      const size = part.length < objectRecordsMax ? 'small' : 'full';
      await this.#store.put(`${this.#prefix}${size}-${labelOf(part)}.${digestOf(bytes)}`, bytes);
    }
    for (const key of replaced) await this.#store.delete(key);
  }

  /** Returns the error of an object that is damaged or cold, and undefined if it no longer exists. */
  async #readOne(key: string): Promise<Item[] | ObError | undefined> {
    try {
      const bytes = await this.#store.get(key);
      return bytes && this.#decode(key, bytes);
    } catch (error) {
      if (!isCold(error) && !isObError(error, 'OBS_ARCHIVE_CORRUPT')) throw error;
      return error;
    }
  }

  #decode(key: string, bytes: Uint8Array): Item[] {
    const { kind, record } = this.#format;
    const where = { dest: this.#store.name, key };
    const found = key.endsWith(digestOf(bytes)) ? decodeRecordObject(bytes) : undefined;
    if (found !== undefined && found.version > version)
      throw new ObError('OBS_ARCHIVE_FORMAT_NEWER', { ...where, version: found.version });
    const records = found?.magic.endsWith(kind) ? z.array(record).safeParse(found.records).data : undefined;
    if (records === undefined)
      throw new ObError('OBS_ARCHIVE_CORRUPT', { ...where, why: `it is not a valid ${kind} object` });
    return records;
  }
}
