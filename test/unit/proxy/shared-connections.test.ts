/** A proxy worker at the peer port of one real front-end and engine, with a relay between them. */
import { connect } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { type Clock, nodeClock } from '../../../src/platform/clock.ts';
import { nodeNet } from '../../../src/platform/net.ts';
import { derivePinnedKey } from '../../../src/platform/pinned-key.ts';
import { setPinSuccessors } from '../../../src/platform/pinned-tls.ts';
import type { ProxySettings } from '../../../src/proxy/settings.ts';
import { SharedConnections } from '../../../src/proxy/shared-connections.ts';
import type { ProxyWorkerOptions } from '../../../src/proxy/worker.ts';
import { rootPassword } from '../../support/front-end.ts';
import { TcpProxy } from '../../support/tcp-proxy.ts';
import { rowOf, startTestProxy, tableOf } from '../../support/test-proxy.ts';
import { until } from '../../support/wait.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

const proxyKey = 'the key';
const keys = ['first', 'second'].map(secret => derivePinnedKey(secret, 'site'));
const proxyTokens = { hashes: () => ['first', 'second'], isRequired: () => false };
let server: WholeFrontEnd;

beforeAll(async () => {
  server = await startWholeFrontEnd({ proxyKey, proxyTokens, continuity: true });
  Object.assign(server.report, { intactSince: 1 });
  const direct = await createConnection({ port: server.port, user: 'root@acme', password: rootPassword });
  await direct.query('CREATE TABLE t (v TEXT)');
  await direct.query('CREATE TABLE large (v LONGTEXT)');
  for (let row = 0; row < 30; row++) await direct.query("INSERT INTO large VALUES (REPEAT('x', 1000000))");
  await direct.end();
});
afterAll(() => server.stop());

async function start(
  settings: Partial<ProxySettings> = {},
  isShared = true,
  more: Partial<ProxyWorkerOptions> = {},
) {
  /** The server's ends of the connections, by service. */
  const [shared, single]: TLSSocket[][] = [[], []];
  const services = {
    ...(isShared && {
      'obstandby-sessions': socket => {
        shared.push(socket);
        server.frontEnd.acceptShared(socket);
      },
    }),
    'obstandby-sql': socket => {
      single.push(socket);
      server.frontEnd.accept(socket);
    },
  };
  const options = { connectionsMax: 100, keys, services };
  const listener = await nodeNet.listen({ host: '127.0.0.1', port: 0 }, options, other => other.destroy());
  const relay = await new TcpProxy(listener.address).start();
  const addresses = [`127.0.0.1:${relay.address.port}`];
  const table = tableOf({ cluster: 'a', addresses, tenants: { acme: 'acme' }, pin: keys[0].pin });
  const proxy = await startTestProxy(table, { a: proxyKey }, settings, more);
  onTestFinished(async () => {
    await proxy.stop();
    await until('all connections close', () => [...shared, ...single].every(({ destroyed }) => destroyed));
    await Promise.all([relay.close(), listener.close()]);
    expect([...proxy.logged, ...server.fatal]).toEqual([]);
  });
  const root = (client = {}) => proxy.connect('root@acme', rootPassword, client);
  const crowd = (count: number) => Promise.all(Array.from({ length: count }, () => root()));
  return { ...proxy, shared, single, root, crowd };
}

test('sessions that come together or in turn share one connection, and the probe has its own', async () => {
  const proxy = await start();
  const clients = await proxy.crowd(20);
  const rows = await Promise.all(clients.map((client, n) => rowOf(client, `SELECT ${n}`)));
  expect(rows).toEqual(clients.map((_, n) => [n]));
  await Promise.all(clients.map(client => client.end()));
  await until('the sessions end', () => server.frontEnd.sessions().length === 0);
  await expect(proxy.connect('root@acme', 'wrong')).rejects.toMatchObject({ errno: 1045 });
  await proxy.root();
  expect([proxy.shared.length, proxy.single.length]).toEqual([1, 1]);
});

// Until 0.10: a server of 0.8.0 has no shared connections.
test('a server without the service gets a connection for each session', async () => {
  const proxy = await start({}, false);
  for (const client of await proxy.crowd(5)) expect(await rowOf(client, 'SELECT 1')).toEqual([1]);
  expect(proxy.single).toHaveLength(1 + 5);
});

test('the process list, KILL and the limits count each session', async () => {
  const proxy = await start();
  const [killer, victim] = await proxy.crowd(2);
  const { limits } = server.frontEnd;
  onTestFinished(() => server.frontEnd.changeLimits(limits));
  const listed = server.frontEnd.sessions().map(({ connectionId, host }) => [connectionId, host]);
  expect(new Map(listed)).toEqual(new Map([killer, victim].map(({ threadId }) => [threadId, '127.0.0.1'])));
  server.frontEnd.changeLimits({ tenantConnectionsMax: 2 });
  await expect(proxy.root()).rejects.toMatchObject({ errno: 1226 });
  await killer.query(`KILL ${victim.threadId}`);
  await expect(victim.query('SELECT 1')).rejects.toThrow();
  expect(await rowOf(killer, 'SELECT 1')).toEqual([1]);
  await proxy.root();
  expect(proxy.shared).toHaveLength(1);
});

test("a login at a full server learns the server's reason", async () => {
  const proxy = await start({ holdMs: 1_500 });
  const { limits } = server.frontEnd;
  onTestFinished(() => server.frontEnd.changeLimits(limits));
  await proxy.root();
  server.frontEnd.changeLimits({ connectionsMax: server.frontEnd.connectionCount });
  await expect(proxy.root()).rejects.toThrow(/too many connections/i);
  expect(proxy.shared).toHaveLength(1);
});

test('a client that does not read its result stalls no other, and later gets all of it', async () => {
  const proxy = await start();
  const stream = connect(proxy.port, '127.0.0.1');
  const [slow, other] = [await proxy.root({ stream }), await proxy.root()];
  stream.pause();
  const result = slow.query('SELECT v FROM large');
  await until('the result fills the buffers', () => proxy.shared[0].bytesWritten > 8_000_000);
  for (let n = 0; n < 50; n++) expect(await rowOf(other, `SELECT ${n}`)).toEqual([n]);
  expect(proxy.shared[0].bytesWritten).toBeLessThan(30_000_000);
  stream.resume();
  const [rows] = await result;
  expect(rows.map(({ v }) => v.length)).toEqual(Array(30).fill(1_000_000));
});

test('a lost connection doubles no write, and its transaction goes on', async () => {
  const proxy = await start();
  const clients = await proxy.crowd(5);
  const [socket] = proxy.shared;
  socket.write = () => socket.destroy();
  await Promise.all(clients.map((client, n) => client.query(`INSERT INTO t VALUES ('${n}')`)));
  expect(proxy.worker.stats().unknownOutcomes).toBe(0);
  const [client] = clients;
  await client.query('BEGIN');
  await client.query("INSERT INTO t VALUES ('replayed')");
  proxy.shared[1].destroy();
  await client.query('COMMIT');
  expect(await rowOf(client, 'SELECT COUNT(*), COUNT(DISTINCT v) FROM t')).toEqual([6, 6]);
  expect(proxy.shared).toHaveLength(3);
});

test('a login leaves a connection that has fallen silent, whose sessions keep it', async () => {
  const proxy = await start({ probeTimeoutMs: 1_000 });
  const early = await proxy.root();
  const [socket] = proxy.shared;
  socket.pause();
  expect(await rowOf(await proxy.root(), 'SELECT 1')).toEqual([1]);
  socket.resume();
  expect(await rowOf(early, 'SELECT 1')).toEqual([1]);
  expect(socket.destroyed).toBe(false);
  await early.end();
  await until('the retired connection closes', () => socket.destroyed);
});

test("the end of the probe's connection retires the sessions' connection", async () => {
  const proxy = await start();
  await (await proxy.root()).end();
  proxy.single[0].destroy();
  await until('the idle connection closes', () => proxy.shared[0].destroyed);
  await proxy.root();
  expect(proxy.shared).toHaveLength(2);
});

test('a revoked token ends its connection, even an idle one that the proxy would keep', async () => {
  const holding = (hash: string) => start({}, true, { tokenHashes: new Map([['a', hash]]) });
  const [revoked, other] = [await holding('first'), await holding('second')];
  await (await revoked.root()).end();
  const client = await other.root();
  await until('only one session is left', () => server.frontEnd.sessions().length === 1);
  const spies = [
    vi.spyOn(SharedConnections.prototype, 'retire').mockReturnValue(),
    vi.spyOn(proxyTokens, 'hashes').mockReturnValue(['second']),
  ];
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore();
  });
  await until("the probe's connection closes", () => revoked.single[0].destroyed);
  expect([revoked.shared[0].destroyed, other.shared[0].destroyed]).toEqual([true, false]);
  expect(await rowOf(client, 'SELECT 1')).toEqual([1]);
});

test('a login that was greeted leaves no timer, which would keep its session in memory', async () => {
  const probeTimeoutMs = 600_000;
  const pending = new Set<unknown>();
  const after: Clock['after'] = (delayMs, callback) => {
    const timer = nodeClock.after(delayMs, callback);
    if (delayMs !== probeTimeoutMs) return timer;
    pending.add(timer);
    return { cancel: () => void (pending.delete(timer) && timer.cancel()) };
  };
  const proxy = await start({ probeTimeoutMs }, true, { clock: { ...nodeClock, after } });
  await proxy.crowd(10);
  // The connection has one, and a running probe another.
  expect(pending.size).toBeLessThanOrEqual(2);
});

test('after a key rotation, new sessions use a connection with the new key', async () => {
  const proxy = await start();
  await proxy.root();
  setPinSuccessors({ [keys[0].pin]: keys[1].pin });
  onTestFinished(() => setPinSuccessors({}));
  await proxy.crowd(2);
  expect(proxy.shared.map(({ servername }) => servername)).toEqual(keys.map(({ pin }) => `${pin}.invalid`));
});
