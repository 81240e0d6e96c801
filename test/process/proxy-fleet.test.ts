/**
 * Every fleet operation, on real proxies and two real sites, while clients write through the proxies. The
 * tests run in order.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { connect as connectLibrary } from '../../src/client/library/entry.ts';
import { launchBrowser } from '../support/browser.ts';
import { obstandby, runProgram } from '../support/command.ts';
import { isPresent } from '../support/requirement.ts';
import { rowOf } from '../support/test-proxy.ts';
import { credentials, password, query, startTwoSites, type TwoSites, tenant } from '../support/two-sites.ts';
import { keepOutput } from '../support/process-logs.ts';

vi.setConfig({ testTimeout: 240_000, hookTimeout: 240_000 });

const fleet = 'web';
const proxies = {};
const load = { isOn: true, writes: 0, errors: [], loops: [] as Promise<unknown>[] };
const idle = [];
let sites: TwoSites;

const path = (...names: string[]): string => join(sites.directory, ...names);
const call = (operation, input = {}) => sites.a.api.call(operation, { fleet, ...input });
const cli = async (...words: string[]) => (await obstandby(sites.a, 'proxy', ...words)).body;
const list = () => sites.a.api.call('proxy-list', {});
const members = async () => (await list()).fleets[0].proxies;
const eventually = read => expect.poll(read, { interval: 100 });
const fileOptions = (name: string) => [
  '--port',
  '0',
  '--out',
  path(`${name}.yaml`),
  '--versions-dir',
  path(name),
];

async function startProxy(name: string, settings = ''): Promise<void> {
  appendFileSync(path(`${name}.yaml`), settings);
  const words = ['bin/obstandby.js', 'proxy', 'run', '--config', path(`${name}.yaml`), '--json'];
  const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'pipe'] });
  keepOutput(name, child.stderr);
  proxies[name] = { child, exit: once(child, 'exit') };
  const { sqlAddress } = JSON.parse((await once(createInterface(child.stdout), 'line'))[0]);
  proxies[name].port = Number(sqlAddress.split(':')[1]);
}

const connect = (name: string, login = credentials) =>
  createConnection({ host: '127.0.0.1', port: proxies[name].port, connectTimeout: 120_000, ...login });

/** One session that writes without retrying, and one that stays idle. */
async function addClients(name: string): Promise<void> {
  const [busy, resting] = [await connect(name), await connect(name)];
  for (const connection of [busy, resting]) connection.on('error', error => load.errors.push(error));
  await resting.query('SET @proxy = ?', [name]);
  const statement = await resting.prepare('SELECT @proxy AS proxy, CONNECTION_ID() AS id, ? AS given');
  idle.push({ name, resting, statement, id: resting.threadId });
  addWriter(
    sql => busy.query(sql),
    () => busy.end(),
  );
}

function addWriter(run, close): void {
  const write = async (): Promise<void> => {
    while (load.isOn) {
      await run("UPDATE counter SET n = n + 1 WHERE name = 'classified'");
      load.writes++;
      await sleep(20);
    }
    await close();
  };
  load.loops.push(write().catch(error => load.errors.push(error)));
}

beforeAll(async () => {
  sites = await startTwoSites({ withoutStandby: true });
  await query(sites.a, 'CREATE TABLE counter (name VARCHAR(20), n INT)');
  await query(sites.a, "INSERT INTO counter VALUES ('classified', 0)");
  await sites.b.api.call('tenant-create', { name: 'other', rootPassword: password });
  for (const name of ['p1', 'p2', 'p3']) {
    mkdirSync(path(name));
    symlinkSync(resolve('.'), path(name, 'next'));
  }
  // This version starts on p1 only.
  symlinkSync(resolve('.'), path('p1', 'broken'));
  for (const name of ['p2', 'p3']) {
    mkdirSync(path(name, 'broken/dist/server'), { recursive: true });
    writeFileSync(path(name, 'broken/dist/server/proxy-process.js'), 'process.exit(7)');
  }
  const settings = 'workers: 1\nprobeTimeoutMs: 60000\ndrainMs: 60000\n';
  await Promise.all(
    Object.entries({ p1: 60_000, p2: 70_000 }).map(async ([name, holdMs]) => {
      await runProgram(['proxy', 'init', '--site', sites.a.configFile, ...fileOptions(name)], process.env);
      await startProxy(name, `${settings}name: ${name}\nholdMs: ${holdMs}\n`);
      await addClients(name);
    }),
  );
});

afterAll(async () => {
  load.isOn = false;
  for (const { child } of Object.values(proxies)) child.kill('SIGKILL');
  await sites?.close();
});

test('running proxies are taken over, and keep their parameters until a refresh', async () => {
  await eventually(async () => (await list()).unmanaged.length).toBe(2);
  expect(await cli('fleet', 'take-over', fleet, 'p1', '--plan')).toMatchObject({ planned: true });
  expect((await list()).fleets).toEqual([]);
  await call('proxy-fleet-take-over', { proxies: ['p1'] });
  await call('proxy-take-over', { proxy: 'p2' });
  expect((await members()).map(({ drift }) => drift)).toEqual([[], ['holdMs is 70000, not 60000']]);
  expect(await call('proxy-refresh')).toMatchObject({ unconfirmed: [] });
  expect((await members()).flatMap(({ drift }) => drift)).toEqual([]);
});

test('a new proxy joins with its token, which works once', async () => {
  const { joinToken } = await call('proxy-add', { proxy: 'p3' });
  const joinWith = async (token: string, name: string) => {
    writeFileSync(path('join.token'), token);
    const words = [
      'proxy',
      'join',
      '--server',
      sites.a.api.url,
      '--token-file',
      path('join.token'),
      '--json',
    ];
    return JSON.parse((await runProgram([...words, ...fileOptions(name)], process.env)).output);
  };
  expect(await joinWith(joinToken, 'p3')).toMatchObject({ ok: true, fleet, name: 'p3' });
  expect(await joinWith(joinToken, 'p4')).toMatchObject({ error: { code: 'OBS_FLEET_TOKEN' } });
  await startProxy('p3', 'workers: 1\n');
  await eventually(async () => (await members())[2]).toMatchObject({ state: 'RUNNING', drift: [] });
  await addClients('p3');
  const addresses = Object.values(proxies).map(({ port }) => `127.0.0.1:${port}`);
  const client = await connectLibrary({ proxies: addresses, tenant, password, timeoutMs: 120_000 });
  addWriter(
    sql => client.execute(sql),
    () => client.close(),
  );
});

test('a parameter reaches the workers, and has a range and a history', async () => {
  expect(await cli('set', fleet, 'holdMax', '77')).toMatchObject({ ok: true, unconfirmed: [] });
  for (const { resting } of idle)
    await eventually(async () => (await resting.query('SHOW PROXYCONFIG'))[0]).toContainEqual({
      name: 'holdMax',
      value: '77',
    });
  await expect(call('proxy-set', { parameter: 'holdMax', value: '-1' })).rejects.toMatchObject({
    code: 'OBS_FLEET_PARAMETER',
  });
  expect((await call('proxy-parameters')).history).toMatchObject([{ before: '5000', after: '77' }]);
});

test('a cluster is served while it is connectable, and the last one cannot be removed', async () => {
  const secret = readFileSync(join(sites.b.dataDirectory, 'http.token'), 'utf8').trim();
  const other = { user: 'root@other', password };
  await call('proxy-fleet-connect', { site: { url: sites.b.api.url, secret } });
  await eventually(async () => (await connect('p3', other)).end().then(() => 'served')).toBe('served');
  await call('proxy-fleet-disconnect', { cluster: 'site-b' });
  await expect(connect('p3', other)).rejects.toMatchObject({ errno: 1045 });
  await expect(call('proxy-fleet-disconnect', { cluster: 'site-a' })).rejects.toMatchObject({
    code: 'OBS_FLEET_LAST_CLUSTER',
  });
  expect(JSON.stringify(await sites.a.api.call('event-list', {}))).not.toContain(secret);
});

test('a restart waits for an open transaction, and a failed login at the gate changes nothing', async () => {
  const connection = await connect('p1');
  await connection.query('BEGIN');
  await connection.query('SELECT n FROM counter');
  const restart = call('proxy-restart', { proxy: 'p1', login: credentials });
  const newWorker = async () => {
    const probe = await connect('p1');
    const [sessions] = await probe.query('SHOW PROXYSESSION');
    await probe.end();
    return !JSON.stringify(sessions).includes(String(connection.threadId));
  };
  await eventually(newWorker).toBe(true);
  await expect(call('proxy-refresh')).rejects.toMatchObject({ code: 'OBS_FLEET_BUSY' });
  await connection.query('COMMIT');
  await restart;
  expect(await rowOf(connection, 'SELECT 1')).toEqual([1]);
  await connection.end();
  const login = { ...credentials, password: 'wrong' };
  await expect(call('proxy-restart', { login })).rejects.toThrow(/'p1' failed.*Access denied/);
});

test('all proxies restart and upgrade, and a version that does not start is rolled back', async () => {
  const versions = async () => (await members()).map(({ version }) => version);
  expect(await cli('restart', fleet, '--all')).toMatchObject({
    steps: ['Restart p1', 'Restart p2', 'Restart p3'],
  });
  await call('proxy-upgrade', { proxy: 'p2', version: 'next' });
  expect((await cli('upgrade', fleet, '--all', '--to', 'next')).steps).toHaveLength(2);
  expect(await versions()).toEqual(['next', 'next', 'next']);
  await expect(call('proxy-upgrade', { version: 'absent' })).rejects.toMatchObject({
    code: 'OBS_FLEET_VERSION',
  });
  await expect(call('proxy-upgrade', { version: 'broken' })).rejects.toThrow(
    /'p2' failed.*status 7.*p1 was rolled back to next/,
  );
  expect(await versions()).toEqual(['next', 'next', 'next']);
});

test('performance and requests are reported without literals', async () => {
  await expect(idle[0].resting.query("SELECT 'classified' FROM absent")).rejects.toMatchObject({
    errno: 1146,
  });
  await eventually(async () => (await call('proxy-requests', { tenant })).requests).toContainEqual(
    expect.objectContaining({ proxy: idle[0].name, digest: 'SELECT ? FROM absent', error: 1146 }),
  );
  const report = await call('proxy-requests');
  expect(report.digests.map(({ digest }) => digest)).toContain('UPDATE counter SET n = n + ? WHERE name = ?');
  expect(report.reasons.map(({ reason }) => reason)).toContain('the login failed with error 1045');
  expect(JSON.stringify(report)).not.toContain('classified');
  const { proxies: each, total } = await call('proxy-performance');
  expect(each.map(({ statementsPerSecond }) => statementsPerSecond > 0)).toEqual([true, true, true]);
  expect(total.failed).toBe(1);
});

test('another fleet is created and deleted, and each change has an audit record', async () => {
  await call('proxy-fleet-create', { fleet: 'spare' });
  await call('proxy-add', { fleet: 'spare', proxy: 'p5' });
  await call('proxy-delete', { fleet: 'spare', proxy: 'p5' });
  await call('proxy-fleet-delete', { fleet: 'spare' });
  const recorded = async () =>
    new Set(
      (await sites.a.api.call('event-list', { limit: 200 }))
        .map(({ event }) => event)
        .filter(event => /^proxy-(?!key)/.test(event)),
    ).size;
  await eventually(recorded).toBe(12);
});

test.runIf(isPresent('the dashboard test of fleets', ['chromium']))(
  'the dashboard shows a plan before it runs a change',
  async () => {
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const page = await browser.newPage();
    page.setDefaultTimeout(120_000);
    const click = (name: string) => page.getByRole('button', { name, exact: true }).click();
    const shows = (text: string) => eventually(() => page.locator('body').innerText()).toContain(text);
    await page.goto((await sites.a.api.loginUrl()).url);
    await page.getByRole('link', { name: 'Proxies' }).click();
    await click('Requests');
    await shows('SELECT ? FROM absent');
    await click('Set parameter');
    await page.getByRole('combobox').selectOption('slowMs');
    await page.getByLabel('Value').fill('250');
    await click('Show plan');
    await shows('Change slowMs from 500 to 250');
    expect((await call('proxy-parameters')).history).toHaveLength(1);
    await click('Run');
    await eventually(async () => (await call('proxy-parameters')).history).toHaveLength(2);
  },
);

test('no client has seen an error, lost its state or lost a write', async () => {
  for (const { name, resting, statement, id } of idle) {
    expect((await statement.execute(['x']))[0]).toEqual([{ proxy: name, id, given: 'x' }]);
    await resting.end();
  }
  load.isOn = false;
  await Promise.all(load.loops);
  expect(load.errors).toEqual([]);
  expect(await query(sites.a, 'SELECT n FROM counter')).toEqual([{ n: load.writes }]);
});

test('a proxy that is started again has its version and its parameters', async () => {
  proxies.p3.child.kill();
  await proxies.p3.exit;
  await startProxy('p3');
  const expected = { address: expect.stringContaining(`:${proxies.p3.port}`), version: 'next', drift: [] };
  await eventually(async () => (await members())[2]).toMatchObject(expected);
});

test('deleted proxies stop, and the last one only by force', async () => {
  const tokens = (await sites.a.api.call('token-list', {})).length;
  await Promise.all([call('proxy-delete', { proxy: 'p3' }), proxies.p3.exit]);
  expect(await sites.a.api.call('token-list', {})).toHaveLength(tokens - 1);
  expect((await call('proxy-delete', { proxy: 'p2' })).steps).toContainEqual(
    expect.stringMatching(/^Revoke token/),
  );
  expect(await sites.a.api.call('token-list', {})).toHaveLength(tokens - 2);
  for (const [operation, input] of [['proxy-delete', { proxy: 'p1' }], ['proxy-fleet-delete']])
    await expect(call(operation, input)).rejects.toMatchObject({ code: 'OBS_FLEET_IN_SERVICE' });
  await call('proxy-fleet-delete', { force: true });
  expect(await Promise.all(Object.values(proxies).map(async ({ exit }) => (await exit)[0]))).toEqual([
    0, 0, 0,
  ]);
  expect((await list()).fleets).toEqual([]);
});
