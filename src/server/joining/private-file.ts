/** Reads and writes the small secret files of a machine that joins. */
import { dirname } from 'node:path';
import { ObError } from '../../base/errors.ts';
import { decodeTextFile, whyUnreadable } from '../../base/text-file.ts';
import { refusedError } from '../../ops/site/pairing/invitation-text.ts';
import { nodeDisk } from '../../platform/disk.ts';

export const readText = (path: string): Promise<string | undefined> =>
  onFile(path, async () => {
    const bytes = await nodeDisk.readFile(path);
    return bytes && decodeTextFile(bytes).trim();
  });

/** Atomic, durable, and with mode 0600. */
export const writePrivate = (path: string, text: string): Promise<void> =>
  onFile(path, async () => {
    await nodeDisk.makeDirectory(dirname(path));
    await nodeDisk.replaceFile(path, Buffer.from(text));
  });

export async function onFile<Result>(path: string, use: () => Promise<Result>): Promise<Result> {
  try {
    return await use();
  } catch (error) {
    throw new ObError('OBS_CLI_USAGE', { what: `cannot use ${path}: ${whyUnreadable(error)}` }, error);
  }
}

/** Never replaces a different secret. Throws OBS_INVITATION_REFUSED. */
export async function storeSecret(path: string, secret: string, owner: 'cluster' | 'archive'): Promise<void> {
  const known = await readText(path);
  if (known === undefined) await writePrivate(path, `${secret}\n`);
  else if (known !== secret)
    throw refusedError(`${path} has the secret of another ${owner}`, 'move that file away');
}

/** The key that invited machines receive. Throws OBS_ARCHIVE_KEY_FILE. */
export async function readSharedKey(path: string): Promise<string> {
  const key = await readText(path);
  if (key === undefined) throw new ObError('OBS_ARCHIVE_KEY_FILE', { path, why: 'it does not exist' });
  return key;
}
