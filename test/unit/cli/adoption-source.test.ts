import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import Database from 'better-sqlite3';
import { afterAll, describe, expect, test } from 'vitest';
import { plainSource } from '../../../src/cli/adoption-source.ts';
import { endAll, temporaryDirectory } from '../../support/lone-site.ts';

afterAll(endAll);

function databaseIn(mode: string): string {
  const path = join(temporaryDirectory(), 'app.db');
  new Database(path).exec(`PRAGMA journal_mode = ${mode}; CREATE TABLE t (n)`).close();
  return path;
}

async function throughPipe(path: string): Promise<string> {
  const pipe = `${path}.pipe`;
  execFileSync('mkfifo', [pipe]);
  const [plain] = await Promise.all([
    plainSource(pipe, `${path}.spare`),
    writeFile(pipe, readFileSync(path)),
  ]);
  return plain;
}

function throughGzip(path: string): Promise<string> {
  writeFileSync(`${path}.gz`, gzipSync(readFileSync(path)));
  return plainSource(`${path}.gz`, `${path}.spare`);
}

describe.each([
  ['a pipe', throughPipe],
  ['gzip', throughGzip],
])('a database that comes through %s', (_, receive) => {
  test('is refused in WAL mode, because its -wal file cannot come with it', async () => {
    await expect(receive(databaseIn('WAL'))).rejects.toMatchObject({
      code: 'OBS_ADOPT_SOURCE',
      message: expect.stringContaining('-wal file'),
      hint: expect.stringContaining('.dump'),
    });
  });

  test('is taken with a rollback journal', async () => {
    const path = databaseIn('DELETE');
    expect(readFileSync(await receive(path))).toEqual(readFileSync(path));
  });
});

test('a database in WAL mode is taken by its path', async () => {
  const path = databaseIn('WAL');
  expect(await plainSource(path, `${path}.spare`)).toBe(path);
});
