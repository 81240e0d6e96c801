/** A cluster grows from three servers to six while clients write through the proxy. */
import { setTimeout as sleep } from 'node:timers/promises';
import { createConnection } from 'mysql2/promise';
import { afterEach, expect, test } from 'vitest';
import { freePort } from '../../src/lab/free-port.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalProxy } from '../../src/lab/local-proxy.ts';
import { obstandby } from '../support/command.ts';
import { atEnd, endAll, newSite, password, temporaryDirectory, upTo } from '../support/lone-site.ts';
import { deadlineMs } from '../support/wait.ts';

afterEach(endAll);

/**
 * Writes without retries until the returned function is called, which checks that every row is there once.
 */
async function startWriter(port: number, tenant: string): Promise<() => Promise<void>> {
  const client = await createConnection({ host: '127.0.0.1', port, user: `root@${tenant}`, password });
  atEnd(() => client.destroy());
  await client.query('CREATE TABLE written (n INT)');
  const stop = new AbortController();
  let count = 0;
  const write = async (): Promise<void> => {
    for (; !stop.signal.aborted; await sleep(100)) {
      await client.execute('INSERT INTO written VALUES (?)', [++count]);
      for (const sql of ['BEGIN', `INSERT INTO written VALUES (${++count})`, 'COMMIT'])
        await client.query(sql);
    }
  };
  const failure = write().catch((error: unknown) => error);
  return async () => {
    stop.abort();
    expect(await failure).toBeUndefined();
    expect((await client.query('SELECT n FROM written ORDER BY n'))[0]).toEqual(
      upTo(count).map(n => ({ n })),
    );
  };
}

test('a balance gives new servers their share, and no client notices', async () => {
  const directory = temporaryDirectory();
  const cluster = await LocalCluster.make('rome', directory);
  const proxy = new LocalProxy(directory, { workers: 1 });
  atEnd(() => cluster.kill());
  atEnd(() => proxy.kill());
  await cluster.start();
  const tenants = upTo(12).map(n => `shop${n}`);
  await Promise.all(tenants.map(name => cluster.call('tenant-create', { name, rootPassword: password })));
  await proxy.start([cluster]);
  const writers = await Promise.all(tenants.slice(0, 6).map(name => startWriter(proxy.sqlPort, name)));
  for (const n of upTo(3)) {
    const port = await freePort();
    const server = `127.0.0.1:${port}`;
    const member = { port, secretFile: cluster.secretFile, advertise: server };
    const site = newSite(
      { name: `new-${n}`, settings: { clusterName: 'rome', zone: `zone${n}`, cluster: member } },
      directory,
    );
    await site.start();
    await cluster.call('cluster-add-server', { server });
    await site.serving();
  }
  const plan = () => cluster.call('cluster-balance', { planOnly: true });
  const even = upTo(6).map(() => ({ after: { replicas: 6, leaders: 2, busyLeaders: 1 } }));
  await expect.poll(plan, { timeout: deadlineMs }).toMatchObject({ servers: even });
  expect((await plan()).servers.map(({ before }) => before.replicas)).toEqual([12, 12, 12, 0, 0, 0]);

  const [first] = cluster.servers;
  expect(await obstandby(first, 'cluster', 'balance')).toMatchObject({
    exitCode: 0,
    body: { servers: even },
  });
  const { replicas } = await cluster.call('cluster-status', {});
  const hosted = Map.groupBy(
    replicas.filter(({ tenantId }) => tenantId !== 1),
    ({ nodeId }) => nodeId,
  );
  expect([...hosted.values()].map(({ length }) => length)).toEqual([6, 6, 6, 6, 6, 6]);

  const server = cluster.addressOf(first);
  await cluster.call('cluster-stop-server', { server });
  await expect(plan()).rejects.toMatchObject({ code: 'OBS_BALANCE_STOPPED' });
  await cluster.call('cluster-start-server', { server });
  expect((await plan()).moves).not.toEqual([]);
  await obstandby(first, 'cluster', 'balance', '--schedule', '1s');
  await expect.poll(plan, { timeout: deadlineMs }).toMatchObject({ moves: [], schedule: { when: '1s' } });
  for (const finish of writers) await finish();
});
