/** Parameters and results keep their types, over a real engine and the real wire. */
import Database from 'better-sqlite3';
import mysql from 'mysql2';
import { expect, onTestFinished, test } from 'vitest';
import { registerFunctions } from '../../../src/builtins/functions/registry.ts';
import { capability, command, status, type } from '../../../src/mysql/wire-constants.ts';
import { withUtf8Bytes } from '../../../src/sql/utf16-text.ts';
import { directClient } from '../../support/client-rig.ts';
import { DialectSession } from '../../support/dialect-session.ts';
import { rootPassword } from '../../support/front-end.ts';
import { clientCapabilities, WireClient } from '../../support/mysql-wire.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect, port } = useSqlClients();
const { LONGLONG } = mysql.TypedParameter;

test('a whole number from mysql2 finds and stores its text in the SQLite dialect', async () => {
  const client = await connect();
  await client.query("SET ob_sql_dialect = 'sqlite'");
  await client.query("CREATE TABLE parcel AS SELECT CAST('10115' AS TEXT) AS zip");
  await client.execute('INSERT INTO parcel VALUES (?), (?)', [10_115, 0.5]);
  expect((await client.execute('SELECT zip FROM parcel WHERE zip IN (?, ?)', [10_115, 0.5]))[0]).toEqual([
    ['10115'],
    ['10115'],
    ['0.5'],
  ]);
});

test.each([
  ['sqlite', 'Go-MySQL-Driver'],
  ['mysql', 'Node-MySQL-2'],
])('in the %s dialect a parameter of %s keeps its type', async (dialect, name) => {
  const client = await connect({ supportBigNumbers: true, connectAttributes: { _client_name: name } });
  await client.query("SET ob_sql_dialect = 'sqlite'");
  await client.query(`CREATE TABLE of_${dialect} (t TEXT, v, wide INT8)`);
  await client.query(`SET ob_sql_dialect = '${dialect}'`);
  const cases = [
    [1, 'real', type.double, 1],
    [LONGLONG(1), 'integer', type.long, 1],
    [LONGLONG(2n ** 63n - 1n), 'integer', type.longlong, '9223372036854775807'],
    ['1', 'text', type.varString, '1'],
    [Buffer.from('1'), 'blob', type.blob, Buffer.from('1')],
  ] as const;
  for (const [value, name, code, shown] of cases) {
    await client.query(`DELETE FROM of_${dialect}`);
    await client.execute(`INSERT INTO of_${dialect} (t, v) VALUES (?, ?)`, ['x', value]);
    const stored = `SELECT typeof(v), v FROM of_${dialect}`;
    const results = [
      await client.execute('SELECT typeof(?), ? AS v', [value, value]),
      await client.query(stored),
    ];
    await client.execute(`UPDATE of_${dialect} SET v = ? WHERE t = ?`, [value, 'x']);
    for (const [rows, fields] of [...results, await client.execute(stored)])
      expect([rows, fields[1]?.columnType]).toEqual([[[name, shown]], code]);
  }
  await client.execute(`UPDATE of_${dialect} SET t = ?, wide = ?`, [5, 5]);
  expect(await rowsOf(client, `SELECT t, wide FROM of_${dialect}`)).toEqual([
    [dialect === 'sqlite' ? '5.0' : '5', 5],
  ]);
  await expect(client.execute('SELECT ?', [LONGLONG.unsigned(2n ** 63n)])).rejects.toThrow(/64 bits/);
});

test('a whole DOUBLE becomes text without a fraction in the MySQL dialect', async () => {
  const client = await connect();
  expect((await client.execute("SELECT CONCAT(?, 'x') LIMIT ?", [5, 1]))[0]).toEqual([['5x']]);
});

test('a whole DOUBLE is stored and compared as text without a fraction in the MySQL dialect', async () => {
  const client = await connect();
  await client.query('CREATE TABLE code (k VARCHAR(9) PRIMARY KEY, t TEXT)');
  for (const sql of [
    'INSERT INTO code VALUES (?, ?)',
    'REPLACE INTO code (t, k) VALUES (?, ?)',
    'REPLACE INTO code SET k = ?, t = ?',
    'REPLACE INTO code SELECT ?, ?',
    'REPLACE INTO code SELECT * FROM (SELECT ? AS a, ? AS b) AS given',
    "INSERT INTO code VALUES (?, 'x') ON DUPLICATE KEY UPDATE t = ?",
    'UPDATE code SET t = ? WHERE k = ?',
  ]) {
    await client.query("UPDATE code SET t = 'old'");
    await client.execute(sql, [5, 5]);
    expect(await rowsOf(client, 'SELECT * FROM code'), sql).toEqual([['5', '5']]);
  }
  const read = 'SELECT ?, CAST(? AS CHAR), k FROM code WHERE k = ? AND t IN (?, 7) AND t LIKE ?';
  expect((await client.execute(read, [5, 5, 5, 5, 5]))[0]).toEqual([[5, '5', '5']]);
});

test("the client library's whole numbers are integers in the SQLite dialect", async () => {
  const admin = await connect();
  await admin.query("SET GLOBAL ob_sql_dialect = 'sqlite'");
  try {
    const { client } = await directClient(port());
    await client.execute('CREATE TABLE of_library (t TEXT, v)');
    await client.execute('INSERT INTO of_library VALUES (?, ?)', [5, 5]);
    const read =
      "SELECT t || '' AS t, typeof(v) AS v, ? / 2 AS half, ? AS fraction FROM of_library WHERE t = ?";
    expect(await client.query(read, [5, 0.5, 5])).toEqual([{ t: '5', v: 'integer', half: 2, fraction: 0.5 }]);
  } finally {
    await admin.query("SET GLOBAL ob_sql_dialect = 'mysql'");
  }
});

test.each(['UTF-8', 'UTF-16le', 'UTF-16be'])(
  "MySQL's byte functions see UTF-8 in a %s database",
  encoding => {
    const database = new Database(':memory:');
    onTestFinished(() => void database.close());
    database.pragma(`encoding = '${encoding}'`);
    registerFunctions(database);
    const { context, dialect } = new DialectSession();
    const text = `SELECT LENGTH('aé'), OCTET_LENGTH(12), HEX('aé'), CAST('é' AS BINARY), CAST(x'c3a9' AS CHAR),
    LENGTH(CAST(CAST('é' AS BINARY) AS CHAR)), HEX('a\\0'), LENGTH(NULL),
    CONCAT(x'61', 'é', 1 + 1), HEX(CONCAT(x'61', UNHEX('62')))`;
    const [plan] = dialect.translate(text, context).map(withUtf8Bytes);
    const statement = database.prepare(plan?.kind === 'engine' ? plan.sql : '');
    expect(statement.columns()[1]?.name).toBe('OCTET_LENGTH(12)');
    const row = statement.raw(true).get();
    expect(row).toEqual([3, 2, '61C3A9', Buffer.from('é'), 'é', 2, '6100', null, Buffer.from('aé2'), '6162']);

    const texts = `SELECT CONCAT_WS('-', b, 1, 1.5), TRIM(b), REPLACE(b, ' ', b),
    REPEAT(b, 2), GROUP_CONCAT(DISTINCT b) FROM (SELECT x'20c3a9' AS b) t`;
    const [other] = dialect.translate(texts, context).map(withUtf8Bytes);
    const query = database.prepare(other?.kind === 'engine' ? other.sql : '');
    expect(query.columns()[1]?.name).toBe('TRIM(b)');
    // What is made of a binary string is binary.
    const strings = [' é-1-1.5', 'é', ' éé', ' é é'].map(each => Buffer.from(each));
    expect(query.raw(true).get()).toEqual([...strings, ' é']);
  },
);

test.each([0, capability.deprecateEof])(
  'an empty result opens a cursor if asked (capability %i)',
  async eof => {
    const client = new WireClient(port());
    onTestFinished(() => client.close());
    await client.login('root@acme', rootPassword, (clientCapabilities & ~capability.deprecateEof) | eof);
    const statusAfter = async (skipped: number) => {
      for (let count = 0; count < skipped; count++) await client.next();
      return (await client.next())?.payload.readUInt16LE(3);
    };
    client.command(command.statementPrepare, 'SELECT 1 WHERE 0');
    await statusAfter(eof === 0 ? 2 : 1);
    client.command(command.statementExecute, Buffer.from([1, 0, 0, 0, 1, 1, 0, 0, 0]));
    expect(await statusAfter(2)).toBe(status.autocommit | status.cursorExists);
    client.command(command.statementFetch, Buffer.from([1, 0, 0, 0, 9, 0, 0, 0]));
    expect(await statusAfter(0)).toBe(status.autocommit | status.lastRowSent);
  },
);

test('a parameter of more than 16 MiB arrives whole, and the packets of the response are in order', async () => {
  const client = await connect();
  const warnings: unknown[] = [];
  (client as unknown as { connection: mysql.Connection }).connection.on('warn', warning =>
    warnings.push(warning),
  );
  for (const bytes of [2 ** 24 - 100, 2 ** 24])
    expect((await client.execute('SELECT LENGTH(?)', [Buffer.alloc(bytes)]))[0]).toEqual([[bytes]]);
  expect(warnings).toEqual([]);
});
