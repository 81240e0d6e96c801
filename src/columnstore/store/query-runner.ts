/**
 * Runs the queries of one columnstore, each in a read-only transaction on a connection of its own. It
 * interrupts those that are cancelled or take too much memory, and ends the process if that does not stop
 * them. The next process resumes from the file.
 */
import { serialize } from 'node:v8';
import { blobValue, DOUBLE, type DuckDBConnection, type DuckDBInstance } from '@duckdb/node-api';
import type { UnavailableTable } from '../../api/columnstore-types.ts';
import { isObError, messageOf, ObError } from '../../base/errors.ts';
import { TaskLimiter } from '../../base/task-limiter.ts';
import { Urgency } from '../../base/urgency.ts';
import { growthFactor, interruptGraceMs, queryPollMs, runningQueriesMax } from '../limits.ts';
import type { EncodedResult, Query } from '../messages.ts';
import { checkQuery } from './query-check.ts';
import { readResult } from './query-result.ts';

const messageLengthMax = 500;

const exit = (): void => void process.kill(process.pid, 'SIGKILL');

export class QueryRunner {
  readonly #instance: DuckDBInstance;
  readonly #memoryBytes: number;
  readonly #unavailable: () => readonly UnavailableTable[];
  readonly #turns = new TaskLimiter(runningQueriesMax);
  readonly #queries = new Map<number, { readonly abort: AbortController; readonly urgency: Urgency }>();

  constructor(instance: DuckDBInstance, memoryBytes: number, unavailable: () => readonly UnavailableTable[]) {
    this.#instance = instance;
    this.#memoryBytes = memoryBytes;
    this.#unavailable = unavailable;
  }

  async run(id: number, query: Query): Promise<EncodedResult> {
    const [abort, urgency] = [new AbortController(), new Urgency(performance)];
    this.#queries.set(id, { abort, urgency });
    try {
      return await this.#turns.run(() => this.#runWatched(query, abort), urgency);
    } catch (error) {
      throw abort.signal.aborted ? abort.signal.reason : this.#explained(error);
    } finally {
      this.#queries.delete(id);
    }
  }

  cancel(id: number): void {
    const query = this.#queries.get(id);
    query?.abort.abort(new ObError('OBS_SQL_INTERRUPTED'));
    // It leaves the queue at the next turn, so cancelled queries do not pile up behind live ones.
    query?.urgency.ask('client');
  }

  async #runWatched(query: Query, abort: AbortController): Promise<EncodedResult> {
    abort.signal.throwIfAborted();
    const connection = await this.#instance.connect();
    const startBytes = process.memoryUsage.rss();
    let interruptedMs = 0;
    const watch = setInterval(() => {
      const growth = (process.memoryUsage.rss() - startBytes) / (this.#memoryBytes * growthFactor);
      if (growth > 1) abort.abort(this.#outOfMemory());
      if (!abort.signal.aborted) return;
      // DuckDB forgets an interrupt when a statement begins, so it is repeated.
      connection.interrupt();
      interruptedMs += queryPollMs;
      if (growth > 2 || interruptedMs > interruptGraceMs) exit();
    }, queryPollMs);
    try {
      return await execute(connection, query, () => abort.signal.throwIfAborted());
    } finally {
      clearInterval(watch);
      connection.closeSync();
    }
  }

  #outOfMemory(): ObError {
    return new ObError('OBS_COLUMNSTORE_MEMORY', { bytes: this.#memoryBytes });
  }

  #explained(error: unknown): ObError {
    if (isObError(error)) return error;
    const message = messageOf(error);
    // DuckDB refuses all further work after such an error, and an idle loader would not notice.
    if (message.startsWith('FATAL Error: Failed: database has been invalidated')) exit();
    if (message.includes('Out of Memory Error')) return this.#outOfMemory();
    const missing = /Table with name "?(.*?)"? does not exist/.exec(message)?.[1]?.toLowerCase();
    const unavailable = this.#unavailable().find(({ table }) => table.toLowerCase() === missing);
    if (unavailable !== undefined)
      return new ObError('OBS_COLUMNSTORE_TABLE_UNAVAILABLE', { ...unavailable });
    return new ObError('OBS_COLUMNSTORE_QUERY', { message: message.slice(0, messageLengthMax) });
  }
}

async function execute(
  connection: DuckDBConnection,
  { sql, parameters, rowsMax }: Query,
  checkAborted: () => void,
): Promise<EncodedResult> {
  await checkQuery(connection, sql);
  await connection.run('BEGIN TRANSACTION READ ONLY');
  const scn = Number((await connection.runAndReadAll('FROM __obs_state.snapshot')).value(0, 0));
  const statement = await connection.prepare(sql);
  for (const [index, value] of parameters.entries()) {
    // The binding takes every whole number for an integer, however large.
    const type = typeof value === 'number' && !Number.isSafeInteger(value) ? DOUBLE : undefined;
    statement.bindValue(index + 1, value instanceof Uint8Array ? blobValue(value) : value, type);
  }
  const result = await statement.stream();
  try {
    return { bytes: serialize(await readResult(result, rowsMax, checkAborted)), scn };
  } finally {
    result.closeSync();
  }
}
