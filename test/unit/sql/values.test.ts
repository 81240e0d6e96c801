/** Values as a client sees them: strict mode, exact decimals, canonical dates and ENUM order. */
import { expect, test } from 'vitest';
import { DialectSession } from '../../support/dialect-session.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();
const asText = { dateStrings: true };

/** Every way to store `value`, which is a literal. */
const writes = (value: string): string[] => [
  `INSERT INTO v VALUES (2, ${value})`,
  `INSERT INTO v SET id = 3, c = IFNULL(${value}, NULL)`,
  `INSERT INTO v SELECT 4, ${value}`,
  `INSERT INTO v VALUES (1, NULL) ON DUPLICATE KEY UPDATE c = ${value}`,
  `INSERT INTO v VALUES (1, NULL) ON CONFLICT DO UPDATE SET c = ${value}`,
  `UPDATE v SET c = ${value} WHERE id = 1`,
];

async function tableOf(type: string) {
  const client = await connect(asText);
  await client.query('DROP TABLE IF EXISTS v');
  await client.query(`CREATE TABLE v (id INT PRIMARY KEY, c ${type})`);
  await client.query('INSERT INTO v VALUES (1, NULL)');
  return client;
}

test.each([
  ['VARCHAR(3)', "'abcd'", 1406],
  ['VARBINARY(2)', "'é!'", 1406],
  ['TEXT', "x'ff'", 1366],
  ['TINYINT', '128', 1264],
  ['INT UNSIGNED', '-1', 1264],
  ['INT', "'abc'", 1366],
  ['INT', "'1x'", 1265],
  ['DECIMAL(4,2)', '99.995', 1264],
  ['DATE', "'2023-02-29'", 1292],
  ['TIMESTAMP NULL', "'1960-01-01'", 1292],
  ['TIME', "'10:60:00'", 1292],
  ['YEAR', '1900', 1264],
  ["ENUM('a')", "'b'", 1265],
  ["SET('a')", "'a,b'", 1265],
  ['JSON', "'{no'", 3140],
])('%s refuses %s', async (type, value, errno) => {
  const client = await tableOf(type);
  for (const write of writes(value))
    await expect(client.query(write), write).rejects.toMatchObject({ errno });
  expect(await rowsOf(client, 'SELECT * FROM v')).toEqual([[1, null]]);
});

test.each([
  ['VARCHAR(2)', "'😀é  '", '😀é'],
  ['CHAR(5)', "'a  '", 'a'],
  ['INT', "'2.5'", 3],
  ['DECIMAL(6,2)', '1.005', '1.01'],
  ['DECIMAL(6,2)', '-5', '-5.00'],
  ['DATETIME', "'2021/1/2'", '2021-01-02 00:00:00'],
  ['DATETIME', "'2023-12-31T23:59:59.6'", '2024-01-01 00:00:00'],
  ['DATETIME(3)', "'2024-01-31 12:00:00+02:00'", '2024-01-31 10:00:00.000'],
  ['DATE', '20240205', '2024-02-05'],
  ['TIME', "'1 2:3'", '26:03:00'],
  ['TIME', '1112', '00:11:12'],
  ['YEAR', '69', 2069],
  ["ENUM('lo','hi')", "'HI'", 'hi'],
  ["ENUM('lo','hi')", '1', 'lo'],
  ["SET('a','b')", "'b,A,b'", 'a,b'],
])('%s stores %s as %s', async (type, value, stored) => {
  const client = await tableOf(type);
  for (const write of writes(value)) await client.query(write);
  expect(await rowsOf(client, 'SELECT DISTINCT c FROM v')).toEqual([[stored]]);
});

test('a column without a default needs a value', async () => {
  const client = await tableOf('INT');
  await expect(client.query('INSERT INTO v (c) VALUES (1)')).rejects.toMatchObject({ errno: 1364 });
  await expect(client.execute('INSERT INTO v VALUES (?, 1)', [null])).rejects.toMatchObject({ errno: 1048 });
});

test('IGNORE stores the nearest value, with a warning', async () => {
  const client = await tableOf('TINYINT');
  await client.query('INSERT IGNORE INTO v VALUES (2, 300)');
  expect((await rowsOf(client, 'SHOW WARNINGS'))[0]?.[1]).toBe(1264);
  expect(await rowsOf(client, 'SELECT c FROM v WHERE id = 2')).toEqual([[127]]);
});

test('ALTER TABLE converts the values of a column, or fails and changes nothing', async () => {
  const client = await tableOf('VARCHAR(20)');
  await client.query("UPDATE v SET c = '2021/1/2'");
  await expect(client.query('ALTER TABLE v MODIFY c CHAR(2)')).rejects.toMatchObject({ errno: 1406 });
  await client.query('ALTER TABLE v MODIFY c DATE');
  expect(await rowsOf(client, 'SELECT c FROM v')).toEqual([['2021-01-02']]);
});

test.each([
  [
    "SELECT ROUND(c * 208.95, 2), TRUNCATE(c + 0.19, 2), 0.3 % c, CONCAT(c, '') FROM v WHERE id = 1",
    ['20.90', '0.29', '0.00', '0.10'],
  ],
  ['SELECT SUM(c), AVG(c), SUM(c) = 0.3 FROM v', ['0.30', '0.150000', 1]],
  ['SELECT id FROM v WHERE c * 3 = 0.3 AND c IN (0.3 - 0.2)', [1]],
  ['SELECT x.*, x.c * x.c, c / 3 AS third FROM v x WHERE id = 1', [1, '0.10', '0.0100', '0.033333']],
  ['SELECT s FROM (SELECT SUM(c) AS s FROM v) AS d WHERE s = 0.3', ['0.30']],
  ['SELECT SUM(CASE WHEN id > 0 THEN c ELSE 0 END) t FROM v HAVING t = 0.3', ['0.30']],
  [
    "SELECT 0.1 + 0.2, 7 / 2, CAST('1.239' AS DECIMAL(9,2)), CAST(2.7 AS SIGNED)",
    ['0.3', '3.5000', '1.24', 3],
  ],
])('decimals are exact: %s', async (query, row) => {
  const client = await tableOf('DECIMAL(10,2)');
  await client.query('REPLACE INTO v VALUES (1, 0.1), (2, 0.2)');
  expect(await rowsOf(client, query)).toEqual([row]);
});

test.each([
  ['DATETIME', 'c = ?', '2024-01-31', 1],
  ['DATETIME', 'c <= ?', '2024/1/31', 1],
  ['DATETIME(6)', 'c IN (?)', '2024-01-31T00:00:00', 1],
  ['DATE', '? = c', '2024-01-31 00:00:00', 1],
  ['DATE', 'c >= ?', '2024-01-31 00:00:01', 0],
  ['VARBINARY(10)', 'c = ?', '2024-01-31', 1],
  ['BLOB', 'c LIKE ?', '2024%', 1],
])('%s is compared by value: %s with %s', async (type, condition, value, count) => {
  const client = await tableOf(type);
  await client.execute('UPDATE v SET c = ? WHERE id = 1', ['2024-01-31']);
  const query = `SELECT id FROM v WHERE ${condition}`;
  expect((await client.query(query, [value]))[0]).toHaveLength(count);
  expect((await client.execute(query, [value]))[0]).toHaveLength(count);
});

test('an ENUM sorts by position', async () => {
  const client = await tableOf("ENUM('lo','mid','hi')");
  await client.query("INSERT INTO v VALUES (2, 'hi'), (3, 'lo'), (4, 'mid')");
  expect((await rowsOf(client, 'SELECT c FROM v ORDER BY c DESC')).flat()).toEqual(['hi', 'mid', 'lo', null]);
  expect((await rowsOf(client, 'SELECT c AS named FROM v ORDER BY named LIMIT 1, 1')).flat()).toEqual(['lo']);
  expect(await rowsOf(client, 'SELECT GROUP_CONCAT(c ORDER BY c) FROM v')).toEqual([['lo,mid,hi']]);
});

test('a table of an earlier release takes any value, as it did', async () => {
  const session = new DialectSession();
  session.database.exec('CREATE TABLE "old" ("s" VARCHAR(1), "d" DATE, "p" DECIMAL(4,2))');
  await session.run("INSERT INTO old VALUES ('long', 'soon', 1.239)");
  expect((await session.run('SELECT * FROM old')).rows).toEqual([['long', 'soon', 1.239]]);
});

test('a trigger rounds and converts without functions that stock SQLite lacks', async () => {
  const session = new DialectSession();
  await session.run('CREATE TABLE sale (amount DECIMAL(9,2))');
  await session.run('CREATE TABLE total (amount DECIMAL(9,2), at DATETIME(3))');
  await session.run('INSERT INTO total VALUES (0.1, NULL)');
  await session.run(
    "CREATE TRIGGER adds AFTER INSERT ON sale FOR EACH ROW UPDATE total SET amount = amount + NEW.amount, at = DATE('2024-01-31')",
  );
  await session.run('INSERT INTO sale VALUES (0.2)');
  expect((await session.run('SELECT * FROM total')).rows).toEqual([[0.3, '2024-01-31 00:00:00.000']]);
  expect(session.database.prepare('SELECT sql FROM sqlite_schema').pluck().all().join()).not.toContain(
    'obs_mysql',
  );
});

test('a TIMESTAMP is stored in UTC, and read and compared in the time zone of the session', async () => {
  const utc = await tableOf('TIMESTAMP NULL');
  const local = await connect(asText);
  await local.query("SET time_zone = 'Europe/Berlin'");
  for (const write of writes("'2024-07-01 01:00:00'")) await local.query(write);
  await local.query('INSERT INTO v SELECT 5, c FROM v WHERE id = 1 ON DUPLICATE KEY UPDATE c = VALUES(c)');
  expect(await rowsOf(utc, 'SELECT DISTINCT c FROM v')).toEqual([['2024-06-30 23:00:00']]);
  const query = "SELECT *, c AS named, DAY(c), UNIX_TIMESTAMP(c) FROM v WHERE id = 1 AND c >= '2024-07-01'";
  expect(await rowsOf(local, query)).toEqual([
    [1, '2024-07-01 01:00:00', '2024-07-01 01:00:00', 1, 1_719_788_400],
  ]);
});

test('the clock and a default of the current time follow the time zone', async () => {
  const client = await tableOf('DATETIME DEFAULT CURRENT_TIMESTAMP');
  const offset = 'SELECT TIMESTAMPDIFF(HOUR, UTC_TIMESTAMP(), NOW()) AS hours';
  await client.execute(offset);
  await client.query("SET time_zone = '+02:00'");
  expect((await client.execute(offset))[0]).toEqual([[2]]);
  await client.query('INSERT INTO v (id) VALUES (2)');
  expect(await rowsOf(client, 'SELECT id FROM v WHERE c > UTC_TIMESTAMP() + INTERVAL 1 HOUR')).toEqual([[2]]);
});

test('a tenant chooses the collation of new tables, and is warned of its limits', async () => {
  const client = await tableOf('INT');
  const warning = async (): Promise<unknown> => (await rowsOf(client, 'SHOW WARNINGS'))[0]?.[2];
  await client.query('CREATE TABLE exact (s VARCHAR(9) UNIQUE) NO_COLLATION');
  expect(await warning()).toContain('case-sensitively');
  await client.query('SET foreign_key_checks = 0, unique_checks = 0');
  await client.query('ALTER DATABASE COLLATE utf8mb4_swedish_ci');
  expect(await warning()).toContain('compares as utf8mb4_0900_as_ci');
  await (await connect()).query('CREATE TABLE caseless (s VARCHAR(9) UNIQUE)');
  await client.query("INSERT INTO exact VALUES ('a'), ('A')");
  await expect(client.query("INSERT INTO caseless VALUES ('a'), ('A')")).rejects.toMatchObject({
    errno: 1062,
  });
});

test.each([
  ['SELECT 9223372036854775807 + 1', 1690],
  ['SELECT id * 9223372036854775807 FROM v', 1690],
  ['SELECT (SELECT id FROM v)', 1242],
  ['UPDATE v SET c = 1 WHERE id = (SELECT o.id FROM (SELECT id FROM v) AS o WHERE o.id >= v.id)', 1242],
])('%s fails', async (query, errno) => {
  const client = await tableOf('INT');
  await client.query('INSERT INTO v VALUES (2, 2)');
  await expect(client.query(query)).rejects.toMatchObject({ errno });
});

test.each([
  ['5 ^ 3 * 2', 12],
  ["(SELECT o.id FROM v AS o WHERE o.id = v.id) = '1'", 1],
  [`JSON_EXTRACT('{"a": ["x"]}', '$.a')`, ['x']],
  ["c LIKE 'a%'", 0],
  [String.raw`c LIKE 'A\_[_'`, 1],
])('%s is %j', async (expression, value) => {
  const client = await tableOf('VARCHAR(9) COLLATE utf8mb4_bin');
  await client.query("UPDATE v SET c = 'A_[*'");
  expect(await rowsOf(client, `SELECT ${expression} AS x FROM v`)).toEqual([[value]]);
});
