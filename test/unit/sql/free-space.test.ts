/** Clients give a tenant's free space back: with VACUUM, and in the ways MySQL's tools ask for it. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { type Connection, createConnection, type RowDataPacket } from 'mysql2/promise';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { rootPassword } from '../../support/front-end.ts';
import { outcomeOf, rows, runOnce, TenantSite } from '../../support/tenant-site.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let client: Connection;

const connect = () =>
  createConnection({
    host: '127.0.0.1',
    port: server.port,
    user: 'root@acme',
    password: rootPassword,
    database: 'acme',
  });

beforeEach(async () => {
  server = await startWholeFrontEnd();
  client = await connect();
  await client.query('CREATE TABLE t (id INT PRIMARY KEY, v LONGBLOB)');
  await client.query('CREATE TABLE u (id INT PRIMARY KEY)');
  await client.query('CREATE VIEW w AS SELECT id FROM t');
  await client.query('INSERT INTO t VALUES (1, zeroblob(2000000)), (2, zeroblob(1000))');
  await client.query('DELETE FROM t WHERE id = 1');
});
afterEach(async () => {
  client.destroy();
  await server.stop();
});

const fileBytes = async (): Promise<number> => {
  await server.site.engine.checkpoint();
  return statSync(join(server.site.directory, 'db', 'tenant.db')).size;
};

test.each(['VACUUM', 'OPTIMIZE TABLE t', 'ALTER TABLE t ENGINE=InnoDB', 'ALTER TABLE acme.t FORCE'])(
  '%s makes the file smaller, after it has committed what was open',
  async sql => {
    expect(await fileBytes()).toBeGreaterThan(2_000_000);
    await client.query('BEGIN');
    await client.query('INSERT INTO u VALUES (7)');
    await client.query(sql);
    await client.query('ROLLBACK');
    expect(await fileBytes()).toBeLessThan(100_000);
    expect((await client.query<RowDataPacket[]>('SELECT id FROM u'))[0]).toEqual([{ id: 7 }]);
  },
);

test('OPTIMIZE and ANALYZE answer a row for each table, and what is wrong with one in words', async () => {
  const answers = async (sql: string) =>
    (await client.query<RowDataPacket[]>({ sql, rowsAsArray: true }))[0] as unknown;
  expect(await answers('OPTIMIZE LOCAL TABLE t, `acme`.`u`, gone, w')).toEqual([
    ['acme.t', 'optimize', 'status', 'OK'],
    ['acme.u', 'optimize', 'status', 'OK'],
    ['acme.gone', 'optimize', 'Error', "Table 'acme.gone' doesn't exist"],
    ['acme.gone', 'optimize', 'status', 'Operation failed'],
    ['acme.w', 'optimize', 'Error', "'acme.w' is not BASE TABLE"],
    ['acme.w', 'optimize', 'status', 'Operation failed'],
  ]);
  expect(await answers('ANALYZE TABLE t, gone')).toEqual([
    ['acme.t', 'analyze', 'status', 'OK'],
    ['acme.gone', 'analyze', 'Error', "Table 'acme.gone' doesn't exist"],
    ['acme.gone', 'analyze', 'status', 'Operation failed'],
  ]);
  const [prepared] = await client.execute<RowDataPacket[]>('OPTIMIZE TABLE t');
  expect(prepared).toEqual([{ Table: 'acme.t', Op: 'optimize', Msg_type: 'status', Msg_text: 'OK' }]);
  await expect(client.query('ALTER TABLE gone ENGINE=InnoDB')).rejects.toMatchObject({ errno: 1146 });
  await expect(client.query("VACUUM INTO '/tmp/copy'")).rejects.toMatchObject({ errno: 1064 });
});

test('a tool that asks for each table has the database written once', async () => {
  const session = server.site.engine.openSession();
  // A VACUUM increments the schema version.
  const version = async () => Number((await rows(session, 'PRAGMA schema_version'))[0]?.[0]);
  const before = await version();
  await client.query('OPTIMIZE TABLE t');
  await client.query('OPTIMIZE TABLE u');
  expect(await version()).toBe(before + 1);
  await client.query('DELETE FROM t');
  await client.query('OPTIMIZE TABLE u');
  expect(await version()).toBe(before + 2);
  await session.close();
});

test('others write meanwhile, and a standby shrinks with its primary but refuses to begin it', async () => {
  const standby = await TenantSite.open({ mode: 'follower' });
  try {
    const other = await connect();
    await Promise.all([client.query('VACUUM'), other.query('INSERT INTO u VALUES (1), (2)')]);
    other.destroy();
    await standby.follow(server.site);
    const pages = standby.engine.state().databasePages;
    expect(pages).toBe(server.site.engine.state().databasePages);
    expect(pages).toBeLessThan(30);
    expect(await outcomeOf(runOnce(standby, 'VACUUM'))).toBe('OBS_TENANT_READ_ONLY');
    const reader = standby.engine.openSession();
    expect(await rows(reader, 'PRAGMA integrity_check')).toEqual([['ok']]);
    expect(await rows(reader, 'SELECT id FROM u')).toEqual([[1], [2]]);
    await reader.close();
  } finally {
    await standby.close();
  }
});
