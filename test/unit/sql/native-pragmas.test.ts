/** PRAGMAs in the SQLite dialect, over a real engine. */
import { expect, test } from 'vitest';
import { SessionSettings } from '../../../src/sql/session-settings.ts';
import { decodeSnapshot, encodeSnapshot } from '../../../src/sql/session-snapshot.ts';
import { DatabaseNames } from '../../../src/sql/database-names.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();

async function native(script = 'SELECT 1') {
  const client = await connect({ multipleStatements: true });
  await client.query("SET ob_sql_dialect = 'sqlite'");
  await client.query(script);
  return Object.assign(client, { value: async (sql: string) => (await rowsOf(client, sql))[0]?.[0] });
}

test.each([
  ['foreign_keys', '= OFF', 0, 1],
  ['foreign_keys', "('no')", 0, 1],
  ['defer_foreign_keys', '= true', 1, 0],
  ['legacy_alter_table', '= "ON"', 1, 0],
  ['recursive_triggers', '(1)', 1, 0],
  ['ignore_check_constraints', '= yes', 1, 0],
  ['query_only', '= 1', 1, 0],
  ['cache_size', '= -64000', -64_000, -2_000],
  ['temp_store', '= MEMORY', 2, 0],
  ['synchronous', '= NORMAL', 1, 2],
  ['mmap_size', '= 134217728', 134_217_728, 0],
  ['journal_size_limit', '= 4096', 4_096, -1],
])('PRAGMA %s %s belongs to the session until it is reset', async (name, argument, set, initial) => {
  const [own, other] = [await native(`PRAGMA main.${name} ${argument};`), await native()];
  expect(await own.value(`PRAGMA ${name}`)).toBe(set);
  expect(await other.value(`PRAGMA ${name}`)).toBe(initial);
  expect(await other.value(`SELECT p.${name} FROM pragma_${name}() p`)).toBe(initial);
  expect(await own.value(`SELECT pragma_${name}.${name} FROM pragma_${name}`)).toBe(set);
  await own.changeUser({});
  await own.query("SET ob_sql_dialect = 'sqlite'");
  expect(await own.value(`PRAGMA ${name}`)).toBe(initial);
});

test('an invalid value and a storage setting are refused', async () => {
  const client = await native();
  await expect(client.query('PRAGMA foreign_keys = maybe')).rejects.toMatchObject({ errno: 1231 });
  await expect(client.query('PRAGMA journal_mode = DELETE')).rejects.toThrow(/PRAGMA journal_mode/);
  expect(await client.value('PRAGMA journal_mode = WAL')).toBe('wal');
});

test('a PRAGMA that asks for what every tenant has is accepted, and no other value', async () => {
  const client = await native('PRAGMA writable_schema = OFF; PRAGMA locking_mode = NORMAL');
  expect(await rowsOf(client, 'PRAGMA database_list')).toEqual([[0, 'main', '']]);
  for (const setting of ['writable_schema = ON', 'locking_mode = EXCLUSIVE'])
    await expect(client.query(`PRAGMA ${setting}`)).rejects.toThrow(/not allowed/);
});

test("total_changes() counts the session's own rows, until it is reset", async () => {
  const own = await native('CREATE TABLE counted (n); INSERT INTO counted VALUES (1), (2)');
  const other = await native('UPDATE counted SET n = 0 WHERE n = 1');
  expect(await own.value('SELECT total_changes()')).toBe(2);
  expect(await other.value('SELECT total_changes()')).toBe(1);
  await own.reset();
  await own.query("SET ob_sql_dialect = 'sqlite'");
  expect(await own.value('SELECT total_changes()')).toBe(0);
});

test('defer_foreign_keys moves the check to COMMIT, for one transaction', async () => {
  const client = await native('CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p)');
  await client.query('BEGIN; PRAGMA defer_foreign_keys = ON; INSERT INTO c VALUES (1)');
  await expect(client.query('COMMIT')).rejects.toThrow(/foreign key/i);
  await client.query('INSERT INTO p VALUES (1); COMMIT');
  expect(await client.value('SELECT count(*) FROM c')).toBe(1);
  expect(await client.value('PRAGMA defer_foreign_keys')).toBe(0);
  await expect(client.query('BEGIN; INSERT INTO c VALUES (2)')).rejects.toThrow(/foreign key/i);
  await client.query('ROLLBACK; PRAGMA defer_foreign_keys = ON');
  await expect(client.query('INSERT INTO c VALUES (2)')).rejects.toThrow(/foreign key/i);
});

test('foreign_keys = OFF does nothing in a transaction that has written, as in SQLite', async () => {
  const client = await native('BEGIN; CREATE TABLE w (n); PRAGMA foreign_keys = OFF');
  expect(await client.value('SHOW COUNT(*) WARNINGS')).toBe(1);
  expect(await client.value('PRAGMA foreign_keys')).toBe(1);
});

test('foreign_keys never changes after BEGIN: ON is ignored, and OFF is refused before the first write', async () => {
  const client = await native('BEGIN');
  await expect(client.query('PRAGMA foreign_keys = OFF')).rejects.toThrow('after BEGIN');
  await client.query('CREATE TABLE tree (id PRIMARY KEY, up REFERENCES tree)');
  await expect(client.query('INSERT INTO tree VALUES (1, 2)')).rejects.toThrow(/foreign key/i);
  await client.query('COMMIT; PRAGMA foreign_keys = OFF; BEGIN; PRAGMA foreign_keys = ON; COMMIT');
  expect(await client.value('PRAGMA foreign_keys')).toBe(0);
});

test('legacy_alter_table leaves a view as it is, in its own session only', async () => {
  const other = await native('CREATE TABLE a (n); CREATE VIEW v AS SELECT n FROM a');
  const view = () => other.value("SELECT sql FROM sqlite_schema WHERE name = 'v'");
  await native(
    'BEGIN; PRAGMA legacy_alter_table = ON; ALTER TABLE a RENAME TO old; CREATE TABLE a (n); COMMIT',
  );
  expect(await view()).toMatch(/FROM a$/);
  await other.query('ALTER TABLE a RENAME TO b');
  expect(await view()).toMatch(/FROM "b"$/);
});

test('writes that share a commit each have the PRAGMAs of their session', async () => {
  const plain = await native(`CREATE TABLE r (who, n CHECK (n < 3));
    CREATE TRIGGER again AFTER INSERT ON r WHEN NEW.n < 4 BEGIN INSERT INTO r VALUES (NEW.who, NEW.n + 1); END`);
  const loose = await native('PRAGMA recursive_triggers = ON; PRAGMA ignore_check_constraints = ON');
  const insert = 'INSERT INTO r VALUES (?, 1)';
  for (let round = 0; round < 20; round++)
    await Promise.all([loose.execute(insert, ['loose']), plain.execute(insert, ['plain'])]);
  expect(await rowsOf(plain, 'SELECT who, count(*) FROM r GROUP BY who')).toEqual([
    ['loose', 80],
    ['plain', 40],
  ]);
  await loose.execute(insert, ['loose']);
  expect(await plain.value('PRAGMA quick_check')).toMatch(/CHECK constraint failed/);
});

test('busy_timeout limits the wait for the writer', async () => {
  await native('BEGIN IMMEDIATE');
  const client = await native();
  expect(await client.value('PRAGMA busy_timeout = 20')).toBe(20);
  expect(await client.value('PRAGMA busy_timeout')).toBe(20);
  await expect(client.query('CREATE TABLE late (n)')).rejects.toMatchObject({ errno: 1205 });
});

test('the snapshot that a proxy carries has the PRAGMAs', () => {
  const [first, next] = [new SessionSettings(), new SessionSettings()];
  for (const name of ['recursive_triggers', 'query_only', 'busy_timeout'])
    first.assign({ scope: 'session', name: `pragma.${name}`, value: 1 });
  const rest = {
    names: new DatabaseNames('t').save(),
    warnings: [],
    deferred: false,
  };
  const { assignments } = decodeSnapshot(encodeSnapshot({ ...rest, assignments: first.assignments() }));
  for (const assignment of assignments) next.assign(assignment);
  expect(next).toMatchObject({ pragmas: 8, queryOnly: true, lockWaitMs: 1 });
});
