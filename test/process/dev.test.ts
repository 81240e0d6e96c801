/** `obstandby dev` as a test suite would use it: start it, read one line, connect, and stop it. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { createClient } from '@libsql/client/http';
import Database from 'better-sqlite3';
import { createConnection } from 'mysql2/promise';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { runProgram } from '../support/command.ts';

const program = join(import.meta.dirname, '../../bin/obstandby.js');
let home: string;
let environment: NodeJS.ProcessEnv;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'obstandby-test-dev-'));
  for (const folder of ['tmp', 'files']) mkdirSync(join(home, folder));
  environment = { ...process.env, TMPDIR: join(home, 'tmp') };
  return () => rmSync(home, { recursive: true, force: true });
});

const leftovers = (): string[] => readdirSync(join(home, 'tmp')).filter(name => !name.includes('cache'));

function launch(...words: string[]) {
  const child = spawn(process.execPath, [program, 'dev', ...words, '--json'], {
    cwd: home,
    env: environment,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const exited = once(child, 'exit').then(([code]) => code as number | null);
  const stop = (signal: NodeJS.Signals = 'SIGTERM') => (child.kill(signal), exited);
  return { child, exited, stop };
}

async function dev(...words: string[]) {
  const { child, ...rest } = launch(...words);
  const [line] = await once(createInterface({ input: child.stdout }), 'line');
  return { ...JSON.parse(line), ...rest };
}

async function value(url: string, authToken: string, sql: string): Promise<unknown> {
  const client = createClient({ url, authToken });
  return (await client.execute(sql).finally(() => client.close())).rows[0]?.[0];
}

const makeFile = (name: string, sql: string): void =>
  void new Database(join(home, 'files', name)).exec(sql).close();

test('an empty tenant serves both protocols and the dashboard on loopback, and leaves nothing', async () => {
  environment['OBSTANDBY_SQL_HOST'] = '0.0.0.0';
  environment['OBSTANDBY_ARCHIVE_LOCATION'] = join(home, 'archive');
  const site = await dev();
  for (const address of [site.libsqlUrl, site.sqlAddress, site.dashboardUrl])
    expect(address).toMatch(/^(http:\/\/)?127\.0\.0\.1:/);
  await value(site.libsqlUrl, site.token, "CREATE TABLE t AS SELECT 'tea' AS item");
  const mysql = await createConnection({
    host: '127.0.0.1',
    port: Number(site.sqlAddress.split(':')[1]),
    user: site.tenants[0].user,
  });
  expect((await mysql.query("SELECT item || 's' AS items FROM t"))[0]).toEqual([{ items: 'teas' }]);
  await mysql.end();
  const { origin, hash } = new URL(site.dashboardUrl);
  const login = await fetch(`${origin}/dashboard/session`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', origin },
    body: JSON.stringify({ code: hash.replace('#login=', ''), path: '/' }),
  });
  expect(login.ok).toBe(true);
  expect(await site.stop('SIGHUP')).toBe(0);
  expect(leftovers()).toEqual([]);
  expect(readdirSync(home).sort()).toEqual(['files', 'tmp']);
});

test('a data directory keeps the rows and tokens, takes new files, and replaces a revoked token', async () => {
  makeFile('acme.db', 'CREATE TABLE t (n); INSERT INTO t VALUES (1)');
  const original = readFileSync(join(home, 'files/acme.db'));
  const first = await dev('files', '--data', 'kept');
  await value(first.libsqlUrl, first.token, 'INSERT INTO t VALUES (2)');
  expect(statSync(join(home, 'kept/dev.tokens')).mode & 0o077).toBe(0);
  const second = await dev('--data', 'kept');
  expect(second.error.code).toBe('OBS_SERVER_DIRECTORY_LOCKED');
  await first.stop('SIGKILL');

  makeFile('globex.db', 'CREATE TABLE t (n); INSERT INTO t VALUES (7)');
  const again = await dev('files', '--data', 'kept');
  const [acme, globex] = again.tenants;
  expect(acme).toEqual(first.tenants[0]);
  expect(await value(again.libsqlUrl, acme.token, 'SELECT sum(n) FROM t')).toBe(3);
  expect(await value(again.libsqlUrl, globex.token, 'SELECT sum(n) FROM t')).toBe(7);
  const revoke = ['token', 'revoke', acme.token.split('.')[2], '--tenant', 'acme'];
  expect((await runProgram([...revoke, '--data', again.dataDirectory], environment)).code).toBe(0);
  expect(await again.stop('SIGINT')).toBe(0);

  const last = await dev('--data', 'kept');
  expect(await value(last.libsqlUrl, last.tenants[0].token, 'SELECT sum(n) FROM t')).toBe(3);
  expect(last.tenants[1]).toEqual(globex);
  await last.stop();
  expect(readFileSync(join(home, 'files/acme.db'))).toEqual(original);
});

test('a refused file ends it, and a single dump is adopted', async () => {
  makeFile('good.db', 'CREATE TABLE t (n)');
  writeFileSync(join(home, 'files/bad.db'), 'this is no database');
  const refused = await dev('files');
  expect(refused.error).toMatchObject({
    code: 'OBS_CLI_DEV_FILE',
    message: expect.stringContaining('bad.db'),
  });
  expect(await refused.exited).toBe(1);
  expect(leftovers()).toEqual([]);

  writeFileSync(join(home, 'seed.sql'), 'CREATE TABLE t (n); INSERT INTO t VALUES (5);');
  const site = await dev('seed.sql');
  expect(await value(site.libsqlUrl, site.token, 'SELECT n FROM t')).toBe(5);
  await site.stop();
});

test('it refuses a missing folder, and a data directory that it did not make', async () => {
  writeFileSync(join(home, 'files/site.json'), '{}');
  for (const words of [['missing'], ['--data', 'files'], ['--port', 'x']])
    expect(await (await dev(...words)).exited).toBe(2);
  expect(readdirSync(join(home, 'files'))).toEqual(['site.json']);
  expect(leftovers()).toEqual([]);
});

test.each(['obstandby-dev-', '.obstandby-'])('a signal once %s* exists leaves nothing', async prefix => {
  for (let index = 0; index < 40; index += 1) makeFile(`${index}.db`, 'CREATE TABLE t (n)');
  const { stop } = launch('files');
  await expect.poll(() => leftovers().some(name => name.startsWith(prefix)), { interval: 5 }).toBe(true);
  expect(await stop('SIGHUP')).toBe(129);
  expect(leftovers()).toEqual([]);
});
