/** The script of `reinstate`, run by the shell at a tenant that lacks the changes, gives exactly those back. */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { createConnection } from 'mysql2/promise';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { createOutput } from '../../../../src/cli/output.ts';
import { scriptInput } from '../../../../src/cli/script-input.ts';
import { SqlShell } from '../../../../src/cli/sql-shell.ts';
import { withDatabase } from '../../../../src/server/sqlite/closed-database.ts';
import { runScript } from '../../../../src/sql/scripts/run-script.ts';
import { databasePath } from '../../../../src/tenant/database-path.ts';
import { rootPassword } from '../../../support/front-end.ts';
import { endAll, temporaryDirectory } from '../../../support/lone-site.ts';
import { rescueOf } from '../../../support/rescue-files.ts';
import { startWholeFrontEnd } from '../../../support/whole-front-end.ts';

const directory = temporaryDirectory();
let files = 0;
afterAll(endAll);

async function startTenant(dialect: string, schema: string) {
  const server = await startWholeFrontEnd();
  onTestFinished(() => server.stop());
  const run = (sql: string) => runScript(server.frontEnd, server.tenant, { sql, migration: null });
  await run(`SET GLOBAL ob_sql_dialect = '${dialect}'`);
  await run(schema);
  function snapshot(): string {
    const path = join(directory, `${++files}.db`);
    for (const suffix of ['', '-wal'])
      copyFileSync(databasePath(server.site.directory) + suffix, path + suffix);
    withDatabase(path, database => database.pragma('journal_mode = DELETE'));
    return path;
  }
  async function shell(script: string): Promise<void> {
    const connection = await createConnection({
      host: '127.0.0.1',
      port: server.port,
      user: 'root@acme',
      password: rootPassword,
      connectAttributes: { _client_name: 'obstandby' },
    });
    const output = { ...createOutput(true), result: () => {} };
    await new SqlShell(connection, output).runScript(scriptInput(script)).finally(() => connection.destroy());
  }
  return { run, snapshot, shell };
}

/** The schema, the order of each table's triggers, and every value with its type and its bytes. */
const contentOf = (path: string) =>
  withDatabase(path, database => {
    const all = (sql: string) => database.prepare(sql).raw().safeIntegers().all() as unknown[][];
    const tables = all(
      "SELECT name FROM pragma_table_list WHERE type IN ('table', 'virtual') AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '__obs_*' AND name NOT GLOB '*_chunks00'",
    ).map(String);
    const rowsOf = (table: string) => {
      const columns = all(`SELECT name FROM pragma_table_info('${table}')`).map(String);
      const cells = columns.map(name => `typeof("${name}"), hex("${name}"), "${name}"`);
      return all(`SELECT ${cells.join()} FROM "${table}"`).map(String).sort();
    };
    return {
      schema: all(
        "SELECT sql FROM sqlite_schema ORDER BY tbl_name, type, iif(type = 'trigger', rowid, name)",
      ),
      rows: Object.fromEntries(tables.map(table => [table, rowsOf(table)])),
    };
  });

async function startPair(dialect: string, schema: string) {
  const [old, primary] = [await startTenant(dialect, schema), await startTenant(dialect, schema)];
  async function lose(statements: readonly string[], mayFail = false) {
    const before = old.snapshot();
    for (const sql of statements) await old.run(sql).catch(error => mayFail || Promise.reject(error));
    const after = old.snapshot();
    return { ...rescueOf(before, after), wanted: contentOf(after) };
  }
  async function recover(statements: readonly string[], mayFail = false): Promise<number> {
    const { script, wanted, changedRows, differences } = await lose(statements, mayFail);
    expect(differences, script).toEqual([]);
    await primary.shell(script);
    expect(contentOf(primary.snapshot()), script).toEqual(wanted);
    return changedRows;
  }
  return { primary, lose, recover };
}

const hex = (bytes: string | Uint8Array): string => `x'${Buffer.from(bytes).toString('hex')}'`;
const awkward = [
  '\\',
  "'",
  '"',
  '\n',
  '\r',
  '\0',
  '\x1a',
  '\u2028',
  '\ufeff',
  ';',
  '--1',
  '#',
  '?',
  'é',
  '😀',
  'a',
  'A',
  ' ',
];
const text = fc.oneof(
  fc.string({ unit: fc.constantFrom(...awkward), maxLength: 6 }),
  fc.constantFrom('__obs_user', 'pragma_optimize', '\\u0041', '1', '1.0'),
);
const bytes = fc.uint8Array({ maxLength: 4 }).map(hex);
const real = fc.double({ noNaN: true, noDefaultInfinity: true }).map(value => value.toExponential());
const integer = fc.bigInt(-(2n ** 63n) + 1n, 2n ** 63n - 1n).map(String);
const id = fc.integer({ min: 0, max: 5 });
const statement = <Values extends unknown[]>(
  write: (...values: Values) => string,
  ...values: { [At in keyof Values]: fc.Arbitrary<Values[At]> }
) => fc.tuple<Values>(...values).map(drawn => write(...drawn));

const anyValue = fc.oneof(
  text.map(value => `CAST(${hex(value)} AS TEXT)`),
  bytes.map(value => `CAST(${value} AS TEXT)`),
  bytes,
  real,
  integer,
  fc.constantFrom('NULL', '2', '2.0', '9e999', '-9e999', '-9223372036854775808', "'a'", "'A'"),
);
const sqliteSchema = `
  CREATE TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT, v, place INT UNIQUE, twice AS (id * 2));
  CREATE TABLE child (id INTEGER PRIMARY KEY, parent REFERENCES parent ON DELETE CASCADE, v COLLATE NOCASE);
  CREATE TABLE keyless (a COLLATE NOCASE, b);
  CREATE TABLE keyed (k COLLATE NOCASE PRIMARY KEY ON CONFLICT REPLACE, v);
  CREATE TABLE journal (id INTEGER PRIMARY KEY, entry);
  CREATE VIRTUAL TABLE search USING fts5 (v);
  CREATE VIRTUAL TABLE box USING rtree (id, low, high);
  CREATE TRIGGER indexed AFTER INSERT ON child BEGIN INSERT INTO search VALUES (hex(new.v)); END;
  CREATE TRIGGER noted AFTER INSERT ON child BEGIN
    INSERT INTO journal (entry) VALUES (random()); INSERT INTO search VALUES ('noted');
  END;
  CREATE TRIGGER counted AFTER DELETE ON child BEGIN UPDATE journal SET entry = entry / 2; END`;
const sqliteWrite = fc.oneof(
  statement((n, v) => `REPLACE INTO parent (id, v, place) VALUES (${n}, ${v}, ${n})`, id, anyValue),
  statement((n, v) => `UPDATE parent SET v = ${v} WHERE id >= ${n}`, id, anyValue),
  fc.constant('UPDATE parent SET place = place + 9; UPDATE parent SET place = 14 - place'),
  statement(n => `DELETE FROM parent WHERE id = ${n}`, id),
  statement(v => `INSERT INTO child (parent, v) SELECT id, ${v} FROM parent`, anyValue),
  statement(n => `UPDATE child SET parent = ${n}`, id),
  statement((a, b) => `INSERT INTO keyless VALUES (${a}, ${b}), (${a}, 2), (${a}, 2.0)`, anyValue, anyValue),
  statement((n, v) => `UPDATE keyless SET b = ${v} WHERE rowid % 6 = ${n}`, id, anyValue),
  statement(n => `DELETE FROM keyless WHERE rowid % 6 = ${n}`, id),
  statement((k, v) => `INSERT INTO keyed VALUES (${k}, ${v}), (NULL, ${v})`, anyValue, anyValue),
  statement(n => `DELETE FROM keyed WHERE rowid % 6 = ${n}`, id),
  statement(n => `REPLACE INTO box VALUES (${n}, 0.1, ${n} + abs(random() % 9) + 0.3)`, id),
);

const mysqlText = text.map(value => `CONVERT(${hex(value)} USING utf8mb4)`);
const mysqlSchema = `
  CREATE TABLE parent (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(20) UNIQUE, price DECIMAL(8, 2), weight DOUBLE,
    big BIGINT, doc JSON, at TIMESTAMP(6) NULL ON UPDATE CURRENT_TIMESTAMP(6)) COLLATE utf8mb4_0900_ai_ci;
  CREATE TABLE child (id INT AUTO_INCREMENT PRIMARY KEY, parent INT, body TEXT, raw BLOB, FULLTEXT (body),
    FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE SET NULL);
  CREATE TABLE journal (entry TEXT);
  CREATE TRIGGER noted AFTER INSERT ON child FOR EACH ROW INSERT INTO journal VALUES (CONCAT(NEW.body, '\\\\'));
  CREATE TRIGGER raised BEFORE INSERT ON parent FOR EACH ROW SET NEW.price = NEW.price * 2`;
const mysqlWrite = fc.oneof(
  statement(
    (n, name, weight, big) => `SET sql_mode = CONCAT(@@sql_mode, ',NO_AUTO_VALUE_ON_ZERO');
      INSERT INTO parent VALUES (${n}, ${name}, ${n}.25, ${weight}, ${big}, JSON_OBJECT('a', ${name}), NULL)`,
    id,
    mysqlText,
    real,
    integer,
  ),
  statement((n, name) => `UPDATE parent SET name = ${name} WHERE id = ${n}`, id, mysqlText),
  statement(n => `DELETE FROM parent WHERE id = ${n}`, id),
  statement(
    (body, raw) => `INSERT INTO child (parent, body, raw) SELECT id, ${body}, ${raw} FROM parent`,
    mysqlText,
    bytes,
  ),
  statement((n, body) => `UPDATE child SET body = ${body} WHERE id % 6 = ${n}`, id, mysqlText),
  statement(n => `DELETE FROM child WHERE id % 6 = ${n}`, id),
);

test.each([
  ['sqlite', sqliteSchema, sqliteWrite],
  ['mysql', mysqlSchema, mysqlWrite],
])('any lost writes come back in a tenant with the dialect %s', async (dialect, schema, write) => {
  const { recover } = await startPair(dialect, schema);
  let changedRows = 0;
  for (const writes of await fc.sample(fc.array(write, { minLength: 4, maxLength: 12 }), {
    seed: 1,
    numRuns: 20,
  }))
    changedRows += await recover(writes, true);
  expect(changedRows).toBeGreaterThan(100);
});

test('lost tables, columns, indexes, views and triggers come back with their rows', async () => {
  const { recover } = await startPair('sqlite', `${sqliteSchema}; INSERT INTO parent (id) VALUES (1), (2)`);
  await recover([
    'CREATE TABLE note (\r\n  id INTEGER PRIMARY KEY, -- the key\r\n  body TEXT\r\n)',
    "INSERT INTO note VALUES (1, 'tea'); CREATE UNIQUE INDEX by_body ON note (body)",
    "ALTER TABLE parent ADD state TEXT DEFAULT 'new'; ALTER TABLE parent ADD size DECIMAL(8, 2)",
    'UPDATE parent SET state = NULL WHERE id = 1; CREATE VIEW states AS SELECT state FROM parent',
    'DROP TRIGGER counted; CREATE TRIGGER counted AFTER INSERT ON note BEGIN DELETE FROM parent; END',
  ]);
});

test('a lost column and a lost table of the MySQL dialect keep their declarations', async () => {
  const { recover } = await startPair('mysql', `${mysqlSchema}; INSERT INTO journal VALUES ('a')`);
  await recover([
    "ALTER TABLE journal ADD size DECIMAL(8, 2) COMMENT 'in, m'; UPDATE journal SET size = 1.5",
    'ALTER TABLE journal ADD count BIGINT, ADD state VARCHAR(9) NOT NULL',
    "CREATE TABLE note (id INT PRIMARY KEY, body VARCHAR(9) UNIQUE, FULLTEXT (body)); INSERT INTO note VALUES (1, 'tea')",
  ]);
});

test.each([
  [
    'its trigger',
    'CREATE TRIGGER g AFTER INSERT ON note BEGIN INSERT INTO f (rowid, body) VALUES (new.id, new.body); END',
    '',
  ],
  ['the application', '', "INSERT INTO f (rowid, body) VALUES (7, 'tea')"],
])('a full-text index of another table finds the lost rows if %s fills it', async (_, trigger, write) => {
  const schema = `CREATE TABLE note (id INTEGER PRIMARY KEY, body);
    CREATE VIRTUAL TABLE f USING fts5 (body, content = note, content_rowid = id); ${trigger}`;
  const { primary, recover } = await startPair('sqlite', schema);
  await recover([`INSERT INTO note VALUES (7, 'tea'); ${write}`]);
  expect((await primary.run("SELECT rowid FROM f('tea')")).results[0].rows).toEqual([[7]]);
});

test.each([
  ['the same key', "INSERT INTO keyed VALUES ('k', 'newer')", /Duplicate|UNIQUE/],
  ['no parent', 'DELETE FROM parent', /rows of child would have no parent/],
  ['another trigger', 'DROP TRIGGER noted', /trigger noted has changed/],
])('the script changes nothing if the new primary has %s', async (_, newer, error) => {
  const { primary, lose } = await startPair('sqlite', `${sqliteSchema}; INSERT INTO parent (id) VALUES (1)`);
  const { script } = await lose([
    "INSERT INTO child VALUES (1, 1, 1); INSERT INTO keyed VALUES ('k', 'lost')",
  ]);
  await primary.run(newer);
  const before = contentOf(primary.snapshot());
  await expect(primary.shell(script)).rejects.toThrow(error);
  expect(contentOf(primary.snapshot())).toEqual(before);
});

test('the shell restores embeddings, an index without content, a vector index and the counters', async () => {
  const { primary, recover } = await startPair(
    'sqlite',
    `CREATE TABLE note (id INTEGER PRIMARY KEY AUTOINCREMENT, e F32_BLOB(2));
    CREATE INDEX near ON note (libsql_vector_idx(e));
    CREATE VIRTUAL TABLE v USING vec0(lang text partition key, e int8[2]);
    CREATE VIRTUAL TABLE f USING fts5(body, content = '');
    CREATE TRIGGER gone AFTER DELETE ON note BEGIN DELETE FROM v WHERE rowid = old.id; END;
    INSERT INTO v VALUES (1, 'it', vec_int8('[1, 2]')); INSERT INTO f (rowid, body) VALUES (1, 'milk')`,
  );
  await recover([
    "INSERT INTO note (e) VALUES (vector32('[1, 2]')), (vector32('[2, 1]')); DELETE FROM note WHERE id = 2",
    "DELETE FROM v; INSERT INTO v VALUES (1, 'no', vec_int8('[3, 4]')); PRAGMA user_version = 3",
    "INSERT INTO f (f, rowid, body) VALUES ('delete', 1, 'milk'); INSERT INTO f (rowid, body) VALUES (1, 'Green tea')",
    "CREATE INDEX far ON note (libsql_vector_idx(e, 'metric=l2'))",
  ]);
  const { results } =
    await primary.run(`SELECT (SELECT rowid FROM f('"green tea"')), (SELECT count(*) FROM f('milk')),
    (SELECT id FROM vector_top_k('near', '[1, 2]', 1)), (SELECT seq FROM sqlite_sequence WHERE name = 'note'),
    (SELECT * FROM pragma_user_version)`);
  expect(results[0].rows).toEqual([[1, 0, 1, 2, 3]]);
});
