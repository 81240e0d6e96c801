/** One interface over the two real clients: mysql2, and `@libsql/client` over HTTP. */
import { type ConnectionOptions, createConnection } from 'mysql2/promise';
import type { Dialect } from './data.ts';
import type { OrmRequest } from './orm.ts';

type Values = (number | string | Buffer)[];

export interface Client extends AsyncDisposable {
  /** Returns the rows. With `values`, mysql2 prepares the statement once for each connection. */
  query(sql: string, values?: Values): Promise<unknown>;
  /** Runs the statement for each list of values in one transaction: a `batch()` in libSQL. */
  batch(sql: string, lists: readonly Values[]): Promise<void>;
  /** Drizzle, on this connection. */
  orm(): Promise<OrmRequest>;
}

/** A database: a tenant behind the proxy, or its peer. */
export interface Endpoint {
  readonly dialect: Dialect;
  connect(): Promise<Client>;
  /** The login of `mysql` and `mysqldump`. */
  readonly login?: Login;
}

export interface Login {
  readonly port: number;
  readonly user: string;
  readonly password: string;
  readonly database: string;
}

export const mysqlEndpoint = (login: Login): Endpoint => ({
  dialect: 'mysql',
  login,
  connect: () => connectMysql({ host: '127.0.0.1', ...login }),
});

async function connectMysql(options: ConnectionOptions): Promise<Client> {
  const connection = await createConnection(options);
  return {
    query: async (sql, values) =>
      (await (values ? connection.execute(sql, values) : connection.query(sql)))[0],
    batch: async (sql, lists) => {
      await connection.beginTransaction();
      for (const values of lists) await connection.execute(sql, values);
      await connection.commit();
    },
    orm: async () => (await import('./orm.ts')).overMysql(connection),
    [Symbol.asyncDispose]: () => connection.end(),
  };
}

export const libsqlEndpoint = (port: number, authToken: string): Endpoint => ({
  dialect: 'sqlite',
  connect: async () => {
    const { createClient } = await import('@libsql/client/http');
    const client = createClient({ url: `http://127.0.0.1:${port}`, authToken });
    return {
      query: async (sql, args = []) => (await client.execute({ sql, args })).rows,
      batch: async (sql, lists) => {
        await client.batch(
          lists.map(args => ({ sql, args })),
          'write',
        );
      },
      orm: async () => (await import('./orm.ts')).overLibsql(client),
      [Symbol.asyncDispose]: () => Promise.resolve(client.close()),
    };
  },
});
