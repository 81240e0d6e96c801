/**
 * Values that reach a column by another way than a literal: defaults, generated columns, triggers, rebuilds
 * and expressions.
 */
import { expect, test } from 'vitest';
import { DialectSession } from '../../../support/dialect-session.ts';

/** The first row of the last statement. */
async function rowAfter(statements: readonly string[], session = new DialectSession()) {
  let row: unknown;
  for (const statement of statements) [row] = (await session.run(statement)).rows;
  return row;
}

const oneRow = (columns: string) => [
  `CREATE TABLE t (id INT PRIMARY KEY, ${columns})`,
  'INSERT INTO t (id) VALUES (1)',
];

test('binary data keeps its bytes through a string function', async () => {
  const appended = ["UPDATE t SET b = 'a'", "UPDATE t SET b = CONCAT(b, x'00ff')", 'SELECT hex(b) FROM t'];
  expect(await rowAfter([...oneRow('b BLOB'), ...appended])).toEqual(['6100FF']);
});

test('MODIFY does not replace the invalid UTF-8 that an earlier release stored', async () => {
  const session = new DialectSession();
  session.database.exec("CREATE TABLE t (v TEXT); INSERT INTO t VALUES (CAST(x'e9' AS TEXT))");
  await expect(session.run('ALTER TABLE t MODIFY v VARCHAR(9)')).rejects.toThrow(/Incorrect string value/);
  expect(await rowAfter(['ALTER TABLE t MODIFY v BLOB', 'SELECT hex(v) FROM t'], session)).toEqual(['E9']);
});

test.each([
  ["DATETIME DEFAULT '2020-01-01'", '2020-01-01 00:00:00'],
  ["VARBINARY(4) DEFAULT 'ab'", Buffer.from('ab')],
  ['TIMESTAMP DEFAULT 0', '0000-00-00 00:00:00'],
  ['DECIMAL(5,2) DEFAULT 1.005', 1.01],
  ['DATETIME(3) NOT NULL', '0000-00-00 00:00:00.000'],
  ['JSON NOT NULL', 'null'],
])('a new column %s is filled in its stored form', async (column, stored) => {
  for (const position of ['', 'FIRST']) {
    const session = new DialectSession();
    session.variables.set('sql_mode', 'STRICT_TRANS_TABLES');
    const statements = [...oneRow('n INT'), `ALTER TABLE t ADD c ${column} ${position}`, 'SELECT c FROM t'];
    expect(await rowAfter(statements, session)).toEqual([stored]);
  }
});

test.each(['TINYINT DEFAULT 300', "VARCHAR(2) DEFAULT 'abc'", "DATE DEFAULT 'x'"])(
  '%s is refused',
  async column => {
    await expect(rowAfter(oneRow(`c ${column}`))).rejects.toMatchObject({ code: 'OBS_SQL_INVALID_DEFAULT' });
  },
);

test('IF NOT EXISTS accepts the invalid default of a table that an earlier release created', async () => {
  const session = new DialectSession();
  session.database.exec("CREATE TABLE t (n INT DEFAULT '')");
  await expect(session.run("CREATE TABLE IF NOT EXISTS t (n INT DEFAULT '')")).resolves.toBeDefined();
});

test('a generated number is rounded to its type, and shown as it was declared', async () => {
  const session = new DialectSession();
  const table = oneRow('p DECIMAL(6,2), total DECIMAL(8,2) AS (p * 3) STORED, half INT AS (id / 2)');
  const changes = ['UPDATE t SET p = 1.10', 'ALTER TABLE t ADD x INT FIRST'];
  expect(await rowAfter([...table, ...changes, 'SELECT total, half FROM t'], session)).toEqual([3.3, 1]);
  expect(String(await rowAfter(['SHOW CREATE TABLE t'], session))).toContain('AS (p * 3) STORED');
});

test('SET NEW rounds a DECIMAL', async () => {
  const trigger = 'CREATE TRIGGER third BEFORE UPDATE ON t FOR EACH ROW SET NEW.p = NEW.id / 3';
  const statements = [...oneRow('p DECIMAL(6,2)'), trigger, 'UPDATE t SET id = 2', 'SELECT p FROM t'];
  expect(await rowAfter(statements)).toEqual([0.67]);
});

test.each(['', 'ALTER TABLE t ADD x INT'])(
  'ON UPDATE writes the declared fraction digits: %s',
  async change => {
    const table = oneRow('seen DATETIME(6) ON UPDATE CURRENT_TIMESTAMP(6)');
    const found = 'SELECT length(seen), seen = CONCAT(seen) FROM t';
    expect(await rowAfter([...table, change, 'UPDATE t SET id = 2', found])).toEqual([26, 1]);
  },
);

test('a DECIMAL that becomes text keeps its scale', async () => {
  const changes = ['UPDATE t SET p = 10.50', 'UPDATE t SET v = p * 2', 'ALTER TABLE t MODIFY p TEXT'];
  const statements = [...oneRow('p DECIMAL(6,2), v VARCHAR(9)'), ...changes, 'SELECT p, v FROM t'];
  expect(await rowAfter(statements)).toEqual(['10.50', '21.00']);
});

test.each([
  ["JSON_SET(j, '$.a', FALSE, '$.b', JSON_EXTRACT(j, '$.a'))", '{"a": false, "b": true}'],
  ["JSON_OBJECT('old', j, 'text', '[1]')", '{"old": {"a": true}, "text": "[1]"}'],
  ['JSON_ARRAY(TRUE, t.j, NULL)', '[true, {"a": true}, null]'],
])('%s keeps booleans and documents', async (value, stored) => {
  const changes = [`UPDATE t SET j = '{"a":true}'`, `UPDATE t SET j = ${value}`];
  expect(await rowAfter([...oneRow('j JSON'), ...changes, 'SELECT j FROM t'])).toEqual([stored]);
});

test.each([
  ['BIT(1)', String.raw`_binary '\0'`, 0],
  ['BIT(16)', "x'0102'", 258],
  ['BIT(4)', "b'101'", 5],
  ['DOUBLE(6,1)', '1.26', 1.3],
])('%s stores %s as a number', async (type, value, stored) => {
  const statements = [...oneRow(`c ${type}`), `UPDATE t SET c = ${value}`, 'SELECT c FROM t'];
  expect(await rowAfter(statements)).toEqual([stored]);
});

test.each([
  ["LEADING 'http://' FROM 'http://photo.com'", 'photo.com'],
  ["TRAILING '.txt' FROM 'text.txt.txt'", 'text'],
  ["'ab' FROM 'ababa-bab'", 'a-b'],
  ["'aa' FROM 'aaa'", 'a'],
  ["CONCAT('', '') FROM 'a'", 'a'],
  ["'ab' FROM NULL", null],
])('TRIM(%s) removes whole strings', async (operands, left) => {
  expect(await rowAfter([`SELECT TRIM(${operands})`])).toEqual([left]);
});

test('an ENUM member may contain a backslash', async () => {
  const changes = [String.raw`UPDATE t SET e = 'App\\User'`, 'SELECT e FROM t'];
  expect(await rowAfter([...oneRow(String.raw`e ENUM('App\\User')`), ...changes])).toEqual(['App\\User']);
});

const counted = 'CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)';

test('a zero from a query generates an id, unless sql_mode says otherwise', async () => {
  const statements = [counted, 'INSERT INTO t SELECT 0', 'SELECT id FROM t'];
  expect(await rowAfter(statements)).toEqual([1]);
  expect(await rowAfter(statements, new DialectSession({ noAutoValueOnZero: true }))).toEqual([0]);
});

test.each(['ENGINE=InnoDB', "COMMENT='c'"])('AUTO_INCREMENT = counts after %s', async option => {
  const changes = [`ALTER TABLE t ${option} AUTO_INCREMENT=7`, 'INSERT INTO t VALUES (NULL)'];
  expect(await rowAfter([counted, ...changes, 'SELECT id FROM t'])).toEqual([7]);
});

test('a column that another table references is not dropped', async () => {
  const tables = [
    ...oneRow('code INT UNIQUE'),
    'CREATE TABLE c (code INT, FOREIGN KEY (code) REFERENCES t (code))',
  ];
  await expect(rowAfter([...tables, 'ALTER TABLE t DROP code'])).rejects.toMatchObject({
    code: 'OBS_SQL_NEEDED_BY_FOREIGN_KEY',
  });
});

test('a BIT equals the binary literal that was stored', async () => {
  const changes = ["UPDATE t SET b = x'01'", 'SELECT id FROM t WHERE b = 0x01'];
  expect(await rowAfter([...oneRow('b BIT'), ...changes])).toEqual([1]);
});

test('the ZEROFILL of a dump implies UNSIGNED', async () => {
  const session = new DialectSession();
  session.variables.set('foreign_key_checks', 0).set('unique_checks', 0);
  await expect(rowAfter([...oneRow('n INT ZEROFILL'), 'UPDATE t SET n = -1'], session)).rejects.toThrow(
    /Out of range/,
  );
});

test('a DATE column equals a DATETIME column at midnight', async () => {
  const changes = ["UPDATE t SET d = '2024-01-01', dt = '2024-01-01'", 'SELECT id FROM t WHERE d = dt'];
  expect(await rowAfter([...oneRow('d DATE, dt DATETIME'), ...changes])).toEqual([1]);
});

test.each([
  ["CREATE INDEX i ON t (n) COMMENT 'why'", ['OBS_SQL_NOT_KEPT']],
  ["ALTER TABLE t ADD invisible INT COMMENT 'kept'", []],
  ['CREATE VIEW v AS SELECT MD5(n) FROM t', ['OBS_SQL_SERVER_FUNCTION']],
  ['CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = CRC32(1)', ['OBS_SQL_SERVER_FUNCTION']],
  ['CREATE VIEW v AS SELECT ABS(n) FROM t', []],
])('%s warns with %j', async (statement, codes) => {
  const session = new DialectSession();
  await rowAfter(oneRow('n INT'), session);
  const [plan] = await session.plans(statement);
  await session.run(statement);
  expect((plan?.warnings ?? []).map(({ code }) => code)).toEqual(codes);
});
