/**
 * What clients see through a real proxy while a cluster of three and a single server exchange roles, change
 * leaders and fail. The tests share the sites and run in order.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { netAddress } from '../../src/base/address.ts';
import { must } from '../../src/base/assert.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { runProgram } from '../support/command.ts';
import { ProxyLoad } from '../support/proxy-load.ts';
import { isPresent } from '../support/requirement.ts';
import { anotherLeader, othersThan } from '../support/test-cluster.ts';
import { credentials, password, tenant } from '../support/two-sites.ts';
import { settled } from '../support/settled.ts';

const rounds = 20;
/** An even number, so that the cluster is the primary afterwards. */
const switchovers = rounds + (rounds % 2);
const program = join(import.meta.dirname, '../../bin/obstandby.js');
/** Long while no error is allowed, so that a busy machine causes no election. */
const palf = { leaseMs: 2_000, renewMs: 150 };

let directory: string;
let rome: LocalCluster;
let oslo: LocalCluster;
let proxy: ChildProcess;
let port: number;

async function start(): Promise<void> {
  directory = mkdtempSync(join(tmpdir(), 'obstandby-proxy-'));
  const settings = { palf, role: { drainMs: 60_000 } };
  rome = await LocalCluster.make('rome', directory, { settings });
  oslo = await LocalCluster.make('oslo', directory, { settings, servers: 1 });
  await Promise.all([rome.start(), oslo.start()]);
  await rome.call('tenant-create', { name: tenant, rootPassword: password });
  const source = `SERVICE=${rome.peerAddresses} USER=${credentials.user} PASSWORD=${password}`;
  await oslo.call('standby-create', { name: tenant, source });

  const config = join(directory, 'proxy.yaml');
  const sites = [rome, oslo].flatMap(({ servers }) => ['--site', must(servers[0], 'a server').configFile]);
  expect(
    await runProgram(['proxy', 'init', ...sites, '--port', '0', '--out', config], process.env),
  ).toMatchObject({ code: 0 });
  appendFileSync(
    config,
    'workers: 1\nlogLevel: error\nholdMs: 120000\nprobeTimeoutMs: 3000\nsplitReads: true\n',
  );
  proxy = spawn(process.execPath, [program, 'proxy', 'run', '--config', config, '--json'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [ready] = (await once(createInterface(must(proxy.stdout, 'its output')), 'line')) as [string];
  ({ port } = netAddress((JSON.parse(ready) as { sqlAddress: string }).sqlAddress));
  await ProxyLoad.prepare(port);
}

async function stop(): Promise<void> {
  proxy.kill();
  await Promise.all([once(proxy, 'exit'), rome.kill(), oslo.kill()]);
  rmSync(directory, { recursive: true, force: true });
}

/** Every client writes between any two steps. */
async function underLoad(
  name: string,
  count: number,
  step: (round: number, load: ProxyLoad) => Promise<unknown>,
): Promise<ProxyLoad> {
  const load = new ProxyLoad(port, name);
  try {
    await load.progress();
    for (let round = 0; round < count; round++) {
      await step(round, load);
      await load.progress();
    }
  } finally {
    await load.stop();
  }
  console.log(
    `${name}: ${load.writes.length} writes, ${load.errors.length} errors, ${load.sysbenchErrors} in sysbench`,
  );
  return load;
}

async function expectNoErrors(load: ProxyLoad): Promise<void> {
  expect(load.errors).toEqual([]);
  expect(load.sysbenchErrors).toBe(0);
  expect(await load.wrongWrites()).toEqual([]);
}

/** Each failure may cost each client the one write or transaction that it has in flight. */
function expectErrorsInFlightOnly({ errors }: ProxyLoad, failures: number): void {
  const isInFlight = ({ client, errno, sql }: (typeof errors)[number]): boolean =>
    client % 4 >= 2
      ? errno === 1213 || (errno === 4012 && sql === 'COMMIT')
      : errno === 4012 && sql.startsWith('INSERT');
  expect(errors.filter(error => !isInFlight(error) || error.sql === 'BEGIN')).toEqual([]);
  for (const { client } of errors)
    expect(errors.filter(each => each.client === client).length).toBeLessThanOrEqual(failures);
}

const leadersSoFar = (): number =>
  rome.servers
    .flatMap(server => readFileSync(join(server.directory, 'server.log'), 'utf8').split('\n'))
    .filter(line => line.includes('replica became leader') && line.includes(`"${tenant}"`)).length;

/** Resolves when the server's replica has the log that the leader has now. */
async function restart(server: LocalSite): Promise<void> {
  writeFileSync(
    server.configFile,
    readFileSync(server.configFile, 'utf8').replace(/(leaseMs"?: ?)\d+/, `$1${palf.leaseMs}`),
  );
  await server.start();
  await settled(rome);
}

describe.skipIf(!isPresent('clients of the proxy', ['sysbench']))(
  '16 connections and sysbench',
  { timeout: 900_000 },
  () => {
    beforeAll(start);
    afterAll(stop);

    test(`see no error in ${switchovers} switchovers`, async () => {
      const switchOver = (round: number) =>
        (round % 2 === 0 ? oslo : rome).call('switchover', { name: tenant });
      await expectNoErrors(await underLoad('switchover', switchovers, switchOver));
    });

    test(`see no error in ${rounds} leader transfers`, async () => {
      const transfer = async (round: number): Promise<void> => {
        const next = must(othersThan(rome, await rome.leaderOf(tenant))[round % 2], 'a follower');
        await rome.call('tenant-transfer-leader', { name: tenant, server: rome.addressOf(next) });
      };
      await expectNoErrors(await underLoad('transfer', rounds, transfer));
    });

    test('see no error in a rolling restart that meets the leader each time', async () => {
      const load = await underLoad('restart', rome.servers.length, async round => {
        const server = must(rome.servers[round], 'a server');
        await rome.call('tenant-transfer-leader', { name: tenant, server: rome.addressOf(server) });
        await server.stop();
        await restart(server);
      });
      await expectNoErrors(load);
    });

    test(`see no error, and write nothing twice, in ${rounds} leader kills and with a frozen leader`, async () => {
      palf.leaseMs = 800;
      const load = await underLoad('kill', rounds + 1, async (round, running) => {
        const leader = await rome.leaderOf(tenant);
        if (round < rounds) {
          await leader.kill();
          await restart(leader);
        } else {
          leader.pause();
          await anotherLeader(rome, leader);
          await running.progress().finally(() => leader.resume());
        }
      });
      // The transactions of sysbench read what others change, so a replay may fail.
      expect(load.errors).toEqual([]);
      expect(await load.wrongWrites()).toEqual([]);
    });

    test('continue at the standby after a site failover', async () => {
      const before = leadersSoFar();
      let writesBefore = 0;
      const load = await underLoad('failover', 1, async (_, { writes }) => {
        await rome.kill();
        writesBefore = writes.length;
        await oslo.call('failover', { name: tenant, force: true });
      });
      expectErrorsInFlightOnly(load, 1 + leadersSoFar() - before);
      // The standby is asynchronous, so a failover may lose the last commits of the old primary.
      expect(await load.wrongWrites(index => index < writesBefore)).toEqual([]);
    });
  },
);
