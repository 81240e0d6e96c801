/** `proxy init` and `proxy run` as an operator uses them, on two real sites. The proxy is given only site a. The tests run in order. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, chmodSync, existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runProgram } from '../support/command.ts';
import { credentials, query, startTwoSites, type TwoSites, tenant } from '../support/two-sites.ts';

let sites: TwoSites;
let file: string;
let proxy;

async function startProxy() {
  const child = spawn(process.execPath, ['bin/obstandby.js', 'proxy', 'run', '--config', file, '--json']);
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
const metrics = async () => (await fetch(`http://${proxy.httpAddress}/metrics`)).text();

beforeAll(async () => {
  sites = await startTwoSites();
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
  appendFileSync(file, 'workers: 1\nholdMs: 120000\nprobeTimeoutMs: 60000\n');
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

test('it follows a switchover to a site that it was not given', async () => {
  await sites.b.api.call('switchover', { name: tenant });
  await run('INSERT INTO t VALUES (7)');
  expect(await query(sites.b, 'SELECT count(*) AS n FROM t')).toEqual([{ n: 7 }]);
});

test('it stops cleanly, and serves from its cache when its only site is down', async () => {
  const [worker] = workerPids().slice(-1);
  expect(await stopProxy()).toBe(0);
  expect(() => process.kill(worker, 0)).toThrow(/ESRCH/);
  await sites.a.kill();
  await startProxy();
  await run('INSERT INTO t VALUES (8)');
  expect(await metrics()).toMatch(/^obstandby_proxy_config_server_up\{.*\} 0$/m);
  expect(await stopProxy()).toBe(0);
});
