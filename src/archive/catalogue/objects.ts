/**
 * The catalogue in an archive: an unordered set of immutable objects, whose records a reader merges. A change
 * adds one small object. Any writer may replace objects with their merge, so sites that share a location need
 * no lock. The objects are encrypted like data, and each archive key has its own set. An object that is
 * damaged or in cold storage is passed over and left in place, and the site whose records it held stores them
 * again.
 *
 * Must never delete an object before its records are stored in another one.
 */
import { hash } from 'node:crypto';
import { z } from 'zod';
import { isObError, ObError } from '../../base/errors.ts';
import { parseJson } from '../../codec/json-bytes.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { cataloguePrefix } from '../layout.ts';
import {
  catalogueListingsMax,
  catalogueObjectRecordsMax,
  catalogueSmallObjectsMax,
  smallCatalogueObjectsMax,
} from '../limits.ts';
import { isCold } from '../store/cold-storage.ts';
import { listAll } from '../store/listing.ts';
import { Catalogue, type CatalogueRecord, catalogueRecord, keyOf } from './records.ts';

const magic = 'obstandby catalogue';
const version = 1;
const envelope = z.object({ magic: z.literal(magic), version: z.int().min(1), records: z.unknown() });

const prefixOf = (store: ObjectStore): string => `${cataloguePrefix}${store.traits?.keyId ?? 'plain'}/`;
const digestOf = (bytes: Uint8Array): string => hash('sha256', bytes).slice(0, 16);
const isSmall = (key: string): boolean => key.includes('/small-');

const listObjects = async (store: ObjectStore): Promise<string[]> =>
  (await listAll(store, prefixOf(store))).filter(key => /\/(small|full)-[\w-]+\.[0-9a-f]{16}$/.test(key));

type OnDamaged = (error: ObError) => void;

/** Null if the location has no catalogue for the store's key. Needs only read access. */
export async function readCatalogue(store: ObjectStore, onDamaged?: OnDamaged): Promise<Catalogue | null> {
  const { records, keys } = await readNewRecords(store, new Set(), onDamaged);
  return keys.size === 0 ? null : new Catalogue(records);
}

/**
 * Reads the objects other than `seen`, and returns the keys to pass next time. It costs one request if
 * nothing has changed. Throws OBS_ARCHIVE_FORMAT_NEWER.
 */
export async function readNewRecords(
  store: ObjectStore,
  seen: ReadonlySet<string>,
  onDamaged?: OnDamaged,
): Promise<{ readonly records: CatalogueRecord[]; readonly keys: ReadonlySet<string> }> {
  const read = new Map<string, CatalogueRecord[]>();
  for (let listings = 0; listings < catalogueListingsMax; listings += 1) {
    const keys = await listObjects(store);
    const unread = keys.filter(key => !seen.has(key) && !read.has(key));
    const objects = await readObjects(store, unread, (key, error) => {
      read.set(key, []);
      onDamaged?.(error);
    });
    for (const [key, records] of objects) read.set(key, records);
    // An object that has vanished was merged into one that the next listing shows.
    if (unread.every(key => read.has(key)))
      return { records: [...read.values()].flat(), keys: new Set(keys) };
  }
  throw new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: store.name, why: 'its catalogue keeps changing' });
}

/**
 * Adds records, and returns whether the location had a catalogue. Everything is rewritten only when the
 * changes since the last time fill an object. No object keeps the earlier records of an erased tenant.
 *
 * @param unique makes each key new, so that another writer's late deletion cannot remove an equal object
 */
export async function writeRecords(
  store: ObjectStore,
  records: readonly CatalogueRecord[],
  unique: () => string,
): Promise<boolean> {
  const put = async (all: readonly CatalogueRecord[]): Promise<void> => {
    for (let at = 0; at < all.length; at += catalogueObjectRecordsMax) {
      const part = all.slice(at, at + catalogueObjectRecordsMax);
      const bytes = new TextEncoder().encode(`${JSON.stringify({ magic, version, records: part })}\n`);
      const size = part.length < catalogueObjectRecordsMax ? 'small' : 'full';
      await store.put(`${prefixOf(store)}${size}-${unique()}.${digestOf(bytes)}`, bytes);
    }
  };
  const keys = await listObjects(store);
  const small = keys.filter(isSmall);
  const erased = new Set(records.flatMap(record => (record.kind === 'erased' ? keyOf(record) : [])));
  const smallMax = small.length === keys.length ? smallCatalogueObjectsMax : catalogueSmallObjectsMax;
  const replaced = await readObjects(store, small.length < smallMax ? [] : small);
  const merged = (): CatalogueRecord[] => new Catalogue([...replaced.values(), records].flat()).records;
  const isFull = merged().length >= catalogueObjectRecordsMax;
  if (isFull || erased.size > 0) {
    const others = keys.filter(key => !replaced.has(key));
    for (const [key, held] of await readObjects(store, others))
      if (isFull || held.some(record => erased.has(keyOf(record)))) replaced.set(key, held);
  }
  await put(merged());
  for (const key of replaced.keys()) await store.delete(key);
  return keys.length > 0;
}

/** A catalogue object of any version, or undefined. */
export const decodeCatalogueObject = (bytes: Uint8Array): z.output<typeof envelope> | undefined =>
  envelope.safeParse(parseJson(new TextDecoder().decode(bytes))).data;

/** Leaves out the objects that cannot be read or no longer exist. */
async function readObjects(
  store: ObjectStore,
  keys: readonly string[],
  onDamaged?: (key: string, error: ObError) => void,
): Promise<Map<string, CatalogueRecord[]>> {
  const objects = new Map<string, CatalogueRecord[]>();
  for (const key of keys) {
    try {
      const records = await readObject(store, key);
      if (records !== undefined) objects.set(key, records);
    } catch (error) {
      if (!isCold(error) && !isObError(error, 'OBS_ARCHIVE_CORRUPT')) throw error;
      onDamaged?.(key, error);
    }
  }
  return objects;
}

async function readObject(store: ObjectStore, key: string): Promise<CatalogueRecord[] | undefined> {
  const bytes = await store.get(key);
  if (bytes === undefined) return undefined;
  const where = { dest: store.name, key };
  const found = key.endsWith(digestOf(bytes)) ? decodeCatalogueObject(bytes) : undefined;
  if (found !== undefined && found.version > version)
    throw new ObError('OBS_ARCHIVE_FORMAT_NEWER', { ...where, version: found.version });
  const records = z.array(catalogueRecord).safeParse(found?.records).data;
  if (records === undefined)
    throw new ObError('OBS_ARCHIVE_CORRUPT', { ...where, why: 'it is not a valid catalogue object' });
  return records;
}
