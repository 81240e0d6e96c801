/**
 * Servers of a cluster killed and stopped at random moments under load. Another replica leads, what was
 * acknowledged is there, no read is of the past, and in the end all replicas hold the same database, page by
 * page.
 */
import { expect, test } from 'vitest';
import { attention } from '../../src/api/status/tenant-attention.ts';
import { must } from '../../src/base/assert.ts';
import { forEach } from '../../src/lab/bench/fleet-sites.ts';
import { eagerReplicasMax } from '../../src/replica/limits.ts';
import { connect } from '../support/lone-site.ts';
import {
  anotherLeader,
  expectNothingLost,
  othersThan,
  queryAt,
  withCluster,
} from '../support/test-cluster.ts';
import { password, tenant } from '../support/two-sites.ts';
import { deadlineMs, until } from '../support/wait.ts';
import { seededFaults } from '../support/fault-seed.ts';

const kills = Number(process.env['OBSTANDBY_TEST_CLUSTER_KILLS'] ?? 4);

test('servers killed whatever they are, each at a random moment, lose nothing', async () => {
  await withCluster({}, async found => {
    const { cluster, ledger } = found;
    const faults = seededFaults();
    for (let kill = 0; kill < kills; kill += 1) {
      const victim = must(cluster.servers[kill % cluster.servers.length], 'a server');
      const wanted = ledger.acknowledged.size + faults.between(0, 500);
      while (ledger.acknowledged.size < wanted) await ledger.nextAcknowledgement(deadlineMs);
      await victim.kill();
      await ledger.nextAcknowledgement(deadlineMs);
      await victim.start();
    }
    await expectNothingLost(found);
  });
});

test('without a majority nothing is acknowledged, and clients are told; with it again the cluster goes on', async () => {
  await withCluster({}, async found => {
    const { cluster, ledger } = found;
    const last = await cluster.leaderOf(tenant);
    const killed = othersThan(cluster, last);
    await Promise.all(killed.map(server => server.kill()));
    const refusal = await until(
      'the last server refuses',
      () =>
        queryAt(last, 'INSERT INTO client_ledger VALUES (0, 0, "alone")').then(
          () => null,
          error => error,
        ),
      (error: { errno?: number } | null) => error?.errno === 4038,
    );
    expect(refusal).toMatchObject({ errno: 4038 });
    const before = ledger.acknowledged.size;
    // It goes on refusing, reads too: what it has may be old.
    await expect(queryAt(last, 'SELECT count(*) FROM client_ledger')).rejects.toMatchObject({ errno: 4038 });
    expect(ledger.acknowledged.size).toBe(before);
    await must(killed[0], 'a server').start();
    await ledger.nextAcknowledgement(deadlineMs);
    await must(killed[1], 'a server').start();
    await queryAt(await cluster.leaderOf(tenant), 'DELETE FROM client_ledger WHERE n = 0');
    await expectNothingLost(found);
  });
});

test('a whole cluster killed at once comes back with everything', async () => {
  await withCluster({}, async found => {
    const { cluster, ledger } = found;
    await ledger.nextAcknowledgement(deadlineMs);
    await cluster.kill();
    await cluster.start();
    await ledger.nextAcknowledgement(deadlineMs);
    await expectNothingLost(found);
  });
});

test('a leader that was stopped is replaced, and says nothing of the past when it goes on; a follower catches up', async () => {
  await withCluster({}, async found => {
    const { cluster, ledger } = found;
    for (let round = 0; round < 2; round += 1) {
      const leader = await cluster.leaderOf(tenant);
      leader.pause();
      await anotherLeader(cluster, leader);
      await ledger.nextAcknowledgement(deadlineMs);
      leader.resume();
      await ledger.nextAcknowledgement(deadlineMs);
    }
    // A follower is missed by nobody, and catches up.
    const [follower] = othersThan(cluster, await cluster.leaderOf(tenant));
    follower?.pause();
    const wanted = ledger.acknowledged.size + 500;
    while (ledger.acknowledged.size < wanted) await ledger.nextAcknowledgement(deadlineMs);
    follower?.resume();
    await expectNothingLost(found);
  });
});

test('a cluster with many tenants listens before it opens them, and opens each for its first request', async () => {
  await withCluster({}, async found => {
    const { cluster, ledger } = found;
    const names = Array.from({ length: eagerReplicasMax }, (_, n) => `idle${n}`);
    await forEach(names, 8, async name => {
      await cluster.call('tenant-create', { name, rootPassword: password });
    });
    await cluster.kill();
    await cluster.start();
    // This was written least recently, and so is among the last that the background opens.
    await connect(must(cluster.servers[0], 'a server'), 'idle0', { password });
    await ledger.nextAcknowledgement(deadlineMs);
    expect(await cluster.call('tenant-list', {})).toHaveLength(names.length + 1);
    await until(
      'every tenant accepts writes',
      () => cluster.call('tenant-list', {}),
      tenants => tenants.every(info => attention(info) === ''),
    );
    await expectNothingLost(found);
  });
});
