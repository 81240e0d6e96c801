/**
 * A tenant's database whose opening fails half way: nothing of it stays open in this process, which tries
 * again.
 */
import { mkdirSync, mkdtempSync, readdirSync, readlinkSync, rmdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { databasePath } from '../../../../src/tenant/database-path.ts';
import { TenantCore } from '../../../../src/tenant/worker/tenant-core.ts';

const directory = mkdtempSync(join(tmpdir(), 'obs-core-'));

afterEach(() => rmSync(directory, { recursive: true, force: true }));

/** Files of the tenant that this process has open. */
const openFiles = (): string[] =>
  readdirSync('/proc/self/fd').flatMap(descriptor => {
    try {
      const file = readlinkSync(`/proc/self/fd/${descriptor}`);
      return file.startsWith(directory) ? [file] : [];
    } catch {
      // The one that listed them.
      return [];
    }
  });

test('a database that does not open is let go of, and opens at the next try', async () => {
  const obstacle = `${databasePath(directory)}-shm`;
  const failed = TenantCore.recover(directory, 'shop', 'incarnation');
  mkdirSync(obstacle);
  expect(() => failed.start('follower', 4096)).toThrow();
  await failed.close();
  expect(openFiles()).toEqual([]);
  rmdirSync(obstacle);
  const core = TenantCore.recover(directory, 'shop', 'incarnation');
  core.start('follower', 4096);
  await core.close();
  expect(openFiles()).toEqual([]);
});
