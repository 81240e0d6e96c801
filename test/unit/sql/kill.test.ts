/** KILL QUERY and KILL CONNECTION, by MySQL's protocol, over a real engine. */
import { createConnection, type Connection, type RowDataPacket } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { StatementLimit } from '../../../src/tenant/isolation/statement-limit.ts';
import { rootPassword } from '../../support/front-end.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';
import { until } from '../../support/wait.ts';

let server: WholeFrontEnd;
const connections: Connection[] = [];

beforeAll(async () => {
  server = await startWholeFrontEnd();
  const connection = await connect();
  await connection.query('CREATE TABLE t (id INTEGER PRIMARY KEY, v INTEGER)');
});

afterEach(() => {
  for (const connection of connections.splice(0)) connection.destroy();
});

afterAll(() => server.stop());

async function connect(): Promise<Connection> {
  const connection = await createConnection({
    host: '127.0.0.1',
    port: server.port,
    user: 'root@acme',
    password: rootPassword,
  });
  // The statement also receives the error that ends its connection.
  connection.on('error', () => undefined);
  connections.push(connection);
  return connection;
}

/** Runs for a second or more, unless it is ended. */
const counting = (rows = 4_000_000) =>
  `WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < ${rows}) SELECT count(*) AS n FROM c`;

/** Resolves when the engine has the statement. */
const begun = (connection: Connection) =>
  until(() => {
    const row = server.frontEnd.sessions().find(({ connectionId }) => connectionId === connection.threadId);
    expect(row?.command).toBe('Query');
  });

const valuesOf = async (connection: Connection): Promise<unknown[]> => {
  const [rows] = await connection.query<RowDataPacket[]>('SELECT v FROM t ORDER BY id');
  return rows.map(({ v }) => v as unknown);
};

test.each(['alone', 'in a transaction'])(
  'KILL QUERY ends a read %s, and the connection goes on',
  async where => {
    const [reader, other] = [await connect(), await connect()];
    await reader.query('DELETE FROM t');
    if (where !== 'alone') await reader.query('START TRANSACTION');
    await reader.query('INSERT INTO t VALUES (1, 1)');
    const read = reader.query(counting()).then(
      () => 'answered',
      (error: unknown) => error,
    );
    await begun(reader);
    await other.query(`KILL QUERY ${reader.threadId}`);
    expect(await read).toMatchObject({ errno: 1317, sqlState: '70100' });
    await reader.query('INSERT INTO t VALUES (2, 2)');
    expect(await valuesOf(reader)).toEqual([1, 2]);
    await reader.query('ROLLBACK');
    expect(await valuesOf(other)).toEqual(where === 'alone' ? [1, 2] : []);
  },
);

const endlessWrite = `INSERT INTO t (v) ${counting(1e15)}`;

test.each(['SELECT 1', 'START TRANSACTION'])('KILL QUERY ends an endless write after %s', async first => {
  const [writer, other] = [await connect(), await connect()];
  await writer.query('DELETE FROM t');
  await writer.query(first);
  await writer.query('INSERT INTO t VALUES (1, 1)');
  const written = writer.query(endlessWrite).catch((error: unknown) => error);
  await begun(writer);
  await other.query(`KILL QUERY ${writer.threadId}`);
  expect(await written).toMatchObject({ errno: 1317 });
  await writer.query('COMMIT');
  expect(await valuesOf(other)).toEqual([1]);
});

test.each(['SELECT 1', 'START TRANSACTION'])(
  'a client logs in and reads during an endless write after %s',
  async first => {
    const writer = await connect();
    await writer.query('DELETE FROM t');
    await writer.query('INSERT INTO t VALUES (1, 1)');
    await writer.query(first);
    const runsLong = vi.spyOn(StatementLimit.prototype, 'runsLong');
    onTestFinished(() => runsLong.mockRestore());
    const endless =
      'WITH RECURSIVE c (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT n FROM c WHERE n < 9';
    const written = writer.query(`INSERT INTO t (v) ${endless}`).catch((error: unknown) => error);
    await until(() => expect(runsLong).toHaveBeenCalled());
    const other = await connect();
    expect(await valuesOf(other)).toEqual([1]);
    await other.query(`KILL QUERY ${writer.threadId}`);
    expect(await written).toMatchObject({ errno: 1317 });
  },
);

test('an endless write ends at its timeout, and when its client has gone', async () => {
  const [writer, other] = [await connect(), await connect()];
  await writer.query('DELETE FROM t');
  await other.query('SET ob_query_timeout = 50000');
  await expect(other.query(endlessWrite)).rejects.toMatchObject({ errno: 3024 });
  void writer.query(endlessWrite).catch(() => undefined);
  await begun(writer);
  writer.destroy();
  await other.query('INSERT INTO t VALUES (1, 1)');
  expect(await valuesOf(other)).toEqual([1]);
});

test('the timeout variables report the limits that apply, and DEFAULT restores both', async () => {
  const connection = await connect();
  const after = async (value: string): Promise<unknown[]> => {
    await connection.query(`SET ob_query_timeout = ${value}`);
    const sql = 'SELECT @@ob_query_timeout, @@ob_write_timeout, @@global.ob_write_timeout';
    const [rows] = await connection.query<RowDataPacket[]>({ sql, rowsAsArray: true });
    return rows.flat().map(micros => Number(micros) / 1e6);
  };
  expect(await after('10000000')).toEqual([10, 10, 108]);
  expect(await after('600000000')).toEqual([600, 108, 108]);
  expect(await after('DEFAULT')).toEqual([10, 108, 108]);
  await expect(connection.query('SET ob_write_timeout = 1')).rejects.toMatchObject({ errno: 1238 });
});

test('KILL QUERY of a connection that does nothing changes nothing', async () => {
  const [idle, other] = [await connect(), await connect()];
  await idle.query('SELECT 1');
  await other.query(`KILL QUERY ${idle.threadId}`);
  expect((await idle.query('SELECT 2 AS n'))[0]).toEqual([{ n: 2 }]);
  await expect(other.query('KILL QUERY 4000000')).rejects.toMatchObject({ errno: 1094 });
});

test.each(['KILL', 'KILL CONNECTION'])('%s ends the connection', async kill => {
  const [one, other] = [await connect(), await connect()];
  const ended = new Promise(resolve => one.on('error', resolve));
  await other.query(`${kill} ${one.threadId}`);
  await ended;
  await expect(one.query('SELECT 1')).rejects.toThrow();
});
