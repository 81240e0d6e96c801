import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { must } from '../../../../src/base/assert.ts';
import { lockListingKeepBytes } from '../../../../src/tenant/limits.ts';
import { RawRedo } from '../../../../src/tenant/pages/raw-redo.ts';
import {
  dropSideFiles,
  foreignHolders,
  refuseForeignHolders,
} from '../../../../src/tenant/pages/recovery-guard.ts';
import { provePages } from '../../../../src/tenant/pages/self-test.ts';
import { createDatabase, Leader, scratchDirectory } from '../../../support/page-replicas.ts';

let scratch: ReturnType<typeof scratchDirectory>;
beforeEach(() => {
  scratch = scratchDirectory('recovery');
});
afterEach(() => scratch.remove());

test('a process that has the database open is named, and gone when it ends', async () => {
  const file = `${scratch.path}/held.db`;
  createDatabase(file);
  expect(foreignHolders(file)).toEqual([]);
  const code = `const D = require('better-sqlite3'); const d = new D(${JSON.stringify(file)});
    d.prepare('SELECT count(*) FROM sqlite_schema').get(); console.log('open'); setInterval(() => {}, 1000)`;
  const child = spawn(process.execPath, ['-e', code], { stdio: ['ignore', 'pipe', 'inherit'] });
  try {
    await once(must(child.stdout, 'its output'), 'data');
    expect(foreignHolders(file)).toEqual([child.pid]);
    expect(() => refuseForeignHolders(file)).toThrow(
      expect.objectContaining({
        code: 'OBS_TENANT_FILE_IN_USE',
        details: { path: file, pids: String(child.pid) },
      }),
    );
  } finally {
    child.kill('SIGKILL');
    await once(child, 'exit');
  }
  refuseForeignHolders(file);
});

test('the locks of this process itself do not count, nor does a file that is not there', () => {
  createDatabase(`${scratch.path}/own.db`);
  const leader = new Leader(`${scratch.path}/own.db`);
  expect(foreignHolders(leader.path)).toEqual([]);
  leader.close();
  expect(foreignHolders(`${scratch.path}/absent.db`)).toEqual([]);
});

test('a long listing of locks is read once for many databases, and again for one that has been opened since', () => {
  const [idle, opened] = [`${scratch.path}/idle.db`, `${scratch.path}/opened.db`];
  for (const file of [idle, opened]) fs.writeFileSync(file, '');
  const line = (inode: bigint) => `1: POSIX  ADVISORY  READ 1 00:00:${inode} 128 128\n`;
  const read = vi.spyOn(fs, 'readFileSync').mockReturnValue(line(0n).repeat(1_000));
  const uptime = vi.spyOn(process, 'uptime').mockReturnValue(3_600);
  onTestFinished(() => void vi.restoreAllMocks());
  for (let count = 0; count < 10; count++) refuseForeignHolders(idle);
  expect(read).toHaveBeenCalledTimes(1);

  fs.writeFileSync(`${opened}-shm`, '');
  refuseForeignHolders(opened);
  expect(read).toHaveBeenCalledTimes(2);
  // As if the previous process had left that file.
  uptime.mockReturnValue(-3_600);
  refuseForeignHolders(opened);
  expect(read).toHaveBeenCalledTimes(2);
});

test('a reused listing hides a program in exclusive locking mode only until it writes', async () => {
  const file = `${scratch.path}/exclusive.db`;
  createDatabase(file);
  dropSideFiles(file);
  const read = vi.spyOn(fs, 'readFileSync').mockReturnValue('\n'.repeat(lockListingKeepBytes));
  foreignHolders(file);
  read.mockRestore();
  const code = `const d = require('better-sqlite3')(${JSON.stringify(file)});
    process.stdin.on('data', sql => { d.exec(String(sql)); console.log('done'); })`;
  const child = spawn(process.execPath, ['-e', code], { stdio: ['pipe', 'pipe', 'inherit'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  child.stdin.write('PRAGMA locking_mode = EXCLUSIVE; SELECT * FROM sqlite_schema');
  await once(child.stdout, 'data');
  refuseForeignHolders(file);
  child.stdin.write('CREATE TABLE other (a)');
  await once(child.stdout, 'data');
  expect(() => refuseForeignHolders(file)).toThrow(
    expect.objectContaining({ code: 'OBS_TENANT_FILE_IN_USE' }),
  );
});

test('side files are dropped, and a missing one is no error', () => {
  const file = `${scratch.path}/side.db`;
  createDatabase(file);
  for (const suffix of ['-wal', '-shm', '-journal']) fs.writeFileSync(`${file}${suffix}`, 'stale');
  dropSideFiles(file);
  dropSideFiles(file);
  expect(fs.readdirSync(scratch.path)).toEqual(['side.db']);
});

test('a database made from the log alone is readable by its owner only', () => {
  createDatabase(`${scratch.path}/leader.db`);
  const leader = new Leader(`${scratch.path}/leader.db`);
  leader.run('CREATE TABLE t(a); INSERT INTO t VALUES (1)');
  const file = `${scratch.path}/made.db`;
  const redo = new RawRedo(file, { pageBytes: 4096, databasePages: 0 });
  redo.apply(leader.records);
  expect(redo.finish()).toEqual({ databasePages: 2 });
  expect(fs.statSync(file).mode & 0o777).toBe(0o600);
  leader.close();
});

test('this machine passes the page self-test, which leaves nothing behind', () => {
  provePages(scratch.path);
  expect(fs.readdirSync(scratch.path)).toEqual([]);
});

test('a directory that cannot hold a database fails the self-test by name', () => {
  expect(() => provePages('/proc')).toThrow(expect.objectContaining({ code: 'OBS_TENANT_PLATFORM' }));
});
