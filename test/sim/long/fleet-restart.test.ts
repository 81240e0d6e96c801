/** Restarts of sites with many tenants, on the real components under virtual time. */
import { globSync, utimesSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { attention } from '../../../src/api/status/tenant-attention.ts';
import { Archiver } from '../../../src/archive/archiver/driver.ts';
import { isObError, ObError } from '../../../src/base/errors.ts';
import { forEach } from '../../../src/lab/bench/fleet-sites.ts';
import { writtenMs } from '../../../src/base/limits.ts';
import { logStart } from '../../../src/logstream/log-stream-options.ts';
import { PeerLink } from '../../../src/replica/leader/peer-link.ts';
import { RolePeers } from '../../../src/replica/leader/role-peers.ts';
import { StartPhase } from '../../../src/replica/lifecycle/start-phase.ts';
import {
  eagerReplicasMax,
  startPhaseMsMax,
  startPhaseReplicasMin,
  wakeStageMs,
} from '../../../src/replica/limits.ts';
import { Pressure } from '../../../src/replica/pressure.ts';
import { peerSnapshotsMax, standbyCallMs } from '../../../src/standby/limits.ts';
import { Tunnel } from '../../../src/standby/network/tunnel.ts';
import { RetryPause } from '../../../src/standby/retry-pause.ts';
import { executeAt } from '../clusters/clients.ts';
import { SimFleet } from '../clusters/fleet.ts';
import { applyPatches, misreport, type Patch, wrap } from '../patch.ts';

const namesOf = (count: number) => Array.from({ length: count }, (_, index) => `t${index}`);

/** Each tenant gets a standby and no archive, so that only the standby can tell of a failover. */
async function populate(fleet: SimFleet, names: readonly string[]): Promise<void> {
  await forEach(names, peerSnapshotsMax, async name => {
    await fleet.create(name, 'zone1');
    const source = `SERVICE=${fleet.cluster.peerAddresses} USER=root@${name} PASSWORD=secret`;
    await fleet.call('standby-create', { name, source }, fleet.standby);
  });
  await fleet.scheduler.sleep(5_000);
}

/** Tries every server, as a proxy does. False if none takes the write in time. */
async function writes(fleet: SimFleet, name: string, withinMs: number): Promise<boolean> {
  const deadline = fleet.scheduler.now + withinMs;
  const tryAt = async serving => {
    try {
      if (serving.sql.find(name).status().writable)
        return await executeAt(serving, name, 'CREATE TABLE t (n)');
    } catch (error) {
      if (!isObError(error)) throw error;
    }
  };
  while (fleet.scheduler.now < deadline) {
    if ((await Promise.all(fleet.serving.map(tryAt))).some(Boolean)) return true;
    await fleet.scheduler.sleep(10);
  }
  return false;
}

/** The files have real times, by which all tenants would count as in use. Only the newest stays so. */
function ageDatabases(dataDirectory: string): void {
  for (const path of globSync(join(dataDirectory, 'tenants/*/db/tenant.db*'))) {
    const id = Number(basename(dirname(dirname(path))));
    utimesSync(path, 0, id * 100);
  }
}

test('after both sites restart, a tenant that is asked for serves while most are dormant, and all recover unasked', async () => {
  const fleet = new SimFleet();
  const names = namesOf(eagerReplicasMax + 1);
  const servers = [...fleet.cluster.servers, ...fleet.standby.servers];
  const list = site => fleet.call('tenant-list', {}, site);
  await fleet.run(async () => {
    await populate(fleet, names);
    await fleet.scheduler.sleep(writtenMs);
    for (const server of servers) server.kill();
    for (const { config } of servers) ageDatabases(config.dataDirectory);
    // Servers that are busy and have slow disks need a while for the background.
    const calmDown = applyPatches([
      misreport(
        Pressure.prototype,
        it => it.level,
        () => 'busy' as const,
      ),
    ]);
    onTestFinished(calmDown);
    for (const server of servers) server.ioMsMax = 8;
    for (const server of servers) server.start();
    await fleet.until(() => servers.every(({ serving }) => serving?.parts.control.node.topology));
    expect(servers.filter(({ serving }) => serving.parts.registry.find('t0'))).toEqual([]);
    expect(await writes(fleet, 't0', 3_000)).toBe(true);
    for (const [site, role] of [
      [fleet.cluster, 'PRIMARY'],
      [fleet.standby, 'STANDBY'],
    ]) {
      const dormant = (await list(site)).filter(info => info.dormant === 'unopened');
      expect(dormant.length).toBeGreaterThan(names.length / 2);
      expect(new Set(dormant.map(info => info.role))).toEqual(new Set([role]));
    }
    calmDown();
    for (const server of servers) server.ioMsMax = 1;
    const problems = async () =>
      [...(await list(fleet.cluster)), ...(await list(fleet.standby))].map(attention);
    for (let tries = 0; tries < 30 && (await problems()).some(Boolean); tries += 1)
      await fleet.scheduler.sleep(2_000);
    expect(await problems()).toEqual([...names, ...names].map(() => ''));
  });
});

/** The promoted site cannot reach the old one, so only the restart check can stop the old primary. */
const oneWay = wrap(
  PeerLink.prototype,
  it => it.login,
  (real, address, ...rest) =>
    address.startsWith('a')
      ? Promise.reject(new ObError('OBS_PEER_UNREACHABLE', { address, why: 'a firewall' }))
      : real(address, ...rest),
);

/** Returns the tenants that take writes at a restarted site, after one of them was promoted at the other. */
async function writableAfterFailoverOf(promoted: string, names: readonly string[], mutation = []) {
  const fleet = new SimFleet();
  let writable: string[] = [];
  await fleet.run(async () => {
    await populate(fleet, names);
    for (const server of fleet.cluster.servers) server.kill();
    const undo = applyPatches([oneWay, ...mutation]);
    try {
      await fleet.call('failover', { name: promoted, overrides: ['primary'] }, fleet.standby);
      for (const server of fleet.cluster.servers) server.start();
      await fleet.scheduler.sleep(10_000);
      const results = await Promise.all(names.map(name => writes(fleet, name, 2_000)));
      writable = names.filter((_, index) => results[index]);
    } finally {
      undo();
    }
  });
  return writable;
}

test('W1: restart checks that share a tunnel confirm every tenant but the one that was promoted', async () => {
  const shared = vi.spyOn(Tunnel.prototype, 'connect');
  onTestFinished(() => shared.mockRestore());
  const names = namesOf(12);
  expect(await writableAfterFailoverOf('t11', names)).toEqual(names.slice(0, -1));
  expect(shared).toHaveBeenCalled();
});

test('W1 catches the mutant that takes one answer of a site for all its tenants', async () => {
  const answers = new Map();
  const oneForAll = wrap(
    RolePeers.prototype,
    it => it.control,
    async (real, address, request) => {
      const reply = await real(address, request);
      if (reply.kind !== 'vouched') return reply;
      if (!answers.has(address)) answers.set(address, reply.description);
      const { incarnation } = reply.description;
      return { ...reply, description: { ...answers.get(address), incarnation, end: logStart } };
    },
  );
  expect(await writableAfterFailoverOf('t3', namesOf(4), [oneForAll])).toContain('t3');
});

const enginesOf = (fleet: SimFleet, names: readonly string[]): number =>
  fleet.serving.flatMap(({ parts }) => names.filter(name => parts.registry.find(name)?.replica.hasEngine))
    .length;

const leaderOf = (fleet: SimFleet, name: string) =>
  fleet.serving.map(({ parts }) => parts.registry.find(name)?.leadership).find(Boolean);

const archiving = (fleet: SimFleet, names: readonly string[]): string[] =>
  names.filter(name => leaderOf(fleet, name)?.archive.status());

/** Restarts these servers of the cluster, and leaves the others down. Clients ask for every tenant. */
async function restart(fleet: SimFleet, names: readonly string[], count = 3): Promise<void> {
  for (const server of fleet.cluster.servers) server.kill();
  for (const server of fleet.cluster.servers.slice(0, count)) server.start();
  const asked = new Set();
  await fleet.until(() => {
    for (const serving of fleet.serving.filter(each => !asked.has(each))) {
      asked.add(serving);
      for (const name of names) serving.parts.registry.want(name, 'client');
    }
    return asked.size === count;
  });
}

const noPhase = wrap(
  StartPhase.prototype,
  it => it.begin,
  async () => {},
);
const endlessPhase = misreport(
  StartPhase.prototype,
  it => it.ended,
  () => new Promise<void>(() => {}),
);
const neverOpened = wrap(
  StartPhase.prototype,
  it => it.openLater,
  async () => {},
);

test('N16: followers and archivers wait for the clients of a restarted site, but not for long', async () => {
  const fleet = new SimFleet();
  const names = namesOf(startPhaseReplicasMin);
  const [alone, ...paired] = names;
  const { scheduler } = fleet;
  /** The work that was done when the last tenant served, and some time later. */
  const trial = async (mutation: readonly Patch[]) => {
    const undo = applyPatches(mutation);
    const done = () => ({
      hasAllEngines: enginesOf(fleet, names) === 3 * names.length,
      archivers: archiving(fleet, paired).length,
    });
    try {
      await restart(fleet, names);
      await fleet.until(() => names.every(name => leaderOf(fleet, name)?.serves));
      const before = { ...done(), archivesAlone: archiving(fleet, [alone]).length === 1 };
      await scheduler.sleep(5_000);
      return { before, after: done() };
    } finally {
      undo();
    }
  };
  await fleet.run(async () => {
    for (const [index, name] of names.entries()) await fleet.create(name, `zone${(index % 3) + 1}`);
    await fleet.archive(alone);
    await forEach(paired, peerSnapshotsMax, name => fleet.protect(name));
    await scheduler.sleep(5_000);
    fleet.network.siteLatencyMs = 100;
    const everything = { hasAllEngines: true, archivers: paired.length };
    expect(await trial([])).toEqual({
      before: { hasAllEngines: false, archivers: 0, archivesAlone: true },
      after: everything,
    });
    expect((await trial([noPhase])).before.hasAllEngines).toBe(true);
    expect((await trial([endlessPhase])).after.archivers).toBe(0);
    expect((await trial([neverOpened])).after.hasAllEngines).toBe(false);

    await restart(fleet, names, 1);
    await scheduler.sleep(1_000);
    expect(enginesOf(fleet, names)).toBe(0);
    await scheduler.sleep(startPhaseMsMax);
    expect(enginesOf(fleet, names)).toBe(names.length);
  });
});

/** Keeps every start phase running until the returned function is called, or its time is up. */
function prolongStartPhase(): () => void {
  let isAwaited = true;
  const slowClients = wrap(
    StartPhase.prototype,
    it => it.begin,
    real => real(Promise.resolve(), () => isAwaited),
  );
  onTestFinished(applyPatches([slowClients]));
  return () => {
    isAwaited = false;
  };
}

test('N16: a login at a follower whose database was put off waits until that has the committed log', async () => {
  const fleet = new SimFleet();
  const names = namesOf(startPhaseReplicasMin);
  await fleet.run(async () => {
    for (const name of names) await fleet.create(name, 'zone1');
    prolongStartPhase();
    await restart(fleet, names);
    expect(await writes(fleet, 't0', 8_000)).toBe(true);
    await fleet.scheduler.sleep(500);
    const { parts, sql } = fleet.serving.find(each => !each.parts.registry.find('t0').replica.hasEngine);
    const follower = parts.registry.find('t0');
    expect(follower.wake.outcome).toBe('following');
    await sql.wake('t0');
    expect(follower.engine.state().appliedLsn).toBe(follower.log.state().end.lsn);
  });
});

test('N16: a login at a follower waits for its database also if the first election was late', async () => {
  const fleet = new SimFleet();
  const names = namesOf(startPhaseReplicasMin);
  await fleet.run(async () => {
    for (const name of names) await fleet.create(name, 'zone2');
    // Its shorter log keeps the first server from leading.
    fleet.cluster.servers[0].kill();
    expect(await writes(fleet, 't0', 20_000)).toBe(true);
    onTestFinished(applyPatches([neverOpened]));
    await restart(fleet, names, 1);
    const [{ parts, sql }] = fleet.serving;
    await fleet.until(() => names.every(name => parts.registry.find(name)?.wake.failure));
    for (const server of fleet.cluster.servers.slice(1)) server.start();
    await fleet.until(() => fleet.serving.length === 3);
    for (const serving of fleet.serving.slice(1)) serving.parts.registry.want('t0', 'client');
    const { log, replica } = parts.registry.find('t0');
    await fleet.until(() => leaderOf(fleet, 't0')?.serves && !log.isDormant && log.state().leader !== null);
    expect(replica.hasEngine).toBe(false);
    await sql.wake('t0');
    expect(replica.hasEngine).toBe(true);
  });
});

test('N16: followers that have lost their leaders do not delay the late opens of the others', async () => {
  const fleet = new SimFleet();
  const names = namesOf(startPhaseReplicasMin);
  await fleet.run(async () => {
    for (const name of names) await fleet.create(name, 'zone1');
    const endPhase = prolongStartPhase();
    await restart(fleet, names);
    const hasOnlyFollowers = ({ serving }) =>
      names.every(name => serving.parts.registry.find(name)?.wake.outcome === 'following');
    await fleet.until(() => fleet.cluster.servers.some(hasOnlyFollowers));
    const survivor = fleet.cluster.servers.find(hasOnlyFollowers);
    for (const server of fleet.cluster.servers) if (server !== survivor) server.kill();
    const { userTenants } = survivor.serving.parts.registry;
    await fleet.until(() => userTenants.every(({ log }) => log.isDormant || log.state().leader === null));
    expect(enginesOf(fleet, names)).toBe(0);
    endPhase();
    await fleet.scheduler.sleep(wakeStageMs / 2);
    expect(enginesOf(fleet, names)).toBe(names.length);
  });
});

test('N16: a leader whose term ends in the start phase does not begin to archive', async () => {
  const fleet = new SimFleet();
  const names = namesOf(startPhaseReplicasMin);
  await fleet.run(async () => {
    for (const name of names) await fleet.create(name, 'zone1');
    await fleet.protect('t0');
    await fleet.scheduler.sleep(5_000);
    prolongStartPhase();
    await restart(fleet, names);
    await fleet.until(() => leaderOf(fleet, 't0')?.serves);
    await fleet.scheduler.sleep(500);
    expect(archiving(fleet, ['t0'])).toEqual([]);
    const leader = leaderOf(fleet, 't0');
    const { role } = leader;
    const closeRole = role.close.bind(role);
    // A step of the role manager is still running.
    role.close = () => closeRole().then(() => fleet.scheduler.sleep(500));
    const start = vi.spyOn(Archiver.prototype, 'start');
    onTestFinished(() => start.mockRestore());
    await leader.close();
    expect(start).not.toHaveBeenCalled();
  });
});

test('a new leader whose commits wait for a standby calls it as soon as it accepts writes', async () => {
  const fleet = new SimFleet();
  const longPauses = wrap(
    RetryPause.prototype,
    it => it.after,
    () => 60_000,
  );
  await fleet.run(async () => {
    await populate(fleet, ['t0']);
    await fleet.call('tenant-protection', { name: 't0', mode: 'maximum-availability' });
    await fleet.until(() => leaderOf(fleet, 't0')?.protection.level === 'maximum-availability');
    onTestFinished(applyPatches([longPauses]));
    fleet.cluster.servers.find(({ serving }) => serving.parts.registry.find('t0').replica.leads).kill();
    await fleet.until(() => leaderOf(fleet, 't0')?.serves);
    const isPulling = () => leaderOf(fleet, 't0').protection.polls.length > 0;
    expect(await fleet.scheduler.until(isPulling, standbyCallMs.afterTakeover / 2)).toBe(true);
  });
});
