/** A proxy worker in front of one real front-end and engine, with a relay between them that can fail. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { PacketChannel } from '../../../src/mysql/packet-channel.ts';
import { PacketWriter } from '../../../src/mysql/packet-writer.ts';
import { noReplica, proxyCommand } from '../../../src/mysql/proxy-frames.ts';
import { tenantProxyKey } from '../../../src/mysql/proxy-login.ts';
import { command, type } from '../../../src/mysql/wire-constants.ts';
import type { ProxySettings } from '../../../src/proxy/settings.ts';
import type { ProxyWorkerOptions } from '../../../src/proxy/worker.ts';
import { makeCertificate } from '../../support/certificate.ts';
import { rootPassword } from '../../support/front-end.ts';
import { socketFrom } from '../../support/other-machine.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { errorNumber, isOk, WireClient } from '../../support/mysql-wire.ts';
import { TcpProxy } from '../../support/tcp-proxy.ts';
import { rowOf, startTestProxy, tableOf } from '../../support/test-proxy.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';
import { until } from '../../support/wait.ts';
import { passedSocket } from '../../support/passed-socket.ts';

const proxyKey = 'the key';
const certificate = makeCertificate();
let server: WholeFrontEnd;
const closers: (() => unknown)[] = [];

beforeAll(async () => {
  server = await startWholeFrontEnd({ proxyKey, tls: certificate });
  const direct = await createConnection({
    port: server.port,
    host: '127.0.0.1',
    user: 'root@acme',
    password: rootPassword,
  });
  await direct.query('CREATE TABLE t (v TEXT)');
  await direct.end();
});
afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
  expect(server.fatal).toEqual([]);
});
afterAll(() => server.stop());

async function start(
  settings: Partial<ProxySettings> = {},
  options: Partial<ProxyWorkerOptions> = {},
  port = server.port,
) {
  const relay = await new TcpProxy({ host: '127.0.0.1', port }).start();
  const table = tableOf({
    cluster: 'a',
    addresses: [`127.0.0.1:${relay.address.port}`],
    tenants: { acme: 'acme' },
  });
  const proxy = await startTestProxy(table, { a: proxyKey }, settings, options);
  closers.push(async () => {
    await proxy.stop();
    await relay.close();
    expect(proxy.logged).toEqual([]);
  });
  const root = (more = {}) => proxy.connect('root@acme', rootPassword, more);
  const wire = async (): Promise<WireClient> => {
    const client = new WireClient(proxy.port);
    expect(isOk(await client.login('root@acme', rootPassword))).toBe(true);
    return client;
  };
  /**
   * Cuts all connections to the server when it responds to a command with this text; the response is lost.
   */
  const loseResponseTo = (text: string): void => {
    let isSent = false;
    relay.alter = (bytes, direction) => {
      if (direction === 'to server') isSent ||= bytes.includes(text);
      if (direction === 'to server' || !isSent || bytes.includes('"identity"')) return bytes;
      relay.alter = same => same;
      relay.cut();
      return Buffer.alloc(0);
    };
  };
  const cut = async (): Promise<void> => {
    const { accepted } = relay;
    relay.cut();
    await expect.poll(() => relay.accepted).toBeGreaterThan(accepted);
  };
  return { ...proxy, relay, root, wire, loseResponseTo, cut };
}

test('a write whose response is lost gets 4012 and ran once; a read is repeated; the connection stays usable', async () => {
  const proxy = await start();
  const client = await proxy.root();
  proxy.loseResponseTo('unknown');
  await expect(client.query("INSERT INTO t VALUES ('unknown')")).rejects.toMatchObject({ errno: 4012 });
  await client.ping();
  proxy.loseResponseTo('COUNT');
  expect(await rowOf(client, "SELECT COUNT(*) FROM t WHERE v = 'unknown'")).toEqual([1]);
  expect(proxy.worker.stats()).toMatchObject({ unknownOutcomes: 1, retries: 1 });
});

test('a write behind an empty comment line is not taken for the SELECT in it', async () => {
  const proxy = await start();
  const client = await proxy.root();
  proxy.loseResponseTo('commented');
  await expect(client.query("--\nINSERT INTO t\nSELECT 'commented'")).rejects.toMatchObject({ errno: 4012 });
  expect(await rowOf(client, "SELECT COUNT(*) FROM t WHERE v = 'commented'")).toEqual([1]);
});

test('a semicolon in a literal makes no outcome unknown, unless the client may send several statements', async () => {
  const proxy = await start();
  const client = await proxy.root();
  await client.query('BEGIN');
  proxy.loseResponseTo('one; two');
  await expect(client.query("INSERT INTO t VALUES ('one; two')")).rejects.toMatchObject({ errno: 1213 });
  const several = "SELECT 1; INSERT INTO t VALUES ('several')";
  const multiple = await proxy.root({ multipleStatements: true });
  proxy.loseResponseTo('several');
  await expect(multiple.query(several)).rejects.toMatchObject({ errno: 4012 });
  const switched = new WireClient(proxy.port);
  await switched.login('root@acme', rootPassword);
  switched.command(command.setOption, Buffer.of(0, 0));
  await switched.next();
  proxy.loseResponseTo('several');
  switched.command(command.query, several);
  expect(errorNumber(await switched.next())).toBe(4012);
});

test('the connection closes if the server fails to switch autocommit on', async () => {
  const proxy = await start();
  const client = await proxy.root();
  const { engine } = server.site;
  const openSession = engine.openSession.bind(engine);
  const failing = vi.spyOn(engine, 'openSession').mockImplementation(options =>
    Object.assign(openSession(options), {
      commit: () => Promise.reject(new ObError('OBS_TENANT_OUTCOME_UNKNOWN', { tenant: 'acme' })),
    }),
  );
  await client.reset().finally(() => failing.mockRestore());
  await client.query('SET autocommit = 0');
  await client.query("INSERT INTO t VALUES ('manual')");
  await expect(client.query('SET autocommit = 1')).rejects.toMatchObject({ errno: 4012 });
  await expect(client.ping()).rejects.toMatchObject({ fatal: true });
});

test.each([
  ['BEGIN', { errno: 4038 }],
  ['USE acme', { errno: 4038 }],
  // An error that says "no effect" would be taken for that of the COMMIT before it.
  ['SET autocommit = 1', { code: 'PROTOCOL_CONNECTION_LOST' }],
])('the connection closes if %s finds no leader', async (statement, error) => {
  const proxy = await start({ holdMs: 100 });
  const client = await until(() => proxy.root());
  await client.query('SET autocommit = 0');
  server.report.leads = false;
  closers.push(async () => void (server.report.leads = true));
  await expect.poll(() => client.query('SELECT 1').catch(({ errno }) => errno)).toBe(4038);
  // Without a transaction, this needs no leader.
  await client.query('ROLLBACK');
  await expect(client.query(statement)).rejects.toMatchObject(error);
  await expect(client.ping()).rejects.toMatchObject({ fatal: true });
});

/** Site `a` goes on accepting writes when `failOver` promotes `b`. The route table never learns of it. */
async function startTwoSites() {
  const other = await startWholeFrontEnd({ proxyKey });
  Object.assign(other.report, { primary: false, writable: false });
  const site = (cluster: string, port: number) => ({
    cluster,
    addresses: [`127.0.0.1:${port}`],
    tenants: { acme: 'acme' },
  });
  const table = tableOf(site('a', server.port), site('b', other.port));
  const proxy = await startTestProxy(table, { a: proxyKey, b: proxyKey });
  closers.push(
    () => other.stop(),
    () => proxy.stop(),
  );
  const failOver = async (): Promise<void> => {
    Object.assign(other.report, { primary: true, writable: true, epoch: 2 });
    await expect.poll(() => proxy.worker.stats().twoPrimaries).toEqual(['acme']);
  };
  return { ...proxy, other, failOver };
}

test('an open transaction does not commit on a primary that a failover has replaced', async () => {
  const proxy = await startTwoSites();
  const client = await proxy.connect('root@acme', rootPassword);
  await client.query('BEGIN');
  await client.query("INSERT INTO t VALUES ('replaced')");
  await proxy.failOver();
  await expect(client.query('COMMIT')).rejects.toMatchObject({ errno: 1213 });
  const pinned = await proxy.connect('root@acme#a', rootPassword);
  await pinned.query('BEGIN');
  expect(await rowOf(pinned, "SELECT COUNT(*) FROM t WHERE v = 'replaced'")).toEqual([0]);
  await pinned.query('COMMIT');
});

test('a replaced primary gets no statement while the site that replaced it has no leader', async () => {
  const proxy = await startTwoSites();
  const client = await proxy.connect('root@acme', rootPassword);
  await proxy.failOver();
  const promoted = { ...proxy.other.report };
  Object.assign(proxy.other.report, noReplica(null));
  await expect.poll(() => proxy.worker.stats().twoPrimaries).toEqual([]);
  // Only the replaced primary has the table.
  const result = client.query("INSERT INTO t VALUES ('stale')").catch((error: unknown) => error);
  await expect.poll(() => proxy.worker.stats().held).toBe(1);
  Object.assign(proxy.other.report, promoted);
  expect(await result).toMatchObject({ errno: 1146 });
});

test('a lost transaction gets 1213 at its next statement, and at each ping before, and a lost COMMIT gets 4012', async () => {
  const proxy = await start();
  const client = await proxy.root();
  const begin = () => client.query('BEGIN').then(() => client.query("INSERT INTO t VALUES ('lost')"));
  await begin();
  await proxy.cut();
  await expect(client.ping()).rejects.toMatchObject({ errno: 1213 });
  await expect(client.query('SELECT 1')).rejects.toMatchObject({ errno: 1213 });
  await expect(client.query('COMMIT')).rejects.toMatchObject({ errno: 1213, sqlState: '40001' });
  await begin();
  await proxy.cut();
  await client.query('ROLLBACK');
  await begin();
  proxy.loseResponseTo('COMMIT');
  await expect(client.query('COMMIT')).rejects.toMatchObject({ errno: 4012 });
  expect(await rowOf(client, "SELECT COUNT(*) FROM t WHERE v = 'lost'")).toEqual([1]);
});

test('a statement that has committed and then finds no leader is not reported as without effect', async () => {
  const proxy = await start({ holdMs: 100 });
  const client = await until(() => proxy.root());
  await client.query('BEGIN');
  await client.query("INSERT INTO t VALUES ('chained')");
  const drained = server.site.engine.drainWrites('the test says so', 60_000);
  closers.push(() => drained.then(() => server.site.engine.resumeWrites()));
  await expect(client.query('COMMIT AND CHAIN')).rejects.toMatchObject({ errno: 4012 });
  await expect(client.query("INSERT INTO t VALUES ('chained')")).rejects.toMatchObject({ fatal: true });
});

test('parameter types that were bound once, and long data, reach the next server', async () => {
  const proxy = await start();
  const client = await proxy.wire();
  client.command(command.statementPrepare, 'INSERT INTO t VALUES (?)');
  const id = Buffer.from((await client.next())?.payload.subarray(1, 5) ?? []);
  await client.next();
  const head = Buffer.of(0, 1, 0, 0, 0, 0);
  client.command(command.statementExecute, id, head, Buffer.of(1, type.varString, 0, 5), 'bound');
  expect(isOk(await client.next())).toBe(true);
  client.command(command.statementSendLongData, id, Buffer.of(0, 0), 'bound and ');
  await proxy.cut();
  client.command(command.statementSendLongData, id, Buffer.of(0, 0), 'long');
  client.command(command.statementExecute, id, head, Buffer.of(0));
  expect(isOk(await client.next())).toBe(true);
  expect(await rowOf(await proxy.root(), "SELECT MAX(v) FROM t WHERE v LIKE 'bound%'")).toEqual([
    'bound and long',
  ]);
});

test('COM_RESET_CONNECTION and COM_CHANGE_USER forget the session, also after a move', async () => {
  const proxy = await start();
  const client = await proxy.root();
  for (const forget of [
    () => client.reset(),
    () => client.changeUser({ user: 'root@acme', password: rootPassword }),
  ]) {
    await client.query('SET @n = 1');
    await forget();
    await proxy.cut();
    expect(await rowOf(client, 'SELECT @n')).toEqual([null]);
  }
});

test('KILL finds a session by the id in its greeting, and ends the connection at the proxy', async () => {
  const proxy = await start();
  const [victim, killer] = [await proxy.root(), await proxy.root()];
  await killer.query(`KILL ${victim.threadId}`);
  await expect.poll(() => proxy.worker.stats().sessions).toBe(1);
});

test("the server sees the client's address", async () => {
  const proxy = await start();
  const client = await proxy.root({
    stream: connect({ port: proxy.port, host: '127.0.0.1', localAddress: '127.0.0.2' }),
  });
  expect(await rowOf(client, 'SELECT USER()')).toEqual(['root@127.0.0.2']);
});

test('TLS on both sides hides the statements, and an untrusted server certificate is refused', async () => {
  const clientTls = { ...certificate, required: true };
  const proxy = await start({}, { clientTls, serverTls: { authorities: certificate.certificate } });
  const seen: Buffer[] = [];
  proxy.relay.alter = bytes => {
    seen.push(bytes);
    return bytes;
  };
  expect(await rowOf(await proxy.root({ ssl: { ca: certificate.certificate } }), "SELECT 'hidden'")).toEqual([
    'hidden',
  ]);
  expect(Buffer.concat(seen).includes('hidden')).toBe(false);
  await expectRefusal(/self.signed/, { serverTls: { authorities: makeCertificate().certificate } });
});

test.each(['192.0.2.2', '::ffff:192.0.2.2', '2001:db8::127'])(
  'a proxy that requires TLS refuses plain text from %s, before it looks at the password',
  async address => {
    const proxy = await start({}, { clientTls: { ...certificate, required: true } });
    const from = (more: object) => proxy.root({ stream: socketFrom(address, proxy.port), ...more });
    await expect(from({ password: 'wrong' })).rejects.toMatchObject({ errno: 3159 });
    expect(await rowOf(await from({ ssl: { ca: certificate.certificate } }), 'SELECT 1')).toEqual([1]);
    const local = await proxy.root({ stream: socketFrom('::ffff:127.0.0.1', proxy.port) });
    expect(await rowOf(local, 'SELECT 1')).toEqual([1]);
  },
);

test("a server that requires TLS refuses another machine's plain text that a local proxy relays", async () => {
  const strict = await startWholeFrontEnd({ proxyKey, tls: { ...certificate, required: true } });
  closers.push(() => strict.stop());
  const proxy = await start({}, {}, strict.port);
  await expect(proxy.root({ stream: socketFrom('192.0.2.2', proxy.port) })).rejects.toMatchObject({
    errno: 3159,
  });
  expect(await rowOf(await proxy.root(), 'SELECT 1')).toEqual([1]);
  const secure = await start({}, { serverTls: { authorities: certificate.certificate } }, strict.port);
  const allowed = await secure.root({ stream: socketFrom('192.0.2.2', secure.port) });
  expect(await rowOf(allowed, 'SELECT 1')).toEqual([1]);
});

test('a proxy on another machine names its setting if a server refuses its plain link', async () => {
  const strict = await startWholeFrontEnd({ proxyKey, tls: { ...certificate, required: true } });
  closers.push(() => strict.stop());
  const remote = vi.spyOn(PacketChannel.prototype, 'remoteAddress', 'get').mockReturnValue('192.0.2.2');
  closers.push(() => remote.mockRestore());
  await expectRefusal(/set servers\.tls/, {}, strict.port);
});

/** The login fails with 4038 and the reason why the server cannot be used. */
async function expectRefusal(
  why: RegExp,
  options: Partial<ProxyWorkerOptions>,
  port = server.port,
): Promise<void> {
  const proxy = await start({ holdMs: 100 }, options, port);
  await expect
    .poll(() => proxy.root().catch((error: unknown) => error))
    .toMatchObject({ errno: 4038, message: expect.stringMatching(why) });
}

test("a wrong key, another tenant's key, no key and a server without proxy support are each named", async () => {
  await expectRefusal(/not the key of this site/, { siteKeys: new Map([['a', 'wrong']]) });
  await expectRefusal(/not the key/, { siteKeys: new Map([['a/acme', tenantProxyKey(proxyKey, 'other')]]) });
  await expectRefusal(/no key for site a/, { siteKeys: new Map() });
  const old = await startWholeFrontEnd();
  closers.push(() => old.stop());
  await expectRefusal(/too old/, {}, old.port);
});

test('the key logs in with a valid token, and without one only while none is required', async () => {
  const proxyTokens = { hashes: () => ['other', 'valid'], isRequired: () => false };
  const site = await startWholeFrontEnd({ proxyKey, proxyTokens });
  closers.push(() => site.stop());
  const holding = (hash: string) => ({ tokenHashes: new Map([['a', hash]]) });
  const logIn = async (options: Partial<ProxyWorkerOptions>) =>
    rowOf(await (await start({}, options, site.port)).root(), 'SELECT 1');
  expect(await logIn({})).toEqual([1]);
  await expectRefusal(/token that was revoked/, holding('revoked'), site.port);
  proxyTokens.isRequired = () => true;
  expect(await logIn(holding('valid'))).toEqual([1]);
  await expectRefusal(/presents no token/, {}, site.port);
  const siteKeys = new Map([['a/acme', tenantProxyKey(proxyKey, 'acme')]]);
  await expectRefusal(/presents no token/, { siteKeys }, site.port);
});

test('a revoked proxy loses the sessions that it has open', async () => {
  const proxyTokens = { hashes: () => ['other', 'leaked'], isRequired: () => true };
  const site = await startWholeFrontEnd({ proxyKey, proxyTokens });
  closers.push(() => site.stop());
  const open = async hash => {
    const proxy = await start({ holdMs: 100 }, { tokenHashes: new Map([['a', hash]]) }, site.port);
    return until(() => proxy.root());
  };
  const [revoked, other] = [await open('leaked'), await open('other')];
  const [otherId] = await rowOf(other, 'SELECT CONNECTION_ID()');
  proxyTokens.hashes = () => ['other'];
  await expect.poll(() => revoked.query('SELECT 1').catch(({ errno }) => errno)).toBe(4038);
  expect(await rowOf(other, 'SELECT CONNECTION_ID()')).toEqual([otherId]);
});

test('the key does not replace a password, and an unknown tenant looks like a wrong one', async () => {
  const proxy = await start();
  for (const [user, password] of [
    ['root@acme', 'wrong'],
    ['root@acme', ''],
    ['root@nowhere', 'wrong'],
  ] as const)
    await expect(proxy.connect(user, password)).rejects.toThrow(
      `Access denied for user '${user}'@'127.0.0.1'`,
    );
});

test('a full queue refuses at once, and those in it go on when the server is back', async () => {
  const proxy = await start({ holdMax: 2 });
  const clients = [await proxy.root(), await proxy.root(), await proxy.root()] as const;
  proxy.relay.alter = () => Buffer.from('garbage from the server '.repeat(4));
  await proxy.cut();
  const held = clients.slice(0, 2).map(client => client.query("INSERT INTO t VALUES ('held')"));
  await expect.poll(() => proxy.worker.stats().held).toBe(2);
  await expect(clients[2].query('SELECT 1')).rejects.toThrow(/OBS_PROXY_QUEUE_FULL/);
  expect(proxy.worker.blocklist()).toMatchObject([{ reason: 'dead', tenant: null }]);
  proxy.relay.alter = bytes => bytes;
  await Promise.all(held);
  expect(await rowOf(clients[2], "SELECT COUNT(*) FROM t WHERE v = 'held'")).toEqual([2]);
});

test("oversized and out-of-order packets end the connection with an error; the proxy's own commands are unknown", async () => {
  const proxy = await start();
  const oversized = new WireClient(proxy.port);
  oversized.socket.write(Buffer.of(0xff, 0xff, 0x7f, 1));
  expect(errorNumber((await oversized.rest())[1])).toBe(1153);
  const client = await proxy.wire();
  for (const code of Object.values(proxyCommand)) {
    client.command(code, '[]');
    expect(errorNumber(await client.next())).toBe(1047);
  }
  client.command(command.statementExecute, 'x');
  expect(errorNumber(await client.next())).toBe(1835);
  client.send(Buffer.of(command.ping), 7);
  expect((await client.rest()).map(errorNumber)).toEqual([1156]);
});

test('a truncated command is never sent on, and its transaction is rolled back', async () => {
  const proxy = await start();
  const client = await proxy.wire();
  for (const sql of ['BEGIN', "INSERT INTO t VALUES ('truncated')"]) {
    client.command(command.query, sql);
    expect(isOk(await client.next())).toBe(true);
  }
  client.socket.end(
    new PacketWriter().start(0).begin().u8(command.query).text('COMMIT ').end().take().subarray(0, -1),
  );
  await client.rest();
  const other = await proxy.root();
  await other.query('BEGIN');
  expect(await rowOf(other, "SELECT COUNT(*) FROM t WHERE v = 'truncated'")).toEqual([0]);
});

test('clients that never log in make room for others, and are closed at the login timeout', async () => {
  const clock = new ManualClock();
  const proxy = await start({ connectionsMax: 2 }, { clock });
  const silent: WireClient[] = [];
  for (let count = 0; count < 3; count++) {
    silent.push(new WireClient(proxy.port));
    await silent[count]?.next();
  }
  expect(await silent[0]?.rest()).toEqual([]);
  clock.advance(10_000);
  expect(await silent[2]?.rest()).toEqual([]);
});

/**
 * Asks for 64 MB and reads nothing, until the proxy has taken all that it will. Unlike `TcpProxy`, this relay
 * has backpressure.
 */
async function stallHugeResult() {
  const upstream: Socket[] = [];
  const relay = createServer(socket => {
    const onward = connect(server.port, '127.0.0.1');
    upstream.push(onward);
    pipeline(socket, onward, socket, () => {});
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  const addresses = [`127.0.0.1:${(relay.address() as AddressInfo).port}`];
  const proxy = await startTestProxy(tableOf({ cluster: 'a', addresses, tenants: { acme: 'acme' } }), {
    a: proxyKey,
  });
  closers.push(
    () => relay.close(),
    () => proxy.stop(),
  );
  const client = new WireClient(proxy.port);
  await client.login('root@acme', rootPassword);
  const other = await proxy.connect('root@acme', rootPassword);
  const relayed = (): number => Math.max(...upstream.map(socket => socket.bytesRead));
  // On a busy machine, building the result takes longer than the default timeout.
  client.command(command.query, 'SET ob_query_timeout = 120000000');
  await client.next();
  client.socket.pause();
  client.command(
    command.query,
    `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 64) SELECT REPEAT('x', 1000000) FROM n`,
  );
  await expect.poll(relayed).toBeGreaterThan(4_000_000);
  // Each round trip gives the result a turn to flow.
  for (let count = 0; count < 300; count++) await other.ping();
  return { client, upstream, relayed: relayed() };
}

test('a huge result waits in the server for a slow reader, and arrives whole', async () => {
  const { client, relayed } = await stallHugeResult();
  expect(relayed).toBeLessThan(60_000_000);
  client.socket.resume();
  const sizes: number[] = [];
  for (let count = 0; count < 67; count++) sizes.push((await client.next())?.payload.length ?? 0);
  expect(sizes.filter(size => size > 1_000_000)).toHaveLength(64);
});

test('a server that dies inside a result closes the client, which never sees part of it as the whole', async () => {
  const { client, upstream } = await stallHugeResult();
  for (const socket of upstream) socket.destroy();
  client.socket.resume();
  expect((await client.rest()).at(-1)?.payload.length).toBeGreaterThan(1_000_000);
});

test('a statement of more than one packet passes', async () => {
  const client = await (await start()).root();
  expect(await rowOf(client, `SELECT LENGTH('${'x'.repeat(17_000_000)}')`)).toEqual([17_000_000]);
});

test('SHOW PROXYCONFIG lists the settings', async () => {
  const client = await (await start({ holdMax: 7 })).root();
  const [rows] = await client.query<RowDataPacket[]>('show proxyconfig;');
  expect(rows).toContainEqual({ name: 'holdMax', value: '7' });
});

test("the character set of a client's login reaches the server", async () => {
  const { root } = await start();
  const client = await root({ charset: 'latin1' });
  expect(await rowOf(client, "SELECT UPPER('é'), 'é'")).toEqual(['É', 'é']);
});

test('a streamed result passes, and is never repeated after part of it was sent', async () => {
  const { root } = await start();
  const client = await root();
  await client.query('CREATE TABLE numbers (n INT)');
  await client.query('INSERT INTO numbers VALUES ?', [Array.from({ length: 600 }, (_, n) => [n])]);
  const large = "SELECT n, REPEAT('x', 5000) FROM numbers";
  expect((await client.query(large))[0]).toHaveLength(600);
  // The server stops between two batches.
  const { engine } = server.site;
  const openSession = engine.openSession.bind(engine);
  const opening = vi.spyOn(engine, 'openSession').mockImplementation(options => {
    const session = openSession(options);
    const execute = session.execute.bind(session);
    session.execute = async request => {
      const result = await execute(request);
      if (result.kind !== 'rows' || result.rest === undefined) return result;
      const nextPackets = vi
        .fn()
        .mockImplementationOnce(result.rest.nextPackets)
        .mockRejectedValue(new ObError('OBS_TENANT_TRANSACTION_ENDED', { why: 'a leader change' }));
      return { ...result, rest: { ...result.rest, nextPackets } };
    };
    return session;
  });
  closers.push(() => opening.mockRestore());
  await expect((await root()).query(large)).rejects.toThrow('a leader change');
});

test('a session is handed to another worker after its transaction, with its state and prepared statements', async () => {
  const [old, next] = [await start(), await start()];
  const client = await old.root();
  await client.query("SET @kept = 'yes'");
  const statement = await client.prepare('SELECT @kept AS kept, CONNECTION_ID() AS id, ? AS given');
  await client.query('BEGIN');
  await client.query("INSERT INTO t VALUES ('handed over')");
  const closed = old.worker.close(120_000, (snapshot, socket) =>
    next.worker.resume(passedSocket(socket), structuredClone(snapshot)),
  );
  await client.query('COMMIT');
  await closed;
  expect((await statement.execute(['x']))[0]).toEqual([{ kept: 'yes', id: client.threadId, given: 'x' }]);
  expect(await rowOf(client, "SELECT COUNT(*) FROM t WHERE v = 'handed over'")).toEqual([1]);
  expect(next.worker.stats()).toMatchObject({ sessions: 1, connections: 0 });
});
