/** Who takes over the tenants of a lost server (N13), on whole sites with the settings of `init`. */
import { expect, test } from 'vitest';
import { unlessFailed } from '../../../src/base/errors.ts';
import { forEach } from '../../../src/lab/bench/fleet-sites.ts';
import { Replica } from '../../../src/palf/replica.ts';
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

test('N13: the survivors divide the tenants of a lost server, and keep them when it returns', {
  tags: 'shard2',
}, async () => {
  await withTenants(async fleet => {
    for (const taken of await loseFullest(fleet, 'kill'))
      expect(busy.filter(name => taken.includes(name))).not.toEqual([]);
    await loseFullest(fleet, 'cut');
  });
});

test('N13 catches the mutant that breaks every tie by name', { tags: 'shard4' }, async () => {
  const byName = misreport(
    Replica.prototype,
    it => it.config,
    (config, replica) => {
      replica.hasTieBreak = false;
      return config;
    },
  );
  const undo = applyPatches([byName]);
  const run = withTenants(async fleet => void (await loseFullest(fleet, 'kill')));
  await expect(run.finally(undo)).rejects.toThrow('N13');
});
