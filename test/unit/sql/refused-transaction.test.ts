/**
 * What a client that always says BEGIN is told when it writes, if the tenant took no writes at its BEGIN.
 * Real engine, real log.
 */
import { type Connection, createConnection, type RowDataPacket } from 'mysql2/promise';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { rootPassword } from '../../support/front-end.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let client: Connection;

beforeEach(async () => {
  server = await startWholeFrontEnd();
  client = await createConnection({
    host: '127.0.0.1',
    port: server.port,
    user: 'root@acme',
    password: rootPassword,
  });
  await client.query('CREATE TABLE t (id INT PRIMARY KEY)');
  await server.site.engine.demote();
});

afterEach(async () => {
  await client.end();
  await server.stop();
});

const ids = async () => (await client.query<RowDataPacket[]>('SELECT id FROM t'))[0];
const insert = () => client.query('INSERT INTO t VALUES (1)');

test.each(['BEGIN', 'START TRANSACTION READ WRITE', 'SET autocommit = 0'])(
  'after %s a standby says that it is one, and goes on reading',
  async begin => {
    await client.query(begin);
    await expect(insert()).rejects.toMatchObject({ errno: 4688 });
    expect(await ids()).toEqual([]);
    await client.query('COMMIT');
  },
);

test('a transaction that began before the tenant opened is to be begun again', async () => {
  await client.query('BEGIN');
  expect(await ids()).toEqual([]);
  await server.site.engine.promote();
  await expect(insert()).rejects.toMatchObject({ errno: 4012 });
  await client.query('BEGIN');
  await insert();
  await client.query('COMMIT');
  expect(await ids()).toEqual([{ id: 1 }]);
});

test('one that was asked to be read-only is told that, before and after', async () => {
  await client.query('START TRANSACTION READ ONLY');
  await expect(insert()).rejects.toMatchObject({ errno: 1792 });
  await server.site.engine.promote();
  await expect(insert()).rejects.toMatchObject({ errno: 1792 });
});
