/** The commands that administer a cluster, while its servers fail. One simulated site of three servers. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { runJson, succeedJson } from '../clusters/json-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const everyZone = ['zone1 FULL', 'zone2 FULL', 'zone3 FULL'];

const play = script =>
  new SiteRoles({ tenants: 1, sizes: [3, 1], isLone: true, hasArchive: false }, world =>
    script(world, ...world.a.servers),
  ).run();

async function restart(world, server) {
  server.start();
  await world.eventually(`${server.name} serves`, async () => server.serving !== null);
}

/** `zone type` of each replica of the tenant. */
async function placed(server, name) {
  const { tenants, servers, replicas } = (await runJson(server, 'cluster status')).body;
  const tenantId = name === 'sys' ? 1 : tenants.find(each => each.name === name).tenantId;
  return replicas
    .filter(replica => replica.tenantId === tenantId)
    .map(({ nodeId, type }) => `${servers.find(each => each.nodeId === nodeId).zone} ${type}`)
    .sort();
}

async function rootOf(world) {
  const { servers, replicas } = await world.call(world.a, 'cluster-status');
  const { nodeId } = replicas.find(({ tenantId, role }) => tenantId === 1 && role === 'LEADER');
  const { address } = servers.find(each => each.nodeId === nodeId);
  return world.a.servers.find(({ clusterAddress }) => clusterAddress === address);
}

test('the root service moves away in the middle of a request, and the next one finishes it', () =>
  play(async (world, ...servers) => {
    const before = await rootOf(world);
    const other = servers.find(each => each !== before);
    await succeedJson(before, `tenant transfer-leader sys --to ${other.clusterAddress}`);
    expect((await rootOf(world)).name).toBe(other.name);
    await succeedJson(before, `cluster stop-server ${other.clusterAddress}`);
    expect((await rootOf(world)).name).not.toBe(other.name);
    await succeedJson(other, `cluster start-server ${other.clusterAddress}`);
  }));

test('a change of locality goes on when the leader of the root service is killed', () =>
  play(async (world, ...servers) => {
    await succeedJson(servers[0], 'tenant alter t0 --locality F@zone1,F@zone2');
    const root = await rootOf(world);
    const asked = servers.find(each => each !== root);
    const line = 'tenant alter t0 --locality F@zone1,F@zone2,F@zone3';
    const altering = runJson(asked, line);
    await world.eventually('the change has begun', async () => {
      const { tenants } = root.serving.parts.control.node.topology;
      return tenants.some(({ previousLocality }) => previousLocality !== null);
    });
    root.kill();
    await restart(world, root);
    await altering;
    await succeedJson(asked, line);
    expect(await placed(asked, 't0')).toEqual(everyZone);
    await world.mustWrite(world.a, 't0');
    expect(await world.missing(world.a, 't0')).toEqual([]);
  }));

test('status names the replicas that a server has lost, and its step brings them back', () =>
  play(async (world, asked, lost) => {
    await succeedJson(asked, 'tenant alter t0 --primary-zone zone1');
    await world.eventually('zone1 leads', async () => {
      const { placement } = await world.call(world.a, 'tenant-show', { name: 't0' });
      return placement.leader === asked.clusterAddress;
    });
    lost.kill();
    await world.scheduler.sleep(100);
    rmSync(join(lost.config.dataDirectory, 'tenants', '1002', 'log'), { recursive: true });
    rmSync(join(lost.config.dataDirectory, 'tenants', '1'), { recursive: true });
    await restart(world, lost);
    const steps = async line => {
      const { body, exitCode } = await runJson(asked, line);
      expect(exitCode).toBe(body.nextSteps.length === 0 ? exitCodes.done : exitCodes.incomplete);
      return body.nextSteps;
    };
    await world.scheduler.sleep(30_000);
    const told = await steps('cluster status');
    expect(told).toEqual([
      expect.stringContaining(`sys is missing its replica on ${lost.clusterAddress}`),
      expect.stringMatching(
        `t0 failed to open on ${lost.clusterAddress}: the log of tenant t0 is missing from .*`,
      ),
    ]);
    expect(await steps('status')).toEqual(told);
    for (const step of told) {
      const commands = [...step.matchAll(/obstandby tenant alter (\S+) --locality '([^']+)'/g)];
      expect(commands).toHaveLength(2);
      for (const [, name, locality] of commands)
        await succeedJson(asked, ['tenant', 'alter', name, '--locality', locality]);
    }
    expect(await steps('status')).toEqual([]);
    for (const name of ['sys', 't0']) expect(await placed(asked, name)).toEqual(everyZone);
  }));

test('a tenant whose servers are all down is shown as that, and waited for', () =>
  play(async (world, asked, _other, holder) => {
    await succeedJson(asked, 'tenant create alone --locality F@zone3');
    holder.kill();
    await world.scheduler.sleep(10_000);
    const down = { name: 'alone', settling: true, placement: { locality: 'FULL{1}@zone3' } };
    const all = await runJson(asked, 'status');
    expect(all.exitCode).toBe(exitCodes.incomplete);
    expect(all.body.tenants.find(({ name }) => name === 'alone')).toMatchObject(down);
    expect(await runJson(asked, 'status alone')).toMatchObject({
      exitCode: exitCodes.incomplete,
      body: down,
    });

    const waiting = succeedJson(asked, 'status alone --wait 60s');
    await restart(world, holder);
    expect(await waiting).toMatchObject({ role: 'PRIMARY', settling: false });
    await succeedJson(asked, 'tenant drop alone --force');
    expect((await runJson(asked, 'status alone')).body).toMatchObject({
      error: { code: 'OBS_SERVER_NO_SUCH_TENANT' },
    });
  }));

test('a restore into the zones that are up returns with a replica in each', () =>
  play(async (world, asked, _other, dead) => {
    const uri = world.archive.location;
    await succeedJson(asked, 'tenant create lost --locality F@zone1');
    await succeedJson(asked, `archive dest lost ${uri}?create=true`);
    await succeedJson(asked, 'archive start lost');
    await succeedJson(asked, 'backup lost');
    dead.kill();
    await world.eventually('zone3 is inactive', async () => {
      const { servers } = await world.call(world.a, 'cluster-status');
      return servers.some(({ zone, status }) => zone === 'zone3' && status === 'INACTIVE');
    });
    await succeedJson(asked, `restore found --from ${uri} --locality F@zone1,F@zone2 --primary-zone zone2`);
    expect((await world.call(world.a, 'tenant-show', { name: 'found' })).placement).toMatchObject({
      locality: 'FULL{1}@zone1, FULL{1}@zone2',
      previousLocality: null,
      primaryZone: 'zone2',
    });
    await succeedJson(asked, 'failover found');
  }));
