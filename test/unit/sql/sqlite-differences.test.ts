/** The SQLite dialect beside a SQLite file: its counters, and the differences that the manual lists. */
import { createClient } from '@libsql/client';
import Database from 'better-sqlite3';
import { expect, test } from 'vitest';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();

const schema = `DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS tag; DROP TABLE IF EXISTS log;
  CREATE TABLE t (id INTEGER PRIMARY KEY, v); CREATE TABLE tag (name PRIMARY KEY) WITHOUT ROWID;
  CREATE TABLE log (entry)`;

async function native(script = 'SELECT 1') {
  const client = await connect({ multipleStatements: true });
  await client.query("SET ob_sql_dialect = 'sqlite'");
  await client.query(script);
  return client;
}

const counters = 'SELECT last_insert_rowid(), changes()';
const seven = 'INSERT INTO t VALUES (6, 0), (7, 0)';

test.each([
  [[]],
  [[seven, 'SELECT * FROM t']],
  [['BEGIN', seven, 'COMMIT', 'PRAGMA foreign_keys = ON']],
  [[`${seven} RETURNING id`]],
  [[seven, 'DELETE FROM t WHERE id = 6 RETURNING id']],
  [[seven, 'UPDATE t SET v = 1 WHERE 0']],
  [[seven, 'INSERT INTO t VALUES (0, 0)']],
  [[seven, 'INSERT OR IGNORE INTO t VALUES (6, 1)']],
  [[seven, "INSERT INTO main.tag VALUES ('a')"]],
  [[seven, 'INSERT INTO t VALUES (9, 0) ON CONFLICT DO UPDATE SET v = 1']],
  [[seven, 'INSERT INTO t (v) VALUES (last_insert_rowid()), (changes())']],
  [[seven, 'INSERT INTO log SELECT (SELECT last_insert_rowid()) FROM t']],
  [[seven, 'UPDATE t SET v = last_insert_rowid() + changes()']],
  [
    [
      'CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO log VALUES (last_insert_rowid()); UPDATE log SET entry = entry + changes(); END',
      seven,
    ],
  ],
])("the counters after %j are those of a file, beside another client's writes", async statements => {
  const [own, other] = [await native(schema), await native('CREATE TABLE IF NOT EXISTS other (v)')];
  const file = new Database(':memory:').exec(schema);
  for (const sql of statements) {
    await own.query(sql);
    file.exec(sql);
    if (!file.inTransaction)
      await other.query('INSERT INTO other (rowid) SELECT max(coalesce(max(rowid), 0), 99) + 1 FROM other');
  }
  for (const query of [counters, 'SELECT * FROM t', 'SELECT * FROM log']) {
    const [rows, fields] = await own.execute(query);
    expect(rows).toEqual(file.prepare(query).raw().all());
    expect(fields.map(({ name }) => name)).toEqual(
      file
        .prepare(query)
        .columns()
        .map(({ name }) => name),
    );
  }
});

test('a prepared statement reads the counters at each run', async () => {
  const own = await native(schema);
  for (const id of [3, 4, 5]) {
    await own.execute('INSERT INTO t VALUES (?, 0)', [id]);
    expect((await own.execute(counters))[0]).toEqual([[id, 1]]);
  }
});

test("an upsert that updates never gives another client's row id", async () => {
  const own = await native(`${schema}; ${seven}`);
  const upsert = 'INSERT INTO t VALUES (6, 0) ON CONFLICT DO UPDATE SET v = 1';
  await own.query(upsert);
  expect(await rowsOf(own, counters)).toEqual([[7, 1]]);
  await native('INSERT INTO t VALUES (99, 0)');
  await own.query(upsert);
  await expect(own.query(counters)).rejects.toThrow('last_insert_rowid() is refused');
  await own.query('INSERT INTO t VALUES (8, 0)');
  expect(await rowsOf(own, counters)).toEqual([[8, 1]]);
});

test.each([
  'INSERT INTO log VALUES (last_insert_rowid()), (last_insert_rowid())',
  'INSERT INTO log SELECT last_insert_rowid() FROM t',
  'INSERT INTO log VALUES (1) RETURNING last_insert_rowid()',
  'INSERT INTO log VALUES (total_changes())',
  'CREATE VIEW v AS SELECT changes()',
  'CREATE TABLE d (v DEFAULT (last_insert_rowid()))',
  'CREATE TRIGGER g BEFORE INSERT ON t BEGIN INSERT INTO log VALUES (last_insert_rowid()); END',
  'CREATE TRIGGER g AFTER UPDATE ON t BEGIN INSERT INTO log VALUES (changes()); END',
])('%s is refused, because a file could give another value', async sql => {
  const own = await native(`${schema}; ${seven}`);
  await expect(own.query(sql)).rejects.toMatchObject({
    errno: 1235,
    message: expect.stringContaining('() is refused'),
  });
});

test('changes() is refused after a failed statement, which may have been a write', async () => {
  const own = await native(`${schema}; ${seven}`);
  await expect(own.query(seven)).rejects.toMatchObject({ errno: 1062 });
  await expect(own.query('SELECT changes()')).rejects.toThrow('changes() is refused');
});

test('difference: total_changes() leaves out the rows of triggers', async () => {
  const script = `${schema}; CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO log VALUES (1); END; ${seven}`;
  const file = new Database(':memory:').exec(script);
  expect(file.prepare('SELECT total_changes()').pluck().get()).toBe(4);
  expect(await rowsOf(await native(script), 'SELECT total_changes()')).toEqual([[2]]);
});

test('difference: a REAL as text has more digits than in libSQL', async () => {
  const query = "SELECT (0.1 + 0.2) || '', format('%.15g', 0.1 + 0.2)";
  const libsql = createClient({ url: ':memory:' });
  expect(Array.from((await libsql.execute(query)).rows[0])).toEqual(['0.3', '0.3']);
  libsql.close();
  expect(await rowsOf(await native(), query)).toEqual([['0.30000000000000004', '0.3']]);
});

test('difference: a PRAGMA for tuning only warns', async () => {
  const own = await native('PRAGMA cache_size = 5');
  expect(await rowsOf(own, 'SHOW WARNINGS')).toEqual([
    ['Warning', expect.any(Number), expect.stringContaining('cache_size')],
  ]);
});

test("difference: only the plain lists of the schema leave out the server's tables", async () => {
  const own = await native('CREATE VIEW objects AS SELECT name FROM sqlite_schema');
  const hasHidden = async (table: string) =>
    (await rowsOf(own, `SELECT name FROM ${table}`)).some(([name]) => String(name).startsWith('__obs_'));
  for (const table of ['sqlite_schema', 'pragma_table_list']) expect(await hasHidden(table)).toBe(false);
  for (const table of ['dbstat', 'objects']) expect(await hasHidden(table)).toBe(true);
});

test('difference: the stored text of a view shows how it nests JSON', async () => {
  const own = await native('CREATE VIEW nested AS SELECT json_array((SELECT json_array())) AS j');
  expect(await rowsOf(own, "SELECT sql FROM sqlite_schema WHERE name = 'nested'")).toEqual([
    ['CREATE VIEW nested AS SELECT json_array(json((SELECT json_array()))) AS j'],
  ]);
});
