/**
 * The catalogue in an archive: a set of objects (`record-objects.ts`) whose records a reader merges, and
 * which any writer may merge. The site whose records a damaged object held stores them again.
 */
import type { ObjectStore } from '../../platform/object-store.ts';
import { catalogueSmallObjectsMax, objectRecordsMax, smallCatalogueObjectsMax } from '../limits.ts';
import { isSmall, type OnDamaged, RecordObjects } from '../record-objects.ts';
import { Catalogue, type CatalogueRecord, catalogueRecord, keyOf } from './records.ts';

const objectsOf = (store: ObjectStore): RecordObjects<CatalogueRecord> =>
  new RecordObjects(store, { kind: 'catalogue', record: catalogueRecord });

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
  const records: CatalogueRecord[] = [];
  const keys = await objectsOf(store).visit({
    isWanted: key => !seen.has(key),
    use: found => void records.push(...found),
    onDamaged,
  });
  return { records, keys: new Set(keys) };
}

/**
 * Adds records, and returns whether the location had a catalogue. Everything is rewritten only when the
 * changes since the last time fill an object. No object keeps the earlier records of an erased tenant.
 *
 * @param unique makes each key new
 */
export async function writeRecords(
  store: ObjectStore,
  records: readonly CatalogueRecord[],
  unique: () => string,
): Promise<boolean> {
  const objects = objectsOf(store);
  const keys = await objects.list();
  const small = keys.filter(isSmall);
  const erased = new Set(records.flatMap(record => (record.kind === 'erased' ? keyOf(record) : [])));
  const smallMax = small.length === keys.length ? smallCatalogueObjectsMax : catalogueSmallObjectsMax;
  const replaced = await objects.read(small.length < smallMax ? [] : small);
  const merged = (): CatalogueRecord[] => new Catalogue([...replaced.values(), records].flat()).records;
  const isFull = merged().length >= objectRecordsMax;
  if (isFull || erased.size > 0) {
    const others = keys.filter(key => !replaced.has(key));
    for (const [key, held] of await objects.read(others))
      if (isFull || held.some(record => erased.has(keyOf(record)))) replaced.set(key, held);
  }
  await objects.replace(replaced.keys(), merged(), () => unique());
  return keys.length > 0;
}
