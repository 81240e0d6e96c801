import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { expect, test } from 'vitest';
import { isObError } from '../../../src/base/errors.ts';
import { autoVacuumSql } from '../../../src/tenant/auto-vacuum.ts';
import { firstWord, guardStatement, startsAsRead } from '../../../src/tenant/statement-guard.ts';

const kind = (sql: string, internal = false): string => {
  try {
    return guardStatement(sql, { internal });
  } catch (error) {
    if (isObError(error)) return error.code;
    throw error;
  }
};

test.each([
  ['SELECT 1', 'read'],
  [' \n-- hello\n/* there */ select 1', 'read'],
  ['\ufeffSELECT 1', 'read'],
  ['VALUES (1)', 'read'],
  ['WITH a AS (SELECT 1) DELETE FROM t', 'with'],
  ['EXPLAIN QUERY PLAN SELECT 1', 'read'],
  ['EXPLAIN INSERT INTO t VALUES (1)', 'read'],
  ['insert into t values (1)', 'write'],
  ['REPLACE INTO t VALUES (1)', 'write'],
  ['UPDATE t SET a = 1', 'write'],
  ['DELETE FROM t', 'write'],
  ['CREATE TABLE t(a)', 'schema'],
  ['CREATE TABLE IF NOT EXISTS main.t(a)', 'schema'],
  ['CREATE UNIQUE INDEX i ON t(a)', 'schema'],
  ['CREATE VIRTUAL TABLE f USING fts5(a)', 'schema'],
  ['CREATE TABLE temperature(a)', 'schema'],
  ['ALTER TABLE t ADD COLUMN b', 'schema'],
  ['ANALYZE', 'schema'],
  ['REINDEX', 'schema'],
  ['VACUUM', 'alone'],
  ['VACUUM main', 'alone'],
  ['SAVEPOINT a', 'savepoint'],
  ['RELEASE a', 'savepoint'],
  ['ROLLBACK TO a', 'savepoint'],
  ['ROLLBACK TRANSACTION TO SAVEPOINT a', 'savepoint'],
  ['PRAGMA table_info(t)', 'read'],
  ['PRAGMA main.table_info("t")', 'read'],
  ['PRAGMA journal_mode', 'read'],
  ['PRAGMA user_version;', 'read'],
  ['PRAGMA user_version = 7', 'write'],
  ['PRAGMA incremental_vacuum(10)', 'write'],
  ['selec 1', 'unknown'],
  ['', 'unknown'],
])('%s is run as %s', (sql, expected) => {
  expect(kind(sql)).toBe(expected);
});

test.each([
  "ATTACH DATABASE 'x' AS y",
  'detach y',
  "/**/ATTACH 'x' AS y",
  "EXPLAIN ATTACH 'x' AS y",
  "VACUUM INTO '/tmp/x'",
  "VACUUM main INTO '/tmp/x'",
  'PRAGMA journal_mode = DELETE',
  'PRAGMA journal_mode(DELETE)',
  'PRAGMA main.journal_mode=OFF',
  'PRAGMA "journal_mode" = OFF',
  'PRAGMA [main].[journal_mode] = OFF',
  'EXPLAIN PRAGMA journal_mode = DELETE',
  'EXPLAIN QUERY PLAN PRAGMA locking_mode = EXCLUSIVE',
  'PRAGMA locking_mode = EXCLUSIVE',
  'PRAGMA wal_checkpoint',
  'PRAGMA wal_checkpoint(TRUNCATE)',
  'PRAGMA wal_autocheckpoint = 1',
  'PRAGMA synchronous = 2',
  'PRAGMA page_size = 512',
  'PRAGMA mmap_size = 1',
  'PRAGMA writable_schema = 1',
  'PRAGMA schema_version = 1',
  'PRAGMA foreign_keys = 0',
  'PRAGMA cache_size = 1',
  'PRAGMA defer_foreign_keys = 1',
  'PRAGMA data_version = 3',
  'BEGIN',
  'begin immediate',
  'COMMIT',
  'END',
  'ROLLBACK',
  'CREATE TEMP TABLE t(a)',
  'CREATE TEMPORARY VIEW v AS SELECT 1',
  'CREATE TABLE temp.t(a)',
  'CREATE TABLE IF NOT EXISTS "TEMP" . t(a)',
  'CREATE TRIGGER temp.x AFTER INSERT ON t BEGIN SELECT 1; END',
  "SELECT load_extension('x')",
  'SELECT "load_extension"(\'x\')',
  'SELECT * FROM pragma_optimize',
  'SELECT * FROM main.Pragma_Optimize(65538)',
  'SELECT * FROM "pragma_optimize"',
  'SELECT * FROM [pragma_optimize]',
  'SELECT * FROM `pragma_optimize`',
  "SELECT * FROM 'pragma_optimize'",
  'WITH a AS (SELECT * FROM pragma_optimize) SELECT * FROM a',
  'INSERT INTO t SELECT * FROM pragma_optimize',
  'CREATE VIEW v AS SELECT * FROM pragma_optimize',
  "CREATE VIRTUAL TABLE f USING fts5(optimize, content='pragma_optimize')",
])('%s is refused', sql => {
  expect(kind(sql)).toBe('OBS_SQL_FORBIDDEN');
  expect(kind(sql, true)).toBe('OBS_SQL_FORBIDDEN');
});

test.each([
  'SELECT * FROM __obs_user',
  'SELECT * FROM "__OBS_user"',
  'SELECT * FROM `__obs_user`',
  'SELECT * FROM [__obs_user]',
  "SELECT * FROM '__obs_user'",
  'CREATE TRIGGER a AFTER INSERT ON t BEGIN DELETE FROM __obs_user; END',
  'ALTER TABLE t RENAME TO __obs_t',
])('%s is hidden from clients and open to internal work', sql => {
  expect(kind(sql)).toBe('OBS_SQL_HIDDEN_TABLE');
  expect(kind(sql, true)).not.toMatch(/^OBS_/);
});

test('the function of LAST_INSERT_ID(value) stands in writes alone, so that no schema names it', () => {
  const call = '__obs_last_insert_id(a)';
  expect(kind(`UPDATE t SET a = ${call}`)).toBe('write');
  expect(kind(`INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = ${call}`)).toBe('write');
  for (const sql of [
    `SELECT ${call} FROM t`,
    `CREATE VIEW v AS SELECT ${call} FROM t`,
    `CREATE INDEX i ON t(${call})`,
    `ALTER TABLE t ADD COLUMN b AS (${call})`,
    `CREATE TRIGGER r AFTER INSERT ON t BEGIN UPDATE t SET a = ${call}; END`,
    'UPDATE t SET a = "__obs_last_insert_id"(a)',
    `UPDATE __obs_user SET a = ${call}`,
  ]) {
    expect(kind(sql)).toBe('OBS_SQL_HIDDEN_TABLE');
  }
});

test('a virtual table may not read a hidden table by its name in an option', () => {
  expect(kind(`CREATE VIRTUAL TABLE f USING fts5(a, content=' __obs_user')`)).toBe('OBS_SQL_HIDDEN_TABLE');
});

test('the text of a hidden name inside a longer value is only data', () => {
  expect(kind("SELECT 'see __obs_user'")).toBe('read');
  expect(kind("INSERT INTO t VALUES ('load_extension')")).toBe('write');
});

test('no other PRAGMA that SQLite has as a table writes when it is read', () => {
  const directory = mkdtempSync(join(tmpdir(), 'obs-guard-'));
  const path = join(directory, 'a.db');
  const connection = new Database(path);
  const names = connection.prepare('SELECT name FROM pragma_pragma_list').pluck(true).all() as string[];
  const writes = (name: string): boolean => {
    connection.pragma('wal_checkpoint(TRUNCATE)');
    try {
      connection.prepare(`SELECT * FROM pragma_${name}`).all();
    } catch (error) {
      // Most pragmas with side effects have no table-valued form.
      expect(String(error)).toContain('no such table');
    }
    return statSync(`${path}-wal`).size > 0;
  };
  connection.pragma('journal_mode = WAL');
  connection.exec('CREATE TABLE t(a); CREATE INDEX i ON t(a); INSERT INTO t VALUES (1)');
  connection.prepare('SELECT * FROM t WHERE a = 1').all();
  expect(names.filter(writes)).toEqual(['optimize']);
  connection.close();
  rmSync(directory, { recursive: true });
});

test('an unfinished comment or quote ends with the text', () => {
  for (const sql of ['/* never closed', "SELECT 'abc", 'SELECT "abc', 'SELECT [abc', '-- only a comment']) {
    expect(kind(sql)).toMatch(/^(read|unknown)$/);
  }
});

test('only statements that may read are sent without the writer', () => {
  expect(startsAsRead(' select 1')).toBe(true);
  expect(startsAsRead('with a as (select 1) delete from t')).toBe(true);
  expect(startsAsRead('insert into t values (1)')).toBe(false);
  expect(startsAsRead('nonsense')).toBe(false);
  const reading = [
    'SELECT 1',
    'VALUES (1)',
    'WITH a AS (SELECT 1) SELECT 1',
    'EXPLAIN SELECT 1',
    'PRAGMA encoding',
  ];
  expect(reading.flatMap(sql => [sql, sql.toLowerCase()]).filter(sql => !startsAsRead(sql))).toEqual([]);
  expect(['', 'UPDATE t SET a = 1', '/* a */ DELETE FROM t'].filter(startsAsRead)).toEqual([]);
  expect(firstWord('/* a */ delete from t')).toBe('DELETE');
});

test('auto_vacuum is turned on by internal work alone', () => {
  expect([kind(autoVacuumSql), kind(autoVacuumSql, true)]).toEqual(['OBS_SQL_FORBIDDEN', 'alone']);
});
