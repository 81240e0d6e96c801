/**
 * An answer leaves in one write to the socket, however many packets it has: each write is a trip to the
 * kernel, and often to the client.
 */
import { Socket } from 'node:net';
import { type Connection, createConnection } from 'mysql2/promise';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { rootPassword, startTestFrontEnd, type TestFrontEnd } from '../../support/front-end.ts';

let server: TestFrontEnd;
let client: Connection;

beforeEach(async () => {
  server = await startTestFrontEnd();
  client = await createConnection({
    host: '127.0.0.1',
    port: server.port,
    user: 'root@acme',
    password: rootPassword,
  });
  await client.query('CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  await client.query("INSERT INTO t VALUES (1, 'one'), (2, 'two'), (3, 'three')");
});
afterEach(async () => {
  vi.restoreAllMocks();
  client.destroy();
  await server.stop();
});

test.each([
  ['rows', () => client.query('SELECT id, v FROM t')],
  ['no rows', () => client.query('SELECT id, v FROM t WHERE 0')],
  ['an OK', () => client.query("UPDATE t SET v = 'x'")],
  ['an error', () => client.query('SELECT nothing FROM t').catch(() => {})],
  ['a ping', () => client.ping()],
  ['a prepared statement', () => client.prepare('SELECT id, v FROM t WHERE id > ?')],
])('%s', async (_, ask) => {
  const streamed = vi.spyOn(Socket.prototype, 'write');
  await ask();
  const sockets = streamed.mock.contexts as Socket[];
  expect(sockets.filter(socket => socket.localPort === server.port)).toHaveLength(1);
});
