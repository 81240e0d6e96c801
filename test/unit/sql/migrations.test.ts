/** Named migrations in the SQLite dialect: rebuilt tables, foreign keys, trials and marks. */
import { generateSQLiteDrizzleJson, generateSQLiteMigration } from 'drizzle-kit/api';
import { integer, sqliteTable, text } from 'drizzle-orm/sqlite-core';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import type { ScriptRequest } from '../../../src/api/data-operations.ts';
import { amendMigration, readMigrations } from '../../../src/sql/scripts/migration-record.ts';
import { runScript } from '../../../src/sql/scripts/run-script.ts';
import { outcomeOf } from '../../support/tenant-site.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let migration = '';
const run = (sql: string, request: Partial<ScriptRequest> = {}) =>
  runScript(server.frontEnd, server.tenant, { sql, migration: null, dialect: 'sqlite', ...request });
const migrate = (sql: string, action: ScriptRequest['action'] = 'run') => run(sql, { migration, action });
const rows = async (sql: string) => (await run(sql)).results.flatMap(result => result.rows);
const data = () => rows('SELECT * FROM team; SELECT * FROM member; SELECT * FROM task');
const schema = () => rows("SELECT name, sql FROM sqlite_schema WHERE name NOT GLOB '__obs?migration'");
const everything = async () => [await data(), await schema(), await readMigrations(server.site.engine)];

const columns = {
  team: 'id INTEGER PRIMARY KEY, name TEXT',
  member: 'id INTEGER PRIMARY KEY, team INT REFERENCES team ON DELETE CASCADE ON UPDATE CASCADE, name TEXT',
};

beforeAll(async () => {
  server = await startWholeFrontEnd();
});
beforeEach(async ({ task }) => {
  migration = task.id;
  // The last member has no team from the start, as happens in files written with foreign keys off.
  await run(`PRAGMA foreign_keys = OFF; BEGIN;
    ${['team', 'member', 'task', 'extra'].map(table => `DROP TABLE IF EXISTS ${table};`).join('')}
    CREATE TABLE team (${columns.team}); CREATE TABLE member (${columns.member});
    CREATE TABLE task (member INT REFERENCES member (id) ON DELETE SET NULL);
    INSERT INTO team VALUES (1, 'red'), (2, 'blue'), (3, 'empty');
    INSERT INTO member VALUES (1, 1, 'a'), (2, 2, 'b'), (3, 9, 'c'); INSERT INTO task VALUES (1), (2); COMMIT`);
});
afterAll(async () => {
  await server.stop();
  expect(server.site.fatal).toEqual([]);
});

const rebuild = (table: keyof typeof columns, where = '') =>
  `CREATE TABLE "new_${table}" (${columns[table]} NOT NULL);
  INSERT INTO "new_${table}" SELECT * FROM "${table}" ${where};
  DROP TABLE "${table}"; ALTER TABLE "new_${table}" RENAME TO "${table}";`;
const both = rebuild('team') + rebuild('member');

const railsRebuild = (table: keyof typeof columns) =>
  `PRAGMA foreign_keys; PRAGMA defer_foreign_keys = ON; PRAGMA foreign_keys = OFF;
  CREATE TEMPORARY TABLE "a${table}" (${columns[table]}); CREATE INDEX "tindex_a${table}" ON "a${table}" (name);
  INSERT INTO "a${table}" SELECT * FROM "${table}"; DROP TABLE "${table}";
  CREATE TABLE "${table}" (${columns[table]} NOT NULL); INSERT INTO "${table}" SELECT * FROM "a${table}";
  DROP TABLE "a${table}"; PRAGMA defer_foreign_keys = 0; PRAGMA foreign_keys = 1;`;

function drizzleSnapshot(isRequired: boolean) {
  const name = () => (isRequired ? text().notNull() : text());
  const team = sqliteTable('team', { id: integer().primaryKey(), name: name() });
  const reference = integer().references(() => team.id, { onDelete: 'cascade' });
  const member = sqliteTable('member', { id: integer().primaryKey(), team: reference, name: name() });
  return generateSQLiteDrizzleJson({ team, member });
}
const fromDrizzle = await generateSQLiteMigration(await drizzleSnapshot(false), await drizzleSnapshot(true));

test.each([
  ['without a PRAGMA', both],
  ['with qualified names', both.replace('DROP TABLE "team"', 'drop /* old */ table if exists main.[TEAM]')],
  [
    'beside a trigger that replaces rows',
    `CREATE TABLE extra (id); CREATE TRIGGER noted AFTER UPDATE ON team BEGIN REPLACE INTO extra VALUES (1); END;
    UPDATE team SET name = name; ${both}`,
  ],
  ['with deferred keys', `PRAGMA defer_foreign_keys = ON; ${both}`],
  ['after BEGIN', `BEGIN; PRAGMA foreign_keys = OFF; ${both} COMMIT`],
  ['after a write', `--first\nBEGIN; UPDATE team SET name = name; PRAGMA foreign_keys = OFF; ${both} COMMIT`],
  ['by drizzle-kit', fromDrizzle.join('--> statement-breakpoint\n')],
  [
    'as Prisma does',
    `/*\n Warnings:\n - it's required; */ PRAGMA defer_foreign_keys=ON; PRAGMA foreign_keys=OFF; ${both}
    PRAGMA foreign_key_check("team"); PRAGMA foreign_keys=ON; PRAGMA defer_foreign_keys=OFF;`,
  ],
  ['as Atlas does', `PRAGMA foreign_keys = off; ${both.replaceAll('"', '`')} PRAGMA foreign_keys = on;`],
  [
    'as Rails does',
    `begin transaction; UPDATE team SET name = name; ${railsRebuild('team')} ${railsRebuild('member')} commit transaction`,
  ],
])('two parents that are rebuilt %s keep their children', async (_, sql) => {
  const before = await everything();
  await migrate(sql, 'try');
  expect(await everything()).toEqual(before);
  await migrate(sql);
  expect(await data()).toEqual(before[0]);
  for (const table of ['team', 'member'])
    expect(await outcomeOf(run(`UPDATE ${table} SET name = NULL`))).toBe('OBS_SQL_NOT_NULL');
  expect(await rows('DELETE FROM team WHERE id = 1; SELECT * FROM task')).toEqual([[null], [2]]);
});

const orphans = 'would have rows without a parent';
const cascade = "table 'team' would have to cascade to table 'member'";
const renumber = 'PRAGMA defer_foreign_keys = ON; UPDATE member SET id = id + 100;';

test.each([
  ['loses a parent', rebuild('team', 'WHERE id > 1'), orphans],
  ['loses a parent with keys off', `PRAGMA foreign_keys = OFF; ${rebuild('team', 'WHERE id > 1')}`, orphans],
  ['loses the unique key', rebuild('team').replace('PRIMARY KEY', ''), 'not a unique key'],
  ['drops a parent for good', 'DROP TABLE team', orphans],
  [
    'renames the old table first',
    `ALTER TABLE team RENAME TO extra; CREATE TABLE team (${columns.team});
    INSERT INTO team SELECT * FROM extra; DROP TABLE extra`,
    orphans,
  ],
  ['defers a violation', `BEGIN; ${renumber} COMMIT; CREATE INDEX by_member ON task (member)`, orphans],
  [
    'stops deferring',
    `BEGIN; ${renumber} PRAGMA defer_foreign_keys = OFF; DELETE FROM team WHERE 0; END`,
    orphans,
  ],
  [
    'trades an old orphan for a new one',
    `${both} DELETE FROM member WHERE id = 3; INSERT INTO task VALUES (7)`,
    orphans,
  ],
  [
    'loses a parent and repairs an old orphan of the same table',
    `${rebuild('team', 'WHERE id > 1')} UPDATE member SET team = NULL WHERE id = 3`,
    orphans,
  ],
  [
    'has a plain down heading',
    '-- Up\nCREATE TABLE extra (a);\n----\n-- Down\r\n----\nDROP TABLE extra;',
    'undo',
  ],
  [
    'violates a key that is declared as deferred',
    'CREATE TABLE extra (team INT REFERENCES team DEFERRABLE INITIALLY DEFERRED); INSERT INTO extra VALUES (9)',
    'foreign key',
  ],
  ['gives keys to other parents', `${both} UPDATE team SET id = id - 1`, cascade],
  [
    'changes a key in an upsert',
    `${both} INSERT INTO team VALUES (1, '') ON CONFLICT DO UPDATE SET id = 7`,
    cascade,
  ],
  [
    'turns keys off too late',
    'BEGIN; DELETE FROM task; PRAGMA foreign_keys = OFF; DELETE FROM team; END',
    cascade,
  ],
  [
    'needs a cascade in a trigger',
    `${both} CREATE TRIGGER renew AFTER INSERT ON task BEGIN
      DELETE FROM team WHERE id = 1; INSERT INTO team VALUES (1, 'new'); END; INSERT INTO task VALUES (1)`,
    cascade,
  ],
  ['keeps a temporary table', 'CREATE TEMP TABLE extra AS SELECT 1', "temporary table 'extra'"],
  ['rolls back', 'BEGIN; CREATE TABLE extra (a); ROLLBACK TRANSACTION', 'ROLLBACK'],
  ['fails before its down section', 'SELECT * FROM missing; -- migrate:down\nDROP TABLE task', 'undo'],
  [
    'changes its dialect before its down section',
    "DELETE FROM task; SET ob_sql_dialect = 'mysql'; # it's\n# migrate:down\nDROP TABLE task",
    'undo',
  ],
  ['also undoes itself', '-- +goose Up\nCREATE TABLE extra (a);\n-- +goose Down\nDROP TABLE extra;', 'undo'],
])('a migration that %s is refused, also on trial', async (_, sql, message) => {
  const before = await everything();
  for (const action of ['try', 'run'] as const) await expect(migrate(sql, action)).rejects.toThrow(message);
  expect(await everything()).toEqual(before);
});

test.each([
  ['alone', ''],
  ['after a rebuild', both],
])('a deferred violation may be repaired %s', async (_, first) => {
  await migrate(`${first} ${renumber} UPDATE task SET member = member + 100;
    DELETE FROM team WHERE id = 3; UPDATE team SET name = replace(name, 'e', 'E')`);
  expect(
    await rows(
      'SELECT member, team.name FROM task, member, team WHERE member = member.id AND team = team.id',
    ),
  ).toEqual([
    [101, 'rEd'],
    [102, 'bluE'],
  ]);
  expect(await rows("SELECT name FROM sqlite_schema WHERE type = 'trigger'")).toEqual([]);
});

test('an old orphan may get another table name, column name and type', async () => {
  await migrate(`${both} DROP TABLE task;\n-- Down to one table
    CREATE TABLE extra (name PRIMARY KEY, squad TEXT REFERENCES team) WITHOUT ROWID;
    INSERT INTO extra SELECT name, team FROM member; DROP TABLE member`);
  expect(await rows('SELECT squad FROM extra')).toEqual([['1'], ['2'], ['9']]);
});

test('a rebuild keeps its views and its counter with the statements that the manual gives', async () => {
  const definition = '(id INTEGER PRIMARY KEY AUTOINCREMENT)';
  await run(`CREATE TABLE extra ${definition}; INSERT INTO extra VALUES (1), (5);
    DELETE FROM extra WHERE id = 5; CREATE VIEW ids AS SELECT id FROM extra`);
  await migrate(`PRAGMA legacy_alter_table = ON; CREATE TABLE new_extra ${definition};
    INSERT INTO sqlite_sequence SELECT 'new_extra', seq FROM sqlite_sequence WHERE name = 'extra';
    INSERT INTO new_extra SELECT * FROM extra; DROP TABLE extra; ALTER TABLE new_extra RENAME TO extra`);
  expect(await rows('INSERT INTO extra VALUES (NULL); SELECT * FROM ids; DROP VIEW ids')).toEqual([[1], [6]]);
});

test('a parent may be dropped before its children', async () => {
  await migrate('DROP TABLE member; DROP TABLE task; DELETE FROM team WHERE id > 1');
  expect(await rows('SHOW TABLES; SELECT id FROM team')).toEqual([['team'], [1]]);
});

test('a migration that turns keys off and drops no parent is not checked', async () => {
  await migrate('PRAGMA foreign_keys = OFF; DELETE FROM team');
  expect(await rows('SELECT count(*) FROM team; SELECT count(*) FROM member')).toEqual([[0], [3]]);
});

test.each([
  ['DELETE FROM task', 'OBS_MIGRATION_CHANGED'],
  ['', 'done'],
])('a migration that is marked with the text %j never runs', async (sql, withOtherText) => {
  const before = await data();
  expect(await migrate(sql, 'mark')).toMatchObject({ wasApplied: false });
  expect(await migrate('DELETE FROM task')).toMatchObject({ wasApplied: true });
  expect(await outcomeOf(migrate('DELETE FROM team'))).toBe(withOtherText);
  expect(await data()).toEqual(before);
  expect(new Map(await readMigrations(server.site.engine)).has(migration)).toBe(true);
});

test('a record can be replaced and removed, but only where there is one', async () => {
  const amend = (action: 'replace' | 'remove', sql = '') =>
    amendMigration(server.site.engine, { migration, action, sql });
  const [first, second] = ['INSERT INTO task VALUES (1)', 'INSERT INTO task VALUES (2)'];
  expect(await amend('replace', second)).toBe(false);
  await migrate(first);
  expect(await amend('replace', second)).toBe(true);
  expect(await outcomeOf(migrate(first))).toBe('OBS_MIGRATION_CHANGED');
  expect(await migrate(second)).toMatchObject({ wasApplied: true });
  expect([await amend('remove'), await amend('remove')]).toEqual([true, false]);
  expect(await migrate(second)).toMatchObject({ wasApplied: false, changes: 1 });
});

test.each([
  ['sqlite', ''],
  ['mysql', 'SET foreign_key_checks = 0;'],
])('a copy that was filled in batches replaces a parent table in the %s dialect', async (dialect, start) => {
  const before = await data();
  await run(`CREATE TABLE extra (${columns.team} NOT NULL);
    INSERT INTO extra SELECT * FROM team WHERE id <= 1; INSERT INTO extra SELECT * FROM team WHERE id > 1`);
  await run(`${start} DROP TABLE team; ALTER TABLE extra RENAME TO team`, { migration, dialect });
  expect(await data()).toEqual(before);
  await run('DELETE FROM team WHERE id = 1');
  expect(await rows('SELECT id FROM member')).toEqual([[2], [3]]);
});
