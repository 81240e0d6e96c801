/** The type, length, decimals and flags of result columns. The expected values are those of MySQL 8.4. */
import type { FieldPacket } from 'mysql2/promise';
import { beforeAll, expect, test } from 'vitest';
import { type } from '../../../src/mysql/wire-constants.ts';
import { useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();

beforeAll(async () => {
  const client = await connect();
  await client.query(`CREATE TABLE m (id INT UNSIGNED AUTO_INCREMENT PRIMARY KEY, code VARCHAR(8) NOT NULL UNIQUE, n SMALLINT NOT NULL,
    price DECIMAL(8,2), at DATETIME(3), note TEXT, size ENUM('s', 'large'), doc JSON, KEY (n))`);
  await client.query("INSERT INTO m (code, n) VALUES ('a', 1)");
});

const flagNames = { 1: 'not null', 2: 'primary', 4: 'unique', 8: 'multiple', 32: 'unsigned', 512: 'auto' };

const described = ({ columnType, columnLength, decimals, flags }: FieldPacket): string =>
  [
    `${Object.entries(type).find(([, code]) => code === columnType)?.[0]}(${columnLength},${decimals})`,
    ...Object.entries(flagNames).flatMap(([bit, name]) => ((Number(flags) & Number(bit)) === 0 ? [] : name)),
  ].join(' ');

test.each([
  ['id FROM m', 'long(10,0) not null primary unsigned auto'],
  ['code FROM m WHERE id = 1', 'varString(32,0) not null unique'],
  ['`m`.`n` FROM `m`', 'short(6,0) not null multiple'],
  ['price FROM m', 'newDecimal(10,2)'],
  ['at FROM m', 'datetime(23,3)'],
  ['note FROM m', 'blob(262140,0)'],
  ['size FROM m', 'string(20,0)'],
  ['b.n FROM m LEFT JOIN m AS b ON b.id = m.id', 'short(6,0) multiple'],
  ['COUNT(*) FROM m', 'longlong(21,0) not null'],
  ['SUM(n) FROM m', 'newDecimal(28,0)'],
  ['AVG(price) FROM m', 'newDecimal(14,6)'],
  ['n + 1 FROM m', 'longlong(7,0) not null'],
  ['price * n FROM m', 'newDecimal(15,2)'],
  ['n > 0 FROM m', 'longlong(1,0) not null'],
  ['COALESCE(price, 0) FROM m', 'newDecimal(10,2) not null'],
  ["CONCAT(code, '-', n) FROM m", 'varString(60,31)'],
  ['DATE(at) FROM m', 'date(10,0)'],
  ['at + INTERVAL 1 MICROSECOND FROM m', 'datetime(26,6)'],
  ["doc->'$.a' FROM m", 'json(4294967292,31)'],
  ['n FROM m UNION SELECT 0.5', 'newDecimal(8,1) not null'],
])('SELECT %s is %s, with rows, without and when prepared', async (query, expected) => {
  const client = await connect();
  const [[, withRows], [, without]] = [
    await client.query(`SELECT ${query}`),
    await client.query(`SELECT ${query} LIMIT 0`),
  ];
  const { statement } = (await client.prepare(`SELECT ${query}`)) as unknown as {
    statement: { columns: FieldPacket[] };
  };
  expect([withRows, without, statement.columns].map(columns => columns.map(described).join())).toEqual([
    expected,
    expected,
    expected,
  ]);
});

test('a column has the alias of its table and its own', async () => {
  const [, [column]] = await (await connect()).query('SELECT x.code AS c FROM m AS x');
  expect(column).toMatchObject({ table: 'x', orgTable: 'm', name: 'c', orgName: 'code' });
});

test('an aggregate of an adopted column is sent with the type of the column, and loses no digit', async () => {
  const client = await connect();
  await client.query("SET ob_sql_dialect = 'sqlite'");
  await client.query(
    'CREATE TABLE old (at datetime, day date, price decimal(8,2), bare decimal, r real, odd datetime)',
  );
  await client.query(`INSERT INTO old VALUES ('2026-01-02 03:04:05', '2026-01-02', 1.1, 1.1, 1, 'soon'),
    ('2026-01-03 03:04:05.5', '2026-01-03', 0.1, 0.125, 2, 7)`);
  await client.query("SET ob_sql_dialect = 'mysql'");
  for (const [query, code, value] of [
    ['MIN(at) FROM old', type.datetime, '2026-01-02 03:04:05'],
    ['MAX(at) FROM old', type.datetime, '2026-01-03 03:04:05.5'],
    ['m FROM (SELECT MAX(day) AS m FROM old) AS t', type.date, '2026-01-03'],
    ['(SELECT MAX(day) FROM old)', type.date, '2026-01-03'],
    ['FIRST_VALUE(day) OVER (ORDER BY day) FROM old', type.date, '2026-01-02'],
    ['COALESCE(MAX(day), MIN(day)) FROM old', type.date, '2026-01-03'],
    ['MAX(day) FROM old WHERE 0', type.date, null],
    ['SUM(price) FROM old', type.newDecimal, '1.20'],
    ['COALESCE(SUM(price), 0) FROM old WHERE 0', type.newDecimal, '0.00'],
    ['MIN(bare) FROM old', type.newDecimal, '0.125'],
    ['SUM(bare) FROM old', type.newDecimal, '1.225'],
    ['AVG(bare) FROM old', type.newDecimal, '0.6125'],
    ['SUM(r) FROM old', type.double, 3],
    ['MAX(odd) FROM old', type.varString, 'soon'],
    ['MAX(day) + 0 > 0 FROM old', type.longlong, 1],
  ] as const) {
    const [rows, [field]] = await client.query({
      sql: `SELECT ${query}`,
      rowsAsArray: true,
      dateStrings: true,
    });
    expect([query, field?.columnType, (rows as unknown[][])[0]?.[0]]).toEqual([query, code, value]);
  }
});

test.each(['mysql', 'sqlite'])(
  "the lists of the schema lack the server's tables in the dialect %s",
  async dialect => {
    const client = await connect();
    await client.query(`SET ob_sql_dialect = '${dialect}'`);
    const pragmas = ['PRAGMA table_list', 'PRAGMA main.table_list', 'SELECT name FROM pragma_table_list()'];
    for (const sql of [
      'SELECT * FROM sqlite_master',
      'SELECT sqlite_schema.name FROM main.sqlite_schema ORDER BY rowid',
      'SELECT t.name FROM pragma_table_list t WHERE t.ncol > 0',
      'SELECT t.name FROM sqlite_master AS t, pragma_table_list(t.name) AS l',
      ...(dialect === 'sqlite' ? pragmas : []),
    ]) {
      const listed = JSON.stringify((await client.query(sql))[0]);
      expect([sql, listed.includes('"m"'), listed.includes('__obs_')]).toEqual([sql, true, false]);
    }
  },
);

test.each(['mysql', 'sqlite'])('a row id adds no column to the schema in the dialect %s', async dialect => {
  const client = await connect();
  await client.query(`SET ob_sql_dialect = '${dialect}'`);
  const answerTo = async (sql: string): Promise<unknown[]> => {
    const [rows, fields] = await client.query({ sql, rowsAsArray: true });
    return [sql, fields.map(({ name }) => name), rows];
  };
  const [, ...plain] = await answerTo('SELECT * FROM sqlite_master');
  for (const sql of [
    'SELECT * FROM sqlite_master ORDER BY rowid',
    'SELECT * FROM sqlite_schema s ORDER BY `rowid`',
    'SELECT * FROM main.sqlite_master AS s WHERE s._rowid_ > 0 ORDER BY oid',
    "SELECT * FROM sqlite_master WHERE name <> 'without rowid'",
    'SELECT type, main.sqlite_master.name, tbl_name, rootpage, sqlite_master.sql FROM main.sqlite_master',
    'SELECT s.* FROM sqlite_master s LEFT JOIN (SELECT 1 AS one) AS t ON s.rowid = one ORDER BY s.rowid',
    'SELECT s.type, s.name, tbl_name, rootpage, s.sql FROM (SELECT 1) AS t, sqlite_master s ORDER BY s.oid',
  ])
    expect(await answerTo(sql)).toEqual([sql, ...plain]);
});
