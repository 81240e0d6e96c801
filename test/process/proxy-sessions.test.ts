/**
 * What a session keeps when the proxy moves it between two real sites, and where its reads go. The route
 * table is never updated.
 */
import type { Connection, ResultSetHeader, RowDataPacket } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { tenantProxyKey } from '../../src/mysql/proxy-login.ts';
import type { ProxySettings } from '../../src/proxy/settings.ts';
import { rowOf, startTestProxy, tableOf, type TestProxy } from '../support/test-proxy.ts';
import {
  credentials,
  infoOf,
  password,
  query,
  startTwoSites,
  tenant,
  type TwoSites,
} from '../support/two-sites.ts';

let sites: TwoSites;
let primary: LocalSite;
let standby: LocalSite;
const proxies: TestProxy[] = [];

beforeAll(async () => {
  sites = await startTwoSites({ settings: { role: { drainMs: 60_000 } } });
  [primary, standby] = [sites.a, sites.b];
  await query(primary, 'CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v TEXT)');
});
afterEach(async () => {
  for (const proxy of proxies.splice(0)) {
    await proxy.stop();
    expect(proxy.logged).toEqual([]);
  }
});
afterAll(() => sites.close());

/** The proxy has the whole key of site a, and only the tenant's key of site b. */
async function start(settings: Partial<ProxySettings> = {}): Promise<TestProxy> {
  const { incarnation } = await infoOf(primary);
  const [a, b] = await Promise.all([sites.a.api.call('proxy-key', {}), sites.b.api.call('proxy-key', {})]);
  const table = tableOf(
    {
      cluster: 'a',
      addresses: [sites.a.addresses.sqlAddress],
      tenants: { [tenant]: incarnation, sys: `sys-${a.siteId}` },
    },
    {
      cluster: 'b',
      addresses: [sites.b.addresses.sqlAddress],
      tenants: { [tenant]: incarnation, sys: `sys-${b.siteId}` },
    },
  );
  const keys = { a: a.key, [`b/${incarnation}`]: tenantProxyKey(b.key, incarnation) };
  const proxy = await startTestProxy(table, keys, settings);
  proxies.push(proxy);
  return proxy;
}

async function switchOver(): Promise<void> {
  await standby.api.call('switchover', { name: tenant });
  [primary, standby] = [standby, primary];
}

const rowsOf = async (connection: Connection, sql: string) =>
  (await connection.query<RowDataPacket[]>(sql))[0];
const untilStandbyReads = (client: Connection) =>
  expect
    .poll(async () => (await rowsOf(client, 'SHOW PROXYROUTE')).map(row => row['serves']))
    .toContain('weak reads');

test('a session moves to the other site and back with its variables, database, ids and prepared statements', async () => {
  const proxy = await start();
  await query(primary, "SET GLOBAL ob_database_name = 'shop'");
  const client = await proxy.connect(credentials.user, password, {
    database: 'shop',
    supportBigNumbers: true,
  });
  await client.query('SET NAMES latin1');
  await client.query("SET sql_mode = 'PIPES_AS_CONCAT', foreign_key_checks = 0");
  await client.query(
    "SET @text = 'a', @big = 9007199254740993, @real = 1.5e0, @exact = 1.50, @bytes = x'00ff', @nothing = NULL",
  );
  const insert = await client.prepare('INSERT INTO t (v) VALUES (?)');
  const state = `SELECT @text || 'b', @big, @real, @exact, HEX(@bytes), @nothing, @@character_set_client, @@foreign_key_checks,
    DATABASE(), LAST_INSERT_ID(), CONNECTION_ID(), USER()`;
  for (let move = 1; move <= 2; move++) {
    const [{ insertId }] = (await insert.execute([`move ${move}`])) as [ResultSetHeader, unknown];
    await switchOver();
    expect(await rowOf(client, state)).toEqual([
      'ab',
      '9007199254740993',
      1.5,
      '1.50',
      '00FF',
      null,
      'latin1',
      0,
      'shop',
      insertId,
      client.threadId,
      'root@127.0.0.1',
    ]);
    await insert.execute(['moved']);
    expect(await rowsOf(client, 'SHOW PROXYSESSION')).toMatchObject([
      { server: primary.addresses.sqlAddress },
    ]);
  }
  // The name from the login still means the tenant's database.
  await client.query(`USE ${tenant}`);
  await switchOver();
  await client.query('SELECT id FROM shop.t');
  expect(await query(primary, "SELECT COUNT(*) AS n FROM t WHERE v LIKE 'move%'")).toEqual([{ n: 4 }]);
});

test('a switchover waits for an open transaction, and holds what begins meanwhile', async () => {
  const proxy = await start();
  const connect = () => proxy.connect(credentials.user, password, { multipleStatements: true });
  const [writer, late, several, reader, deferred] = await Promise.all([
    connect(),
    connect(),
    connect(),
    connect(),
    connect(),
  ]);
  await reader.query('START TRANSACTION READ ONLY');
  const before = await rowOf(reader, 'SELECT COUNT(*) FROM t');
  await deferred.query('SET TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN; SELECT COUNT(*) FROM t');
  await writer.query("BEGIN; INSERT INTO t (v) VALUES ('open')");
  const held = Promise.all([
    late.query('BEGIN').then(() => late.query("INSERT INTO t (v) VALUES ('late'); COMMIT")),
    several.query(
      "SET @before = @n, @n = 1; INSERT INTO t (v) VALUES ('several'); SELECT @n AS n, @before AS repeated",
    ),
  ]);
  const switching = switchOver();
  await expect.poll(() => proxy.worker.stats().held).toBe(2);
  await writer.query("INSERT INTO t (v) VALUES ('open')");
  await writer.query('COMMIT AND CHAIN');
  await writer.query("INSERT INTO t (v) VALUES ('undone'); ROLLBACK");
  const [, [[, , variables]]] = (await held) as [unknown, [unknown[], unknown]];
  await switching;
  expect(variables).toEqual([{ n: 1, repeated: null }]);
  await deferred.query("INSERT INTO t (v) VALUES ('undone'); ROLLBACK");
  expect(await rowOf(reader, 'SELECT COUNT(*) FROM t')).toEqual(before);
  await reader.query('COMMIT');
  const written =
    "SELECT v, COUNT(*) AS n FROM t WHERE v IN ('open', 'late', 'several', 'undone') GROUP BY v ORDER BY v";
  expect(await rowsOf(reader, written)).toEqual([
    { v: 'late', n: 1 },
    { v: 'open', n: 2 },
    { v: 'several', n: 1 },
  ]);
});

test("the tenant's isolation level reaches the other site, and a transaction that cannot be replayed does not", async () => {
  await query(primary, 'SET GLOBAL TRANSACTION ISOLATION LEVEL REPEATABLE READ');
  const proxy = await start();
  const connect = () => proxy.connect(credentials.user, password, { multipleStatements: true });
  const [snapshot, nested] = await Promise.all([connect(), connect()]);
  await snapshot.query('BEGIN; SELECT COUNT(*) FROM t');
  await nested.query('SET TRANSACTION ISOLATION LEVEL READ COMMITTED; BEGIN; SAVEPOINT a');
  await switchOver();
  const level = 'SELECT @@transaction_isolation AS level';
  expect(await query(primary, level)).toEqual([{ level: 'REPEATABLE-READ' }]);
  await query(primary, 'SET GLOBAL transaction_isolation = DEFAULT');
  for (const client of [snapshot, nested]) {
    await expect(client.query("INSERT INTO t (v) VALUES ('lost')")).rejects.toMatchObject({ errno: 1213 });
    await client.query("INSERT INTO t (v) VALUES ('alone')");
    expect(await rowsOf(client, level)).toEqual([{ level: 'REPEATABLE-READ' }]);
  }
  expect(await query(primary, "SELECT v FROM t WHERE v IN ('lost', 'alone')")).toEqual([
    { v: 'alone' },
    { v: 'alone' },
  ]);
});

test('a transaction with a snapshot is replayed after each switchover', async () => {
  const proxy = await start();
  const client = await proxy.connect(credentials.user, password);
  await client.query('SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ');
  await client.query('SET autocommit = 0');
  for (let move = 0; move < 4; move++) {
    await client.query('SELECT COUNT(*) FROM t');
    await switchOver();
    await client.query("INSERT INTO t (v) VALUES ('replayed')");
    await client.query('COMMIT');
  }
  expect(await rowsOf(client, 'SHOW PROXYSESSION')).toMatchObject([{ replays: 4, refused_replays: '{}' }]);
});

test('a changed password, a locked user and a dropped user each end a session at its next move', async () => {
  const proxy = await start();
  const admin = await proxy.connect(credentials.user, password);
  const names = ['changed', 'locked', 'dropped'];
  for (const name of names) await admin.query(`CREATE USER ${name} IDENTIFIED BY 'first'`);
  const clients = await Promise.all(names.map(name => proxy.connect(`${name}@${tenant}`, 'first')));
  await admin.query("ALTER USER changed IDENTIFIED BY 'second'");
  await admin.query('ALTER USER locked ACCOUNT LOCK');
  await admin.query('DROP USER dropped');
  await switchOver();
  for (const client of clients) await expect(client.query('SELECT 1')).rejects.toMatchObject({ errno: 1045 });
  await expect.poll(() => proxy.worker.stats().sessions).toBe(1);
});

test('a login that names a cluster stays there in any role', async () => {
  const proxy = await start();
  const client = await proxy.connect(`${credentials.user}#${standby === sites.a ? 'a' : 'b'}`, password);
  await expect(client.query("INSERT INTO t (v) VALUES ('pinned')")).rejects.toMatchObject({ errno: 4688 });
  await switchOver();
  await client.query("INSERT INTO t (v) VALUES ('pinned')");
  expect(proxy.worker.stats().moves).toBe(0);
});

test("root@sys without a password is refused, although the proxy runs as the data directory's owner", async () => {
  const proxy = await start();
  await expect(proxy.connect('root@sys#a', '')).rejects.toThrow(/cannot log in through a proxy/);
  await expect(proxy.connect('root@sys', '')).rejects.toThrow(/user@sys#cluster/);
});

test('weak reads go to the standby, with the state of the session, and other statements to the primary', async () => {
  const proxy = await start({ readLagMsMax: 600_000 });
  const client = await proxy.connect(credentials.user, password);
  await untilStandbyReads(client);
  const reads = () => proxy.worker.stats().replicaReads;
  await client.query('SET @n = 1');
  await client.query('SELECT COUNT(*) FROM t');
  expect(reads()).toBe(0);
  expect(await rowOf(client, 'SELECT /*+ READ_CONSISTENCY(WEAK) */ @n, COUNT(*) >= 0 FROM t')).toEqual([
    1, 1,
  ]);
  await client.query("SET ob_read_consistency = 'WEAK', @n = 2");
  expect((await client.execute('SELECT @n + ? AS n, COUNT(*) FROM t', [1]))[0]).toMatchObject([{ n: 3 }]);
  expect(reads()).toBe(2);
  await client.query("INSERT INTO t (v) VALUES ('weak')");
  await expect(client.query('SELECT * FROM missing')).rejects.toMatchObject({ errno: 1146 });
  expect(reads()).toBe(2);
});

test('split reads see the writes of their session, and go to the primary while the standby lacks them', async () => {
  const proxy = await start({ splitReads: true, readLagMsMax: 600_000 });
  const client = await proxy.connect(credentials.user, password);
  await untilStandbyReads(client);
  const readBack = async (): Promise<void> => {
    const [{ insertId }] = await client.query<ResultSetHeader>("INSERT INTO t (v) VALUES ('split')");
    expect(await rowOf(client, 'SELECT id FROM t WHERE id = LAST_INSERT_ID()')).toEqual([insertId]);
  };
  for (let round = 0; round < 30; round++) await readBack();
  const before = proxy.worker.stats().replicaReads;
  await expect
    .poll(() => client.query('SELECT COUNT(*) FROM t').then(() => proxy.worker.stats().replicaReads))
    .toBeGreaterThan(before);
});

test('a read that waits on a frozen standby is repeated on the primary, and a probe re-admits the standby', async () => {
  const proxy = await start({ readLagMsMax: 600_000, probeTimeoutMs: 1_000 });
  const client = await proxy.connect(credentials.user, password);
  await client.query("SET ob_read_consistency = 'WEAK'");
  await expect
    .poll(() => client.query('SELECT id FROM t').then(() => proxy.worker.stats().replicaReads))
    .toBeGreaterThan(0);
  standby.pause();
  try {
    expect(await rowOf(client, 'SELECT COUNT(*) >= 0 FROM t')).toEqual([1]);
    expect(await rowsOf(client, 'SHOW PROXYCONGESTION')).toContainEqual(
      expect.objectContaining({ server: standby.addresses.sqlAddress, reason: 'hung' }),
    );
  } finally {
    standby.resume();
  }
  await expect.poll(() => proxy.worker.blocklist()).toEqual([]);
});
