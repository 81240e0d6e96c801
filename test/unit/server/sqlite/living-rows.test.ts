import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { withDatabase } from '../../../../src/server/sqlite/closed-database.ts';
import { finishExport, finishTemplateCopy, prepareCopy } from '../../../../src/server/sqlite/sqlite-files.ts';
import { endAll, temporaryDirectory } from '../../../support/lone-site.ts';
import { contentOf } from '../../../support/sqlite-sample.ts';

const directory = temporaryDirectory();
let files = 0;
afterAll(endAll);

function tenantFile(sql: string): string {
  const path = join(directory, `${++files}.db`);
  withDatabase(path, database => database.exec(`${sql}; CREATE TABLE __obs_request (id)`));
  return path;
}

const rows = (path: string, sql: string) => withDatabase(path, database => database.prepare(sql).raw().all());
const secrets = (count: number) =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count}) SELECT i || 'private' FROM n`;
const copyTemplate = (path: string) => finishTemplateCopy({ path, users: [] });

describe.each([
  ['the copy of a template', copyTemplate],
  ['an export', finishExport],
  ['an adopted file', path => prepareCopy(path, path, 'sqlite')],
])('%s', (_, finish) => {
  test.each([
    ['free pages', `INSERT INTO t ${secrets(2000)}; DELETE FROM t`],
    ['a page in use', "INSERT INTO t VALUES ('private'), ('private too'); DELETE FROM t WHERE a LIKE 'p%'"],
    ['a value that was replaced', "INSERT INTO t VALUES ('private, and longer'); UPDATE t SET a = 1"],
    ["a proxy's stored results", `CREATE TABLE __obs_outcome AS ${secrets(9)}`],
    ['a dropped table', `CREATE TABLE private AS ${secrets(9)}; DROP TABLE private`],
  ])('has nothing of %s, and keeps its rowids', (_, sql) => {
    const path = tenantFile(`CREATE TABLE t (a); INSERT INTO t (rowid, a) VALUES (-5, 1); ${sql};
      CREATE TABLE kept (a); INSERT INTO kept (rowid, a) VALUES (7, 'x'), (90, 'y')`);
    expect(readFileSync(path).includes('private')).toBe(true);
    finish(path);
    expect(readFileSync(path).includes('private')).toBe(false);
    expect(rows(path, 'SELECT rowid FROM kept').flat()).toEqual([7, 90]);
    expect(statSync(path).mode & 0o077).toBe(0);
  });

  test("keeps its header, and a column with an application's collation", () => {
    const path = tenantFile(`PRAGMA page_size = 1024; PRAGMA auto_vacuum = 2; PRAGMA encoding = 'UTF-16be';
      PRAGMA user_version = 7; PRAGMA application_id = 8; CREATE TABLE t (a COLLATE rtrim); INSERT INTO t VALUES (1)`);
    const { header } = contentOf(path);
    const sql = 'CREATE TABLE t (a COLLATE "own")';
    withDatabase(path, database =>
      database
        .unsafeMode(true)
        .exec(`PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = '${sql}' WHERE name = 't'`),
    );
    finish(path);
    expect(contentOf(path)).toMatchObject({ header });
    expect(rows(path, "SELECT sql, a FROM sqlite_schema, t WHERE name = 't'")).toEqual([[sql, 1]]);
  });
});

describe.each([
  ['the copy of a template', copyTemplate],
  ['an export', finishExport],
])('%s', (_, finish) => {
  test.each([
    ['fts5(a)', "DELETE FROM f WHERE a <> 'kept'"],
    ['fts4(a)', "DELETE FROM f WHERE a <> 'kept'"],
    ['fts4(a, content=t)', 'DELETE FROM f WHERE rowid = 1'],
    ['fts5(a, content=t)', "INSERT INTO f (f, rowid, a) VALUES ('delete', 1, 'private')"],
    ["fts5(a, content='', contentless_delete=1)", 'DELETE FROM f WHERE rowid = 1'],
  ])('has no deleted word in %s', (module, remove) => {
    const path = tenantFile(`CREATE TABLE t (a); INSERT INTO t VALUES ('private'), ('kept');
    CREATE VIRTUAL TABLE f USING ${module}; INSERT INTO f (rowid, a) SELECT rowid, a FROM t;
    ${remove}; DELETE FROM t WHERE rowid = 1`);
    finish(path);
    expect(readFileSync(path).includes('private')).toBe(false);
    expect(rows(path, "SELECT rowid FROM f WHERE f MATCH 'kept'")).toEqual([[2]]);
  });

  test('adds no rows to a full-text index of only some rows', () => {
    const path = tenantFile(`CREATE TABLE t (a); INSERT INTO t VALUES ('word'), ('word');
    CREATE VIRTUAL TABLE f USING fts5(a, content=t); INSERT INTO f (rowid, a) VALUES (2, 'word')`);
    finish(path);
    expect(rows(path, "SELECT rowid FROM f('word')")).toEqual([[2]]);
  });

  test('has no deleted key in its statistics, and no deleted cell in an R-tree', () => {
    const id = Buffer.from('private!').readBigInt64BE();
    const path = tenantFile(`CREATE TABLE t (a UNIQUE); INSERT INTO t ${secrets(99)}; ANALYZE; DELETE FROM t;
    CREATE VIRTUAL TABLE r USING rtree(id, low, high, +note);
    INSERT INTO r VALUES (1, 2, 3, 'a'), (2, 4, 5, 'b'), (${id}, 6, 7, 'c'); DELETE FROM r WHERE id > 2`);
    finish(path);
    expect(readFileSync(path).includes('private')).toBe(false);
    expect(rows(path, "SELECT *, rtreecheck('r') FROM r WHERE high > 4")).toEqual([[2, 4, 5, 'b', 'ok']]);
  });
});

function damagedFile(): string {
  const path = tenantFile('CREATE TABLE damaged (a); CREATE TABLE t (a); INSERT INTO t VALUES (1)');
  writeFileSync(path, readFileSync(path).fill(0xff, 4096, 8192));
  return path;
}

test('an export that cannot be rewritten is refused, and a salvage keeps it with a warning', () => {
  expect(() => finishExport(damagedFile())).toThrow(/could not be removed.*malformed.*--salvage/);
  const path = damagedFile();
  expect(finishExport(path, true)).toEqual([expect.stringMatching(/may contain deleted rows.*malformed/)]);
  expect(rows(path, 'SELECT a FROM t')).toEqual([[1]]);
  expect(readdirSync(directory).filter(name => !name.endsWith('.db'))).toEqual([]);
});
