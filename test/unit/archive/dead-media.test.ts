/**
 * A call to a dead NFS mount never returns, and no signal but the last ends who waits in it. Here it is the
 * opening of a pipe that nobody writes to, which holds its thread in the same way.
 */
import { AsyncLocalStorage, createHook } from 'node:async_hooks';
import { execFileSync } from 'node:child_process';
import { closeSync, constants, openSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { isLocal, pooledCalls } from '../../../src/archive/file/file-calls.ts';
import { ObjectDirectory } from '../../../src/archive/file/object-directory.ts';
import { deepestMount } from '../../../src/archive/file/mount-point.ts';
import { FileObjectStore } from '../../../src/archive/file/object-store.ts';
import { logStreamId } from '../../../src/base/scalars.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeDisk } from '../../../src/platform/disk.ts';
import { redo } from '../../support/log-place.ts';
import { endAll, temporaryDirectory } from '../../support/lone-site.ts';
import { until } from '../../support/wait.ts';

afterAll(endAll);

const storeOn = (directory: string, requestMs: number): FileObjectStore => {
  const timing = { requestMs, operationMs: requestMs };
  return new FileObjectStore({ directory, create: false, dataDirectory: null, clock: nodeClock, timing });
};

/** Objects whose reading does not return, and what lets it from then on. */
function hang(directory: string, keys: readonly string[]): () => void {
  const pipes = keys.map(key => join(directory, key));
  for (const pipe of pipes) execFileSync('mkfifo', [pipe]);
  return () => {
    const writers = pipes.map(pipe => openSync(pipe, constants.O_RDWR | constants.O_NONBLOCK));
    onTestFinished(() => writers.forEach(writer => closeSync(writer)));
  };
}

test('the log goes on though an archive’s mount is dead', async () => {
  const log = await LogStream.open({
    disk: nodeDisk,
    clock: nodeClock,
    directory: temporaryDirectory(),
    stream: logStreamId(1001),
    incarnation: 'test',
    limits: { blockBytes: 65_536, diskBytesMax: 1_048_576 },
    onFatal: () => {},
  });
  await log.committed(log.append(redo('before')).endLsn);
  const mount = temporaryDirectory();
  await storeOn(mount, 15_000).preflight('begin');
  const keys = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];
  hang(mount, keys);
  const store = storeOn(mount, 200);
  // Archivers that try again and again.
  for (const key of keys)
    await expect(store.get(key)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_UNAVAILABLE' });
  await log.committed(log.append(redo('after')).endLsn);
});

test('while a mount does not answer one call tries it and others are refused at once; then all go on', async () => {
  const mount = temporaryDirectory();
  const patient = storeOn(mount, 20_000);
  // The test before left the media of both silent.
  await until(() => patient.preflight('begin'));
  await patient.put('there', new Uint8Array([7]));
  const release = hang(mount, ['hanging']);
  const all = [storeOn(mount, 1_000).get('hanging'), patient.get('hanging'), patient.get('hanging')];
  // One is given up, and those who would have waited longer hear of it.
  for (const call of await Promise.allSettled(all))
    expect(call).toMatchObject({ status: 'rejected', reason: { code: 'OBS_ARCHIVE_UNAVAILABLE' } });
  const trying = await until(async () => {
    const first = patient.get('hanging');
    const second = patient.get('there');
    const refused = await Promise.race([first.catch(() => 'first'), second.catch(() => 'second')]);
    expect(refused).toBe('second');
    return { first };
  });
  release();
  expect(await trying.first).toEqual(new Uint8Array(0));
  expect(await Promise.all([patient.get('there'), patient.get('there')])).toEqual([
    new Uint8Array([7]),
    new Uint8Array([7]),
  ]);
});

test('a call that hangs does not hold up the others', async () => {
  const mount = temporaryDirectory();
  const store = storeOn(mount, 60_000);
  await until(() => store.preflight('begin'));
  const release = hang(mount, ['hanging']);
  const hanging = store.get('hanging');
  await store.put('there', Uint8Array.of(7));
  expect(await store.get('there')).toEqual(Uint8Array.of(7));
  release();
  await hanging;
});

test('on a local file system, a request uses the thread pool once, and once for each flush', async ({
  skip,
}) => {
  const root = temporaryDirectory();
  skip(!(await isLocal(pooledCalls, root)), 'the temporary directory may be remote');
  const directory = new ObjectDirectory(root);
  await directory.preflight('begin', false);
  await directory.put('first', Uint8Array.of(1));
  const handOffs = async (request: () => Promise<unknown>) => {
    const inRequest = new AsyncLocalStorage();
    let count = 0;
    const init = (_: number, type: string) => {
      if (/^FSREQ|CLOSEREQ/.test(type) && inRequest.getStore()) count += 1;
    };
    const hook = createHook({ init }).enable();
    await inRequest.run(true, request).finally(() => hook.disable());
    return count;
  };
  expect(await handOffs(() => directory.get('first'))).toBe(1);
  expect(await handOffs(() => directory.getRange('second', 0, 1))).toBe(1);
  expect(await handOffs(() => directory.putIfAbsent('second', Uint8Array.of(2)))).toBe(3);
});

test('a path is on the deepest mount above it', () => {
  const table = ['/', '/mnt', '/mnt/a', '/mnt/with\\040space']
    .map((point, index) => `${index} 1 0:1 / ${point} rw - nfs4 server:/ rw`)
    .join('\n');
  const paths = ['/var/archive', '/mnt/b', '/mnt/a', '/mnt/a/orders', '/mnt/ab', '/mnt/with space/x'];
  expect(paths.map(path => deepestMount(table, path))).toEqual([
    '/',
    '/mnt',
    '/mnt/a',
    '/mnt/a',
    '/mnt',
    '/mnt/with space',
  ]);
});
