/**
 * The peer of the libSQL port, as a process: the least that serves `@libsql/client` from a plain SQLite file.
 * It flushes each commit, but has no login, proxy, log or limits. An error ends the process.
 */
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import Database from 'better-sqlite3';
import { must } from '../../../base/assert.ts';

type Value =
  | { type: 'null' }
  | { type: 'integer' | 'text'; value: string }
  | { type: 'float'; value: number }
  | { type: 'blob'; base64: string };

type Cell = null | bigint | string | number | Buffer;

interface Statement {
  readonly sql?: string;
  readonly sql_id: number;
  readonly args?: readonly Value[];
}

type Request =
  | { type: 'execute'; stmt: Statement }
  | { type: 'batch'; batch: { steps: { stmt: Statement; condition?: { type: string } }[] } }
  | { type: 'store_sql'; sql_id: number; sql: string }
  | { type: 'close' | 'close_sql' };

/** Longer statements have their values in their text, and do not recur. */
const cachedLengthMax = 1_000;

const database = new Database(process.argv[2]).defaultSafeIntegers();
database.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL');
const storedSql = new Map<number, string>();
const prepared = new Map<string, Database.Statement<Cell[], Cell[]>>();

function decode(value: Value): Cell {
  if (value.type === 'null') return null;
  if (value.type === 'blob') return Buffer.from(value.base64, 'base64');
  return value.type === 'integer' ? BigInt(value.value) : value.value;
}

function encode(cell: Cell): Value {
  if (cell === null) return { type: 'null' };
  if (typeof cell === 'bigint') return { type: 'integer', value: String(cell) };
  if (typeof cell === 'number') return { type: 'float', value: cell };
  if (typeof cell === 'string') return { type: 'text', value: cell };
  return { type: 'blob', base64: cell.toString('base64') };
}

function execute({ sql, sql_id, args = [] }: Statement): object {
  const text = must(sql ?? storedSql.get(sql_id), 'the text of a statement');
  const statement = prepared.get(text) ?? database.prepare<Cell[], Cell[]>(text);
  if (text.length <= cachedLengthMax) prepared.set(text, statement);
  const values = args.map(decode);
  if (!statement.reader) return { cols: [], rows: [], affected_row_count: statement.run(...values).changes };
  const rows = statement.raw().all(...values);
  const cols = statement.columns().map(({ name, type }) => ({ name, decltype: type }));
  return { cols, rows: rows.map(row => row.map(encode)), affected_row_count: 0 };
}

function resultOf(request: Request): object | undefined {
  if (request.type === 'execute') return execute(request.stmt);
  if (request.type === 'store_sql') storedSql.set(request.sql_id, request.sql);
  if (request.type !== 'batch') return undefined;
  const { steps } = request.batch;
  return {
    // The client negates only the condition of its rollback, which runs after an error.
    step_results: steps.map(({ stmt, condition }) => (condition?.type === 'not' ? null : execute(stmt))),
    step_errors: steps.map(() => null),
  };
}

/** A stream has the only connection until it closes. The first entry is its own; the others wait. */
const streams: (() => void)[] = [];

const openStream = (): Promise<void> =>
  new Promise(resolve => {
    if (streams.push(resolve) === 1) resolve();
  });

function closeStream(): void {
  streams.shift();
  streams[0]?.();
}

async function respond(body: NodeJS.ReadableStream): Promise<string> {
  const { baton, requests } = (await json(body)) as { baton?: string | null; requests: Request[] };
  if (typeof baton !== 'string') await openStream();
  const results = requests.map(each => ({
    type: 'ok',
    response: { type: each.type, result: resultOf(each) },
  }));
  const isClosed = requests.at(-1)?.type === 'close';
  if (isClosed) closeStream();
  return JSON.stringify({ baton: isClosed ? null : 'open', base_url: null, results });
}

// A connection outlasts the other side's turn, so that no request meets one that is closing.
const server = createServer({ keepAliveTimeout: 600_000 }, (request, response) => {
  void respond(request).then(text => response.setHeader('content-type', 'application/json').end(text));
});
server.listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port));
process.on('disconnect', () => process.exit());
