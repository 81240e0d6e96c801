/**
 * Carries the inviting site's `notify.url` into the configuration of an invited one. It is a secret, so it
 * arrives only when the server uses the invitation, and `join` has written the configuration before that.
 */
import { join } from 'node:path';
import { nodeDisk } from '../../platform/disk.ts';
import { withNotifyUrl } from '../config/first-config.ts';
import type { ServerConfig } from '../config/schema.ts';
import { onFile, readText, writePrivate } from './private-file.ts';

const fileOf = ({ dataDirectory }: ServerConfig): string => join(dataDirectory, 'invitation.notify');

/** The server keeps the URL for `join`. */
export const keepNotifyUrl = (config: ServerConfig, url: string): Promise<void> =>
  writePrivate(fileOf(config), url);

/** Moves the URL into the file at `path`, unless the operator has written that file or set the key. */
export async function inheritNotifyUrl(config: ServerConfig, path: string | null): Promise<void> {
  const kept = fileOf(config);
  const url = await readText(kept);
  if (url === undefined) return;
  if (path !== null && config.notify.url === null) {
    const text = (await readText(path)) ?? '';
    const changed = withNotifyUrl(text, url);
    if (changed !== text) await writePrivate(path, `${changed}\n`);
  }
  await onFile(kept, () => nodeDisk.remove(kept));
}
