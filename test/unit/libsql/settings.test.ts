/** A setting that a libSQL client sends is applied or refused, and a tenant's own setting reaches every stream. */
import { type Client, createClient } from '@libsql/client';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { statementOf } from '../../../src/client/library/statement.ts';
import { runScript } from '../../../src/sql/scripts/run-script.ts';
import { rootPassword } from '../../support/front-end.ts';
import { createToken, startLibsql } from '../../support/libsql-port.ts';
import { startWholeFrontEnd } from '../../support/whole-front-end.ts';

async function start() {
  const server = await startWholeFrontEnd();
  const { url, stop } = await startLibsql(server.port);
  const authToken = await createToken(server, 'app');
  return {
    server,
    url,
    authToken,
    client: createClient({ url, authToken }),
    script: (sql: string, migration: string | null = null) =>
      runScript(server.frontEnd, server.tenant, { sql, migration, dialect: 'sqlite' }),
    stop: () => stop().then(() => server.stop()),
  };
}

let site: Awaited<ReturnType<typeof start>>;
let client: Client;
const refusal = { code: 'OBS_SQL_SETTING_UNUSED' };
const replaceParent = 'INSERT OR REPLACE INTO parent VALUES (1)';
const children = async () => (await client.execute('SELECT count(*) FROM child')).rows[0]?.[0];

async function connect() {
  const login = { user: 'root@acme', password: rootPassword, rowsAsArray: true };
  const connection = await createConnection({ host: '127.0.0.1', port: site.server.port, ...login });
  onTestFinished(() => connection.destroy());
  await connection.query("SET ob_sql_dialect = 'sqlite'");
  return connection;
}

beforeAll(async () => {
  site = await start();
  ({ client } = site);
  await site.script(
    'CREATE TABLE parent (id INTEGER PRIMARY KEY); CREATE TABLE child (id REFERENCES parent ON DELETE CASCADE)',
  );
});
beforeEach(async () => {
  await site.script('SET GLOBAL foreign_key_checks = DEFAULT');
  await site.script(`DELETE FROM child; ${replaceParent}; INSERT INTO child VALUES (1), (1)`);
});
afterAll(() => site.stop());

test.each([
  'PRAGMA foreign_keys=OFF;',
  '/* why */ pragma main."foreign_keys"(0)',
  'PRAGMA defer_foreign_keys = ON',
  'PRAGMA ignore_check_constraints = 1',
  'PRAGMA legacy_alter_table = ON',
  'PRAGMA query_only = true',
  'PRAGMA recursive_triggers = ON',
  'BEGIN',
  'begin immediate;',
])('%s is refused at the end of a stream', async sql => {
  await expect(client.execute(sql)).rejects.toMatchObject(refusal);
  const script = `SELECT 1; ${sql}; PRAGMA synchronous = NORMAL; -- done`;
  await expect(client.executeMultiple(script)).rejects.toMatchObject(refusal);
  const headers = { authorization: `Bearer ${site.authToken}` };
  const body = JSON.stringify({ stmt: { sql } });
  const response = await fetch(`${site.url}/v1/execute`, { method: 'POST', headers, body });
  expect(await response.json()).toMatchObject(refusal);
});

test('a rebuild that turns foreign keys off too late is refused where it would delete the child rows', async () => {
  const rebuild = (table: string) => [
    'PRAGMA foreign_keys=OFF',
    'CREATE TABLE copy (id INTEGER PRIMARY KEY)',
    `INSERT INTO copy SELECT * FROM ${table}`,
    `DROP TABLE ${table}`,
    `ALTER TABLE copy RENAME TO ${table}`,
  ];
  const cascades = { code: 'OBS_SCRIPT_CASCADING_DROP' };
  await expect(client.batch(rebuild('parent'), 'write')).rejects.toMatchObject(cascades);
  const transaction = await client.transaction('write');
  await transaction.batch(rebuild('parent').slice(0, 3));
  await expect(transaction.execute('DROP TABLE parent')).rejects.toMatchObject(cascades);
  await transaction.rollback();
  await client.migrate(rebuild('parent'));
  await client.batch(
    ['CREATE TABLE childless (id)', ...rebuild('childless'), 'DROP TABLE childless'],
    'write',
  );
  expect(await children()).toBe(2);
});

test('a batch of nothing but a setting is refused', async () => {
  await expect(client.batch(['PRAGMA recursive_triggers = ON'])).rejects.toMatchObject(refusal);
});

test('settings that a later statement uses, or that change no write, are accepted', async () => {
  for (const setting of ['foreign_keys = ON', 'query_only = 0', 'busy_timeout = 5000', 'journal_mode = WAL'])
    await client.execute(`PRAGMA ${setting}`);
  await client.executeMultiple(`PRAGMA foreign_keys = OFF; ${replaceParent}`);
  await client.migrate([replaceParent]);
  await client.migrate([]);
  await client.batch([]);
  const transaction = await client.transaction();
  await transaction.execute('PRAGMA recursive_triggers = ON');
  expect((await transaction.execute('PRAGMA recursive_triggers')).rows[0]?.[0]).toBe(1);
  await transaction.commit();
  expect(await children()).toBe(2);
});

test("the client library's PRAGMA is refused, since its calls share connections", async () => {
  const connection = await connect();
  const send = (sql: string) => connection.execute(statementOf(sql, []).sql);
  await expect(send('PRAGMA foreign_keys = OFF')).rejects.toThrow('would not apply to later calls');
  expect((await send('PRAGMA foreign_keys'))[0]).toEqual([[1]]);
});

test('turning foreign keys on is refused in a tenant that has them off', async () => {
  await site.script('SET GLOBAL foreign_key_checks = OFF');
  await expect(client.execute('PRAGMA foreign_keys = ON')).rejects.toMatchObject(refusal);
});

test("the tenant's foreign key setting applies to streams, connections, resets and migrations", async () => {
  expect(await children()).toBe(2);
  await site.script('SET GLOBAL foreign_key_checks = OFF');
  await client.execute('PRAGMA foreign_keys = OFF');
  await client.execute(replaceParent);
  await client.batch([replaceParent], 'write');
  await client.migrate([replaceParent]);
  await site.script(replaceParent);
  await site.script(`${replaceParent}; INSERT INTO child VALUES (77)`, 'orphan');
  const connection = await connect();
  await connection.query(replaceParent);
  await connection.query('PRAGMA foreign_keys = ON');
  await expect(connection.query('INSERT INTO child VALUES (78)')).rejects.toMatchObject({ errno: 1452 });
  await connection.reset();
  await connection.query('REPLACE INTO parent VALUES (1)');
  expect(await children()).toBe(3);

  await site.script('SET GLOBAL foreign_key_checks = ON');
  await client.execute(replaceParent);
  expect(await children()).toBe(1);
});
