/** Who leads the tenants of a cluster, and how soon (N13 to N15), on whole sites with the settings of `init`. */
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { unlessFailed } from '../../../src/base/errors.ts';
import { forEach } from '../../../src/lab/bench/fleet-sites.ts';
import { speakerOf } from '../../../src/ops/cold/placement.ts';
import { Replica } from '../../../src/palf/replica.ts';
import { NodeLink } from '../../../src/rpc/node-link.ts';
import { createTable, executeAt } from '../clusters/clients.ts';
import { SimFleet } from '../clusters/fleet.ts';
import { Violation } from '../clusters/history.ts';
import type { Server } from '../clusters/server.ts';
import { applyPatches, misreport } from '../patch.ts';

const names = Array.from({ length: 48 }, (_, index) => `t${index}`);
const busy = names.slice(0, 16);

const ledBy = ({ serving }: Server, tenants = names): string[] =>
  tenants.filter(name => serving?.parts.registry.find(name)?.leadership?.local.writable === true);

/** Runs `play` while each busy tenant commits twice a second. */
async function withTenants(play: (fleet: SimFleet) => Promise<void>): Promise<void> {
  const fleet = new SimFleet();
  const write = (name: string, sql: string) =>
    Promise.all(
      fleet.cluster.servers
        .filter(server => ledBy(server, [name]).length > 0)
        .map(({ serving }) => unlessFailed(executeAt(serving, name, sql))),
    );
  await fleet.run(async () => {
    await forEach(names, 4, async name => {
      await fleet.create(name, 'RANDOM');
      await write(name, createTable);
    });
    await fleet.scheduler.sleep(10_000);
    let isOver = false;
    const load = async () => {
      for (let turn = 0; !isOver; turn += 1) {
        void write(busy[turn % busy.length], 'INSERT INTO list (id) VALUES (1)');
        await fleet.scheduler.sleep(500 / busy.length);
      }
    };
    await Promise.all([load(), play(fleet).finally(() => (isOver = true))]);
  });
}

/** Kills or cuts off the server that leads the most. Returns the tenants that each survivor took over. */
async function loseFullest(fleet: SimFleet, fault: 'kill' | 'cut'): Promise<string[][]> {
  const { servers, hosts } = fleet.cluster;
  await fleet.scheduler.sleep(2_000);
  const [lost, ...survivors] = servers.toSorted((one, other) => ledBy(other).length - ledBy(one).length);
  const orphans = ledBy(lost);
  if (fault === 'kill') lost.kill();
  else fleet.network.partition([lost.name], hosts);
  await fleet.until(() => survivors.flatMap(server => ledBy(server)).length === names.length);
  const taken = survivors.map(server => ledBy(server, orphans));
  // The shares are binomial, so the bound is far from a half.
  if (taken.some(({ length }) => length < orphans.length / 6))
    throw new Violation(`N13: the survivors took ${taken.map(({ length }) => length).join(' and ')} tenants`);
  lost.start();
  fleet.network.heal();
  await fleet.scheduler.sleep(10_000);
  expect(survivors.map(server => ledBy(server, orphans))).toEqual(taken);
  return taken;
}

test('N13: the survivors divide the tenants of a lost server, and keep them when it returns', async () => {
  await withTenants(async fleet => {
    for (const taken of await loseFullest(fleet, 'kill'))
      expect(busy.filter(name => taken.includes(name))).not.toEqual([]);
    await loseFullest(fleet, 'cut');
  });
});

test('N13 catches the mutant that breaks every tie by name', async () => {
  const byName = misreport(
    Replica.prototype,
    it => it.config,
    (config, replica) => {
      Object.assign(replica.settings, { spreadsFirstLeaders: false });
      replica.hasTieBreak = false;
      return config;
    },
  );
  const undo = applyPatches([byName]);
  const run = withTenants(async fleet => void (await loseFullest(fleet, 'kill')));
  await expect(run.finally(undo)).rejects.toThrow('N13');
});

function checkShares(when: string, shares: readonly string[][]): void {
  const total = shares.flat().length;
  if (shares.some(({ length }) => length < total / shares.length / 3))
    throw new Violation(`N14: ${when}, the servers lead ${shares.map(({ length }) => length).join(', ')}`);
}

const untilLed = (fleet: SimFleet): Promise<void> =>
  fleet.until(() => fleet.cluster.servers.flatMap(server => ledBy(server)).length === names.length);

async function checkSpread(fleet: SimFleet): Promise<void> {
  const { servers } = fleet.cluster;
  const shares = (): string[][] => servers.map(server => ledBy(server));
  checkShares('after the creation', shares());
  for (const server of servers) server.kill();
  for (const server of servers) server.start();
  await untilLed(fleet);
  checkShares('after a restart', shares());
  const [stopped, ...others] = servers;
  const moved = ledBy(stopped);
  await fleet.call('cluster-stop-server', { server: stopped.clusterAddress });
  await untilLed(fleet);
  const taken = others.map(server => ledBy(server, moved));
  checkShares('after a stop', taken);
}

test('N14: leaders are spread after their creation, a restart and a stop', () => withTenants(checkSpread));

test('N14 catches the mutant that holds first elections by name', async () => {
  const byName = misreport(
    Replica.prototype,
    it => it.config,
    (config, replica) => {
      Object.assign(replica.settings, { spreadsFirstLeaders: false });
      return config;
    },
  );
  const undo = applyPatches([byName]);
  await expect(withTenants(checkSpread).finally(undo)).rejects.toThrow('N14');
});

test('N14: a cold tenant wakes at the server that was announced', async () => {
  const fleet = new SimFleet();
  const { servers } = fleet.cluster;
  const cold = names.slice(0, 24);
  for (const server of servers) {
    server.coolAfter(3_000);
  }
  await fleet.run(async () => {
    await forEach(cold, 4, async name => void (await fleet.create(name, 'RANDOM')));
    const { node } = fleet.serving[0].parts.control;
    const idOf = (name: string) => must(node.tenantNamed(name), 'a tenant').tenantId;
    await fleet.until(() =>
      fleet.serving.every(({ parts }) => cold.every(name => parts.cold.local.standing(idOf(name)) !== null)),
    );
    const topology = must(node.topology, 'a topology');
    const announced = fleet.serving.map(({ parts }) =>
      cold.filter(name => speakerOf(topology, idOf(name)) === parts.host.self),
    );
    checkShares('after a wake', announced);
    for (const [index, server] of servers.entries())
      for (const name of announced[index]) {
        server.serving?.parts.registry.want(name, 'client');
        await fleet.until(() => servers.some(each => ledBy(each, [name]).length > 0));
        expect(ledBy(server, [name])).toEqual([name]);
      }
  });
});

/** Returns the time until the tenants of the server that leads `sys` have new leaders. */
async function loseRoot(fleet: SimFleet, fault: 'kill' | 'cut'): Promise<number> {
  const { servers, hosts } = fleet.cluster;
  const lost = must(
    servers.find(({ serving }) => serving?.parts.replicas.sys?.store),
    'the leader of sys',
  );
  const survivors = servers.filter(server => server !== lost);
  const lostAt = fleet.scheduler.now;
  const kept = survivors.map(server => ledBy(server));
  if (fault === 'kill') lost.kill();
  else fleet.network.partition([lost.name], hosts);
  await fleet.until(() => {
    expect(survivors.map((server, index) => ledBy(server, kept[index]))).toEqual(kept);
    return survivors.flatMap(server => ledBy(server, busy)).length === busy.length;
  });
  const ms = fleet.scheduler.now - lostAt;
  lost.start();
  fleet.network.heal();
  await fleet.scheduler.sleep(20_000);
  return ms;
}

async function compareLosses(fleet: SimFleet): Promise<void> {
  await fleet.scheduler.sleep(2_000);
  const [killMs, cutMs] = [await loseRoot(fleet, 'kill'), await loseRoot(fleet, 'cut')];
  if (cutMs > 1.5 * killMs) throw new Violation(`N15: ${cutMs} ms after silence, ${killMs} ms after a kill`);
}

test('N15: a silent server costs only its own tenants, and little more than a dead one', () =>
  withTenants(compareLosses));

test('N15 catches the mutant that waits for a silent server', async () => {
  const undo = applyPatches([
    misreport(
      NodeLink.prototype,
      it => it.isSilent,
      () => false,
    ),
  ]);
  await expect(withTenants(compareLosses).finally(undo)).rejects.toThrow('N15');
});
