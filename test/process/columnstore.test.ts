/**
 * Columnstore replicas at a primary and a standby site of real servers. The tests share the sites and run in
 * order.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Connection, createConnection, escape } from 'mysql2/promise';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { BenchLoad } from '../../src/lab/bench/bench-tenant.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalProxy } from '../../src/lab/local-proxy.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { obstandby, runProgram } from '../support/command.ts';
import { credentials, password, tenant } from '../support/two-sites.ts';
import { until } from '../support/wait.ts';
import { settled } from '../support/settled.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-columnstore-'));
const locality = 'F@zone1, C@zone2';
// Each tenant has one F replica, so the proxy holds statements for as long as its server takes to restart.
const proxy = new LocalProxy(directory, { holdMs: 120_000 });
let rome: LocalCluster;
let oslo: LocalCluster;

const fullOf = (site: LocalCluster): LocalSite => must(site.servers[0], 'the server of the F replica');
const columnOf = (site: LocalCluster): LocalSite => must(site.servers[1], 'the server of the C replica');
const storeOf = async (site: LocalCluster) =>
  (await site.replicasOf(tenant)).get(columnOf(site))?.columnstore;

async function connect({ sqlPort: port }: { sqlPort: number }, dialect = 'mysql', login = credentials) {
  const options = { rowsAsArray: true, dateStrings: true, supportBigNumbers: true, multipleStatements: true };
  const connection = await createConnection({ host: '127.0.0.1', port, ...login, ...options });
  connection.on('error', () => undefined);
  await connection.query(`SET ob_sql_dialect = '${dialect}', ob_query_timeout = 120000000`);
  return connection;
}

const rowsOf = async (connection: Connection, sql: string) => (await connection.query(sql))[0] as unknown[][];

async function query(server: { sqlPort: number }, sql: string, dialect = 'mysql'): Promise<unknown[][]> {
  const connection = await connect(server, dialect);
  return rowsOf(connection, sql).finally(() => connection.destroy());
}

const analyse = (server: { sqlPort: number }, sql: string) => query(server, sql, 'duckdb');

beforeAll(async () => {
  rome = await LocalCluster.make('rome', directory, { servers: 2 });
  oslo = await LocalCluster.make('oslo', directory, { servers: 2 });
  await Promise.all([rome.start(), oslo.start()]);
  // Otherwise the root service would stop with the server of the columnstore.
  for (const site of [rome, oslo]) {
    // The command fails if it moves the leader that runs it.
    const alter = () => site.call('tenant-alter', { name: 'sys', locality: 'F@zone1' });
    await until('one replica of sys', alter);
  }
  await rome.call('tenant-create', { name: tenant, rootPassword: password, locality });
  await query(
    fullOf(rome),
    `CREATE TABLE sales (id INT PRIMARY KEY, region VARCHAR(9), amount DECIMAL(10,2), day DATE, FULLTEXT KEY (region));
     INSERT INTO sales VALUES (1, 'north', 0.10, '2024-02-29'), (2, 'north', 0.20, '2024-03-01'), (3, 'south', 5, NULL)`,
  );
  const source = `SERVICE=${rome.peerAddresses} USER=${credentials.user} PASSWORD=${password}`;
  await oslo.call('standby-create', { name: tenant, source, locality });
  await proxy.start([rome, oslo]);
});

afterAll(async () => {
  await Promise.all([proxy.kill(), rome.kill(), oslo.kill()]);
  rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
});

test('a session that asks for it reads the columnstore at any server, at a standby and through the proxy', async () => {
  const sql = 'SELECT region, sum(amount), max(day) FROM sales GROUP BY ALL ORDER BY ALL';
  for (const server of [columnOf(rome), fullOf(rome), fullOf(oslo), proxy])
    await expect
      .poll(() => analyse(server, sql))
      .toEqual([
        ['north', '0.30', '2024-03-01'],
        ['south', '5.00', null],
      ]);
  await expect(query(columnOf(rome), sql)).rejects.toMatchObject({ errno: 1064 });
  const tables = "SELECT table_name FROM information_schema.tables WHERE table_schema <> '__obs_state'";
  expect(await analyse(proxy, tables)).toEqual([['sales'], ['sales']]);
});

test('the query of the manual prints what the manual shows', async () => {
  const manual = readFileSync(new URL('../../docs/optional/columnstore.md', import.meta.url), 'utf8');
  const [, sql, output] = /^\$ obstandby sql orders -e "(.*?)"\n(.*?)^```$/ms.exec(manual);
  const words = ['sql', tenant, '-e', sql, '--config', fullOf(rome).configFile];
  expect(await runProgram(words, { ...process.env, OBSTANDBY_PASSWORD: password })).toEqual({
    code: 0,
    output,
  });
});

test('a session reports the SCN of its result, binds values, and cannot write', async () => {
  await using session = await connect(proxy, 'duckdb');
  const count = async () =>
    (await session.execute('SELECT count(*), [?] FROM sales WHERE id > ?', ['a;?', 3]))[0];
  const scn = async () => Number((await rowsOf(session, 'SELECT @@ob_columnstore_scn'))[0]?.[0]);
  expect(await count()).toEqual([[0, "['a;?']"]]);
  const before = await scn();
  const writtenFrom = Date.now() * 1_000;
  await query(proxy, 'INSERT INTO sales (id) VALUES (4)');
  await expect.poll(count).toEqual([[1, "['a;?']"]]);
  expect([before <= writtenFrom, (await scn()) >= writtenFrom]).toEqual([true, true]);

  for (const sql of [
    'DELETE FROM sales',
    '/*! DELETE FROM sales */',
    "SELECT ';'; DROP TABLE sales",
    'BEGIN; FROM sales',
  ])
    await expect(session.query(sql), sql).rejects.toThrow(/the columnstore does not allow/);
  await session.query('ROLLBACK');
  await expect(session.query(`FROM sales WHERE region IN [${escape("'] OR true --")}]`)).rejects.toThrow(
    /prepared statement/,
  );
  await expect(session.query("SET GLOBAL ob_sql_dialect = 'duckdb'")).rejects.toThrow(/does not allow/);
  await session.query("SET ob_sql_dialect = 'mysql'");
  expect(await rowsOf(session, 'SELECT count(*) FROM `sales`')).toEqual([[4]]);

  await query(proxy, "CREATE USER writer IDENTIFIED BY 'pw'; GRANT INSERT ON *.* TO writer");
  await using writer = await connect(proxy, 'duckdb', { user: `writer@${tenant}`, password: 'pw' });
  await expect(writer.query('FROM sales')).rejects.toMatchObject({ errno: 1227 });
});

test('KILL QUERY and the timeout end a query, and the store keeps running', async () => {
  const { pid } = must(await storeOf(rome), 'the store');
  const endless = 'SELECT sum(hash(range)) FROM range(1000000000000)';
  await using session = await connect(proxy, 'duckdb');
  await using killer = await connect(proxy);
  let outcome: unknown;
  session.query(endless).catch((error: unknown) => (outcome = error));
  const kill = () => sleep(300).then(() => killer.query(`KILL QUERY ${session.threadId}`));
  await expect.poll(() => kill().then(() => outcome)).toMatchObject({ errno: 1317 });
  await session.query('SET max_execution_time = 300');
  for (let turn = 0; turn < 2; turn++)
    await expect(session.query(endless)).rejects.toMatchObject({ errno: 3024 });
  expect(await analyse(proxy, 'SELECT count(*) FROM sales')).toEqual([[4]]);
  expect((await storeOf(rome))?.pid).toBe(pid);
});

test('status, metrics, the dashboard and verify report the store and its unavailable tables', async () => {
  const [server, column] = [fullOf(rome), columnOf(rome)];
  const get = async ({ addresses, token }: LocalSite, path: string) =>
    (
      await fetch(`http://${addresses.httpAddress}${path}`, { headers: { authorization: `Bearer ${token}` } })
    ).text();
  expect(await get(column, '/metrics')).toMatch(/^obstandby_columnstore_lag_seconds\{tenant="orders"\} \d/m);
  await expect
    .poll(() => get(server, `/dashboard/tenants/${tenant}`))
    .toMatch(/"columnstore":\{"state":"ready"/);
  expect((await rome.call('verify', { name: tenant })).columnstores).toEqual([
    { server: rome.addressOf(column), state: 'equal', tables: 1 },
  ]);
  await query(server, "UPDATE IGNORE sales SET day = '0000-00-00' WHERE id = 4");
  await expect
    .poll(() => analyse(server, 'FROM sales').catch(String))
    .toMatch(/'sales' is unavailable.*"day"/);
  const status = await obstandby(server, 'status');
  expect(status.exitCode).toBe(4);
  expect(JSON.stringify(status)).toMatch(/is unavailable in the columnstore on/);
  await query(server, 'DELETE FROM sales WHERE id = 4');
  await expect.poll(() => analyse(server, 'SELECT count(*) FROM sales')).toEqual([[3]]);
});

/** Statements of every kind that changes pages. Transfers keep the sum of `bank` at 0. */
function* randomStatements(seed: number): Generator<string, never> {
  const random = new BenchLoad(seed);
  const below = (bound: number): number => random.below(bound);
  const text = (): string =>
    `CONCAT(REPEAT('${random.text(3)}', ${below(8) === 0 ? below(4_000) : below(20)}), 'é')`;
  const some = (): string => `id BETWEEN ${below(2_000)} AND ${below(2_000)} AND id % 16 = ${below(16)}`;
  const row = (): string => `(${below(2_000)}, ${below(99_999)} / 100, ${text()})`;
  const kinds: [weight: number, sql: () => string][] = [
    [
      300,
      () => `REPLACE INTO items (id, price, body) VALUES ${Array.from({ length: 1 + below(6) }, row).join()}`,
    ],
    [120, () => `UPDATE items SET price = price + 0.01 WHERE ${some()}`],
    [
      100,
      () =>
        `UPDATE items SET body = CONCAT(LEFT(body, CHAR_LENGTH(body) - 1), '${below(10)}') WHERE ${some()}`,
    ],
    [30, () => `DELETE FROM items WHERE ${some()}`],
    [120, () => `REPLACE INTO named VALUES ('key ${below(300)}', UNHEX('ff0${below(10)}'))`],
    [60, () => `REPLACE INTO keyed VALUES (${below(50)}, ${text()})`],
    [
      240,
      () =>
        `BEGIN; UPDATE bank SET n = n + 7 WHERE id = ${below(3)}; INSERT INTO bank (n) VALUES (-7); COMMIT`,
    ],
    [20, () => 'BEGIN; DELETE FROM items; ROLLBACK'],
    [3, () => ['TRUNCATE TABLE named', 'DELETE FROM keyed'][below(2)] ?? ''],
    [2, () => `ALTER TABLE items ${below(2) === 0 ? `ADD extra INT DEFAULT ${below(9)}` : 'DROP extra'}`],
    [1, () => 'OPTIMIZE TABLE items'],
    [
      2,
      () => `DROP TABLE IF EXISTS copied; CREATE TABLE copied AS SELECT id, body FROM items WHERE ${some()}`,
    ],
  ];
  const choices = kinds.flatMap(([weight, sql]) => Array.from({ length: weight }, () => sql));
  for (;;) yield must(choices[below(choices.length)], 'a kind of statement')();
}

/**
 * The MySQL errors that the random statements can cause without a fault: `extra` is added twice (1060) or
 * dropped twice (1091), two writers create `copied` together (1050), or a writer waits too long for the
 * others (1205).
 */
const expectedErrors = new Set([1050, 1060, 1091, 1205]);

test('after 10,000 random statements with kills and a switchover, both stores hold the same rows', {
  timeout: 900_000,
}, async () => {
  let [primary, standby] = [rome, oslo];
  await query(
    proxy,
    `CREATE TABLE items (id INT PRIMARY KEY, price DECIMAL(12,2), body MEDIUMTEXT, KEY (price));
     CREATE TABLE named (id VARCHAR(20) PRIMARY KEY, bytes VARBINARY(9));
     CREATE TABLE bank (id INT AUTO_INCREMENT PRIMARY KEY, n BIGINT); CREATE TABLE copied (id INT);
     INSERT INTO bank VALUES (1, 0), (2, 0), (3, 0); UPDATE bank SET id = 0 WHERE id = 3`,
  );
  await query(proxy, 'CREATE TABLE keyed (id INTEGER PRIMARY KEY, body TEXT) WITHOUT ROWID', 'sqlite');
  // A store lags, so it could still show `bank` before its first rows, with a sum of NULL.
  for (const site of [primary, standby])
    await expect.poll(() => analyse(fullOf(site), 'SELECT count(*) FROM bank')).toEqual([[3]]);
  const killStore = async (site: LocalCluster) =>
    void process.kill(must((await storeOf(site))?.pid ?? undefined, 'a pid'), 'SIGKILL');
  const restart = (server: LocalSite) => server.kill().then(() => server.start());
  const faults: (() => Promise<unknown>)[] = [
    () => Promise.all([killStore(primary), killStore(standby)]),
    () => restart(columnOf(primary)),
    async () => {
      await standby.call('switchover', { name: tenant });
      [primary, standby] = [standby, primary];
    },
    () => Promise.all([restart(fullOf(primary)), killStore(primary)]),
    () => restart(columnOf(standby)),
  ];

  // One session, which the proxy moves from leader to leader.
  await using reader = await connect(proxy, 'duckdb');
  const sums: unknown[] = [];
  const statements = randomStatements(Number(process.env['OBS_COLUMNSTORE_SEED'] ?? 1));
  const failures: { errno: number; message: string }[] = [];
  for (const fault of faults) {
    let faulting: Promise<unknown> | undefined;
    let isFaulty = false;
    const disturb = async (): Promise<void> => {
      isFaulty = true;
      await fault()
        .then(() => settled(primary, standby))
        .finally(() => (isFaulty = false));
    };
    let sent = 0;
    const write = async (): Promise<void> => {
      await using writer = await connect(proxy);
      while (sent < 2_000) {
        if (++sent === 500) faulting ??= disturb();
        const wasFaulty = isFaulty;
        await writer.query(statements.next().value).catch(async ({ errno, message }) => {
          // How many statements a fault rejects depends on the machine's speed, so others replace them.
          if (wasFaulty || isFaulty) sent -= 1;
          else failures.push({ errno, message });
          await writer.query('ROLLBACK');
        });
      }
    };
    const read = async (): Promise<void> => {
      for (; sent < 2_000; await sleep(200))
        await rowsOf(reader, 'SELECT sum(n)::INT FROM bank').then(([row]) => sums.push(row?.[0]), String);
    };
    await Promise.all([read(), ...Array.from({ length: 10 }, write)]);
    await faulting;
    for (const table of ['items', 'named', 'keyed', 'bank', 'copied']) {
      const sql = `SELECT * FROM ${table} ORDER BY id`;
      const expected = JSON.stringify(await query(proxy, sql));
      for (const site of [primary, standby])
        await expect
          .poll(async () => JSON.stringify(await analyse(fullOf(site), sql)) === expected, {
            message: `${table} at ${site.name}`,
          })
          .toBe(true);
    }
  }
  console.log(`${failures.length} statements failed without a fault; ${sums.length} sums were read`);
  expect(failures.filter(({ errno }) => !expectedErrors.has(errno))).toEqual([]);
  expect(failures.length).toBeLessThan(100);
  expect(new Set(sums)).toEqual(new Set([0]));
  expect(await rowsOf(reader, 'SELECT @@ob_sql_dialect')).toEqual([['duckdb']]);
  for (const site of [rome, oslo])
    expect((await site.call('verify', { name: tenant })).columnstores).toMatchObject([
      { state: 'equal', tables: 6 },
    ]);
});

test('a replica converts between R, C and F in place, and leaves no files behind', async () => {
  const files = () => readdirSync(join(columnOf(rome).dataDirectory, 'columnstores'));
  const alter = (to: string) => rome.call('tenant-alter', { name: tenant, locality: to });
  for (const other of ['F@zone1, R@zone2', 'F@zone1, F@zone2', 'F@zone1']) {
    await alter(other);
    await expect.poll(files).toEqual([]);
    await expect
      .poll(() => analyse(fullOf(rome), 'FROM sales').catch(String))
      .toMatch(/has no columnstore replica/);
    await alter(locality);
    await expect.poll(() => analyse(fullOf(rome), 'SELECT count(*) FROM sales')).toEqual([[3]]);
  }
  expect((await rome.replicasOf(tenant)).get(fullOf(rome))).toMatchObject({
    role: 'LEADER',
    members: [expect.anything()],
  });
  await expect(rome.call('tenant-alter', { name: 'sys', locality })).rejects.toThrow(/sys tenant cannot/);
});
