/** One whole front-end for a test file, and mysql2 clients of it that are closed after each test. */
import { type Connection, type ConnectionOptions, createConnection } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll } from 'vitest';
import { rootPassword } from './front-end.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from './whole-front-end.ts';

export function useSqlClients() {
  let server: WholeFrontEnd;
  const connections: Connection[] = [];
  beforeAll(async () => {
    server = await startWholeFrontEnd();
  });
  afterEach(() => {
    for (const connection of connections.splice(0)) connection.destroy();
  });
  afterAll(() => server.stop());
  const connect = async (options: ConnectionOptions = {}) => {
    const login = { host: '127.0.0.1', port: server.port, user: 'root@acme', password: rootPassword };
    const connection = await createConnection({ ...login, rowsAsArray: true, ...options });
    connection.on('error', () => undefined);
    connections.push(connection);
    return connection;
  };
  return { connect, site: () => server.site, port: () => server.port };
}

export const rowsOf = async (connection: Connection, sql: string) =>
  (await connection.query(sql))[0] as unknown[][];
