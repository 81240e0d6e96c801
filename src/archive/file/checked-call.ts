/**
 * Performs a call on a directory only while it holds the expected archive (H9). The id is read in the process
 * that makes the call, so the comparison costs the server no further round trip.
 */
import { archiveIdKey, mustHaveId } from '../identity/id-object.ts';
import type { DirectoryCall } from './media-frames.ts';
import type { ObjectDirectory } from './object-directory.ts';

const reads: ReadonlySet<DirectoryCall> = new Set(['get', 'getRange', 'list']);

/** A change is checked before and after, so it neither goes to another mount nor is confirmed by one. */
export async function checkedCall(
  directory: ObjectDirectory,
  archiveId: string | undefined,
  call: DirectoryCall,
  parameters: readonly unknown[],
): Promise<unknown> {
  const perform = (): Promise<unknown> => Reflect.apply(directory[call], directory, parameters);
  if (archiveId === undefined || call === 'apart') return perform();
  const compare = async (): Promise<void> =>
    mustHaveId(directory.name, archiveId, await directory.get(archiveIdKey));
  if (!reads.has(call)) await compare();
  const value = await perform();
  await compare();
  return value;
}
