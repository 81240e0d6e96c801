/** Scripts, named migrations and size limits, with the real dialect and engine. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { runScript } from '../../../src/sql/scripts/run-script.ts';
import { Session } from '../../../src/sql/session.ts';
import { readSizeLimit, storeSizeLimit } from '../../../src/sql/size-limit.ts';
import { outcomeOf } from '../../support/tenant-site.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
const run = (sql: string, migration: string | null = null) =>
  runScript(server.frontEnd, server.tenant, { sql, migration });
const rows = async (sql: string) => (await run(sql)).results.flatMap(result => result.rows);
const everything = () => rows('SHOW TABLES; SELECT * FROM account; SELECT * FROM entry');

beforeEach(async () => {
  server = await startWholeFrontEnd({}, { sizeBytesMax: 1_048_576 });
  await run(`CREATE TABLE account (id INT PRIMARY KEY, balance DECIMAL(8, 2));
    CREATE TABLE entry (account INT, FOREIGN KEY (account) REFERENCES account (id) ON DELETE CASCADE);
    INSERT INTO account VALUES (1, 10), (2, 20); INSERT INTO entry VALUES (1), (2); -- the end`);
});

afterEach(async () => {
  vi.restoreAllMocks();
  await server.stop();
  expect(server.site.fatal).toEqual([]);
});

const migration = `UPDATE account SET balance = balance + 1;
  CREATE TABLE note (id INT AUTO_INCREMENT PRIMARY KEY, body TEXT, FULLTEXT (body));
  ALTER TABLE account MODIFY balance DECIMAL(10, 3), ADD COLUMN note INT;
  CREATE TRIGGER noted AFTER INSERT ON note FOR EACH ROW BEGIN INSERT INTO entry VALUES (1); END;
  BEGIN; INSERT INTO note (body) VALUES ('it\\'s; here'); COMMIT;
  BEGIN; SAVEPOINT s; DELETE FROM entry; ROLLBACK TO s; COMMIT;
  CREATE USER reader IDENTIFIED BY 'secret';
  UPDATE account SET note = LAST_INSERT_ID()`;
const migrated = [['account'], ['entry'], ['note'], [1, '11.000', 1], [2, '21.000', 1], [1], [2], [1]];

test('values are shown as clients see them', async () => {
  expect(
    await rows("SELECT balance, 9007199254740993, x'00ff', NULL, DATABASE() FROM account LIMIT 1"),
  ).toEqual([['10.00', '9007199254740993', "x'00ff'", null, 'acme']]);
});

test('a migration that is interrupted before each of its statements in turn is applied once', async () => {
  const { engine } = server.site;
  const before = await everything();
  const { run: runStatement } = Object.getOwnPropertyDescriptors(Session.prototype);
  // The first attempt ends at its fourth statement anyway, to turn foreign keys off.
  let allowed = 4;
  for (; ; allowed++) {
    let left = allowed;
    const spy = vi.spyOn(Session.prototype, 'run').mockImplementation(async function (this: Session, ...all) {
      if (left-- === 0) await engine.drainWrites('a switchover began', 0).then(() => engine.resumeWrites());
      return runStatement.value.apply(this, all);
    });
    const outcome = await outcomeOf(run(migration, 'notes'));
    spy.mockRestore();
    if (outcome === 'done') break;
    expect([outcome, await everything()]).toEqual(['OBS_TENANT_TRANSACTION_ENDED', before]);
  }
  expect(allowed).toBeGreaterThan(15);
  expect(await run(`${migration}\r\n`, 'notes')).toMatchObject({ wasApplied: true });
  expect(await everything()).toEqual(migrated);
  expect(await outcomeOf(run('DELETE FROM entry', 'notes'))).toBe('OBS_MIGRATION_CHANGED');
});

test('of concurrent runs of a migration, one applies it', async () => {
  const outcomes = await Promise.all([1, 2, 3].map(() => run(migration, 'notes')));
  expect(outcomes.filter(({ wasApplied }) => !wasApplied)).toHaveLength(1);
  expect(await everything()).toEqual(migrated);
});

test.each([
  ['SELECT * FROM missing', 'OBS_SQL_NO_SUCH_TABLE'],
  ['BEGIN', 'OBS_SCRIPT_UNFINISHED'],
  ['DELETE FROM __obs_migration', 'OBS_SQL_HIDDEN_TABLE'],
  ['ALTER SYSTEM ARCHIVELOG', 'OBS_SQL_NOT_SUPPORTED'],
  ['INSERT INTO entry VALUES (9)', 'OBS_MIGRATION_FOREIGN_KEY'],
  ['DELETE FROM account WHERE id = 1; INSERT INTO account (id) VALUES (1)', 'OBS_MIGRATION_FOREIGN_KEY'],
  ['REPLACE INTO account (id) VALUES (1)', 'OBS_MIGRATION_FOREIGN_KEY'],
  ["SELECT REPEAT('x', 2000000)", 'OBS_SQL_RESULT_TOO_LARGE'],
])('a migration that ends with %s leaves nothing, not even its name', async (last, code) => {
  const before = await everything();
  expect(await outcomeOf(run(`${migration}; ${last}`, 'notes'))).toBe(code);
  expect(await everything()).toEqual(before);
  await run('DELETE FROM account WHERE id = 1', 'notes');
  expect(await rows('SELECT * FROM entry')).toEqual([[2]]);
});

test("SQLite's recipe for rebuilding a table keeps the rows that refer to it", async () => {
  await run("SET GLOBAL ob_sql_dialect = 'sqlite'");
  const recipe = `PRAGMA foreign_keys = OFF; BEGIN; CREATE TABLE fresh (id INTEGER PRIMARY KEY);
    INSERT INTO fresh SELECT id FROM account; DROP TABLE account; ALTER TABLE fresh RENAME TO account;
    COMMIT; PRAGMA foreign_keys = ON;`;
  await run(recipe, 'rebuild');
  expect(await rows('SELECT * FROM account, entry WHERE id = account')).toEqual([
    [1, 1],
    [2, 2],
  ]);
});

test('a size limit refuses growth, and nothing else', async () => {
  const { engine } = server.site;
  const grow = "INSERT INTO file VALUES (REPEAT('x', 700000))";
  await run(`CREATE TABLE file (body LONGTEXT); ${grow}`);
  await expect(run(grow)).rejects.toThrow('size limit of 1.0 MiB');
  for (const sql of [`BEGIN; ${grow}; COMMIT`, 'CREATE TABLE copy AS SELECT * FROM file'])
    expect(await outcomeOf(run(sql))).toBe('OBS_TENANT_SIZE_LIMIT');
  const together = [grow, 'INSERT INTO entry VALUES (1)'].map(sql => outcomeOf(run(sql)));
  expect(await Promise.all(together)).toEqual(['OBS_TENANT_SIZE_LIMIT', 'done']);
  await storeSizeLimit(engine, 0);
  await run(grow);
  await storeSizeLimit(engine, 65_536);
  await engine.close();
  const reopened = await server.site.openEngine();
  expect(await readSizeLimit(reopened)).toBe(65_536);
  await expect(run(grow)).rejects.toThrow('size limit of 64.0 KiB');
  await run(`SET GLOBAL transaction_isolation = 'READ-COMMITTED'; DELETE FROM file; ${grow}; ${grow}`);
  await storeSizeLimit(reopened, null);
  await expect(run(grow)).rejects.toThrow('size limit of 1.0 MiB');
});
