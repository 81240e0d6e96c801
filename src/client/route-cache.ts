/** The file that caches a watcher's route table. It is replaced atomically, and is safe to lose. */
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { crc32 } from 'node:zlib';
import { z } from 'zod';
import { changesSchema } from '../api/proxy/route-protocol.ts';
import { ObError } from '../base/errors.ts';

const sitesSchema = z.array(z.object({ urls: z.array(z.string()), routes: changesSchema }));
const fileSchema = z.object({ format: z.literal(1), checksum: z.int(), sites: z.unknown() });

/** `urls` are the configured ones, and identify the site. */
export type CachedSite = z.output<typeof sitesSchema>[number];

/** Empty if there is no file. Throws OBS_ROUTES_CACHE_UNREADABLE. */
export async function readRouteCache(path: string): Promise<readonly CachedSite[]> {
  try {
    const { checksum, sites } = fileSchema.parse(JSON.parse(await readFile(path, 'utf8')));
    if (crc32(JSON.stringify(sites)) !== checksum) throw new Error('wrong checksum');
    return sitesSchema.parse(sites);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT') return [];
    throw new ObError('OBS_ROUTES_CACHE_UNREADABLE', { path, why: code ?? 'it is damaged' }, error);
  }
}

/** Throws OBS_ROUTES_CACHE_UNWRITABLE. */
export async function writeRouteCache(path: string, sites: readonly CachedSite[]): Promise<void> {
  const text = JSON.stringify(sites);
  const temporary = `${path}.tmp`;
  try {
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    // The tickets in it are credentials.
    await writeFile(temporary, `{"format":1,"checksum":${crc32(text)},"sites":${text}}\n`, {
      mode: 0o600,
      flush: true,
    });
    await rename(temporary, path);
  } catch (error) {
    throw new ObError(
      'OBS_ROUTES_CACHE_UNWRITABLE',
      { path, why: (error as NodeJS.ErrnoException).code ?? 'unknown' },
      error,
    );
  }
}
