/**
 * The directory store on a model of an NFS client whose cached lookups never expire. Another client writes
 * with `node:fs`.
 */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import type * as Fs from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ObjectDirectory } from '../../../src/archive/file/object-directory.ts';

const client = vi.hoisted(() => ({
  /** Paths that were not found. */
  missing: new Set<string>(),
  /** Opening a directory drops the lookups cached under it. */
  closeToOpen: true,
  readOnly: false,
  /** The file system type, as `statfs` reports it. */
  type: 0,
  listings: 0,
}));

vi.mock('node:fs/promises', async original => {
  const real = await original<typeof Fs>();
  const { existsSync } = await import('node:fs');
  const paths = await import('node:path');
  const failure = (code: string) => Object.assign(new Error(code), { code });
  const lookUp = (path: string) => {
    if (path !== '/') lookUp(paths.dirname(path));
    if (!existsSync(path)) client.missing.add(path);
    if (client.missing.has(path)) throw failure('ENOENT');
  };
  const revalidate = (directory: string) => {
    for (const path of client.missing) if (paths.dirname(path) === directory) client.missing.delete(path);
  };
  const change = (path: string) => {
    if (client.readOnly) throw failure('EROFS');
    revalidate(paths.dirname(path));
  };
  const opened = (path: string) => {
    lookUp(paths.resolve(path));
    if (client.closeToOpen) revalidate(paths.resolve(path));
  };
  return {
    ...real,
    open: async (path: string, flags: string, mode?: number) => {
      if (flags === 'r') opened(path);
      else change(path);
      return real.open(path, flags, mode);
    },
    readdir: async (path: string, options: { withFileTypes: true }) => {
      opened(path);
      client.listings += 1;
      return real.readdir(path, options);
    },
    stat: async (path: string) => {
      lookUp(path);
      return real.stat(path);
    },
    statfs: async (path: string) => Object.assign(await real.statfs(path), { type: client.type }),
    unlink: async (path: string) => {
      lookUp(path);
      return real.unlink(path);
    },
    writeFile: async (path: string, text: string) => {
      change(path);
      return real.writeFile(path, text);
    },
  };
});

const [nfs, ext4] = [0x6969, 0xef53];

let root: string;
let store: ObjectDirectory;
beforeEach(() => {
  root = join(mkdtempSync(join(tmpdir(), 'obs-nfs-')), 'archive');
  mkdirSync(root);
  store = new ObjectDirectory(root);
  client.missing.clear();
  Object.assign(client, { type: nfs, listings: 0 });
});
afterEach(() => rmSync(dirname(root), { recursive: true }));

function writeElsewhere(key: string) {
  mkdirSync(dirname(join(root, key)), { recursive: true });
  writeFileSync(join(root, key), 'x');
}

describe.each([
  { mount: 'a read-only mount', closeToOpen: true, readOnly: true },
  { mount: 'a writable mount without close-to-open', closeToOpen: false, readOnly: false },
])('on $mount', ({ closeToOpen, readOnly }) => {
  beforeEach(() => void Object.assign(client, { closeToOpen, readOnly }));

  test('an object is found as soon as another client has written it', async () => {
    for (const key of ['t/manifest/1', 't/manifest/2']) {
      expect(await store.getRange(key, 0, 1)).toBeUndefined();
      writeElsewhere(key);
      expect(await store.get(key)).toEqual(Uint8Array.of(120));
    }
    expect(readdirSync(join(root, 't/manifest'))).toEqual(['1', '2']);
  });

  test('a directory that was missing is listed', async () => {
    expect(await store.list('t/backup/', {})).toEqual([]);
    writeElsewhere('t/backup/1/record');
    expect(await store.list('t/backup/', {})).toEqual(['t/backup/1/record']);
  });
});

test('an object that was missing is deleted', async () => {
  Object.assign(client, { closeToOpen: true, readOnly: false });
  await store.get('a');
  writeElsewhere('a');
  await store.delete('a');
  expect(readdirSync(root)).toEqual([]);
});

test.each(['a', 't/a'])(
  'a cached lookup of %s that cannot be dropped is an error, not a missing object',
  async key => {
    Object.assign(client, { closeToOpen: false, readOnly: true });
    expect(await store.get(key)).toBeUndefined();
    writeElsewhere(key);
    await expect(store.get(key)).rejects.toThrow(/lookupcache=positive/);
  },
);

test('a missing object costs no listing on a local file system, until NFS is mounted there', async () => {
  Object.assign(client, { closeToOpen: true, readOnly: true, type: ext4 });
  expect(await store.get('t/a')).toBeUndefined();
  expect(client.listings).toBe(0);
  client.type = nfs;
  writeElsewhere('t/a');
  expect(await store.get('t/a')).toEqual(Uint8Array.of(120));
});
