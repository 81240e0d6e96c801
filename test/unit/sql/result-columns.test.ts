/** A result has its own columns after a schema change, whichever connection of the engine serves it. */
import { type Connection, createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { rootPassword } from '../../support/front-end.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let writer: Connection;
let reader: Connection;

async function connect(): Promise<Connection> {
  const login = { host: '127.0.0.1', port: server.port, user: 'root@acme', password: rootPassword };
  const connection = await createConnection({ ...login, multipleStatements: true });
  await connection.query("SET ob_sql_dialect = 'sqlite'");
  return connection;
}

beforeAll(async () => {
  server = await startWholeFrontEnd();
  [writer, reader] = [await connect(), await connect()];
  await writer.query('CREATE TABLE log (n)');
});

beforeEach(async () => {
  await writer.query(`DROP TABLE IF EXISTS users; CREATE TABLE users (nick TEXT, mail TEXT, hash TEXT);
    INSERT INTO users VALUES ('ann', 'ann@example.com', 'secret')`);
});

afterAll(async () => {
  for (const connection of [writer, reader]) connection.destroy();
  await server.stop();
});

const ann = { mail: 'ann@example.com', hash: 'secret' };
const changes = [
  ['ALTER TABLE users DROP COLUMN nick', ann],
  ["ALTER TABLE users ADD COLUMN city TEXT DEFAULT 'Oslo'", { ...ann, nick: 'ann', city: 'Oslo' }],
  ['ALTER TABLE users RENAME COLUMN nick TO name', { ...ann, name: 'ann' }],
  [
    'CREATE TABLE next AS SELECT nick, hash, mail FROM users; DROP TABLE users; ALTER TABLE next RENAME TO users',
    { ...ann, nick: 'ann' },
  ],
] as const;

const all = async (): Promise<unknown> => (await reader.query('SELECT * FROM users'))[0];

async function inside<Result>(session: Connection, begin: string, work: () => Promise<Result>) {
  await session.query(begin);
  const result = await work();
  await session.query('ROLLBACK');
  return result;
}

test.each(changes)('a read beside a write transaction follows %s', async (change, row) => {
  const read = () => inside(writer, 'BEGIN; INSERT INTO log VALUES (1)', all);
  await read();
  await writer.query(change);
  expect(await read()).toEqual([row]);
});

test.each(changes)('a read-only transaction follows %s', async (change, row) => {
  const read = () => inside(reader, 'START TRANSACTION READ ONLY', all);
  await read();
  await writer.query(change);
  expect(await read()).toEqual([row]);
});

async function describedColumns(): Promise<string[]> {
  const prepared = await reader.prepare('SELECT * FROM users');
  reader.unprepare('SELECT * FROM users');
  return prepared.statement.columns.map(({ name }) => name);
}

test('a statement is described with the schema that its transaction sees', async () => {
  const own = await inside(reader, 'BEGIN; ALTER TABLE users DROP COLUMN nick', describedColumns);
  expect(own).toEqual(['mail', 'hash']);
  const old = await inside(reader, 'START TRANSACTION READ ONLY', async () => {
    await writer.query('ALTER TABLE users DROP COLUMN hash');
    return describedColumns();
  });
  expect(old).toEqual(['nick', 'mail', 'hash']);
});
