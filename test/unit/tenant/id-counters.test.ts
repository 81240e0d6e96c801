/** A rewind issues no id twice, whatever clients have done to the table since. */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { scn } from '../../../src/base/scalars.ts';
import { copyApplied } from '../../../src/replica/transfer/database-copy.ts';
import { firstRow, writeInternally } from '../../../src/sql/internal-session.ts';
import { runScript } from '../../../src/sql/scripts/run-script.ts';
import { run as runInSqlite } from '../../support/tenant-site.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
const run = (sql: string, migration: string | null = null) =>
  runScript(server.frontEnd, server.tenant, { sql, migration });
const create = (table: string): string => `CREATE TABLE ${table} (id INT AUTO_INCREMENT PRIMARY KEY, v INT)`;
const addThree = (table: string): string => `INSERT INTO ${table} (v) VALUES (1), (2), (3)`;
const nextId = async (table: string): Promise<unknown> =>
  (await run(`INSERT INTO ${table} (v) VALUES (0); SELECT max(id) FROM ${table}`)).results[0]?.rows[0]?.[0];

/** Returns a function that rewinds to the present state, and resolves to the tables that it warns of. */
async function mark(): Promise<() => Promise<readonly string[]>> {
  const path = join(server.site.directory, randomUUID());
  await copyApplied(server.site, { path });
  return async () => (await server.site.engine.rewindTo(path, scn(1))).lostCounters;
}

beforeEach(async () => {
  server = await startWholeFrontEnd();
  await run(create('t'));
});

afterEach(async () => {
  await server.stop();
  expect(server.site.fatal).toEqual([]);
});

test.each([
  ['DROP TABLE t', 7],
  ['TRUNCATE t', 7],
  [`TRUNCATE t; ${addThree('t')}; TRUNCATE t; ${addThree('t')}`, 7],
  [`DROP TABLE t; ${create('T')}; ${addThree('T')}; ${addThree('T')}; ${addThree('T')}`, 10],
  [`RENAME TABLE t TO u; ${addThree('u')}`, 10],
  [`RENAME TABLE t TO u, u TO w; ALTER TABLE w MODIFY v BIGINT; ${addThree('w')}; DROP TABLE w`, 10],
  ['ALTER TABLE t MODIFY id INT', 7],
])('ids go on after %s', async (mistake, next) => {
  await run(addThree('t'));
  const rewind = await mark();
  await run(`${addThree('t')}; ${mistake}`);
  expect([await rewind(), await nextId('t')]).toEqual([[], next]);
});

test.each([
  'DROP TABLE t',
  'DELETE FROM main."sqlite_sequence"',
  'UPDATE OR IGNORE sqlite_sequence SET seq = 0',
])("ids go on after SQLite's %s, also if it was first rolled back", async mistake => {
  const rewind = await mark();
  await run(addThree('t'));
  const session = server.site.engine.openSession();
  await session.begin('write');
  await runInSqlite(session, mistake);
  await session.rollback();
  await runInSqlite(session, mistake);
  expect([await rewind(), await nextId('t')]).toEqual([[], 4]);
});

test('a TRUNCATE from before that time stays in effect', async () => {
  await run(`${addThree('t')}; TRUNCATE t`, 'reset');
  const rewind = await mark();
  expect([await nextId('t'), await rewind(), await nextId('t')]).toEqual([1, [], 2]);
});

test('ids go on in tables that an earlier rewind has dropped or renamed', async () => {
  const toStart = await mark();
  await run(`${create('young')}; RENAME TABLE t TO u`);
  const toMiddle = await mark();
  await run(addThree('young'));
  await toStart();
  await run(addThree('t'));
  expect([await toMiddle(), await nextId('young'), await nextId('u')]).toEqual([[], 4, 4]);
});

test('a table is named if its counter was lost without a note, as under an earlier release', async () => {
  const rewind = await mark();
  await run(`${addThree('t')}; DROP TABLE t`);
  await writeInternally(server.site.engine, session => firstRow(session, 'DROP TABLE __obs_counter'));
  expect(await rewind()).toEqual(['t']);
});
