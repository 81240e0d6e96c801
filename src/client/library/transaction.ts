/** Runs an application's function in a transaction, and again if that was lost without committing. */
import { requestIdClause } from '../../api/client-protocol.ts';
import { ObError } from '../../base/errors.ts';
import { status } from '../../mysql/wire-constants.ts';
import type { Call } from './call.ts';
import { type Dispatcher, Interruption, type Lease, type Permit } from './dispatcher.ts';
import type { Outcome, Row, Value } from './link.ts';
import { invalidArgument } from './options.ts';
import { statementOf } from './statement.ts';

export interface WriteResult {
  readonly affectedRows: number;
  /** A string if it is too large for a number. */
  readonly insertId: number | string;
}

export interface Transaction {
  query<Result = Row>(sql: string, values?: readonly Value[]): Promise<Result[]>;
  execute(sql: string, values?: readonly Value[]): Promise<WriteResult>;
}

export type TransactionWork<Result> = (transaction: Transaction) => Promise<Result>;

/** `serializable` reads and writes at that level, whatever the session's or the tenant's default is. */
export type TransactionMode = 'read-only' | 'read-write' | 'serializable';

export async function runTransaction<Result>(
  dispatcher: Dispatcher,
  call: Call,
  permit: Permit,
  mode: TransactionMode,
  work: TransactionWork<Result>,
): Promise<Result> {
  const readOnly = mode === 'read-only';
  for (;;) {
    if (!readOnly && permit.slot === undefined) await dispatcher.allocateSlot(call, permit);
    const lease = await dispatcher.lease(call, readOnly ? 'read' : 'write');
    const attempt = new Attempt(dispatcher, call, lease);
    try {
      if (mode === 'serializable')
        await dispatcher.send(call, lease, 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE');
      await dispatcher.send(call, lease, `START TRANSACTION READ ${readOnly ? 'ONLY' : 'WRITE'}`);
      const result = await attempt.run(work);
      await attempt.commit(permit);
      lease.endpoint.release(lease.link);
      return result;
    } catch (error) {
      await attempt.rollBack();
      if (!(error instanceof Interruption)) throw error;
      await dispatcher.beforeRetry(call, permit, error);
    }
  }
}

/**
 * Statements run one at a time, and none runs once the server has ended the transaction: it would commit by
 * itself. That holds even if the function catches the error, or does not await its statements.
 */
class Attempt {
  readonly #dispatcher: Dispatcher;
  readonly #call: Call;
  readonly #lease: Lease;
  #last: Promise<unknown> = Promise.resolve();
  #failure: unknown;
  #isOver = false;
  #isBusy = false;
  #hasWritten = false;

  constructor(dispatcher: Dispatcher, call: Call, lease: Lease) {
    this.#dispatcher = dispatcher;
    this.#call = call;
    this.#lease = lease;
  }

  async run<Result>(work: TransactionWork<Result>): Promise<Result> {
    const transaction: Transaction = {
      query: async <Found>(sql: string, values: readonly Value[] = []) =>
        (await this.#enqueue(sql, values)).rows as Found[],
      execute: async (sql, values = []) => {
        const { affectedRows, insertId } = await this.#enqueue(sql, values);
        return { affectedRows, insertId };
      },
    };
    try {
      const result = await this.#call.wait(Promise.resolve(work(transaction)));
      this.#isOver = true;
      await this.#last;
      if (this.#failure !== undefined) throw this.#failure;
      return result;
    } catch (error) {
      throw this.#failure instanceof Interruption ? this.#failure : error;
    } finally {
      this.#isOver = true;
    }
  }

  async commit(permit: Permit): Promise<void> {
    const id = this.#hasWritten ? this.#dispatcher.nextId(permit) : undefined;
    try {
      const [sql, values] = id === undefined ? ['COMMIT', []] : [`COMMIT${requestIdClause}`, [id]];
      await this.#dispatcher.send(this.#call, this.#lease, sql, values, this.#hasWritten);
    } catch (error) {
      const mayHaveCommitted = error instanceof Interruption && error.failure === 'lost' && this.#hasWritten;
      if (!mayHaveCommitted || (await this.#dispatcher.resolve(this.#call, id, error)) === undefined)
        throw error;
    }
  }

  async rollBack(): Promise<void> {
    const { endpoint, link } = this.#lease;
    this.#failure ??= invalidArgument('the transaction has ended');
    if (this.#isBusy) link.close();
    else await this.#send('ROLLBACK').catch(() => link.close());
    endpoint.release(link);
  }

  #enqueue(text: string, given: readonly Value[]): Promise<Outcome> {
    if (this.#isOver) throw invalidArgument('the transaction has ended');
    const { sql, values, kind } = statementOf(text, given);
    if (kind === 'other') throw invalidArgument('a transaction takes only queries, writes and savepoints');
    this.#hasWritten ||= kind === 'write';
    const outcome = this.#last.then(() => this.#step(sql, values));
    this.#last = outcome.catch(() => undefined);
    return outcome;
  }

  async #step(sql: string, values: readonly Value[]): Promise<Outcome> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#isBusy = true;
    try {
      return await this.#send(sql, values);
    } catch (error) {
      if (!(error instanceof ObError && (await this.#isOpen()))) this.#failure ??= error;
      throw error;
    } finally {
      this.#isBusy = false;
    }
  }

  /** Probes with a no-op, because an error packet does not say whether the transaction has ended. */
  async #isOpen(): Promise<boolean> {
    const outcome = await this.#send('SET autocommit = 1').catch(() => undefined);
    return ((outcome?.serverStatus ?? 0) & status.inTransaction) !== 0;
  }

  #send(sql: string, values?: readonly Value[]): Promise<Outcome> {
    return this.#dispatcher.send(this.#call, this.#lease, sql, values);
  }
}
