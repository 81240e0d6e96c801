/**
 * Unmodified drivers that never retry write through a real proxy, while leaders are killed or frozen and the
 * sites exchange roles. `OBSTANDBY_CONTINUITY_FAULTS=50` sets the number of these events.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { eq, sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/libsql';
import { integer, sqliteTable } from 'drizzle-orm/sqlite-core';
import { createConnection, type ResultSetHeader, type RowDataPacket } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freePort } from '../../src/lab/free-port.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalProxy } from '../../src/lab/local-proxy.ts';
import { isPresent } from '../support/requirement.ts';
import { settled } from '../support/settled.ts';
import { password } from '../support/two-sites.ts';
import { until } from '../support/wait.ts';

const faults = Number(process.env['OBSTANDBY_CONTINUITY_FAULTS'] ?? 3);
const python = '/usr/bin/python3';
const hasPymysql = (): boolean => spawnSync(python, ['-c', 'import pymysql']).status === 0;
/** Each of the first three has one client. */
const tenants = ['mysql2', 'drizzle', 'pymysql', 'bank'];
const tellers = 16;
const pauseMs = 5;

let directory: string;
let rome: LocalCluster;
let oslo: LocalCluster;
let proxy: LocalProxy;
let libsqlPort: number;
let isStopping = false;

const connect = (tenant: string) =>
  createConnection({
    host: '127.0.0.1',
    port: proxy.sqlPort,
    user: `root@${tenant}`,
    password,
    connectTimeout: 120_000,
  });

async function start(): Promise<void> {
  directory = mkdtempSync(join(tmpdir(), 'obstandby-continuity-'));
  // A switchover ends the open transactions almost at once.
  const settings = { palf: { leaseMs: 1_500, renewMs: 150 }, role: { drainMs: 10 } };
  rome = await LocalCluster.make('rome', directory, { settings });
  oslo = await LocalCluster.make('oslo', directory, { settings, servers: 1 });
  libsqlPort = await freePort();
  const libsql = { port: libsqlPort, streamIdleMs: 120_000 };
  proxy = new LocalProxy(directory, { workers: 1, holdMs: 120_000, libsql });
  await Promise.all([rome.start(), oslo.start()]);
  for (const name of tenants) {
    await rome.call('tenant-create', { name, rootPassword: password });
    const source = `SERVICE=${rome.peerAddresses} USER=root@${name} PASSWORD=${password}`;
    await oslo.call('standby-create', { name, source });
  }
  await proxy.start([rome, oslo]);
  for (const name of tenants) {
    await using client = await connect(name);
    await client.query('CREATE TABLE entry (id INT AUTO_INCREMENT PRIMARY KEY, n INT)');
    await client.query('CREATE TABLE account (id INT PRIMARY KEY, balance INT)');
    await client.query('INSERT INTO account VALUES (1, 0), (2, 0), (3, 0), (4, 0)');
  }
}

async function stop(): Promise<void> {
  isStopping = true;
  await Promise.all([proxy.kill(), rome.kill(), oslo.kill()]);
  rmSync(directory, { recursive: true, force: true });
}

/** What the clients of one tenant were told. */
class Told {
  /** The id of each number that was written. */
  readonly ids = new Map<number, number>();
  readonly errors: (Error & { errno?: number })[] = [];
  #last = 0;

  async repeat(write: (n: number) => Promise<number>): Promise<void> {
    while (!isStopping) {
      const n = ++this.#last;
      await write(n).then(
        id => this.ids.set(n, id),
        error => this.errors.push(error),
      );
      await sleep(pauseMs);
    }
  }
}

const insert = 'INSERT INTO entry (n) VALUES (?)';

async function runMysql2(told: Told): Promise<void> {
  await using client = await connect('mysql2');
  await told.repeat(async n => {
    if (n % 3 === 0) return (await client.query<ResultSetHeader>(insert, [n]))[0].insertId;
    if (n % 3 === 1) return (await client.execute<ResultSetHeader>(insert, [n]))[0].insertId;
    await client.beginTransaction();
    await client.query('SELECT count(*) FROM entry');
    const [{ insertId }] = await client.execute<ResultSetHeader>(insert, [n]);
    await sleep(pauseMs);
    await client.commit();
    return insertId;
  });
}

async function runDrizzle(told: Told, authToken: string): Promise<void> {
  const entry = sqliteTable('entry', { id: integer().primaryKey(), n: integer() });
  const account = sqliteTable('account', { id: integer().primaryKey(), balance: integer() });
  const db = drizzle({ connection: { url: `http://127.0.0.1:${libsqlPort}`, authToken } });
  await told.repeat(async n => {
    const add = db.insert(entry).values({ n }).returning();
    if (n % 3 === 0) return (await add)[0].id;
    const deposit = db.update(account).set({ balance: sql`balance + 1` }).where(eq(account.id, 1));
    if (n % 3 === 1) return (await db.batch([deposit, add]))[1][0].id;
    return db.transaction(async open => {
      await open.select().from(account);
      const [{ id }] = await open.insert(entry).values({ n }).returning();
      await sleep(pauseMs);
      return id;
    });
  });
}

async function runPymysql(told: Told): Promise<void> {
  const script = join(import.meta.dirname, 'applications/pymysql_client.py');
  const child = spawn(python, [script, String(proxy.sqlPort), 'root@pymysql'], {
    env: { ...process.env, PASSWORD: password },
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const closed = once(child, 'close');
  for await (const line of createInterface(child.stdout)) {
    const { n, id, error } = JSON.parse(line);
    if (error === undefined) told.ids.set(n, id);
    else told.errors.push(new Error(error));
    if (isStopping) child.stdin.end();
  }
  expect(await closed).toEqual([0, null]);
}

/** Computes the new balances itself, so a replay on changed rows would change the sum. */
async function runTeller(told: Told, teller: number): Promise<void> {
  await using client = await connect('bank');
  if (teller % 2 === 1) await client.query('SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ');
  await told.repeat(async n => {
    await sleep(tellers * pauseMs);
    await client.beginTransaction();
    const [accounts] = await client.query<RowDataPacket[]>('SELECT id, balance FROM account ORDER BY id');
    for (const [{ id, balance }, amount] of [
      [accounts[n % 4], -n],
      [accounts[(n + 1) % 4], n],
    ] as const)
      await client.execute('UPDATE account SET balance = ? WHERE id = ?', [balance + amount, id]);
    const [{ insertId }] = await client.query<ResultSetHeader>(insert, [n]);
    await client.commit();
    return insertId;
  });
}

async function cause(fault: number, everyClientWrites: () => Promise<unknown>): Promise<void> {
  if (fault % 3 === 2) {
    for (const site of [oslo, rome]) {
      // An election on a busy machine may interrupt a switchover; the same command resumes it.
      for (const name of tenants)
        await until(`${site.name} has ${name}`, () => site.call('switchover', { name }));
      await everyClientWrites();
    }
  } else {
    const leader = await rome.leaderOf(tenants[fault % tenants.length]);
    if (fault % 3 === 0) await leader.kill();
    else leader.pause();
    await everyClientWrites();
    if (fault % 3 === 0) await leader.start();
    else leader.resume();
  }
  await settled(rome, oslo);
}

describe.skipIf(!isPresent('the test of continuity', ['python3-pymysql'], hasPymysql))(
  'plain drivers',
  () => {
    beforeAll(start);
    afterAll(stop);

    test(`see no error that they could be spared in ${faults} faults`, {
      timeout: 300_000 * faults,
    }, async () => {
      const { token } = await rome.call('tenant-token-create', { tenant: 'drizzle', name: 'app' });
      const told = tenants.map(() => new Told());
      const [mysql2, libsql, pymysql, bank] = told;
      const running = Promise.all([
        runMysql2(mysql2),
        runDrizzle(libsql, token),
        runPymysql(pymysql),
        ...Array.from({ length: tellers }, (_, teller) => runTeller(bank, teller)),
      ]);
      const everyClientWrites = (): Promise<unknown> => {
        const before = told.map(({ ids }) => ids.size);
        const hasWritten = () => told.every(({ ids }, index) => ids.size > before[index] + 5);
        return Promise.race([running, until('every client writes', hasWritten)]);
      };
      await everyClientWrites();
      for (let fault = 0; fault < faults; fault++) await cause(fault, everyClientWrites);
      const sessions = [];
      for (const name of tenants.slice(0, 3)) {
        await using client = await connect(name);
        sessions.push((await client.query('SHOW PROXYSESSION'))[0]);
      }
      isStopping = true;
      await running;

      expect([...mysql2.errors, ...libsql.errors, ...pymysql.errors], JSON.stringify(sessions)).toEqual([]);
      expect(bank.errors.filter(({ errno }) => errno !== 1213)).toEqual([]);
      for (const [index, name] of tenants.entries()) {
        await using client = await connect(name);
        const [rows] = await client.query({ sql: 'SELECT n, id FROM entry ORDER BY n', rowsAsArray: true });
        expect(rows, name).toEqual([...told[index].ids].sort(([one], [other]) => one - other));
        const [[{ sum }]] = await client.query<RowDataPacket[]>('SELECT SUM(balance) AS sum FROM account');
        const batches = [...libsql.ids.keys()].filter(n => n % 3 === 1).length;
        expect(Number(sum), name).toBe([0, batches, pymysql.ids.size, 0][index]);
      }
      console.log(
        `${told.map(({ ids }) => ids.size).join(', ')} writes; ${bank.errors.length} times error 1213`,
      );
    });
  },
);
