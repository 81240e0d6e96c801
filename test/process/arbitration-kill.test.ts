/**
 * Two replicas and an arbiter, and four of them, as real processes: whatever half is killed, what is left
 * goes on after a degrade, who comes back counts again, and nothing that was acknowledged is missing. The
 * arbiter's own death costs nothing while both replicas live.
 */
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import type { ArbitratedCluster } from '../../src/lab/arbitrated-cluster.ts';
import { LocalArbiter } from '../../src/lab/local-arbiter.ts';
import {
  expectNothingLost,
  othersThan,
  queryAt,
  type TestCluster,
  withCluster,
} from '../support/test-cluster.ts';
import { tenant } from '../support/two-sites.ts';
import { deadlineMs, until } from '../support/wait.ts';

const arbitratedOf = ({ arbitrated }: TestCluster): ArbitratedCluster =>
  must(arbitrated, 'an arbitrated cluster');

/** Degrades and upgrades of the tenant so far, in order. */
async function history(found: TestCluster): Promise<string[]> {
  const events = await arbitratedOf(found).events();
  return events.filter(({ tenantId }) => tenantId !== 1).map(({ event }) => event);
}

/** Resolves when so many members are left, and as many are degraded. */
const halved = (found: TestCluster, count: number): Promise<unknown> =>
  until(
    `${count} of ${2 * count} are degraded`,
    () => arbitratedOf(found).leading(tenant),
    leader => leader?.degraded.length === count && leader.members.length === count,
  );

test('2F1A: the follower is killed and comes back, then the leader; what is left goes on each time', async () => {
  await withCluster({ shape: '2F1A' }, async found => {
    const { cluster, ledger } = found;
    const made = arbitratedOf(found);
    for (const what of ['follower', 'leader'] as const) {
      const leader = await cluster.leaderOf(tenant);
      const victim = what === 'leader' ? leader : must(othersThan(cluster, leader)[0], 'a follower');
      const killedAtMs = performance.now();
      await victim.kill();
      await ledger.nextAcknowledgement(deadlineMs);
      const gapMs = ledger.gapSince(killedAtMs)?.gapMs ?? Number.NaN;
      console.log(`${what} killed: ${Math.round(gapMs)} ms without an acknowledged commit`);
      await halved(found, 1);
      const wanted = ledger.acknowledged.size + 100;
      while (ledger.acknowledged.size < wanted) await ledger.nextAcknowledgement(deadlineMs);
      await victim.start();
      console.log(`  upgraded after ${Math.round(await made.upgraded(tenant))} ms`);
    }
    await until(
      'the root service has heard of every change',
      () => history(found),
      events => events.join() === 'DEGRADE,UPGRADE,DEGRADE,UPGRADE',
    );
    await expectNothingLost(found);
  });
});

test('2F1A: a follower that hangs is degraded as one that is dead, and is told so when it goes on', async () => {
  await withCluster({ shape: '2F1A' }, async found => {
    const { cluster, ledger } = found;
    const follower = must(othersThan(cluster, await cluster.leaderOf(tenant))[0], 'a follower');
    follower.pause();
    await halved(found, 1);
    await ledger.nextAcknowledgement(deadlineMs);
    follower.resume();
    await arbitratedOf(found).upgraded(tenant);
    await expectNothingLost(found);
  });
});

test('2F1A: the replicas lose each other and not the arbiter: one of them goes on, and the other comes back', async () => {
  await withCluster({ shape: '2F1A' }, async found => {
    const { cluster, ledger, relays } = found;
    const [one, other] = cluster.servers;
    relays.block(must(one, 'a server').name, must(other, 'a server').name);
    relays.block(must(other, 'a server').name, must(one, 'a server').name);
    await halved(found, 1);
    const wanted = ledger.acknowledged.size + 100;
    while (ledger.acknowledged.size < wanted) await ledger.nextAcknowledgement(deadlineMs);
    relays.heal();
    await arbitratedOf(found).upgraded(tenant);
    await expectNothingLost(found);
  });
});

test('2F1A: a server that is stopped for maintenance is degraded, and counts again when it is started', async () => {
  await withCluster({ shape: '2F1A' }, async found => {
    const { cluster, ledger } = found;
    const server = await cluster.leaderOf(tenant);
    await cluster.call('cluster-stop-server', { server: cluster.addressOf(server) });
    await halved(found, 1);
    await server.stop();
    const wanted = ledger.acknowledged.size + 100;
    while (ledger.acknowledged.size < wanted) await ledger.nextAcknowledgement(deadlineMs);
    await server.start();
    await cluster.call('cluster-start-server', { server: cluster.addressOf(server) });
    await arbitratedOf(found).upgraded(tenant);
    await expectNothingLost(found);
  });
});

test('2F1A: a server does not come back from its maintenance: the long timeout can be taken back without it', async () => {
  await withCluster({ shape: '2F1A' }, async found => {
    const { cluster, ledger } = found;
    const set = (value: string): Promise<unknown> =>
      cluster.call('cluster-set', { parameter: 'arbitration_timeout', value });
    await set('30d');
    const kept = cluster.servers.map(({ dataDirectory }) => join(dataDirectory, 'cluster.json'));
    await until(
      'every server was told',
      () => Promise.resolve(kept.map(file => readFileSync(file, 'utf8'))),
      texts => texts.every(text => text.includes('"timeoutMs":2592000000')),
    );
    // The worst one to lose: the other has to lead the root service before anything can be asked of it.
    const victim = await cluster.leaderOf('sys');
    await victim.kill();
    await until(
      'the root service takes the default again',
      () => set('5s').then(() => true),
      isSet => isSet,
    );
    await halved(found, 1);
    const events = await until(
      'the root service has heard of both',
      () => arbitratedOf(found).events(),
      ({ length }) => length === 2,
    );
    // The tenant waited as it was told, and the root service did not.
    expect(events.map(({ tenantId, event }) => [tenantId === 1, event])).toEqual([
      [true, 'DEGRADE'],
      [false, 'DEGRADE'],
    ]);
    const wanted = ledger.acknowledged.size + 100;
    while (ledger.acknowledged.size < wanted) await ledger.nextAcknowledgement(deadlineMs);
    await victim.start();
    await arbitratedOf(found).upgraded(tenant);
    await expectNothingLost(found);
  });
});

test('2F1A: the arbiter may die and come back with its promises; without it the cluster goes on', async () => {
  await withCluster({ shape: '2F1A' }, async found => {
    const { cluster, ledger } = found;
    const { arbiter } = arbitratedOf(found);
    const { nodeId } = arbiter;
    await arbiter.kill();
    const wanted = ledger.acknowledged.size + 200;
    while (ledger.acknowledged.size < wanted) await ledger.nextAcknowledgement(deadlineMs);
    expect((await arbitratedOf(found).leading(tenant))?.degraded).toEqual([]);
    expect(await history(found)).toEqual([]);
    await arbiter.start();
    expect(arbiter.nodeId).toBe(nodeId);
    // Killed at once with a replica, it votes as it had promised before.
    const follower = must(othersThan(cluster, await cluster.leaderOf(tenant))[0], 'a follower');
    await Promise.all([arbiter.kill(), follower.kill()]);
    await arbiter.start();
    await ledger.nextAcknowledgement(deadlineMs);
    await follower.start();
    await arbitratedOf(found).upgraded(tenant);
    await expectNothingLost(found);
  });
});

test('2F1A: an arbiter that lost its directory counts for nothing until it is put in its own place', async () => {
  await withCluster({ shape: '2F1A' }, async found => {
    const { cluster } = found;
    const made = arbitratedOf(found);
    const before = made.arbiter.nodeId;
    await made.arbiter.kill();
    made.arbiter.wipe();
    await made.arbiter.start();
    expect(made.arbiter.nodeId).not.toBe(before);
    await until(
      'the root service sees that it is another one',
      () => cluster.call('cluster-arbiter-status', {}),
      ({ problem }) => problem?.includes('not the one that was added') === true,
    );
    const { address } = made.arbiter;
    await cluster.call('cluster-arbiter-replace', { old: address, server: address });
    expect((await made.leading(tenant))?.arbiter).toBe(made.arbiter.nodeId);
    await (await cluster.leaderOf(tenant)).kill();
    await found.ledger.nextAcknowledgement(deadlineMs);
    await cluster.start();
    await made.upgraded(tenant);
    await expectNothingLost(found);
  });
});

test('2F1A: the arbiter is replaced while a replica is degraded: the old one votes until that is back', async () => {
  await withCluster({ shape: '2F1A' }, async found => {
    const { cluster, ledger } = found;
    const made = arbitratedOf(found);
    const old = made.arbiter;
    const secretFile = must(cluster.secretFile, 'the secret of the cluster');
    const next = new LocalArbiter('rome-next', dirname(old.directory), [{ name: 'rome', secretFile }]);
    const replace = (): Promise<{ left: string | null }> =>
      cluster.call('cluster-arbiter-replace', { old: old.address, server: next.address });
    try {
      await next.start();
      const leader = await cluster.leaderOf(tenant);
      const follower = must(othersThan(cluster, leader)[0], 'a follower');
      await follower.kill();
      await halved(found, 1);
      const interrupted = replace().catch(() => null);
      await until(
        'the server that is left was told of the new one',
        () => Promise.resolve(readFileSync(join(leader.dataDirectory, 'cluster.json'), 'utf8')),
        text => text.includes(next.nodeId),
      );
      // It leads again only with the vote of the old one, which it finds by what it kept.
      await leader.kill();
      await interrupted;
      await leader.start();
      const wanted = ledger.acknowledged.size + 100;
      while (ledger.acknowledged.size < wanted) await ledger.nextAcknowledgement(deadlineMs);
      expect(await made.leading(tenant)).toMatchObject({ arbiter: old.nodeId, members: [expect.anything()] });
      await follower.start();
      await made.upgraded(tenant);
      expect(await replace()).toMatchObject({ left: null });
      for (const name of [tenant, 'sys']) expect((await made.leading(name))?.arbiter).toBe(next.nodeId);
      expect(await old.status()).toMatchObject({ clusters: [{ clusterId: null }] });
      // Nothing needs the old one any more.
      await old.kill();
      await (await cluster.leaderOf(tenant)).kill();
      await ledger.nextAcknowledgement(deadlineMs);
      await cluster.start();
      await made.upgraded(tenant);
      await expectNothingLost(found);
    } finally {
      await next.kill();
    }
  });
});

test('4F1A: one of four dies and nothing is degraded; a data centre of two dies and the other goes on', async () => {
  await withCluster({ shape: '4F1A' }, async found => {
    const { cluster, ledger } = found;
    const made = arbitratedOf(found);
    const leader = await cluster.leaderOf(tenant);
    const lone = must(othersThan(cluster, leader)[0], 'a follower');
    await lone.kill();
    const wanted = ledger.acknowledged.size + 200;
    while (ledger.acknowledged.size < wanted) await ledger.nextAcknowledgement(deadlineMs);
    expect((await made.leading(tenant))?.degraded).toEqual([]);
    await lone.start();
    await made.upgraded(tenant);
    const site = made.siteOf(await cluster.leaderOf(tenant));
    const killedAtMs = performance.now();
    await Promise.all(site.map(server => server.kill()));
    await ledger.nextAcknowledgement(deadlineMs);
    const gapMs = ledger.gapSince(killedAtMs)?.gapMs ?? Number.NaN;
    console.log(`two of four killed: ${Math.round(gapMs)} ms without an acknowledged commit`);
    // With the first of them three are left, of which two are a majority: the second goes behind it.
    await halved(found, 2);
    await cluster.start();
    await made.upgraded(tenant);
    await expectNothingLost(found);
  });
});

test('2F1A: statements show it, and turn it on and off', async () => {
  await withCluster({ shape: '2F1A' }, async found => {
    const { cluster } = found;
    const { arbiter } = arbitratedOf(found);
    const status = async (): Promise<unknown> => {
      const [row] = await queryAt(
        await cluster.leaderOf(tenant),
        'SELECT ARBITRATION_SERVICE_STATUS AS state FROM oceanbase.DBA_OB_TENANTS',
      );
      return row?.['state'];
    };
    expect(await status()).toBe('ENABLED');
    const members = 'SELECT DISTINCT ARBITRATION_MEMBER AS arbiter FROM oceanbase.GV$OB_LOG_STAT';
    expect(await queryAt(await cluster.leaderOf(tenant), members)).toEqual([{ arbiter: arbiter.address }]);
    await cluster.call('tenant-alter', { name: tenant, arbitration: false });
    await until('every server was told', status, state => state === 'DISABLED');
    expect(await queryAt(await cluster.leaderOf(tenant), members)).toEqual([{ arbiter: '' }]);
    await cluster.call('tenant-alter', { name: tenant, arbitration: true });
    await until('every server was told', status, state => state === 'ENABLED');
    await expectNothingLost(found);
  });
});
