/** Files and dumps with vector indexes or vec0 tables, on their way into a tenant and out again. */
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, createClient } from '@libsql/client';
import Database from 'better-sqlite3';
import { load } from 'sqlite-vec';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import {
  copyForAdoption,
  finishExport,
  finishTemplateCopy,
  prepareCopy,
} from '../../../../src/server/sqlite/sqlite-files.ts';
import { guardStatement } from '../../../../src/tenant/statement-guard.ts';
import { SqlConnection } from '../../../../src/tenant/worker/sql-connection.ts';
import { endAll, temporaryDirectory } from '../../../support/lone-site.ts';
import { exactIndex, sampleVector } from '../../../support/sample-vectors.ts';

const directory = temporaryDirectory();
let files = 0;
const newPath = (): string => join(directory, `${++files}.db`);
afterAll(endAll);

function libsqlAt(path: string): Client {
  const client = createClient({ url: `file:${path}` });
  onTestFinished(() => client.close());
  return client;
}

async function libsqlFile(script: string): Promise<string> {
  const path = newPath();
  await libsqlAt(path).executeMultiple(`PRAGMA synchronous = OFF; ${script}`);
  return path;
}

async function adopted(source: string): Promise<string> {
  const path = newPath();
  await copyForAdoption(source, path);
  expect(prepareCopy(source, path, 'sqlite')).toEqual([]);
  return path;
}

/** Runs statements as a tenant's worker does, and returns the first column of the last. */
function inTenant(path: string, ...statements: string[]): unknown[] {
  const connection = SqlConnection.openWriter(path, 4_096);
  try {
    const results = statements.map(sql =>
      connection.statement(sql, guardStatement(sql, { internal: false })).run([], 1e6),
    );
    const last = results.at(-1);
    return last?.kind === 'rows' ? last.rows.map(([value]) => value) : [];
  } finally {
    connection.close();
  }
}

const inLibsql = async (client: Client, sql: string): Promise<unknown[]> =>
  (await client.execute(sql)).rows.map(row => row[0]);

/** As the sqlite3 shell writes it: tables with their rows, and then the indexes. */
function dumpOf(path: string): string {
  const database = new Database(path, { readonly: true });
  const objects = database
    .prepare<[], { type: string; name: string; sql: string }>(
      "SELECT * FROM sqlite_schema WHERE sql NOT NULL ORDER BY type = 'index', rowid",
    )
    .all();
  const lines = objects.flatMap(({ type, name, sql }) => {
    if (sql.startsWith('CREATE VIRTUAL'))
      return `PRAGMA writable_schema = ON; INSERT INTO sqlite_schema VALUES ('table', '${name}', '${name}', 0, '${sql}')`;
    if (type !== 'table') return sql;
    const columns = database
      .prepare("SELECT 'quote(\"' || name || '\")' FROM pragma_table_info(?)")
      .pluck()
      .all(name);
    const rows = database
      .prepare<[], string>(`SELECT concat_ws(',', ${columns.join()}) FROM ${name}`)
      .pluck()
      .all();
    return [
      name === 'sqlite_sequence' ? `DELETE FROM ${name}` : sql,
      ...rows.map(row => `INSERT INTO ${name} VALUES (${row})`),
    ];
  });
  database.close();
  writeFileSync(`${path}.sql`, `BEGIN;\n${lines.join(';\n')};\nCOMMIT;`);
  return `${path}.sql`;
}

const text = (seed: number, dimensions = 8): string => `'${JSON.stringify(sampleVector(seed, dimensions))}'`;
const valuesOf = (from: number, to: number, row: (seed: number) => string): string =>
  Array.from({ length: to - from }, (_, at) => `(${row(from + at)})`).join();

test.each([
  ['a file', 'id INTEGER PRIMARY KEY, e F32_BLOB(8))', '(e))', 'vector32'],
  ['a dump', 'id INTEGER PRIMARY KEY, e F32_BLOB(8))', "(e, 'metric=l2'))", 'vector32'],
  [
    'a file',
    'id TEXT PRIMARY KEY, e F64_BLOB(8))',
    "(e, 'compress_neighbors=float8')) WHERE id <> 7",
    'vector64',
  ],
  ['a dump', 'id TEXT PRIMARY KEY, e F16_BLOB(8)) WITHOUT ROWID', '(e))', 'vector16'],
  ['a file', 'id INT PRIMARY KEY, e F8_BLOB(8)) WITHOUT ROWID', '(e))', 'vector8'],
])(
  '%s with (%s is adopted and copied, and libSQL searches its export',
  async (form, table, index, converter) => {
    const rows = (from: number, to: number): string =>
      `INSERT INTO t VALUES ${valuesOf(from, to, seed => `${seed}, ${converter}(${text(seed)})`)}`;
    const search = `SELECT id FROM vector_top_k('i', ${converter}(${text(500)}), 10)`;
    const source = await libsqlFile(
      `CREATE TABLE t (${table}; CREATE INDEX i ON t (libsql_vector_idx${exactIndex(index)}; ${rows(1, 30)}; INSERT INTO t VALUES (0, NULL)`,
    );
    const path = await adopted(form === 'a dump' ? dumpOf(source) : source);
    expect(inTenant(path, search)).toEqual(await inLibsql(libsqlAt(source), search));
    expect(inTenant(path, "SELECT name FROM sqlite_schema WHERE name LIKE '%shadow%'")).toEqual([]);
    expect(() => inTenant(path, "INSERT INTO t VALUES (-1, '[1]')")).toThrow(/dimensions are different/);

    const nearest = inTenant(path, rows(30, 90), 'DELETE FROM t WHERE id % 4 = 1', search);
    const copy = newPath();
    copyFileSync(path, copy);
    finishTemplateCopy({ path: copy, users: [] });
    expect(inTenant(copy, search)).toEqual(nearest);

    expect(finishExport(path)).toEqual([]);
    expect(inTenant(await adopted(path), search)).toEqual(nearest);
    const exported = libsqlAt(path);
    const definition = "SELECT sql FROM sqlite_schema WHERE name = 'i'";
    expect(await inLibsql(exported, definition)).toEqual(await inLibsql(libsqlAt(source), definition));
    expect(await inLibsql(exported, search)).toEqual(nearest);
    expect(await inLibsql(exported, 'PRAGMA integrity_check')).toEqual(['ok']);

    // libSQL maintains the graph from here on.
    const key = table.includes('WITHOUT') ? 'id' : 'rowid';
    await exported.execute({ sql: `DELETE FROM t WHERE ${key} = ?`, args: [nearest[0] as string] });
    const added = await inLibsql(exported, `${rows(500, 501)} RETURNING ${key}`);
    expect(await inLibsql(exported, search)).toEqual([...added, ...nearest.slice(1)]);
    await exported.executeMultiple('VACUUM; REINDEX i');
    expect(await inLibsql(exported, search)).toHaveLength(10);
  },
);

test('libSQL finds the nearest in the export of more clustered rows than it visits, and in an empty one', async () => {
  const path = await adopted(
    await libsqlFile('CREATE TABLE t (e F32_BLOB(128)); CREATE TABLE empty (e F32_BLOB(2))'),
  );
  const clustered = (seed: number): string => {
    const centre = sampleVector(-1 - Math.floor((seed % 1_000) / 50), 128);
    return `vector('[${sampleVector(seed, 128)
      .map((value, at) => value / 4 + (centre[at] ?? 0))
      .join()}]')`;
  };
  inTenant(
    path,
    'CREATE INDEX i ON t (libsql_vector_idx(e))',
    'CREATE INDEX none ON empty (libsql_vector_idx(e))',
    `INSERT INTO t VALUES ${valuesOf(0, 1_000, clustered)}`,
  );
  const searches = [1_010, 1_333, 1_620, 1_999].map(
    seed => `SELECT id FROM vector_top_k('i', ${clustered(seed)}, 10)`,
  );
  const nearest = searches.map(search => inTenant(path, search));
  finishExport(path);
  const exported = libsqlAt(path);
  expect(await Promise.all(searches.map(search => inLibsql(exported, search)))).toEqual(nearest);
  await exported.execute("INSERT INTO empty VALUES ('[1, 2]')");
  expect(await inLibsql(exported, "SELECT id FROM vector_top_k('none', '[1, 1]', 3)")).toEqual([1]);
});

test("an export keeps an application's table that has the name of a graph, and says so", async () => {
  const path = await adopted(
    await libsqlFile('CREATE TABLE t (e F32_BLOB(2)); CREATE TABLE i_shadow AS SELECT 7 AS mine'),
  );
  inTenant(path, 'CREATE INDEX i ON t (libsql_vector_idx(e))');
  expect(finishExport(path)).toEqual([expect.stringMatching(/cannot use the vector index i.* i_shadow/)]);
  expect(await inLibsql(libsqlAt(path), 'SELECT mine FROM i_shadow')).toEqual([7]);
});

test('a script that calls the vector functions is adopted', async () => {
  const script = join(directory, 'script.sql');
  writeFileSync(
    script,
    `CREATE TABLE t (e F32_BLOB(2)); CREATE INDEX i ON t (libsql_vector_idx(e));
    INSERT INTO t VALUES (vector32('[0, 1]')), (vector32('[1, 0]'));
    CREATE VIRTUAL TABLE v USING vec0(e float[2]); INSERT INTO v (e) SELECT e FROM t;`,
  );
  const path = await adopted(script);
  expect(inTenant(path, "SELECT id FROM vector_top_k('i', '[2, 1]', 2)")).toEqual([2, 1]);
  expect(inTenant(path, "SELECT rowid FROM v WHERE e MATCH '[2, 1]' AND k = 2")).toEqual([2, 1]);
});

test('a view that calls vector_top_k is refused', async () => {
  const source = await libsqlFile("CREATE VIEW v AS SELECT id FROM vector_top_k('i', '[1]', 1)");
  await expect(adopted(source)).rejects.toThrow(/view v \(.*in a view or a trigger/);
});

function vec0File(script: string): string {
  const database = new Database(newPath()).unsafeMode(true);
  load(database);
  database.exec(`PRAGMA synchronous = OFF; ${script}`).close();
  return database.name;
}

test.each(['a file', 'a dump'])(
  '%s with a vec0 table that has lost a chunk is adopted and exported',
  async form => {
    const source =
      vec0File(`CREATE VIRTUAL TABLE v USING vec0(id text primary key, e float[8], n integer, is_odd boolean, +note text, chunk_size=8);
    INSERT INTO v VALUES ${valuesOf(0, 30, seed => `'k${seed}', ${text(seed)}, ${seed}, ${seed % 2}, 'note'`)};
    DELETE FROM v WHERE n < 9`);
    const search = `SELECT id || n || note FROM v WHERE e MATCH ${text(21)} AND k = 5 AND is_odd = 1`;
    const nearest = inTenant(source, search);
    expect(nearest[0]).toBe('k2121note');
    const path = await adopted(form === 'a dump' ? dumpOf(source) : source);
    expect(inTenant(path, search)).toEqual(nearest);
    expect(finishExport(path)).toEqual([]);
    expect(inTenant(path, search)).toEqual(nearest);
  },
);

test('the copy of a template has no vector that an old sqlite-vec deleted', async () => {
  const secret = Buffer.from('a secret');
  const path = await adopted(
    vec0File(`CREATE VIRTUAL TABLE v USING vec0(e float[2], chunk_size=8);
      INSERT INTO v (e) VALUES ('[1, 2]'), (x'${secret.toString('hex')}');
      UPDATE v_chunks SET validity = x'01'; DELETE FROM v_rowids WHERE rowid = 2`),
  );
  expect(readFileSync(path).includes(secret)).toBe(true);
  finishTemplateCopy({ path, users: [] });
  expect(readFileSync(path).includes(secret)).toBe(false);
  expect(inTenant(path, 'SELECT vec_to_json(e) FROM v')).toEqual(['[1.000000,2.000000]']);
});
