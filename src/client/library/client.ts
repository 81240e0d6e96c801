/** The client that `connect` returns. Its methods are the same in direct mode and in proxy mode. */
import { procedureCall, readBoundClause } from '../../api/client-protocol.ts';
import type { Call } from './call.ts';
import { DirectRouter } from './direct-router.ts';
import { Dispatcher, Interruption, type Permit } from './dispatcher.ts';
import { timeoutMsMax } from './limits.ts';
import type { Outcome, Row, Value } from './link.ts';
import {
  type CallOptions,
  type ClientOptions,
  invalidArgument,
  type ReadOptions,
  settingsOf,
  wholeNumber,
} from './options.ts';
import { ProxyRouter } from './router.ts';
import { type Statement, statementOf } from './statement.ts';
import { Table } from './table.ts';
import {
  checkSpelling,
  type FamilyOptions,
  familyQuery,
  type TableHost,
  tableDefinition,
} from './table-schema.ts';
import {
  runTransaction,
  type TransactionMode,
  type TransactionWork,
  type WriteResult,
} from './transaction.ts';

export interface TransactionOptions extends CallOptions {
  /** Reads one snapshot, and blocks no writer. */
  readonly readOnly?: boolean | undefined;
}

/** Resolves when the tenant's leader has accepted the login. */
export async function connect(options: ClientOptions): Promise<Client> {
  const settings = settingsOf(options);
  const router = settings.sites.length > 0 ? await DirectRouter.start(settings) : new ProxyRouter(settings);
  const dispatcher = new Dispatcher(settings, router);
  try {
    await dispatcher.admit({}, call => dispatcher.ready(call));
  } catch (error) {
    await dispatcher.close();
    throw error;
  }
  return new Client(dispatcher);
}

export class Client {
  readonly #dispatcher: Dispatcher;
  /** The number of calls that may have written. */
  #writes = 0;
  /** An SCN that covers the first `writes` of those calls. */
  #written = { writes: 0, scn: 0 };

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher;
  }

  /** Runs one statement and returns its rows. `?` stands for a value. */
  async query<Result = Row>(
    sql: string,
    values: readonly Value[] = [],
    options: ReadOptions = {},
  ): Promise<Result[]> {
    return (await this.#run(statementOf(sql, values), options)).rows as Result[];
  }

  /** Runs one statement. An INSERT, UPDATE, DELETE or REPLACE commits exactly once if this resolves. */
  async execute(sql: string, values: readonly Value[] = [], options: CallOptions = {}): Promise<WriteResult> {
    const { affectedRows, insertId } = await this.#run(statementOf(sql, values), options);
    return { affectedRows, insertId };
  }

  /** Commits if `work` resolves, and otherwise rolls back. `work` may be rerun, but commits at most once. */
  async transaction<Result>(
    work: TransactionWork<Result>,
    options: TransactionOptions = {},
  ): Promise<Result> {
    return this.#transaction(options.readOnly ? 'read-only' : 'read-write', work, options);
  }

  async #transaction<Result>(
    mode: TransactionMode,
    work: TransactionWork<Result>,
    options: CallOptions,
  ): Promise<Result> {
    try {
      return await this.#dispatcher.admit(options, (call, permit) =>
        runTransaction(this.#dispatcher, call, permit, mode, work),
      );
    } finally {
      if (mode !== 'read-only') this.#writes++;
    }
  }

  /** Creates the families that the table lacks, and sets the options of all that are named. */
  async createTable(
    name: string,
    families: Readonly<Record<string, FamilyOptions>>,
    options: CallOptions = {},
  ): Promise<Table> {
    const statements = tableDefinition(name, families);
    checkSpelling(name, Object.keys(families), (await this.#run(familyQuery(name), options)).rows);
    for (const statement of statements) await this.#run(statement, options);
    return this.table(name);
  }

  /** A table that `createTable` has created. Keep the result: it caches the table's families. */
  table(name: string): Table {
    const host: TableHost = {
      run: (statement, options) => this.#run(statement, options),
      transaction: (mode, work, options) => this.#transaction(mode, work, options),
    };
    return new Table(host, name);
  }

  /** Waits for the calls that have begun, then closes all connections. */
  close(): Promise<void> {
    return this.#dispatcher.close();
  }

  #run(statement: Statement, options: ReadOptions): Promise<Outcome> {
    const dispatcher = this.#dispatcher;
    const { consistency = 'strong' } = options;
    if (consistency !== 'strong' && consistency !== 'weak')
      throw invalidArgument('consistency must be strong or weak');
    if (consistency === 'weak' && statement.isPlainSelect === true)
      return dispatcher.admit(options, (call, permit) => this.#readWeakly(call, permit, statement, options));
    const outcome = dispatcher.admit(options, (call, permit) => dispatcher.run(call, permit, statement));
    return statement.kind === 'read' ? outcome : outcome.finally(() => this.#writes++);
  }

  /** The replica checks the bound. The leader decides on any failure, as a replica's schema may be stale. */
  async #readWeakly(
    call: Call,
    permit: Permit,
    statement: Statement,
    options: ReadOptions,
  ): Promise<Outcome> {
    const dispatcher = this.#dispatcher;
    const lagMs = wholeNumber('maxLagMs', options.maxLagMs ?? 5_000, 0, timeoutMsMax);
    if (options.readYourWrites !== false && dispatcher.hasWriteInDoubt)
      return dispatcher.run(call, permit, statement);
    const scn = options.readYourWrites === false ? 0 : await this.#writtenScn(call, permit);
    const sql = `/*+ READ_CONSISTENCY(WEAK) */ ${statement.sql}${readBoundClause}`;
    const lease = await dispatcher.lease(call, lagMs);
    try {
      return await dispatcher.send(call, lease, sql, [...statement.values, `${lagMs}.${scn}`]);
    } catch (error) {
      if (error instanceof Interruption) call.why = error.message;
    } finally {
      lease.endpoint.release(lease.link);
    }
    return dispatcher.run(call, permit, statement);
  }

  /** Responses to writes carry no SCN, so the first weak read after a write asks the leader for one. */
  async #writtenScn(call: Call, permit: Permit): Promise<number> {
    const writes = this.#writes;
    if (writes === this.#written.writes) return this.#written.scn;
    const statement = { sql: procedureCall('current_scn'), values: [], kind: 'read' } as const;
    const { rows } = await this.#dispatcher.run(call, permit, statement);
    const scn = Number(rows[0]?.['scn']);
    if (writes > this.#written.writes) this.#written = { writes, scn };
    return scn;
  }
}
