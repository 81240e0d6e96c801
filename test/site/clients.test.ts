/**
 * Clients that stay connected to a server while the replica behind it leads, follows, leads again, or is
 * rebuilt.
 */
import { createConnection, type Connection, type RowDataPacket } from 'mysql2/promise';
import { afterEach, expect, test, vi } from 'vitest';
import type { TenantInfo } from '../../src/api/tenant-types.ts';
import { must } from '../../src/base/assert.ts';
import { ObError } from '../../src/base/errors.ts';
import { noReplica } from '../../src/mysql/proxy-frames.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { transferAfterWrites } from '../../src/replica/planned-transfer.ts';
import type { TenantAccess } from '../../src/sql/directory.ts';
import { createStatementServices } from '../../src/sql/statement-services.ts';
import { createInitialUsers } from '../../src/sql/users.ts';
import { rootPassword, startTestFrontEnd, type TestFrontEnd } from '../support/front-end.ts';
import { run, type TenantNode, TenantNodes } from '../support/tenant-nodes.ts';

let cluster: TenantNodes;
const closers: (() => Promise<void> | void)[] = [];

afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
  await cluster.close();
});

/** A leader with users, and another node. */
async function start(): Promise<{ readonly leader: TenantNode; readonly other: TenantNode }> {
  cluster = await TenantNodes.start();
  const leader = await cluster.writable();
  const session = leader.userTenant.engine.openSession({ internal: true });
  await createInitialUsers(session, rootPassword, nodeRandom);
  await session.close();
  await cluster.settled();
  return { leader, other: must(cluster.followersOf(leader)[0], 'a follower') };
}

/** The MySQL door of a node. */
async function openListener(node: TenantNode): Promise<TestFrontEnd> {
  const services = createStatementServices({ clock: nodeClock, viewTimeoutMs: 5_000, server: () => null });
  closers.push(() => services.close());
  const shop: TenantAccess = {
    id: cluster.record.id,
    name: 'shop',
    get engine() {
      return node.userTenant.engine;
    },
    info: () => ({ name: 'shop' }) as unknown as TenantInfo,
    writable: () => node.isWritable,
    admit: () => node.userTenant.replica.admit(),
    status: () => noReplica(null),
  };
  const listener = await startTestFrontEnd({
    directory: { find: name => (name === 'shop' ? shop : undefined) },
    services,
  });
  node.engineClosed = name => listener.frontEnd.disconnectTenant(name);
  closers.push(() => listener.stop());
  return listener;
}

async function connect({ port }: TestFrontEnd): Promise<Connection> {
  const connection = await createConnection({
    host: '127.0.0.1',
    port,
    user: 'root@shop',
    password: rootPassword,
  });
  connection.on('error', () => undefined);
  closers.push(() => connection.destroy());
  return connection;
}

test('a leader that led before writes by the schema of today, and shows it while it follows', async () => {
  const { leader, other } = await start();
  const client = await connect(await openListener(leader));
  await client.query('CREATE TABLE t (id INTEGER PRIMARY KEY, v INTEGER DEFAULT 1)');
  await client.query('INSERT INTO t (id, v) VALUES (1, DEFAULT)');
  await cluster.leadAt(other);
  await run(other, 'ALTER TABLE t ADD COLUMN w INTEGER DEFAULT 7');
  await cluster.settled();
  const [shown] = await client.query<RowDataPacket[]>('SHOW CREATE TABLE t');
  expect.soft(shown[0]?.['Create Table']).toContain('`w`');
  await cluster.leadAt(leader);
  await client.query('INSERT INTO t (id, v, w) VALUES (2, DEFAULT, DEFAULT)');
  const [rows] = await client.query<RowDataPacket[]>('SELECT id, v, w FROM t ORDER BY id');
  expect(rows).toEqual([
    { id: 1, v: 1, w: 7 },
    { id: 2, v: 1, w: 7 },
  ]);
});

test('@@read_only follows the leader, and a follower answers what reads no table', async () => {
  const { leader, other } = await start();
  const [first, second] = [
    await connect(await openListener(leader)),
    await connect(await openListener(other)),
  ];
  await first.query('CREATE TABLE t (id INTEGER PRIMARY KEY)');
  await cluster.settled();
  const roleAt = async (client: Connection) => {
    const sql = 'SELECT @@read_only, @@global.super_read_only, @@innodb_read_only, 7 IN (7)';
    const [[row]] = await client.execute<RowDataPacket[]>({ sql, rowsAsArray: true });
    const [[shown]] = await client.query<RowDataPacket[]>("SHOW GLOBAL VARIABLES LIKE 'read_only'");
    return `${row?.join('')} ${shown?.['Value']}`;
  };
  expect([await roleAt(first), await roleAt(second)]).toEqual(['0001 OFF', '1111 ON']);
  for (const sql of [
    'SELECT (SELECT count(*) FROM t)',
    'SELECT 1 IN t',
    'SHOW VARIABLES WHERE EXISTS (SELECT 1 FROM t)',
  ])
    await expect(second.query(sql), sql).rejects.toMatchObject({ errno: 4038 });
  await cluster.leadAt(other);
  await cluster.writable();
  expect([await roleAt(first), await roleAt(second)]).toEqual(['1111 ON', '0001 OFF']);
});

test('clients of a replica that is rebuilt are told, and connect again', async () => {
  const { leader, other } = await start();
  const listener = await openListener(other);
  const client = await connect(listener);
  const told: unknown[] = [];
  client.on('error', error => told.push(error));
  const { engine } = other.userTenant;
  const damage = new ObError('OBS_TENANT_REDO_CORRUPT', { path: 'a test', detail: 'it is made up' });
  engine.apply = () => Promise.reject(damage);
  await run(leader, 'CREATE TABLE t (id INTEGER PRIMARY KEY)');
  await cluster.settled();
  expect(other.userTenant.engine).not.toBe(engine);
  await cluster.leadAt(other);
  expect(told).toMatchObject([{ code: 1053, message: 'the engine of tenant shop is closed' }]);
  await (await connect(listener)).query('INSERT INTO t VALUES (1)');
});

test('a return to the primary zone waits for the open transaction', async () => {
  const { leader, other } = await start();
  const open = await connect(await openListener(leader));
  await open.query('CREATE TABLE t (v INTEGER)');
  await open.query('BEGIN');
  const sessions = vi.spyOn(leader.userTenant.engine, 'openSession');
  for (const node of cluster.nodes.values()) node.userTenant.replica.setPriority(node === other ? 0 : 1);
  const isDraining = () => sessions.mock.calls.some(([options]) => options?.internal === true);
  await expect.poll(() => isDraining() || other.userTenant.replica.leads).toBe(true);
  await open.query('INSERT INTO t VALUES (1)');
  await open.query('COMMIT');
  await expect.poll(() => other.userTenant.replica.leads).toBe(true);
});

test('a leader transfer waits for the open transaction, and refuses the write behind it with 4038', async () => {
  const { leader, other } = await start();
  const listener = await openListener(leader);
  const [open, late] = [await connect(listener), await connect(listener)];
  await open.query('CREATE TABLE t (v INTEGER)');
  await open.query('BEGIN');
  const host = { ...leader.host, settings: { drainMs: 60_000 } };
  const transferred = transferAfterWrites(leader.userTenant.replica, other.id, host);
  const refused = late.query('INSERT INTO t VALUES (0)').catch((error: unknown) => error);
  for (let row = 1; row <= 20; row++) await open.query('INSERT INTO t VALUES (1)');
  await open.query('COMMIT');
  await transferred;
  expect(await refused).toMatchObject({ errno: 4038 });
  await cluster.settled();
  await open.query("SET ob_read_consistency = 'WEAK'");
  expect((await open.query('SELECT COUNT(*) AS n, MIN(v) AS v FROM t'))[0]).toEqual([{ n: 20, v: 1 }]);
});
