/** Dumps that tools other than the sqlite3 shell write. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { withDatabase } from '../../../../src/server/sqlite/closed-database.ts';
import { loadDump } from '../../../../src/server/sqlite/sqlite-dump.ts';
import { endAll, temporaryDirectory } from '../../../support/lone-site.ts';

afterAll(endAll);

async function countersOf(dump: string) {
  const directory = temporaryDirectory();
  const [source, path] = [join(directory, 'dump.sql'), join(directory, 'copy.db')];
  writeFileSync(source, dump);
  await loadDump(source, path);
  return withDatabase(path, database => database.prepare('SELECT * FROM sqlite_sequence').raw().all());
}

const table = `DROP TABLE IF EXISTS "item"; CREATE TABLE "item" (id INTEGER PRIMARY KEY AUTOINCREMENT);
  INSERT INTO "item" VALUES (1);`;
const counters = 'DROP TABLE IF EXISTS "sqlite_sequence"; CREATE TABLE "sqlite_sequence" ("name", "seq");';
const insert = `INSERT INTO "main"."sqlite_sequence" VALUES ('item', 9);`;
const update = `UPDATE "sqlite_sequence" SET seq = 9 WHERE name = 'item';`;

test.each([
  table + counters + update,
  table + counters + insert,
  table + counters + insert + update,
  counters + insert + table,
  `DROP TABLE sqlite_sequence; DROP TABLE sqlite_stat4; ${update} ${table}`,
])('a dump that drops and creates the table of counters keeps its counter: %#', async dump => {
  expect(await countersOf(dump)).toEqual([['item', 9]]);
});

test.each([
  ['CREATE TABLE mine (a, b); INSERT INTO mine SELECT * FROM sqlite_sequence;', 'no such table'],
  [`${table} INSERT INTO sqlite_sequence SELECT * FROM gone;`, 'no such table: gone'],
  [`${table}\n.import items.csv item\n`, 'statement 4 is a command of the sqlite3 shell'],
])('another failure refuses the dump: %#', async (dump, why) => {
  await expect(countersOf(dump)).rejects.toThrow(why);
});
