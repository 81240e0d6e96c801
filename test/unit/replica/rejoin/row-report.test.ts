import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { load } from 'sqlite-vec';
import { expect, onTestFinished, test } from 'vitest';
import { reportRows } from '../../../../src/replica/rejoin/row-report.ts';

function open(path: string): Database.Database {
  const database = new Database(path);
  load(database);
  return database;
}

function report(setUp: string, change: string, isExact = true): string[] {
  const directory = mkdtempSync(join(tmpdir(), 'obs-report-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [before, after] = [join(directory, 'before'), join(directory, 'after')];
  open(before).exec(setUp).close();
  copyFileSync(before, after);
  open(after).exec(change).close();
  const lines: string[] = [];
  reportRows(
    { before, after, isExact },
    () => true,
    line => lines.push(line),
  );
  return lines.filter(line => !/^(SET |BEGIN;)/.test(line));
}

test('values keep their type, their case and their precision', () => {
  expect(
    report(
      "CREATE TABLE t (a, b, v COLLATE NOCASE, PRIMARY KEY (a, b)) WITHOUT ROWID; INSERT INTO t VALUES (1, 1, 'x')",
      "UPDATE t SET v = 'X'; INSERT INTO t VALUES (9007199254740993, x'00ff', 'a' || char(10) || '''')",
    ),
  ).toEqual([
    "UPDATE `t` SET `v` = 'X' WHERE `a` = 1 AND `b` = 1 AND `v` = 'x' COLLATE BINARY;",
    "INSERT INTO `t` (`a`, `b`, `v`) VALUES (9007199254740993, X'00ff', unistr('a\\u000a'''));",
  ]);
});

test('a table without a key loses one of two equal rows', () => {
  expect(
    report('CREATE TABLE t (v); INSERT INTO t VALUES (NULL), (NULL)', 'DELETE FROM t WHERE rowid = 1'),
  ).toEqual(['DELETE FROM `t` WHERE `v` IS NULL LIMIT 1;']);
});

test('a text of a database in UTF-16 is readable too', () => {
  expect(
    report("PRAGMA encoding = 'UTF-16be'; CREATE TABLE t (v)", "INSERT INTO t VALUES ('größe')"),
  ).toEqual(["INSERT INTO `t` (`v`) VALUES ('größe');"]);
});

test('a table that was dropped is only named, because the new primary may have newer rows in it', () => {
  expect(report('CREATE TABLE gone (\r\nv\r); CREATE INDEX i ON gone (v)', 'DROP TABLE gone')).toEqual([
    '-- Schema, dropped, which this script does not repeat: CREATE TABLE gone (\n-- v\\u000d)',
  ]);
});

test('if a table may have been renamed, schema changes are comments, followed by the values of new columns and tables', () => {
  const lines = report(
    'CREATE TABLE t (id INTEGER PRIMARY KEY); INSERT INTO t VALUES (1); CREATE TABLE gone (\nv)',
    'ALTER TABLE t ADD v; UPDATE t SET v = 2; DROP TABLE gone; CREATE TABLE u (v); INSERT INTO u VALUES (3)',
  );
  expect(lines).toContain('-- Schema, removed or replaced: CREATE TABLE gone (\n-- v)');
  expect(lines.filter(line => !line.startsWith('--'))).toEqual([
    'UPDATE `t` SET `v` = 2 WHERE `id` = 1;',
    'INSERT INTO `u` (`v`) VALUES (3);',
  ]);
});

test('an inexact report changes nothing, and no report shows internal rows', () => {
  expect(
    report(
      'CREATE TABLE t (v); CREATE TABLE __obs_user (v)',
      "INSERT INTO t VALUES (1); INSERT INTO __obs_user VALUES ('secret')",
      false,
    ),
  ).toEqual(['-- 1 rows differ in the internal table __obs_user', '-- INSERT INTO `t` (`v`) VALUES (1);']);
});

test('it warns first of writes that a proxy may have run again', () => {
  const setUp = 'CREATE TABLE Log (v); CREATE TABLE __obs_outcome (slot INTEGER PRIMARY KEY) WITHOUT ROWID';
  expect(report(setUp, 'INSERT INTO Log VALUES (1); INSERT INTO __obs_outcome VALUES (1)')[0]).toMatch(
    /^-- Some of these changes came through a proxy/,
  );
  expect(report(setUp, 'INSERT INTO Log VALUES (1)')).toEqual(['INSERT INTO `Log` (`v`) VALUES (1);']);
});

test.each(['', 'id integer primary key,'])('the changes of a vec0 table (%s …) can be applied', key => {
  const setUp = `CREATE VIRTUAL TABLE v USING vec0(${key} e float[1], n integer, +note text);
    INSERT INTO v VALUES (1, '[1]', 1, 'a'), (2, '[2]', 2, 'b'), (3, '[3]', 3, 'c')`;
  const change = `DELETE FROM v WHERE n = 1; UPDATE v SET e = '[7]' WHERE n = 2; INSERT INTO v VALUES (4, '[4]', 4, 'd');
    CREATE VIRTUAL TABLE w USING vec0(e float[1]); INSERT INTO w VALUES (5, '[5]')`;
  const [applied, wanted] = [report(setUp, change).join('\n'), change].map(script => {
    const database = open(':memory:').exec(setUp).exec(script);
    onTestFinished(() => void database.close());
    return ['v', 'w'].map(table => database.prepare(`SELECT * FROM ${table} ORDER BY 1`).all());
  });
  expect(applied).toEqual(wanted);
});
