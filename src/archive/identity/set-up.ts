/** Reads and creates the id of a location for which a site knows none, or whose archive it gives up. */
import { isSurvivable } from '../../base/errors.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { Random } from '../../platform/random.ts';
import { TenantLayout, tenantsPrefix } from '../layout.ts';
import {
  absentArchive,
  archiveIdKey,
  damagedArchiveId,
  damagedId,
  decodeArchiveId,
  encodeArchiveId,
  isWrongArchive,
  otherArchive,
} from './id-object.ts';

/** Undefined if the location has none. */
export async function readArchiveId(store: ObjectStore): Promise<string | undefined> {
  const id = decodeArchiveId(await store.get(archiveIdKey));
  if (id === damagedId) throw damagedArchiveId(store.name);
  return id;
}

/** For a reader that knows no id. A restore must not fail because this one object is damaged or refused. */
export async function readableId(store: ObjectStore): Promise<string | undefined> {
  try {
    return await readArchiveId(store);
  } catch (error) {
    if (isWrongArchive(error) || (isSurvivable(error) && error.kind !== 'unavailable')) return undefined;
    throw error;
  }
}

/** Of several sites that set up one location at once, all get the same id. */
export async function createArchiveId(store: ObjectStore, random: Random): Promise<string> {
  const id = random.uuid();
  if ((await store.putIfAbsent(archiveIdKey, encodeArchiveId(id))) === 'created') return id;
  const winner = await readArchiveId(store);
  if (winner === undefined) throw absentArchive(store.name);
  return winner;
}

/** Returns the location's id. A missing or damaged one is replaced with a new one. */
export async function acceptArchiveId(store: ObjectStore, random: Random): Promise<string> {
  const found = decodeArchiveId(await store.get(archiveIdKey));
  if (found === damagedId) await store.delete(archiveIdKey);
  return found === undefined || found === damagedId ? createArchiveId(store, random) : found;
}

export const holdsTenants = async (store: ObjectStore): Promise<boolean> =>
  (await store.list(tenantsPrefix, { max: 1 })).length > 0;

/**
 * Recognizes the archive of an earlier release, which stored no id, by the tenants that archive there. Throws
 * unless the location has one of them.
 */
export async function mustHoldOneOf(store: ObjectStore, incarnations: readonly string[]): Promise<void> {
  for (const incarnation of incarnations)
    if ((await store.get(new TenantLayout(incarnation).format)) !== undefined) return;
  if (!(await holdsTenants(store))) throw absentArchive(store.name);
  throw otherArchive(store.name, "the location holds another archive, without this site's tenants");
}
