/** Stores the last good addresses of host names, so that a server can restart while DNS is down. */
import { isIP } from 'node:net';
import { join } from 'node:path';
import { z } from 'zod';
import { parseJson } from '../../codec/json-bytes.ts';
import { type Clock, nodeClock, type Timer } from '../../platform/clock.ts';
import { nodeDisk } from '../../platform/disk.ts';
import { type NameCache, names } from '../../platform/name-cache.ts';

/** Some names, such as those of S3, have other addresses at every lookup. */
const storeDelayMs = 2_000;

const address = z.object({ address: z.string().refine(isIP), family: z.literal([4, 6]) });
const stored = z.record(z.string(), z.array(address).min(1)).catch({});

/** Returns a function that stops storing names. The file is a cache, so read and write errors are ignored. */
export async function keepNames(
  directory: string,
  cache: NameCache = names,
  clock: Clock = nodeClock,
): Promise<() => Promise<void>> {
  const file = join(directory, 'names.json');
  const bytes = await nodeDisk.readFile(file).catch(() => undefined);
  for (const [key, found] of Object.entries(stored.parse(bytes && parseJson(bytes))))
    if (!cache.known.has(key)) cache.known.set(key, found);
  let timer: Timer | null = null;
  let writing = Promise.resolve();
  const store = (): void => {
    timer?.cancel();
    writing = writing
      .then(() => {
        timer = null;
        return nodeDisk.replaceFile(file, Buffer.from(JSON.stringify(Object.fromEntries(cache.known))));
      })
      .catch(() => {});
  };
  cache.onChange = () => {
    timer ??= clock.after(storeDelayMs, store);
  };
  // `join` has resolved names before the server starts.
  if (bytes === undefined && cache.known.size > 0) cache.onChange();
  return () => {
    cache.onChange = () => {};
    if (timer !== null) store();
    return writing;
  };
}
