/** The stock libSQL client and the ORMs' drivers over HTTP. The same client on a local file is the oracle. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Client, createClient, type InStatement, type LibsqlError } from '@libsql/client';
import { LibsqlDialect } from '@libsql/kysely-libsql';
import { eq } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/libsql';
import { migrate } from 'drizzle-orm/libsql/migrator';
import { blob, integer, sqliteTable, text } from 'drizzle-orm/sqlite-core';
import { type Generated, Kysely } from 'kysely';
import { Migrator } from 'kysely/migration';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createToken, startLibsql, type TestLibsql } from '../../support/libsql-port.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-libsql-'));
let server: WholeFrontEnd;
let port: TestLibsql;
let authToken: string;
let client: Client;
let oracle: Client;

beforeAll(async () => {
  server = await startWholeFrontEnd();
  port = await startLibsql(server.port);
  authToken = await createToken(server, 'app');
  client = createClient({ url: port.url, authToken, intMode: 'bigint' });
  oracle = createClient({ url: `file:${join(directory, 'oracle.db')}`, intMode: 'bigint' });
  const schema = `CREATE TABLE v (id INTEGER PRIMARY KEY, i int, r REAL, t varchar(9), b BLOB, n NUMERIC, u);
    CREATE TABLE parent (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE CHECK (name <> 'x'));
    CREATE TABLE child (parent REFERENCES parent ON DELETE CASCADE); -- a comment; with a semicolon
    CREATE TRIGGER no_seven BEFORE INSERT ON parent WHEN new.id = 7 BEGIN SELECT RAISE(ABORT, 'not 7'); END;
    INSERT INTO parent VALUES (1, 'one'); INSERT INTO child VALUES (1)`;
  for (const each of [client, oracle]) await each.executeMultiple(schema);
});
afterAll(async () => {
  oracle.close();
  await port.stop();
  await server.stop();
  rmSync(directory, { recursive: true });
  expect(server.fatal).toEqual([]);
});

async function resultOf(target: Client, statement: InStatement): Promise<object> {
  const { columns, columnTypes, rows, rowsAffected } = await target.execute(statement);
  const cells = rows.map(row =>
    Array.from(row, cell => (cell instanceof ArrayBuffer ? Buffer.from(cell) : cell)),
  );
  return { columns, columnTypes, cells, rowsAffected };
}
const valueOf = async (sql: string): Promise<unknown> => (await client.execute(sql)).rows[0]?.[0];

const six = 'INSERT INTO v (i, r, t, b, n, u) VALUES (:x, :x, :x, :x, :x, :x)';
const values = [1, 1n, 2n ** 63n - 1n, -(2n ** 63n), 1.5, 1e300, null, '', "a\\'\n😀", Uint8Array.of(0, 255)];

test.each<InStatement>([
  ...values.map(x => ({ sql: six, args: { x } })),
  'SELECT *, typeof(u) FROM v',
  'SELECT i FROM v WHERE id = 2 UNION ALL SELECT 1.0',
  "SELECT 1.0, 1, -0.0, 9e999, 9007199254740993, 9007199254740992.0, x'', 'a\\', 'b\\n', 1--1\n",
  { sql: 'SELECT ?, ? + 1 AS n', args: [1n, 2] },
  { sql: 'SELECT ?2, ?1, ?2 * 2', args: [1n, 2n] },
  { sql: "SELECT :a, @b, $c, :a || ':a' /* :d */, '?'", args: { a: 'a', '@b': 2n, $c: 3 } },
  { sql: 'SELECT id FROM v ORDER BY id LIMIT ? OFFSET ?', args: [2, 1] },
  'UPDATE v SET u = 0 WHERE id < 3;',
  '-- first\nWITH old AS (SELECT 1 AS id) DELETE FROM v WHERE id IN old',
  'SELECT * FROM v WHERE 0',
  'PRAGMA table_info(v)',
  'PRAGMA user_version',
  'SELECT name, type FROM sqlite_master ORDER BY rowid',
  'SELECT m.name, m.sql FROM main.sqlite_schema m JOIN "sqlite_master" ON sqlite_master.name = m.name ORDER BY 1',
  // A recursive query runs in a process of its own.
  'WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 3) SELECT n, n * 1.0 FROM c',
])('the result equals that of a local file: %#', async statement => {
  expect(await resultOf(client, statement)).toEqual(await resultOf(oracle, statement));
});

test('a large table keeps the type of each value when it is read in batches', async () => {
  await client.executeMultiple(`CREATE TABLE wide (v, pad);
    WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 300)
    INSERT INTO wide SELECT iif(n % 2, n, n * 1.0), zeroblob(10000) FROM c`);
  const transaction = await client.transaction('read');
  const { rows } = await transaction.execute('SELECT * FROM wide');
  await transaction.commit();
  expect(rows.slice(-2).map(row => row['v'])).toEqual([299n, 300]);
  await client.execute('DROP TABLE wide');
});

test('a large script and a large statement run whole', async () => {
  const rows = Array.from({ length: 10_000 }, (_, n) => `(${n}, ';:a')`).join();
  await client.executeMultiple(
    `CREATE TABLE bulk (n, t); INSERT INTO bulk VALUES ${rows}; DELETE FROM bulk WHERE n = 0`,
  );
  await client.execute({ sql: `INSERT INTO bulk VALUES ${rows}, (:a, :a);`, args: { a: 1n } });
  expect(await valueOf("SELECT count(*) || ' ' || sum(t = ';:a') FROM bulk")).toBe('20000 19999');
  await client.execute('DROP TABLE bulk');
});

test.each([
  ["INSERT INTO parent VALUES (1, 'two')", 'SQLITE_CONSTRAINT'],
  ["INSERT INTO parent VALUES (2, 'one')", 'SQLITE_CONSTRAINT'],
  ['INSERT INTO parent VALUES (2, NULL)', 'SQLITE_CONSTRAINT'],
  ["INSERT INTO parent VALUES (2, 'x')", 'SQLITE_CONSTRAINT'],
  ["INSERT INTO parent VALUES (7, 'seven')", 'SQLITE_CONSTRAINT'],
  ['INSERT INTO child VALUES (9)', 'SQLITE_CONSTRAINT'],
  ["INSERT INTO parent VALUES ('a', 'b')", 'SQLITE_MISMATCH'],
  ['SELECT * FROM missing', 'SQLITE_ERROR'],
  ['SELEC 1', 'SQLITE_ERROR'],
  ["CREATE USER x IDENTIFIED BY 'y'", 'SQLITE_ERROR'],
  ['SET autocommit = 0', 'SQLITE_ERROR'],
  ['COMMIT', 'SQLITE_ERROR'],
])("%s fails with SQLite's code and message", async (sql, code) => {
  const { message } = (await oracle.execute(sql).catch((error: unknown) => error)) as LibsqlError;
  await expect(client.execute(sql)).rejects.toMatchObject({ code, message });
});

test('a write reports its rows and its row id, also with RETURNING and to the next statement', async () => {
  const id = 2n ** 62n + 1n;
  const [plain, returning, counters, read] = await client.batch([
    { sql: 'INSERT INTO v (id) VALUES (?)', args: [id] },
    'INSERT INTO v (r) VALUES (1), (2) RETURNING id, r',
    'SELECT last_insert_rowid(), changes()',
    'SELECT 1',
  ]);
  expect(plain).toMatchObject({ rowsAffected: 1, lastInsertRowid: id });
  expect(returning).toMatchObject({
    rowsAffected: 2,
    lastInsertRowid: id + 2n,
    rows: [{ id: id + 1n }, { id: id + 2n }],
  });
  expect(Array.from(counters?.rows[0] ?? [])).toEqual([id + 2n, 2n]);
  expect(read).toMatchObject({ rowsAffected: 0, lastInsertRowid: undefined });
  for (const name of ['last_insert_rowid()', 'changes()'])
    await expect(client.execute(`INSERT INTO v (i) VALUES (${name})`)).rejects.toThrow(`${name} is refused`);
  await expect(client.execute('SELECT total_changes()')).rejects.toThrow('total_changes() is refused');
});

test('an upsert that updates reports no row id of an earlier call', async () => {
  await client.execute('INSERT INTO v (id) VALUES (76), (77)');
  const result = await client.execute('INSERT INTO v (id) VALUES (76) ON CONFLICT DO UPDATE SET i = 1');
  expect(result).toMatchObject({ rowsAffected: 1, lastInsertRowid: undefined });
  await client.execute('DELETE FROM v WHERE id IN (76, 77)');
});

test('a batch is atomic, and a read batch cannot write', async () => {
  const insert = "INSERT INTO parent (name) VALUES ('batch')";
  await expect(client.batch([insert, insert], 'write')).rejects.toMatchObject({
    code: 'SQLITE_CONSTRAINT',
    statementIndex: 1,
  });
  await expect(client.batch([insert], 'read')).rejects.toMatchObject({ code: 'SQLITE_READONLY' });
  expect(await valueOf("SELECT count(*) FROM parent WHERE name = 'batch'")).toBe(0n);
});

test('an interactive transaction is isolated, survives an error, and has savepoints and schema changes', async () => {
  const transaction = await client.transaction('write');
  await transaction.execute("INSERT INTO parent VALUES (20, 'kept')");
  await expect(transaction.execute('BEGIN')).rejects.toThrow('within a transaction');
  await expect(transaction.execute("INSERT INTO parent VALUES (21, 'kept')")).rejects.toThrow('UNIQUE');
  await transaction.executeMultiple(`SAVEPOINT "a b"; CREATE TABLE undone (a); DELETE FROM parent;
    ROLLBACK TRANSACTION TO SAVEPOINT [a b]; RELEASE 'A B'`);
  expect(await valueOf('SELECT count(*) FROM parent WHERE id = 20')).toBe(0n);
  await transaction.commit();
  expect(await valueOf('SELECT count(*) FROM parent WHERE id IN (1, 20)')).toBe(2n);
  await expect(client.execute('SELECT * FROM undone')).rejects.toThrow('no such table');
});

test('a deferred foreign key fails the COMMIT with its code', async () => {
  await expect(
    client.batch(['PRAGMA defer_foreign_keys = ON', 'INSERT INTO child VALUES (9)']),
  ).rejects.toMatchObject({
    code: 'SQLITE_CONSTRAINT',
  });
});

test('migrate() rebuilds a table without cascading, and later streams check foreign keys again', async () => {
  await client.migrate([
    'PRAGMA foreign_keys=ON',
    'CREATE TABLE next (id INTEGER PRIMARY KEY, name TEXT)',
    'INSERT INTO next SELECT * FROM parent',
    'DROP TABLE parent',
    'ALTER TABLE next RENAME TO parent',
  ]);
  expect(await valueOf('SELECT count(*) FROM child')).toBe(1n);
  expect(await valueOf('PRAGMA foreign_keys')).toBe(1n);
  await expect(client.execute('INSERT INTO child VALUES (9)')).rejects.toThrow('FOREIGN KEY');
});

test('Drizzle migrates once, and runs queries, batches and nested transactions', async () => {
  const migrationsFolder = join(directory, 'drizzle');
  mkdirSync(join(migrationsFolder, 'meta'), { recursive: true });
  const entries = [{ idx: 0, when: 1, tag: 'first', breakpoints: true }];
  writeFileSync(join(migrationsFolder, 'meta/_journal.json'), JSON.stringify({ entries }));
  writeFileSync(
    join(migrationsFolder, 'first.sql'),
    'CREATE TABLE `users` (`id` integer PRIMARY KEY AUTOINCREMENT NOT NULL, `name` text, `photo` blob);\n' +
      '--> statement-breakpoint\nCREATE UNIQUE INDEX `users_name` ON `users` (`name`);\n',
  );
  const users = sqliteTable('users', {
    id: integer().primaryKey(),
    name: text(),
    photo: blob({ mode: 'buffer' }),
  });
  const db = drizzle({ connection: { url: port.url, authToken }, schema: { users } });
  for (let run = 0; run < 2; run++) await migrate(db, { migrationsFolder });
  const photo = Buffer.from([1, 2]);
  expect(await db.insert(users).values({ name: 'a', photo }).returning()).toEqual([
    { id: 1, name: 'a', photo },
  ]);
  await db.transaction(async outer => {
    await outer.insert(users).values({ name: 'b' });
    const nested = outer.transaction(async inner => {
      await inner.delete(users);
      inner.rollback();
    });
    await expect(nested).rejects.toThrow('Rollback');
  });
  const [, found] = await db.batch([
    db.update(users).set({ name: 'c' }).where(eq(users.id, 2)),
    db.query.users.findMany({ columns: { name: true } }),
  ]);
  expect(found).toEqual([{ name: 'a' }, { name: 'c' }]);
});

test("Kysely migrates, runs transactions, and finds only the application's tables", async () => {
  const db = new Kysely<{ pets: { id: Generated<number>; name: string } }>({
    dialect: new LibsqlDialect({ url: port.url, authToken }),
  });
  const up = (target: Kysely<unknown>): Promise<void> =>
    target.schema
      .createTable('pets')
      .addColumn('id', 'integer', column => column.primaryKey().autoIncrement())
      .addColumn('name', 'text', column => column.notNull())
      .execute();
  const migrator = new Migrator({ db, provider: { getMigrations: async () => ({ first: { up } }) } });
  expect(await migrator.migrateToLatest()).toMatchObject({ results: [{ status: 'Success' }] });
  expect(await migrator.migrateToLatest()).toEqual({ results: [] });
  const inserted = await db
    .transaction()
    .execute(each => each.insertInto('pets').values({ name: 'a' }).execute());
  expect(inserted).toMatchObject([{ insertId: 1n, numInsertedOrUpdatedRows: 1n }]);
  const tables = await db.introspection.getTables();
  expect(tables.filter(({ name }) => name.startsWith('__obs_'))).toEqual([]);
  expect(tables.find(({ name }) => name === 'pets')?.columns).toMatchObject([
    { name: 'id', isAutoIncrementing: true },
    { name: 'name', dataType: 'TEXT', isNullable: false },
  ]);
  await db.destroy();
});
