/** The compressed dashboard files: prebuilt in a package's `dist`, or bundled on first use in a checkout. */
import { readdir, readFile } from 'node:fs/promises';
import { extname } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';

export interface Asset {
  readonly type: string;
  readonly bytes: Uint8Array;
  readonly gzipped: Uint8Array;
}

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};

/** By file name. */
export async function loadAssets(): Promise<ReadonlyMap<string, Asset>> {
  const files = import.meta.url.endsWith('.ts')
    ? await (await import('./bundle.ts')).bundlePage()
    : await readBuilt();
  const assets = new Map<string, Asset>();
  for (const [name, bytes] of files) {
    const type = types[extname(name)] ?? 'application/octet-stream';
    assets.set(name, { type, bytes, gzipped: await promisify(gzip)(bytes) });
  }
  return assets;
}

async function readBuilt(): Promise<Map<string, Uint8Array>> {
  const directory = new URL('../../dashboard/', import.meta.url);
  const names = await readdir(directory);
  return new Map(
    await Promise.all(names.map(async name => [name, await readFile(new URL(name, directory))] as const)),
  );
}
