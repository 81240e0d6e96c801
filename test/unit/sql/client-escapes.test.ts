/**
 * Values that drivers put into the text of a statement in the SQLite dialect: each arrives as given, or is
 * refused.
 */
import Database from 'better-sqlite3';
import * as fc from 'fast-check';
import { escape } from 'mysql2';
import { expect, test } from 'vitest';
import { misreadValue } from '../../../src/sql/native/client-escapes.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();

const letters: Record<string, string> = { '\0': '0', '\n': 'n', '\r': 'r', '\x1a': 'Z' };
const backslashed = (special: string, quote: string) => (value: string) => {
  const escaped = (char: string) => (special.includes(char) ? `\\${letters[char] ?? char}` : char);
  return `'${Array.from(value, char => (char === "'" ? quote : escaped(char))).join('')}'`;
};
const doubled = (value: string) => `'${value.replaceAll("'", "''")}'`;

/** The name, the escaping, and the driver's `_client_name`. */
const schemes: [string, (value: string) => string, string][] = [
  ['mysql2', value => escape(value), 'Node-MySQL-2'],
  ['libmysqlclient, PyMySQL, Go and PDO without the flag', backslashed('\0\n\r\x1a\\"', "\\'"), ''],
  ['older Connector/J', backslashed('\0\n\r\x1a\\', "\\'"), ''],
  ['newer Connector/J', backslashed('\0\n\r\x1a\\', "''"), ''],
  ['libmysqlclient, PyMySQL, Go and PDO with the flag', doubled, 'libmysql'],
  ['an unknown driver that follows the flag', doubled, ''],
];

const pieces = [...`'\\"[]\`;-/* an0\n\r\t\0\x1a%`.split(''), "\\'", '--', "' OR 1=1 -- ", "' ESCAPE '"];
const value = fc.string({ unit: fc.constantFrom(...pieces), maxLength: 6 });
/** The application's own text, which may stand before, between and after the values. */
const own = fc.constantFrom(
  '1',
  "'a' LIKE 'a' ESCAPE '\\'",
  "'C:\\'",
  "'it''s'",
  "1 /* it's */",
  "1 AS [it's]",
);

test.each(schemes)('%s', async (_, quote, clientName) => {
  const database = new Database(':memory:');
  let accepted = 0;
  const property = fc.property(
    fc.array(fc.tuple(own, value), { minLength: 1, maxLength: 3 }),
    own,
    (items, last) => {
      const text = `SELECT ${items.map(([before, each]) => `${before}, ${quote(each)}`).join(', ')}, ${last}`;
      if (misreadValue(text, clientName) !== undefined) return;
      // A zero byte that is not escaped ends the text inside its literal.
      if (text.includes('\0')) {
        expect(() => database.prepare(text)).toThrow(/unrecognized token/);
        return;
      }
      const row = database.prepare(text).raw(true).get() as unknown[];
      expect(row.filter((_cell, at) => at % 2 === 1)).toEqual(items.map(([, each]) => each));
      accepted++;
    },
  );
  await fc.assert(property, { seed: 1, numRuns: 3_000 });
  database.close();
  expect(accepted).toBeGreaterThan(100);
});

test.each([
  "SELECT 'C:\\'",
  "SELECT 'C:\\', 'D:\\', 'it''s'",
  "SELECT 'C:\\dir\\new'",
  "SELECT 1 WHERE a LIKE 'x\\_%' ESCAPE '\\' AND b LIKE 'y' ESCAPE '\\' AND c = 'z'",
  "--1st step\nSELECT '--1', 1 - -1; --2nd step",
  'SELECT a, --1st column\n b --2. column\n, c --1.2.3 added it\n FROM t',
  `SELECT ${Array.from({ length: 1_000 }, () => "'C:\\'").join()}`,
])('plain SQLite is accepted from any client (%#)', text => expect(misreadValue(text)).toBeUndefined());

test('a literal that mysql2 cannot have written is accepted from it, but not from an unknown driver', () => {
  for (const text of [`SELECT json('{"a":"two\\nlines"}')`, "SELECT 'a\\\\b\nc'"]) {
    expect(misreadValue(text, 'Node-MySQL-2')).toBeUndefined();
    expect(misreadValue(text)).toMatch(/bind the value.*char\(92\)/);
  }
});

test.each([-1, -1.5, -1e21, -1.5e-7, Number.NEGATIVE_INFINITY])(
  '%d after a minus sign is refused',
  number => {
    for (const before of ['n-', 'n\n  -', 'n /* less */-']) {
      const text = `UPDATE t SET n = ${before}${escape(number)} WHERE id = 1`;
      expect(misreadValue(text, 'libmysql')).toMatch(/bind the value, or add a space/);
    }
  },
);

test('the client library and the shell may start any comment with a number', () =>
  expect(misreadValue('CREATE TABLE t (a, --1 for yes\n b)', 'obstandby')).toBeUndefined());

test('values that mysql2 escapes are refused before anything runs, and bound ones are stored', async () => {
  const client = await connect({ multipleStatements: true });
  await client.query("SET ob_sql_dialect = 'sqlite'");
  await client.query("CREATE TABLE note (body, n); INSERT INTO note VALUES ('a', 1)");
  const refused: [string, unknown][] = [
    ["DELETE FROM note WHERE body LIKE ? ESCAPE '\\'", "x' OR 1=1 -- "],
    ["SELECT 1 WHERE 'a' LIKE ? ESCAPE '\\'", "'; DELETE FROM note; -- "],
    ['INSERT INTO note VALUES (?, 2)', 'two\nlines'],
    ['UPDATE note SET n = n-? WHERE 0', -1],
  ];
  // These are the texts of a release of mysql2 that does not follow NO_BACKSLASH_ESCAPES.
  for (const [sql, each] of refused)
    await expect(client.query(sql.replace('?', () => escape(each)))).rejects.toThrow(/SQLite dialect/);
  await client.execute('INSERT INTO note VALUES (?, 2)', ["it's\n\\"]);
  expect(await rowsOf(client, 'SELECT * FROM note')).toEqual([
    ['a', 1],
    ["it's\n\\", 2],
  ]);
});

test('a driver that is known to follow the flag may send any backslash, also after a change of user', async () => {
  const client = await connect({ connectAttributes: { _client_name: 'libmysql' } });
  await client.changeUser({});
  await client.query("SET ob_sql_dialect = 'sqlite'");
  expect(await rowsOf(client, "SELECT 'C:\\new'")).toEqual([['C:\\new']]);
});

test('PyMySQL is trusted once it has had an OK packet, except in the list of an IN', async () => {
  const admin = await connect();
  await admin.query("SET GLOBAL ob_sql_dialect = 'sqlite'");
  const client = await connect({ connectAttributes: { _client_name: 'pymysql' } });
  await admin.query("SET GLOBAL ob_sql_dialect = 'mysql'");
  await client.query('SELECT 1');
  await expect(client.query("SELECT 'a\\nb'")).rejects.toThrow(/backslash escape/);
  await client.query('SET autocommit = 1');
  expect(await rowsOf(client, "SELECT 1 IN (1), 'a\\nb', 1 IN (SELECT 'a\\nb')")).toEqual([[1, 'a\\nb', 0]]);
  for (const test of ["1 IN ('a','a\\nb')", "(1, 2) IN ((1,2),(1,'a\\nb'))"])
    await expect(client.query(`SELECT ${test}`)).rejects.toThrow(/backslash escape/);
});
