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
