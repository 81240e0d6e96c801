/** Statements get MySQL's answer or an error, over a real engine and the real wire. */
import Database from 'better-sqlite3';
import { expect, test } from 'vitest';
import { withCollated, withoutCollated } from '../../../src/base/collations.ts';
import { withSource } from '../../../src/base/stored-schema.ts';
import { largeTextMin } from '../../../src/sql/limits.ts';
import { DialectSession } from '../../support/dialect-session.ts';
import { mysqlAnswers } from '../../support/mysql-answers/cases.ts';
import { answered, answeringClient } from '../../support/mysql-answers/steps.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();

test('a table without a collation keeps none in a rebuild and in a dump', async () => {
  const client = await connect(answeringClient);
  await client.query(
    'CREATE TABLE bare (s VARCHAR(9) UNIQUE) NO_COLLATION; ALTER TABLE bare ADD n INT FIRST',
  );
  const [[, created] = []] = await rowsOf(client, 'SHOW CREATE TABLE bare');
  await client.query(`DROP TABLE bare; ${String(created)}; INSERT INTO bare (s) VALUES ('a'), ('a '), ('A')`);
  expect(await rowsOf(client, "SELECT COUNT(*) FROM bare WHERE s LIKE 'a%'")).toEqual([['3']]);
});

test.each(mysqlAnswers)('%s', async (_, steps) => {
  expect(await answered(await connect(answeringClient), steps)).toEqual(steps);
});

test('a client with CLIENT_FOUND_ROWS counts the rows that match, also in a statement that another has run', async () => {
  const [changed, found] = [await connect(answeringClient), await connect()];
  await changed.query('CREATE TABLE counted (id INT PRIMARY KEY, n INT); INSERT INTO counted VALUES (1, 1)');
  for (const sql of [
    'UPDATE counted SET n = 1 WHERE id = ?',
    'UPDATE counted SET n = ?',
    `UPDATE counted SET n = ? /* ${'large '.repeat(largeTextMin)} */`,
    'INSERT INTO counted VALUES (1, ?) ON DUPLICATE KEY UPDATE n = 1',
  ]) {
    expect((await changed.execute(sql, [1]))[0]).toMatchObject({ affectedRows: 0 });
    expect((await found.execute(sql, [1]))[0]).toMatchObject({ affectedRows: 1 });
  }
});

test('the * of a view that release 0.7.0 stored does not gain a column', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE u (id INT)');
  session.database.exec(`CREATE VIEW "v" ${withSource('AS SELECT * FROM u', 'AS SELECT * FROM u')}`);
  await session.run('ALTER TABLE u ADD secret TEXT');
  expect((await session.run('SELECT * FROM v')).columns).toEqual(['id']);
});

test('plain SQLite runs the exported triggers that read the clock or skip cascades, and an adoption restores them', async () => {
  const session = new DialectSession();
  for (const sql of [
    'CREATE TABLE p (id INT PRIMARY KEY)',
    'CREATE TABLE c (p INT, d DATETIME, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE)',
    "CREATE TABLE l (d DATETIME, t TIMESTAMP NULL, s TEXT CHECK (s <> '')) COLLATE utf8mb4_0900_ai_ci",
    "CREATE TRIGGER h BEFORE INSERT ON l FOR EACH ROW SET NEW.s = 'a'",
    'CREATE TRIGGER g AFTER DELETE ON c FOR EACH ROW INSERT INTO l (d, t) VALUES (NOW(), OLD.d)',
  ])
    await session.run(sql);
  const stored = session.database
    .prepare<[], string>('SELECT sql FROM sqlite_schema')
    .pluck()
    .all()
    .join(';');
  const plain = new Database(':memory:');
  plain.exec(`${withoutCollated(stored)}; INSERT INTO p VALUES (1), (2);
    INSERT INTO c VALUES (1, '2001-01-01 00:00:00'), (2, '2002-01-01 00:00:00');
    DELETE FROM p WHERE id = 1; DELETE FROM c`);
  expect(plain.prepare('SELECT t, s FROM l WHERE d NOT NULL').raw().all()).toEqual([
    ['2002-01-01 00:00:00', 'a'],
  ]);
  expect(withCollated(withoutCollated(stored))).toBe(stored);
});

test.each(["-- it's\n", "[it's],"])('an export finds the calls of the server after %j', before => {
  const stored = `SELECT ${before} obs_mysql_like_general('a', 'b'), [obs_mysql_utc(], 'obs_mysql_utc('`;
  const exported = stored.replace('obs_mysql_like_general', '/*$&*/like');
  expect(withoutCollated(stored)).toBe(exported);
  expect(withCollated(exported)).toBe(stored);
});

test.each([
  ["SELECT CAST(CONV('F000000000000001', 16, 10) AS UNSIGNED) % 10", '2^63'],
  ["SELECT CONV('F000000000000001', 16, 10) & 255", '2^63'],
  ['SELECT 1 << 63', '2^63'],
  ["SELECT 'ä' < 'z' COLLATE utf8mb4_swedish_ci", 'utf8mb4_0900_ai_ci'],
  ['SELECT SUM(x) FROM (SELECT 9999999.12345671 AS x UNION SELECT 90000000.62345678) AS m', '15 significant'],
  ['SET auto_increment_increment = 10', 'supply the ids'],
  ["SET sql_mode = 'ANSI,HIGH_NOT_PRECEDENCE'", 'parentheses'],
  ['CREATE TABLE r (n INT, secret TEXT INVISIBLE)', 'use a view'],
])('%s is refused', async (sql, message) => {
  await expect((await connect()).query(sql)).rejects.toThrow(message);
});

test.each([
  ['(n INT(5) ZEROFILL)', 'LPAD'],
  ['(s TEXT) DEFAULT CHARSET=latin1', 'utf8mb4'],
  ['(s TEXT CHARACTER SET latin1)', 'utf8mb4'],
  ['(s TEXT COLLATE utf8mb4_swedish_ci)', 'utf8mb4_0900_ai_ci'],
  ['(s TEXT) COLLATE utf8mb4_0900_as_cs', 'utf8mb4_0900_bin'],
  ['(s VARCHAR(9) COLLATE utf8mb4_0900_bin, UNIQUE KEY ((LOWER(s))))', '_ci collation'],
  ['(s TEXT, u TEXT AS (UPPER(s)))', '_ci collation'],
  ['(s TEXT CHECK (s = LOWER(s)))', '_ci collation'],
])(
  'a table %s is refused with the way round, but loads from a dump and can be altered',
  async (definition, remedy) => {
    const client = await connect(answeringClient);
    const create = `CREATE TABLE r ${definition}`;
    await client.query('DROP TABLE IF EXISTS r');
    await expect(client.query(create)).rejects.toThrow(remedy);
    await client.query('SET foreign_key_checks = 0, unique_checks = 0');
    expect((await client.query(create))[0]).toMatchObject({ warningStatus: 1 });
    await expect((await connect()).query('ALTER TABLE r ADD other INT FIRST')).resolves.toBeDefined();
  },
);
