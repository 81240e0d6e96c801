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
  idNamePrefix,
  isCold,
  isWrongArchive,
  otherArchive,
} from './id-object.ts';

/** Undefined if the location has none. */
export async function readArchiveId(store: ObjectStore): Promise<string | undefined> {
  try {
    const id = decodeArchiveId(await store.get(archiveIdKey));
    if (id === damagedId) throw damagedArchiveId(store.name);
    return id;
  } catch (error) {
    const named = isCold(error) ? await idFromName(store) : undefined;
    if (named === undefined) throw error;
    return named;
  }
}

const idFromName = async (store: ObjectStore): Promise<string | undefined> =>
  (await store.list(idNamePrefix, { max: 1 }))[0]?.slice(idNamePrefix.length);

/** For a reader that knows no id. A restore must not fail because this one object is damaged or refused. */
export async function readableId(store: ObjectStore): Promise<string | undefined> {
  try {
    return await readArchiveId(store);
  } catch (error) {
    if (isWrongArchive(error) || (isSurvivable(error) && error.kind !== 'unavailable')) return undefined;
    throw error;
  }
}

/** Returns the id that the location has afterwards. Of several sites that set it up at once, one wins. */
export async function createArchiveId(store: ObjectStore, id: string): Promise<string> {
  const isCreated = (await store.putIfAbsent(archiveIdKey, encodeArchiveId(id))) === 'created';
  const winner = isCreated ? id : await readArchiveId(store);
  if (winner === undefined) throw absentArchive(store.name);
  await store.put(idNamePrefix + winner, encodeArchiveId(winner));
  return winner;
}

/** Returns the location's id. A lost or damaged one is restored from its name if possible, or else is new. */
export async function acceptArchiveId(store: ObjectStore, random: Random): Promise<string> {
  try {
    const found = await readArchiveId(store);
    if (found !== undefined) return found;
  } catch (error) {
    if (!isWrongArchive(error)) throw error;
    await store.delete(archiveIdKey);
  }
  return createArchiveId(store, (await idFromName(store)) ?? random.uuid());
}

export const holdsTenants = async (store: ObjectStore): Promise<boolean> =>
  (await store.list(tenantsPrefix, { max: 1 })).length > 0;

/**
 * Recognizes an archive without a stored id by the tenants that archive there. Throws unless the location has
 * one of them.
 */
export async function mustHoldOneOf(store: ObjectStore, incarnations: readonly string[]): Promise<void> {
  for (const incarnation of incarnations)
    if ((await store.get(new TenantLayout(incarnation).format)) !== undefined) return;
  if (!(await holdsTenants(store))) throw absentArchive(store.name);
  throw otherArchive(store.name, "the location holds another archive, without this site's tenants");
}
