/** Finds and deletes every object of one tenant in an archive. */
import { isObError } from '../base/errors.ts';
import type { Clock } from '../platform/clock.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import { decodeFormat } from './archive-format.ts';
import type { ArchiveHead } from './chain/archive-head.ts';
import {
  clockSpansPrefix,
  keyPart,
  keyPartText,
  TenantLayout,
  tenantPointerKey,
  tenantsPrefix,
} from './layout.ts';
import { ArchiveReader } from './restore-reader.ts';
import { objectExists, unlessCold } from './store/cold-storage.ts';
import { listAll, listPages } from './store/listing.ts';

const deletionsAtOnce = 16;

/** The incarnations that were archived under a name. */
export async function incarnationsOf(store: ObjectStore, name: string): Promise<string[]> {
  const prefix = `${tenantsPrefix}${keyPart(name)}/`;
  return (await listAll(store, prefix)).map(key => keyPartText(key.slice(prefix.length)));
}

/** The newest claim of the tenant's archive. Null if it has none, or is too damaged to tell. */
export const claimOf = async (
  store: ObjectStore,
  incarnation: string,
  clock: Clock,
): Promise<ArchiveHead['owner']> => (await readableHead(store, incarnation, clock))?.owner ?? null;

/** Whether the archive may have log of a later epoch. A site that archives elsewhere leaves only a claim. */
export async function hasLogAfter(
  store: ObjectStore,
  incarnation: string,
  epoch: number,
  clock: Clock,
): Promise<boolean> {
  const { epochs = [], end = null } = (await readableHead(store, incarnation, clock)) ?? {};
  return epochs.some((each, index) => {
    const start = each.cut ?? epochs[index - 1]?.sealed ?? null;
    return each.epoch > epoch && end !== null && (start === null || start.lsn < end.lsn);
  });
}

async function readableHead(
  store: ObjectStore,
  incarnation: string,
  clock: Clock,
): Promise<ArchiveHead | null> {
  if (!(await objectExists(store, new TenantLayout(incarnation).format))) return null;
  try {
    return await new ArchiveReader({ store, clock, identity: { incarnation } }).head();
  } catch (error) {
    if (isObError(error) && error.kind === 'corrupt') return null;
    throw error;
  }
}

/**
 * Returns the number of objects. The pointers and the format object go first, so that no reader takes the
 * rest of an interrupted deletion for a tenant.
 */
export async function eraseObjects(
  store: ObjectStore,
  { incarnation, names }: { readonly incarnation: string; readonly names: readonly string[] },
  { planOnly }: { readonly planOnly: boolean },
): Promise<number> {
  const layout = new TenantLayout(incarnation);
  const remove = async (keys: readonly string[]): Promise<void> => {
    for (let at = 0; !planOnly && at < keys.length; at += deletionsAtOnce)
      await Promise.all(keys.slice(at, at + deletionsAtOnce).map(key => store.delete(key)));
  };
  const format = await unlessCold(store.get(layout.format), null);
  const known = [...new Set([names, (format && decodeFormat(format)?.name) ?? []].flat())];
  await remove(known.map(name => tenantPointerKey(name, incarnation)));
  await remove([layout.format]);
  const prefixes = [layout.directory, layout.markers, clockSpansPrefix(incarnation)];
  let count = Number(format !== undefined && !planOnly);
  for (const prefix of prefixes)
    for await (const page of listPages(store, prefix)) {
      count += page.length;
      await remove(page);
    }
  // A file system still has the empty directories, and one of them shows the name.
  await remove([
    ...prefixes.map(prefix => prefix.slice(0, -1)),
    ...known.map(name => tenantsPrefix + keyPart(name)),
  ]);
  return count;
}
