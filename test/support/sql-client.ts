/** A client of a whole front-end, for the tests of one file. Each test starts without tables. */
import { type Connection, type ConnectionOptions, createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, beforeEach } from 'vitest';
import type { MysqlFrontEndOptions } from '../../src/sql/front-end.ts';
import { rootPassword } from './front-end.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from './whole-front-end.ts';

const loginTo = ({ port }: WholeFrontEnd) => ({
  host: '127.0.0.1',
  port,
  user: 'root@acme',
  password: rootPassword,
});

export function useSqlClient(options: Partial<MysqlFrontEndOptions> = {}) {
  let server: WholeFrontEnd;
  let connection: Connection;
  /** With `parameters`, as a prepared statement. */
  const rows = async (sql: string, parameters?: (string | number)[]): Promise<unknown[][]> =>
    (
      await (parameters === undefined ? connection.query(sql) : connection.execute(sql, parameters))
    )[0] as unknown[][];
  const firsts = async (sql: string, parameters?: (string | number)[]) =>
    (await rows(sql, parameters)).map(([first]) => first);
  beforeAll(async () => {
    server = await startWholeFrontEnd(options);
    connection = await createConnection({
      ...loginTo(server),
      database: 'acme',
      rowsAsArray: true,
      multipleStatements: true,
    });
    // Queries of the schema may start a process, which takes long on a busy machine.
    await rows('SET ob_query_timeout = 100000000');
  });
  beforeEach(async () => {
    const tables = await firsts('SHOW TABLES');
    if (tables.length > 0) await rows(`DROP TABLE ${tables.join(', ')}`);
  });
  afterAll(async () => {
    connection.destroy();
    await server.stop();
  });
  return {
    /** Another client, which the caller closes. */
    connect: (given: ConnectionOptions): Promise<Connection> =>
      createConnection({ ...loginTo(server), rowsAsArray: true, ...given }),
    rows,
    firsts,
    /** The error's number and message, without its hint. */
    failure: (sql: string, parameters?: (string | number)[]): Promise<string> =>
      rows(sql, parameters).then(
        () => 'no error',
        (error: { errno: number; message: string }) =>
          `${error.errno} ${error.message.replace(/\. [A-Z][^]*$/, '')}`,
      ),
  };
}
