/**
 * A real columnstore process on a SQLite file: types, unfit tables, what queries may do, their limits, and
 * resuming.
 */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deserialize } from 'node:v8';
import Database from 'better-sqlite3';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import type { Cell } from '../../../src/base/cell.ts';
import { declarationComment } from '../../../src/base/stored-schema.ts';
import { StoreProcess } from '../../../src/columnstore/store-process.ts';
import { nodeClock } from '../../../src/platform/clock.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-columnstore-'));
const path = join(directory, 'tenant.db');
const db = new Database(path);
let store: StoreProcess;
let scn = 0;

async function start(): Promise<void> {
  store = new StoreProcess(nodeClock);
  await store.request('open', { directory: join(directory, 'store'), memoryBytes: 134_217_728, threads: 2 });
}

async function commit(sql: string, { verifies = false, pages = null as Set<number> | null } = {}) {
  db.exec(sql);
  await store.request('snapshot', { path });
  return store.request('apply', { pages, scn: ++scn, verifies });
}

async function rows(sql: string, parameters: Cell[] = [], signal?: AbortSignal): Promise<Cell[][]> {
  const result = await store.request('query', { sql, parameters, rowsMax: 10_000 }, signal);
  expect(result.scn).toBe(scn);
  return (deserialize(result.bytes) as { rows: Cell[][] }).rows;
}

const mysql = (type: string): string => declarationComment({ type });

beforeAll(async () => {
  vi.stubEnv('TZ', 'Asia/Tokyo');
  db.pragma('journal_mode = WAL');
  await start();
  await commit('CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT); INSERT INTO t VALUES (1, 1), (2, 2)');
});

afterAll(async () => {
  await store.kill('the test is over');
  vi.unstubAllEnvs();
  db.close();
  rmSync(directory, { recursive: true, force: true });
});

test.each<[declaration: string, literal: string, type: string, shown: Cell]>([
  [`BIGINT UNSIGNED ${mysql('bigint unsigned')}`, '9223372036854775807', 'BIGINT', 2n ** 63n - 1n],
  [`DECIMAL(10,2) ${mysql('decimal(10,2)')}`, '-1234.56', 'DECIMAL(10,2)', -1234.56],
  [`DECIMAL(65,2) ${mysql('decimal(65,2)')}`, '9007199254740993', 'DECIMAL(38,2)', '9007199254740993.00'],
  [`DATE ${mysql('date')}`, "'0099-02-28'", 'DATE', '0099-02-28'],
  [`DATETIME(3) ${mysql('datetime(3)')}`, "'1969-12-31 23:59:59.250'", 'TIMESTAMP', '1969-12-31 23:59:59.25'],
  [`TIME ${mysql('time')}`, "'-838:59:59'", 'INTERVAL', '-838:59:59'],
  ['TEXT', "'a' || char(0, 65533, 128512)", 'VARCHAR', 'a\0\uFFFD😀'],
  ['TEXT', "char(65279) || 'a'", 'VARCHAR', '\uFEFFa'],
  ['BLOB', "x'00ff'", 'BLOB', Uint8Array.of(0, 255)],
  [`DECIMAL ${mysql('decimal(0,1)')}`, '0.5', 'DECIMAL(1,1)', 0.5],
  ['REAL', '0.1', 'DOUBLE', 0.1],
  ['NUMERIC', '7', 'BIGINT', 7],
  ['DATETIME', "'2024-01-01T10:00:00Z'", 'VARCHAR', '2024-01-01T10:00:00Z'],
])('a column declared as %s keeps %s', async (declaration, literal, type, shown) => {
  await commit(
    `DROP TABLE IF EXISTS typed; CREATE TABLE typed (c ${declaration}); INSERT INTO typed VALUES (${literal}), (NULL)`,
  );
  expect(await rows('SELECT typeof(c), c FROM typed ORDER BY c')).toEqual([
    [type, shown],
    [type, null],
  ]);
});

test.each([
  ['INTEGER', '1.5'],
  ['INTEGER', "'one'"],
  ['TEXT', "x'61'"],
  ['TEXT', "CAST(x'f09f98' AS TEXT)"],
  [`DECIMAL(4,2) ${mysql('decimal(4,2)')}`, '0.125'],
  [`DECIMAL(4,2) ${mysql('decimal(4,2)')}`, '100'],
  [`DATE ${mysql('date')}`, "'0000-00-00'"],
  [`DATETIME ${mysql('datetime')}`, "'2023-02-29 00:00:00'"],
])('a column declared as %s makes its table unavailable while it has %s', async (declaration, literal) => {
  await commit(
    `DROP TABLE IF EXISTS typed; CREATE TABLE typed (c ${declaration}); INSERT INTO typed VALUES (NULL)`,
  );
  const { unavailable } = await commit(`INSERT INTO typed VALUES (${literal})`);
  expect(unavailable).toEqual([
    { table: 'typed', why: expect.stringMatching(/^column "c" has .* at rowid 2$/) },
  ]);
  await expect(rows('SELECT count(*) FROM Typed')).rejects.toMatchObject({
    code: 'OBS_COLUMNSTORE_TABLE_UNAVAILABLE',
  });
  expect(await commit('INSERT INTO typed VALUES (NULL)')).toMatchObject({ loads: 0, unavailable });
  expect(await commit('DELETE FROM typed WHERE rowid = 2')).toMatchObject({ loads: 1, unavailable: [] });
  expect(await rows('SELECT count(*) FROM typed')).toEqual([[2]]);
});

test('a column without a type follows its values', async () => {
  await commit('CREATE TABLE loose (c); INSERT INTO loose VALUES (1)');
  await commit('INSERT INTO loose VALUES (0.5)');
  expect(await rows('SELECT sum(c) FROM loose')).toEqual([[1.5]]);
  expect((await commit("INSERT INTO loose VALUES ('text')")).unavailable).toHaveLength(1);
  expect((await commit("DELETE FROM loose WHERE c = 'text'")).unavailable).toEqual([]);
  expect((await commit('INSERT INTO loose VALUES (9007199254740993)')).unavailable).toHaveLength(1);
  await commit('DROP TABLE loose');
});

test('a column without values has the type that its declaration suggests, until it gets one', async () => {
  await commit('CREATE TABLE bare (d DECIMAL(8,2), b BOOLEAN, day DATE); INSERT INTO bare DEFAULT VALUES');
  const sql = "SELECT sum(d), avg(b) FROM bare WHERE d > 0.5 OR day LIKE '2%'";
  expect(await rows(sql)).toEqual([[null, null]]);
  await commit("INSERT INTO bare VALUES (1.25, 1, '2026-01-02')");
  expect(await rows(sql)).toEqual([[1.25, 1]]);
  await commit('DROP TABLE bare');
});

test('defaults, generated columns, odd names and tables without a rowid are copied', async () => {
  await commit(`CREATE TABLE "o'd""d" (rowid TEXT, k INT, twice INT AS (k * 2)); INSERT INTO "o'd""d" VALUES ('r', 4);
    CREATE TABLE keyed (a TEXT, b INT, PRIMARY KEY (a, b)) WITHOUT ROWID; INSERT INTO keyed VALUES (char(65533), 1)`);
  await commit(`ALTER TABLE "o'd""d" ADD added INT DEFAULT 9; UPDATE keyed SET b = 2`);
  expect(await rows(`FROM "o'd""d", keyed`)).toEqual([['r', 4, 8, 9, '\uFFFD', 2]]);
  await commit(`DROP TABLE "o'd""d"; ALTER TABLE keyed RENAME TO k2; ALTER TABLE k2 RENAME TO KEYED`);
  expect(await rows('SELECT b FROM keyed')).toEqual([[2]]);
  await expect(rows(`FROM "o'd""d"`)).rejects.toMatchObject({ code: 'OBS_COLUMNSTORE_QUERY' });
});

test('names that DuckDB has itself, or that differ only in the case of other letters than ASCII, are copied', async () => {
  const names = ['duckdb_tables', 'pg_class', 'columnstore', 'é', 'É'];
  await commit(names.map(name => `CREATE TABLE ${name} AS SELECT '${name}' AS é, 1 AS É`).join(';'));
  for (const name of names) expect(await rows(`SELECT é, É FROM ${name}`)).toEqual([[name, 1]]);
  await commit(names.map(name => `DROP TABLE ${name}`).join(';'));
});

test('a batch that has begun to change a table may still drop it, while a query keeps its snapshot', async () => {
  await commit(`CREATE TABLE wide (n INT, v TEXT);
    WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 5000) INSERT INTO wide SELECT i, '' FROM s`);
  const cancel = new AbortController();
  const running = rows('SELECT count(sleep_ms(n * 1000)) FROM wide', [], cancel.signal);
  expect(await commit('UPDATE wide SET v = hex(randomblob(20))', { verifies: true })).toMatchObject({
    different: [],
  });
  expect((await commit("UPDATE wide SET n = iif(n = 5000, 'unfit', 0)")).unavailable).toHaveLength(1);
  await commit('DROP TABLE wide');
  cancel.abort();
  await expect(running).rejects.toMatchObject({ name: 'AbortError' });
});

test('internal, virtual and shadow tables are not copied', async () => {
  const { tables } = await commit('');
  const outcome = await commit(`CREATE TABLE __obs_user (hash BLOB); CREATE TABLE "obstandby$assigning" (a);
    CREATE VIRTUAL TABLE "t$fulltext" USING fts5(v); ANALYZE`);
  expect(outcome).toMatchObject({ tables, loads: 0 });
});

test('a query can only read the tables', async () => {
  const [secret, written] = [join(directory, 'secret.csv'), join(directory, 'written')];
  writeFileSync(secret, 'a\n1\n');
  for (const sql of [
    'DELETE FROM __obs_rows.t',
    'WITH gone AS (DELETE FROM __obs_rows.t RETURNING k) FROM gone',
    'SELECT 1; DROP VIEW t',
    'SELECT 1\0; DROP VIEW t',
    'EXPLAIN ANALYZE DELETE FROM __obs_rows.t',
    'CREATE TEMP TABLE x (a INT)',
    "SET memory_limit = '1TB'",
    'PRAGMA version',
    `ATTACH '${written}'`,
    `COPY t TO '${written}'`,
    `FROM read_text('${secret}')`,
    `FROM '${secret}'`,
    `FROM '${join(directory, 'store', 'columnstore.duckdb')}'`,
    `FROM "${join(directory, 'store', 'spill', '*')}".csv`,
    'SUMMARIZE __obs_state.hashing',
    'SELECT h FROM columnstore.__OBS_ROWS.t',
    "SELECT (FROM query('SELECT 1'))",
    'FROM enable_logging()',
    'CALL checkpoint()',
    'LOAD json',
  ])
    await expect(rows(sql), sql).rejects.toMatchObject({ code: 'OBS_COLUMNSTORE_REFUSED' });
  await expect(rows("FROM 'secret.csv'")).rejects.toThrow(/disabled by configuration/);
  await expect(rows('SELEC 1')).rejects.toMatchObject({ code: 'OBS_COLUMNSTORE_QUERY' });
  const settings = [
    'enable_external_access',
    'autoinstall_known_extensions',
    'autoload_known_extensions',
    'lock_configuration',
  ];
  expect(await rows(`SELECT ${settings.map(name => `current_setting('${name}')`).join()}`)).toEqual([
    [0, 0, 0, 1],
  ]);
  expect(existsSync(written)).toBe(false);
  expect(await rows('SELECT count(*), ? FROM t, range(3) WHERE v = ?', [Uint8Array.of(1), '2'])).toEqual([
    [3, Uint8Array.of(1)],
  ]);
});

test('a whole number beyond 64 bits can be bound', async () => {
  expect(await rows('SELECT ?, round(1.26, ?)', [1e30, 1])).toEqual([[1e30, 1.3]]);
});

test('an infinite date is not shown as a day', async () => {
  expect(await rows("SELECT 'infinity'::DATE, '-infinity'::DATE")).toEqual([['infinity', '-infinity']]);
});

test('times are in UTC, whatever the time zone of the server', async () => {
  expect(await rows('SELECT to_timestamp(0)')).toEqual([['1970-01-01 00:00:00+00']]);
});

test('a query that fails, is too large or is cancelled leaves the store as it was', async () => {
  const tooLarge = { code: 'OBS_SQL_RESULT_TOO_LARGE' };
  await expect(rows('FROM range(1000000000)')).rejects.toMatchObject(tooLarge);
  await expect(rows("SELECT repeat('x', 10000) FROM range(2000)")).rejects.toMatchObject(tooLarge);
  await expect(rows("SELECT if(range < 9000, range, error('late')) FROM range(9001)")).rejects.toThrow(
    /late/,
  );
  await expect(rows('SELECT len(list(range)) FROM range(1000000000)')).rejects.toMatchObject({
    code: 'OBS_COLUMNSTORE_MEMORY',
  });
  // More than may run at once. The next query needs one of their turns.
  const endless = [1, 2, 3].map(() =>
    rows('SELECT sum(hash(range)) FROM range(1000000000000)', [], AbortSignal.timeout(200)),
  );
  await Promise.all(endless.map(query => expect(query).rejects.toMatchObject({ name: 'TimeoutError' })));
  expect(await commit("UPDATE t SET v = 'after' WHERE id = 1")).toMatchObject({ loads: 0 });
  expect(await rows('SELECT v FROM t WHERE id = 1')).toEqual([['after']]);
});

test('a new process resumes from the file, whatever has changed meanwhile', async () => {
  await store.kill('a crash');
  await start();
  const outcome = await commit(
    "DELETE FROM t WHERE id = 1; UPDATE t SET v = 'b'; INSERT INTO t VALUES (-3, 'c'); VACUUM",
  );
  expect(outcome.loads).toBe(0);
  expect(await rows('FROM t ORDER BY id')).toEqual([
    [-3, 'c'],
    [2, 'b'],
  ]);
});

test('a comparison finds and repairs a table that has missed a change', async () => {
  expect((await commit('', { verifies: true })).different).toEqual([]);
  const missed = { pages: new Set<number>(), verifies: true };
  expect(
    (await commit("UPDATE t SET v = 'x' WHERE id = 2; UPDATE keyed SET b = 3", missed)).different,
  ).toEqual(['t', 'KEYED']);
  expect(await rows('SELECT v, b FROM t, keyed WHERE id = 2')).toEqual([['x', 3]]);
});
