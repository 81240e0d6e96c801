import { chmod, mkdir, mkdtemp, readdir, rename, rm, stat, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { Media } from '../../../src/archive/file/media.ts';
import { FileObjectStore } from '../../../src/archive/file/object-store.ts';
import { openObjectStore } from '../../../src/archive/store/open.ts';
import { listedFilesPerCallMax, probeKeptMs } from '../../../src/archive/limits.ts';
import { defaultStoreTiming } from '../../../src/archive/store/deadline.ts';
import type { StoreAccess } from '../../../src/archive/store/location.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { conformsAsObjectStore } from '../../support/store-conformance.ts';

let root: string;
beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), 'obs-store-'));
});
afterAll(async () => {
  await rm(root, { recursive: true });
});

const open = (location: string, access: StoreAccess = 'begin') =>
  openObjectStore(location, {
    clock: nodeClock,
    random: nodeRandom,
    variables: {},
    dataDirectory: null,
    access,
  });

conformsAsObjectStore('a directory', () => open(`file://${join(root, 'conformance')}?create=true`));

test('a long listing is whole, and has a time limit for each of its parts', async () => {
  const directory = join(root, 'many');
  const store = await open(`file://${directory}?create=true`);
  onTestFinished(() => store.close());
  const keys = Array.from({ length: 2 * listedFilesPerCallMax + 5 }, (_, index) => `k/${1_000 + index}`);
  await mkdir(join(directory, 'k'));
  for (const key of keys) await writeFile(join(directory, key), '');
  const calls = vi.spyOn(Media.prototype, 'call');
  onTestFinished(() => calls.mockRestore());
  expect(await store.list('k/')).toEqual(keys);
  expect(calls.mock.calls.filter(([{ call }]) => call === 'list')).toHaveLength(3);
  expect(await store.list('k/', { after: keys[0], max: keys.length - 2 })).toEqual(keys.slice(1, -1));
});

test('a missing directory is refused unless it may be created: it may be a mount that is not there', async () => {
  const location = `file://${join(root, 'missing')}`;
  await expect(open(location)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_NO_DESTINATION' });
  await expect(open(location, 'read')).rejects.toMatchObject({ code: 'OBS_ARCHIVE_NO_DESTINATION' });
  const store = await open(`${location}?create=true`);
  await store.close();
});

test('the opens of one server share the probe of concurrent writes for a while, but each finds a missing mount', async () => {
  const directory = join(root, 'probed');
  await mkdir(directory);
  const deletions = vi.spyOn(FileObjectStore.prototype, 'delete');
  onTestFinished(() => deletions.mockRestore());
  const probedAt = new Map<string, number>();
  const probesAfterOpenAt = async (now: number) => {
    const clock = { ...nodeClock, now: () => nodeClock.now() + now };
    const environment = { clock, random: nodeRandom, variables: {}, dataDirectory: null, probedAt };
    await (await openObjectStore(`file://${directory}`, { ...environment, access: 'begin' })).close();
    return deletions.mock.calls.length;
  };
  expect([await probesAfterOpenAt(0), await probesAfterOpenAt(0)]).toEqual([1, 1]);
  expect(await probesAfterOpenAt(probeKeptMs)).toBe(2);
  await rm(directory, { recursive: true });
  await expect(probesAfterOpenAt(0)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_NO_DESTINATION' });
});

test("no archive is made in the server's data directory, nor around it, whatever links lead there", async () => {
  const place = join(root, 'server');
  await mkdir(join(place, 'data'), { recursive: true });
  await symlink(join(place, 'data'), join(root, 'link'));
  const openBeside = (directory: string, dataDirectory: string) =>
    openObjectStore(`file://${directory}?create=true`, {
      clock: nodeClock,
      random: nodeRandom,
      variables: {},
      dataDirectory,
      access: 'begin',
    });
  for (const data of [join(place, 'data'), join(root, 'link')]) {
    for (const directory of ['server', 'server/data', 'server/data/1/a.clog', 'link', 'link/./1/a.clog'])
      await expect(openBeside(join(root, directory), data), directory).rejects.toMatchObject({
        code: 'OBS_ARCHIVE_IN_DATA_DIRECTORY',
      });
    await (await openBeside(join(place, 'data-archive'), data)).close();
  }
  expect(await readdir(join(place, 'data'))).toEqual([]);
  expect((await readdir(place)).sort()).toEqual(['data', 'data-archive']);
});

test('a directory that vanishes later is not made again in its place', async () => {
  const directory = join(root, 'vanishing');
  const store = await open(`file://${directory}?create=true`);
  await rm(directory, { recursive: true });
  await expect(store.put('a', new Uint8Array(1))).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_NO_DESTINATION',
  });
  await expect(stat(directory)).rejects.toMatchObject({ code: 'ENOENT' });
  await store.close();
});

test('nothing is written to the empty directory that a mount leaves when it goes away', async () => {
  const directory = join(root, 'mount-point');
  const mounted = join(root, 'mounted');
  await mkdir(directory);
  const store = await open(`file://${directory}`);
  await store.put('a/b', new Uint8Array([1]));
  await rename(directory, mounted);
  await mkdir(directory);
  const refused = { code: 'OBS_ARCHIVE_NO_DESTINATION' };
  for (const key of ['a/b', 'a/c', 'd/e'])
    await expect(store.putIfAbsent(key, new Uint8Array([2]))).rejects.toMatchObject(refused);
  for (const location of [`file://${directory}`, `file://${directory}?create=true`])
    await expect(open(location, 'write')).rejects.toMatchObject(refused);
  expect(await readdir(directory)).toEqual([]);
  await rm(directory, { recursive: true });
  await rename(mounted, directory);
  expect(await store.putIfAbsent('a/c', new Uint8Array([3]))).toBe('created');
  await store.close();
});

test('the preflight names the call and the path that failed', async () => {
  const directory = join(root, 'blocked');
  await mkdir(directory);
  await writeFile(join(directory, '.staging'), 'in the way');
  await expect(open(`file://${directory}`)).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_PREFLIGHT_FAILED',
    details: { call: 'mkdir', path: join(directory, '.staging') },
  });
});

test('objects and directories are private, and no draft stays behind', async () => {
  const directory = join(root, 'private');
  const store = await open(`file://${directory}?create=true`);
  await store.putIfAbsent('a/b', new Uint8Array([1]));
  await store.putIfAbsent('a/b', new Uint8Array([2]));
  await store.put('a/c', new Uint8Array([3]));
  expect((await stat(join(directory, 'a'))).mode & 0o777).toBe(0o700);
  expect((await stat(join(directory, 'a/b'))).mode & 0o777).toBe(0o600);
  expect(await readdir(join(directory, '.staging'))).toEqual([]);
  await chmod(join(directory, 'a'), 0o700);
  await store.close();
});

test('a change of an object rings at a watcher', async () => {
  const directory = join(root, 'watched');
  await mkdir(directory);
  const store = new FileObjectStore({
    directory,
    create: false,
    dataDirectory: null,
    clock: nodeClock,
    timing: defaultStoreTiming,
  });
  await store.preflight('begin');
  await store.put('head', new Uint8Array([1]));
  const rang = new Promise<void>(resolve => {
    store.watch('head', resolve);
  });
  // Notices begin some time after the call: change it until one comes.
  const changes: Promise<unknown>[] = [];
  const timer = setInterval(() => {
    changes.push(store.put('head', nodeRandom.bytes(4)));
  }, 50);
  await rang;
  clearInterval(timer);
  await Promise.all(changes);
  await store.close();
});
