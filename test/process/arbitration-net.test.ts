/**
 * The network of two replicas and an arbiter: connections that are TLS, and a leader that is to let go where
 * the root service is not.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { isObError } from '../../src/base/errors.ts';
import { ArbitratedCluster } from '../../src/lab/arbitrated-cluster.ts';
import { makeCertificate } from '../support/certificate.ts';
import { atEnd, endAll, temporaryDirectory } from '../support/lone-site.ts';
import { expectNothingLost, queryAt, withCluster } from '../support/test-cluster.ts';
import { password, tenant } from '../support/two-sites.ts';
import { deadlineMs, until } from '../support/wait.ts';

afterEach(endAll);

test('servers and their arbiter speak TLS with each other; without it nobody reaches the arbiter', async () => {
  const directory = temporaryDirectory();
  const { certificate, key } = makeCertificate();
  const put = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text, { mode: 0o600 });
    return join(directory, name);
  };
  const tls = {
    tlsCertFile: put('certificate.pem', certificate),
    tlsKeyFile: put('key.pem', key),
    tlsCaFile: put('authorities.pem', certificate),
  };
  const made = await ArbitratedCluster.make('rome', directory, '2F1A', {
    settings: { cluster: tls },
    arbiterListen: tls,
  });
  atEnd(() => made.kill());
  await made.start();
  await made.createTenant(tenant, password);
  const leader = await made.cluster.leaderOf(tenant);
  await queryAt(leader, 'CREATE TABLE t (id INTEGER PRIMARY KEY)', 'INSERT INTO t VALUES (1)');
  const other = must(
    made.cluster.servers.find(server => server !== leader),
    'another server',
  );
  await leader.kill();
  await until(
    'the other goes on, with the vote of the arbiter',
    () => queryAt(other, 'INSERT INTO t VALUES (2)').catch((error: unknown) => error),
    done => !(done instanceof Error),
  );
  await leader.start();
  await made.upgraded(tenant);

  const plain = await ArbitratedCluster.make('oslo', directory, '2F1A', { arbiterListen: tls });
  atEnd(() => plain.kill());
  const refused = await plain.start().catch((error: unknown) => error);
  expect(isObError(refused) && refused.code).toBe('OBS_ARBITRATION_UNREACHABLE');
});

test('under CLUSTER_POLICY the side that has the root service goes on, whoever led before', async () => {
  await withCluster({ shape: '2F1A' }, async found => {
    const { cluster, ledger, relays, arbitrated } = found;
    const made = must(arbitrated, 'an arbitrated cluster');
    const root = await cluster.leaderOf('sys');
    const island = must(
      cluster.servers.find(server => server !== root),
      'another server',
    );
    await cluster.call('tenant-transfer-leader', { name: tenant, server: cluster.addressOf(island) });
    await cluster.call('cluster-set', {
      parameter: 'arbitration_degradation_policy',
      value: 'CLUSTER_POLICY',
    });
    // A server learns of a parameter with its next heartbeat, so a cut before that leaves it the old value.
    await until('both servers have the policy', async () =>
      readFileSync(join(island.dataDirectory, 'cluster.json'), 'utf8').includes('CLUSTER_POLICY'),
    );
    expect(await cluster.leaderOf(tenant)).toBe(island);
    const [one, other] = cluster.servers.map(server => server.name) as [string, string];
    relays.block(one, other);
    relays.block(other, one);
    const leading = async (of: string): Promise<string | undefined> => {
      const leader = await made.leading(of).catch(() => undefined);
      return leader?.degraded.length === 1 ? leader.nodeId : undefined;
    };
    await until(
      'the tenant and the root service go on at one of the servers',
      async () => [await leading(tenant), await leading('sys')],
      ([ofTenant, ofRoot]) => ofTenant !== undefined && ofTenant === ofRoot,
    );
    const wanted = ledger.acknowledged.size + 100;
    while (ledger.acknowledged.size < wanted) await ledger.nextAcknowledgement(deadlineMs);
    relays.heal();
    await made.upgraded(tenant);
    await expectNothingLost(found);
  });
});
