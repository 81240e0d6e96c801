/** The lock that a server takes before it loads its program. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { nodeClock } from '../../../../src/platform/clock.ts';
import { nodeDisk } from '../../../../src/platform/disk.ts';
import { nodeRandom } from '../../../../src/platform/random.ts';
import { openDataDirectory } from '../../../../src/server/directory/data-directory.ts';
import { type DirectoryLock, lockEarly } from '../../../../src/server/directory/directory-lock.ts';

function emptyDirectory(): string {
  const path = mkdtempSync(join(tmpdir(), 'obstandby-lock-'));
  onTestFinished(() => rmSync(path, { recursive: true, force: true }));
  return path;
}

const open = (path: string, held?: DirectoryLock) =>
  openDataDirectory(path, nodeDisk, nodeRandom, 0, { held });
const locked = { code: 'OBS_SERVER_DIRECTORY_LOCKED' };

test('an early lock keeps other servers out until its server releases the directory', async () => {
  const path = emptyDirectory();
  (await open(path)).release();
  const lock = lockEarly(path, nodeClock);
  await expect(open(path)).rejects.toMatchObject(locked);
  const directory = await open(path, lock);
  await expect(open(path)).rejects.toMatchObject(locked);
  directory.release();
  (await open(path)).release();
});

test('there is no early lock while the previous server runs', async () => {
  const path = emptyDirectory();
  const previous = await open(path);
  expect(lockEarly(path, nodeClock)).toBeUndefined();
  previous.release();
});

test('a directory that no server has used is left untouched', () => {
  const path = emptyDirectory();
  expect(lockEarly(path, nodeClock)).toBeUndefined();
  expect(readdirSync(path)).toEqual([]);
});

test('opening the directory reports a lock file that cannot be used', async () => {
  const path = emptyDirectory();
  writeFileSync(join(path, 'server.lock'), 'not a database'.repeat(100));
  expect(lockEarly(path, nodeClock)).toBeUndefined();
  await expect(open(path)).rejects.toMatchObject({ code: 'OBS_SERVER_DIRECTORY_UNWRITABLE' });
});
