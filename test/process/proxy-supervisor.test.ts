/**
 * `proxy init` and `proxy run` as an operator uses them, on two real sites. The proxy is given only site a.
 * The tests run in order.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, chmodSync, existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { createClient } from '@libsql/client';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runProgram } from '../support/command.ts';
import { credentials, query, startTwoSites, type TwoSites, tenant } from '../support/two-sites.ts';
import { keepOutput } from '../support/process-logs.ts';

let sites: TwoSites;
let file: string;
let proxy;
let authToken: string;

async function startProxy() {
  const child = spawn(process.execPath, ['bin/obstandby.js', 'proxy', 'run', '--config', file, '--json']);
  keepOutput('proxy', child.stderr);
  const log = [];
  createInterface(child.stderr).on('line', line =>
    log.push(line.startsWith('{') ? JSON.parse(line) : { line }),
  );
  proxy = { child, log };
  Object.assign(proxy, JSON.parse((await once(createInterface(child.stdout), 'line'))[0]));
}

async function stopProxy(): Promise<number> {
  proxy.child.kill();
  return (await once(proxy.child, 'exit'))[0];
}

async function run(sql: string) {
  const port = Number(proxy.sqlAddress.split(':')[1]);
  const connection = await createConnection({
    host: '127.0.0.1',
    port,
    connectTimeout: 60_000,
    ...credentials,
  });
  try {
    return (await connection.query(sql))[0];
  } finally {
    await connection.end();
  }
}

const obstandby = async (...words: string[]) => {
  const { code, output } = await runProgram([...words, '--json'], process.env);
  return { code, ...JSON.parse(output) };
};
const workerPids = (): number[] =>
  proxy.log.filter(({ msg }) => msg === 'worker is ready').map(({ pid }) => pid);
const clientAt = (address: string) => createClient({ url: `http://${address}`, authToken });
const libsqlAddressOf = (site: TwoSites['a']): string =>
  JSON.parse(readFileSync(join(site.dataDirectory, 'server.json'), 'utf8')).libsqlAddress;
const metrics = async () => (await fetch(`http://${proxy.httpAddress}/metrics`)).text();

beforeAll(async () => {
  sites = await startTwoSites({ settings: { role: { drainMs: 60_000 }, libsql: { port: 0 } } });
  file = join(sites.directory, 'proxy.yaml');
});

afterAll(async () => {
  proxy?.child.kill('SIGKILL');
  await sites?.close();
});

test('an init that fails leaves no file and no token, and a file with secrets is private', async () => {
  const init = ['proxy', 'init', '--port', '0', '--out', file, '--site', sites.a.configFile];
  expect(await obstandby(...init, '--site', 'missing.yaml')).toMatchObject({
    code: 2,
    error: { code: 'OBS_CONFIG_UNREADABLE' },
  });
  expect(existsSync(file)).toBe(false);
  const { tokenName } = await obstandby(...init);
  expect(await sites.a.api.call('token-list', {})).toMatchObject([{ name: tokenName, scope: 'read' }]);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  const text = readFileSync(file, 'utf8');
  expect(await obstandby(...init)).toMatchObject({ code: 2 });
  expect(readFileSync(file, 'utf8')).toBe(text);
  chmodSync(file, 0o644);
  expect((await obstandby('proxy', 'run', '--check', '--config', file)).error.message).toContain('chmod o=');
  chmodSync(file, 0o600);
});

test.runIf(process.getuid?.() === 0)(
  "a file that root writes is readable by the service's group",
  async () => {
    const out = join(sites.directory, 'service.yaml');
    writeFileSync(join(sites.directory, 'getent'), '#!/bin/sh\necho "$2:x:4321:"\n', { mode: 0o755 });
    const env = { ...process.env, PATH: `${sites.directory}:${process.env.PATH}` };
    await runProgram(['proxy', 'init', '--out', out, '--site', sites.a.configFile], env);
    expect(statSync(out)).toMatchObject({ uid: 0, gid: 4321, mode: 0o100640 });
    expect(await obstandby('proxy', 'run', '--check', '--config', out)).toMatchObject({ code: 0 });
  },
);

test('a killed worker and a frozen one are replaced, and connections made meanwhile succeed', async () => {
  appendFileSync(
    file,
    'workers: 1\nholdMs: 120000\nprobeTimeoutMs: 60000\nlibsql: {port: 0, streamIdleMs: 60000}\n',
  );
  await startProxy();
  await run('CREATE TABLE t (n INT)');
  await expect.poll(metrics).toContain('obstandby_proxy_connections_total 1\n');
  for (const signal of ['SIGKILL', 'SIGSTOP']) {
    process.kill(workerPids().at(-1), signal);
    await Promise.all([1, 2, 3].map(n => run(`INSERT INTO t VALUES (${n})`)));
  }
  expect(await run('SELECT count(*) AS n FROM t')).toEqual([{ n: 6 }]);
  await expect.poll(() => workerPids().length).toBe(3);
  expect(await metrics()).toContain('obstandby_proxy_worker_restarts_total 2\n');
});

test('the dashboard lists the proxy', async () => {
  await expect
    .poll(async () => (await sites.a.api.overview()).proxies)
    .toMatchObject([{ workers: 1, isSilent: false }]);
});

test("a tenant's token works at the libSQL port of both sites, and not in the API", async () => {
  const target = ['--config', sites.a.configFile];
  const create = ['token', 'create', 'app', '--all-tenants', ...target];
  const created = await obstandby(...create);
  expect(created).toMatchObject({ code: 0, tokens: [{ tenant, name: 'app', readOnly: false }] });
  expect(await obstandby(...create)).toMatchObject({ code: 0, tokens: [], skipped: [tenant] });
  authToken = created.tokens[0].token;
  await clientAt(libsqlAddressOf(sites.a)).execute('CREATE TABLE entries (id TEXT)');
  const standby = clientAt(libsqlAddressOf(sites.b));
  await expect.poll(() => standby.execute('SELECT * FROM entries')).toMatchObject({ columns: ['id'] });
  await expect(standby.execute('DELETE FROM entries')).rejects.toMatchObject({ code: 'SQLITE_READONLY' });
  const headers = { authorization: `Bearer ${authToken}` };
  expect((await fetch(`http://${sites.a.addresses.httpAddress}/metrics`, { headers })).status).toBe(401);
});

test('it follows a switchover to a site that it was not given, and libSQL clients see no error', async () => {
  const client = clientAt(proxy.libsqlAddress);
  const insert = (id: string) => ({ sql: 'INSERT INTO entries VALUES (?)', args: [id] });
  const writers: ((id: string) => Promise<unknown>)[] = [
    id => client.execute(insert(id)),
    id => client.batch([insert(id), 'SELECT count(*) FROM entries'], 'write'),
    id => client.batch(['SELECT count(*) FROM entries'], 'read').then(() => client.migrate([insert(id)])),
    async id => {
      const transaction = await client.transaction('deferred');
      await transaction.execute('SELECT count(*) FROM entries');
      await transaction.execute(insert(id));
      await transaction.commit();
    },
  ];
  const written: string[] = [];
  let isSwitched = false;
  const load = writers.map(async (write, writer) => {
    for (let [count, left] = [0, 3]; left > 0; count++) {
      if (isSwitched) left--;
      await write(`${writer}-${count}`);
      written.push(`${writer}-${count}`);
    }
  });
  const switchOver = async (): Promise<void> => {
    await expect.poll(() => written.length).toBeGreaterThan(8);
    await sites.b.api.call('switchover', { name: tenant });
  };
  await Promise.all([...load, switchOver().finally(() => (isSwitched = true))]);
  const { rows } = await clientAt(libsqlAddressOf(sites.b)).execute('SELECT id FROM entries ORDER BY id');
  expect(rows.map(({ id }) => id)).toEqual(written.toSorted());
  await run('INSERT INTO t VALUES (7)');
  expect(await query(sites.b, 'SELECT count(*) AS n FROM t')).toEqual([{ n: 7 }]);
});

test('it stops cleanly, and serves from its cache when its only site is down', async () => {
  const [worker] = workerPids().slice(-1);
  expect(await stopProxy()).toBe(0);
  expect(() => process.kill(worker, 0)).toThrow(/ESRCH/);
  await sites.a.kill();
  writeFileSync(file, readFileSync(file, 'utf8').replace('workers: 1', 'workers: 2'));
  await startProxy();
  await run('INSERT INTO t VALUES (8)');
  const client = clientAt(proxy.libsqlAddress);
  const transactions = await Promise.all([1, 2, 3].map(() => client.transaction('read')));
  for (let round = 0; round < 3; round++)
    await Promise.all(transactions.map(each => each.execute('SELECT 1')));
  const revoke = ['token', 'revoke', 'app', '--tenant', tenant, '--config', sites.b.configFile];
  // The standby at the site that is down still has the token.
  expect(await obstandby(...revoke)).toMatchObject({ code: 4 });
  for (const each of transactions) await expect(each.execute('SELECT 1')).rejects.toThrow(/token|session/);
  await expect(client.execute('SELECT 1')).rejects.toMatchObject({ code: 'UNAUTHORIZED' });
  expect(await metrics()).toMatch(/^obstandby_proxy_config_server_up\{.*\} 0$/m);
  expect(await stopProxy()).toBe(0);
});
