/** The kinds of work that `bench interfaces` sends through the MySQL port and the libSQL port. */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { must } from '../../../base/assert.ts';
import { runTool } from '../tools.ts';
import type { Client, Endpoint } from './clients.ts';
import {
  type Dialect,
  nameOf,
  orderRow,
  ordersSummary,
  range,
  type Size,
  type tables,
  termOf,
} from './data.ts';

/** What one client of one side works with. */
export interface Session {
  readonly client: Client;
  readonly endpoint: Endpoint;
  readonly size: Size;
  readonly dumpFile: string;
  /** Reserves ids that the side has not used yet, and returns the first. */
  readonly newIds: (count: number) => number;
}

/** `index` counts the operations of a run, over all its clients. */
type Operation = (index: number) => Promise<unknown>;

export interface SqlWork {
  readonly name: string;
  readonly tables: readonly (keyof typeof tables)[];
  /** The programs and packages that it needs. */
  readonly needs?: readonly string[];
  readonly isMysqlOnly?: true;
  /** The operations in a run of request-sized work, which runs with one client and with many. */
  readonly requests?: number;
  /** For other work, the operations in a run with the large input. The default is 1. */
  readonly repeats?: number;
  /** The highest ratio to the peer's time with the large input. */
  readonly targets?: Partial<Record<Dialect, number>>;
  /** The preparation is not timed. */
  readonly prepare: (session: Session) => Operation | Promise<Operation>;
  /** Reads what the work has written. It is compared in place of the `results` of the operations. */
  readonly effect?: (session: Session, results: unknown) => Promise<unknown>;
}

const requestTargets = { mysql: 2, sqlite: 2 };
const bulkTargets = { mysql: 1.5, sqlite: 1.5 };
const insertEvent = 'INSERT INTO events (id, note) VALUES (?, ?)';
const insertFile = 'INSERT INTO files (id, body) VALUES (?, ?)';

const reading =
  (sql: string) =>
  ({ client }: Session): Promise<unknown> =>
    client.query(sql);

const eventsSummary = reading('SELECT count(*), sum(id), sum(length(note)) FROM events');

const someOrder = (index: number, size: Size): number => 1 + ((index * 7_919) % size.tableRows);

/** The same on both sides, and not compressible. */
const blobOf = ({ blobBytes }: Size): Buffer => createHash('shake128', { outputLength: blobBytes }).digest();

/** A query of every row of `orders`. The target applies to the MySQL port. */
const scan = (name: string, target: number | null, mysql: string, sqlite = mysql): SqlWork => ({
  name,
  tables: ['orders'],
  targets: target === null ? {} : { mysql: target },
  prepare:
    ({ client, endpoint }) =>
    () =>
      client.query({ mysql, sqlite }[endpoint.dialect]),
});

function runMysqlTool(tool: string, { endpoint }: Session, words: readonly string[]): Promise<string> {
  const { port, user, password, database } = must(endpoint.login, 'the login of a MySQL port');
  const login = ['--no-defaults', '--host=127.0.0.1', `--port=${port}`, `--user=${user}`, database];
  return runTool(tool, [...login, ...words], { MYSQL_PWD: password });
}

const dump = (session: Session): Promise<string> =>
  runMysqlTool('mysqldump', session, ['dumped', '--single-transaction', `--result-file=${session.dumpFile}`]);

const requestWork: readonly SqlWork[] = [
  {
    name: 'point-read',
    tables: ['orders'],
    requests: 800,
    targets: requestTargets,
    prepare:
      ({ client, size }) =>
      index =>
        client.query('SELECT * FROM orders WHERE id = ?', [someOrder(index, size)]),
  },
  {
    name: 'commit',
    tables: ['events'],
    requests: 240,
    targets: requestTargets,
    prepare:
      ({ client, newIds }) =>
      () =>
        client.query(insertEvent, [newIds(1), 'single']),
    effect: eventsSummary,
  },
  {
    name: 'login',
    tables: [],
    isMysqlOnly: true,
    requests: 48,
    targets: requestTargets,
    prepare:
      ({ endpoint }) =>
      async () => {
        await using client = await endpoint.connect();
        return await client.query('SELECT 1');
      },
  },
  {
    name: 'columns',
    tables: ['orders'],
    requests: 48,
    targets: requestTargets,
    prepare: ({ client, endpoint }) => {
      const mysql = `SELECT column_name AS name FROM information_schema.columns
        WHERE table_schema = DATABASE() AND table_name = 'orders' ORDER BY ordinal_position`;
      const sqlite = "SELECT name FROM pragma_table_info('orders')";
      return () => client.query({ mysql, sqlite }[endpoint.dialect]);
    },
  },
  {
    name: 'orm',
    tables: ['orders', 'customers', 'events'],
    needs: ['drizzle-orm', '@libsql/client'],
    requests: 48,
    prepare: async ({ client, size, newIds }) => {
      const request = await client.orm();
      return index => request(someOrder(index, size), newIds(1));
    },
    effect: async (session, pages) => [pages, await eventsSummary(session)],
  },
  {
    name: 'full-text',
    tables: ['articles'],
    requests: 96,
    prepare: ({ client, endpoint }) => {
      const mysql = 'SELECT id, body FROM articles WHERE MATCH (body) AGAINST (?) ORDER BY id DESC LIMIT 10';
      const sqlite = 'SELECT rowid, body FROM articles WHERE articles MATCH ? ORDER BY rowid DESC LIMIT 10';
      return index => client.query({ mysql, sqlite }[endpoint.dialect], [termOf(index)]);
    },
  },
];

const transferWork: readonly SqlWork[] = [
  {
    name: 'batch',
    tables: ['events'],
    targets: requestTargets,
    prepare:
      ({ client, size: { batchStatements: count }, newIds }) =>
      () =>
        client.batch(
          insertEvent,
          range(newIds(count), count).map(id => [id, 'batched']),
        ),
    effect: eventsSummary,
  },
  {
    name: 'insert-text',
    tables: ['imported'],
    targets: bulkTargets,
    prepare:
      ({ client, size: { insertRows: count }, newIds }) =>
      () =>
        client.query(`INSERT INTO imported VALUES ${range(newIds(count), count).map(orderRow).join()}`),
    effect: reading(ordersSummary('imported')),
  },
  {
    name: 'read-rows',
    tables: ['orders'],
    targets: bulkTargets,
    prepare:
      ({ client, size }) =>
      () =>
        client.query(`SELECT * FROM orders WHERE id <= ${size.resultRows} ORDER BY id`),
  },
  {
    name: 'write-blob',
    tables: ['files'],
    repeats: 3,
    targets: bulkTargets,
    prepare: ({ client, size, newIds }) => {
      const blob = blobOf(size);
      return () => client.query(insertFile, [newIds(1), blob]);
    },
    effect: reading('SELECT (SELECT count(*) FROM files) AS files, body FROM files ORDER BY id DESC LIMIT 1'),
  },
  {
    name: 'read-blob',
    tables: ['files'],
    repeats: 3,
    targets: bulkTargets,
    prepare: async ({ client, size, newIds }) => {
      const id = newIds(1);
      await client.query(insertFile, [id, blobOf(size)]);
      return () => client.query(`SELECT body FROM files WHERE id = ${id}`);
    },
  },
  {
    name: 'dump',
    tables: ['dumped'],
    needs: ['mysqldump'],
    isMysqlOnly: true,
    prepare: session => () => dump(session),
    // Only the rows: the comments and the table's options name the server.
    effect: ({ dumpFile }) =>
      Promise.resolve(must(readFileSync(dumpFile, 'utf8').match(/\(\d+,\d+,'.*?'\)/g), 'rows in the dump')),
  },
  {
    name: 'load',
    tables: ['dumped'],
    needs: ['mysqldump', 'mysql'],
    isMysqlOnly: true,
    prepare: async session => {
      await dump(session);
      await session.client.query('DROP TABLE dumped');
      return () => runMysqlTool('mysql', session, [`--execute=source ${session.dumpFile}`]);
    },
    effect: reading(ordersSummary('dumped')),
  },
];

const tableWork: readonly SqlWork[] = [
  scan('scan-number', null, 'SELECT count(*) FROM orders WHERE customer = 7'),
  scan('scan-equal', 0.5, `SELECT count(*) FROM orders WHERE name = '${nameOf(77)}'`),
  scan('scan-like', 0.5, "SELECT count(*) FROM orders WHERE name LIKE '%ab%'"),
  scan('scan-sort', 0.5, 'SELECT id FROM orders ORDER BY name LIMIT 20'),
  scan('scan-sum', null, 'SELECT customer, sum(price) FROM orders GROUP BY customer ORDER BY customer'),
  scan(
    'scan-month',
    1,
    "SELECT DATE_FORMAT(placed, '%Y-%m') AS m, count(*) FROM orders GROUP BY m ORDER BY m",
    "SELECT strftime('%Y-%m', placed) AS m, count(*) FROM orders GROUP BY m ORDER BY m",
  ),
  scan('scan-json', 1, "SELECT count(*) FROM orders WHERE details->>'$.tag' = 't7'"),
  {
    name: 'text-index',
    tables: ['orders'],
    targets: { mysql: 1 },
    prepare:
      ({ client, endpoint }) =>
      async () => {
        await client.query('CREATE INDEX by_name ON orders (name)');
        const found = await client.query('SELECT id FROM orders WHERE name = ?', [nameOf(77)]);
        await client.query(`DROP INDEX by_name${endpoint.dialect === 'mysql' ? ' ON orders' : ''}`);
        return found;
      },
  },
  // Last, because the servers go on writing its pages after the commit.
  {
    ...scan('update-all', null, 'UPDATE orders SET price = price + 1'),
    effect: reading(ordersSummary('orders')),
  },
];

export const sqlWork: readonly SqlWork[] = [...requestWork, ...transferWork, ...tableWork];
