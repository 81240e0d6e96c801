import { expect, test } from 'vitest';
import { NativeDialect } from '../../../src/sql/native/dialect.ts';
import { DialectSession } from '../../support/dialect-session.ts';

const { context, dialect: mysql } = new DialectSession();
const dialect = new NativeDialect(mysql);

test('splits by the rules of SQLite', () => {
  const trigger = ' CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT CASE 1 WHEN 1 THEN 2 END; END';
  expect(dialect.splitStatements(`SELECT '\\', [;];${trigger}; --x;`)).toEqual(["SELECT '\\', [;]", trigger]);
  expect(dialect.countParameters("SELECT ?, '?', [?] --?")).toBe(1);
});

test.each([
  ["SELECT replace(a, 'x', 'y') FROM t", 'select', undefined],
  ['INSERT INTO t (a) VALUES (1)', 'insert', []],
  ['REPLACE INTO t VALUES (1)', 'insert', ['DELETE']],
  ['INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 2', 'insert', ['SELECT', 'UPDATE']],
  ["INSERT INTO docs ([docs]) VALUES ('delete-all')", 'insert', ['DELETE']],
  ['WITH x AS (SELECT 1) DELETE FROM t', 'delete', ['SELECT']],
  ['CREATE TABLE c AS SELECT * FROM t', 'ddl', ['SELECT']],
  ['PRAGMA main.user_version = 2', 'ddl', []],
  ['PRAGMA table_info(t)', 'select', undefined],
])('passes %s through, with its privileges', (sql, kind, alsoNeeds) => {
  const [plan] = dialect.translate(sql, context);
  expect(plan).toMatchObject({ kind: 'engine', class: kind, sql });
  expect(plan?.kind === 'engine' && plan.alsoNeeds).toEqual(alsoNeeds);
});

test.each([
  ['BEGIN IMMEDIATE', 'begin'],
  ['END', 'commit'],
  ['PRAGMA foreign_keys = OFF', 'set'],
  ["CREATE USER app IDENTIFIED BY 'x'", 'user'],
  ['SELECT * FROM oceanbase.DBA_OB_TENANTS', 'view'],
])('leaves %s to the session', (sql, kind) => {
  expect(dialect.translate(sql, context)[0]?.kind).toBe(kind);
});

test('a table named trigger does not start a trigger', () => {
  expect(dialect.splitStatements('CREATE TABLE trigger (a); SELECT 1')).toHaveLength(2);
  expect(dialect.splitStatements('CREATE TEMP TRIGGER g INSERT ON a BEGIN SELECT 1; END;')).toHaveLength(1);
});
