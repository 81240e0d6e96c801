/**
 * A session of the root service in the sys tenant. Changes run in order, and each is durable when its promise
 * resolves. Those that wait during a commit share the next one. Queries do not queue behind them. The session
 * closes when the leadership ends, so work that comes later is told to go to the next leader.
 *
 * A group of plans (`sys-plan.ts`) and single statements is sent to the worker whole. If that fails, or if
 * the group has a `transaction`, the session holds the writer and runs each change under a savepoint. Every
 * statement then takes a turn of the event loop, while the changes of all sessions wait. On a saturated
 * server that can outlast their callers' timeouts, so whatever runs during a recovery must be a plan.
 *
 * Must never report the outcome of a change, even a refusal, before its group has committed: it may rest on
 * an earlier change of that group.
 */
import { must } from '../base/assert.ts';
import type { Cell } from '../base/cell.ts';
import { coalesced } from '../base/coalesced.ts';
import { ObError } from '../base/errors.ts';
import { sysCallMs } from '../base/limits.ts';
import type { TenantId } from '../base/scalars.ts';
import type { EngineSession, StatementRequest, StatementResult, TenantEngine } from '../tenant/engine.ts';
import { wholeChangesBytesMax } from './limits.ts';
import {
  type Draft,
  type Drafted,
  drafted,
  type Plan,
  type SysRow,
  sysRows,
  sysStatement,
} from './sys-plan.ts';

export type { SysRow };

/** Tenants whose rows are read in one query. */
const tenantsPerQueryMax = 500;

/** Changes in one commit. The first of them waits for the statements of all. */
const changesPerCommitMax = 64;

/**
 * Items in one batch. A call that timed out is repeated while its first attempt still waits. In one batch,
 * `work` settles the two. In two batches they conflict, which slows their group until more calls time out.
 */
const itemsPerBatchMax = 500;

/** The value of a `statement` is the number of rows that it changed. */
type Change =
  | { readonly plan: Plan<unknown>; readonly goesFirst?: boolean }
  | { readonly statement: StatementRequest }
  | { readonly work: (statements: Statements) => Promise<unknown> };

const isFirst = (change: Change): boolean => 'plan' in change && change.goesFirst === true;

type Outcome = { readonly value: unknown } | { readonly error: unknown };

export class SysSession {
  readonly #engine: TenantEngine;
  readonly #writer: EngineSession;
  readonly #commit = coalesced((group: readonly Change[]) => this.#commitGroup(group), changesPerCommitMax);
  /** Resolves when the changes submitted so far have ended. */
  #settled: Promise<unknown> = Promise.resolve();
  /** The same, for the changes that `rowsOf` must wait for. */
  readonly #readHolds = new Map<TenantId | 'all', Promise<void>>();
  /** Keyed by table. */
  readonly #readers = new Map<string, (id: TenantId) => Promise<ReadonlyMap<unknown, SysRow[]>>>();
  /** The batches that have not started, keyed by their work. */
  readonly #batches = new Map<unknown, { readonly items: unknown[]; readonly results: Promise<unknown[]> }>();
  #isClosed = false;

  constructor(engine: TenantEngine) {
    this.#engine = engine;
    this.#writer = engine.openSession({ internal: true });
  }

  /** Sees every change that has resolved, and none that is not committed. */
  async query(sql: string, ...parameters: Cell[]): Promise<SysRow[]> {
    this.#mustBeOpen();
    return sysRows(await this.#read(sysStatement(sql, parameters)));
  }

  /** The rows of these tenants, or of all. */
  tenantRows(table: string, ids: readonly TenantId[] | undefined, order: string): Promise<SysRow[]> {
    if (ids === undefined) return this.query(`SELECT * FROM ${table} ORDER BY ${order}`);
    const key = table === '__obs_tenant' ? 'id' : 'tenant_id';
    const sql = `SELECT * FROM ${table} WHERE ${key} IN (SELECT value FROM json_each(?)) ORDER BY ${order}`;
    return this.query(sql, JSON.stringify(ids));
  }

  /**
   * The rows of one tenant. Concurrent calls share a query: after a server fails, thousands of new leaders
   * ask at once. It waits for the earlier changes that may concern the tenant, because one of them may come
   * from its previous leader.
   */
  async rowsOf(table: string, id: TenantId): Promise<readonly SysRow[]> {
    await Promise.all([this.#readHolds.get('all'), this.#readHolds.get(id)]);
    const read =
      this.#readers.get(table) ??
      coalesced(
        async (ids: readonly TenantId[]) =>
          Map.groupBy(await this.tenantRows(table, ids, 'tenant_id'), row => Number(row['tenant_id'])),
        tenantsPerQueryMax,
      );
    this.#readers.set(table, read);
    return (await read(id)).get(id) ?? [];
  }

  run(sql: string, ...parameters: Cell[]): Promise<number> {
    return this.#holdReads('all', this.#submit({ statement: sysStatement(sql, parameters) }));
  }

  /** As `run`, for a statement that changes only this tenant's rows. Reads of other tenants do not wait. */
  runFor(tenant: TenantId, sql: string, ...parameters: Cell[]): Promise<number> {
    return this.#holdReads(tenant, this.#submit({ statement: sysStatement(sql, parameters) }));
  }

  /** Leaves out each `CREATE … IF NOT EXISTS` whose object exists. A new leader usually finds them all. */
  async withoutExisting(statements: readonly string[]): Promise<string[]> {
    const names = new Set((await this.query('SELECT name FROM sqlite_schema')).map(({ name }) => name));
    return statements.filter(sql => !names.has(/^CREATE \w+ IF NOT EXISTS (\w+)/.exec(sql)?.[1]));
  }

  /** Commits all of `work`'s statements or none. `work` must not catch the error of a statement. */
  transaction<Value>(work: (statements: Statements) => Promise<Value>): Promise<Value> {
    return this.#holdReads('all', this.#submit({ work }));
  }

  /** Commits all of the plan's writes or none. Resolves with the value of the run that was committed. */
  change<Value>(plan: Plan<Value>): Promise<Value> {
    return this.#holdReads('all', this.#submit({ plan }));
  }

  /** As `change`. Of the rows that `rowsOf` reads, the plan must change only those of these tenants. */
  changeFor<Value>(tenants: Iterable<TenantId>, plan: Plan<Value>): Promise<Value> {
    const committed = this.#submit<Value>({ plan });
    for (const tenant of tenants) void this.#holdReads(tenant, committed);
    return committed;
  }

  /**
   * As `change`, but one call of `work` takes all the items that wait for it, and returns a result for each.
   * An item may overtake other changes that have not resolved. Of the rows that `rowsOf` reads, it must
   * change only those of `tenant`, or none if that is null.
   *
   * Set `goesFirst` if `work` reads a value that other tenants' changes write. The batch then precedes the
   * rest of its group, and so does not conflict with them.
   */
  async batched<Item, Result>(
    work: (draft: Draft, items: readonly Item[]) => Result[] | Promise<Result[]>,
    item: Item,
    tenant: TenantId | null,
    { goesFirst = false }: { readonly goesFirst?: boolean } = {},
  ): Promise<Result> {
    this.#mustBeOpen();
    let batch = this.#batches.get(work);
    if (batch === undefined || batch.items.length >= itemsPerBatchMax) {
      const items: Item[] = [];
      const close = (): void => {
        if (this.#batches.get(work)?.items === items) this.#batches.delete(work);
      };
      const plan: Plan<Result[]> = draft => {
        close();
        return work(draft, items);
      };
      const results = this.#submit<Result[]>({ plan, goesFirst });
      batch = { items, results: results.finally(close) };
      this.#batches.set(work, batch);
    }
    const index = batch.items.push(item) - 1;
    const results = tenant === null ? batch.results : this.#holdReads(tenant, batch.results);
    return (await results)[index] as Result;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#settled;
    await this.#writer.close();
  }

  #holdReads<Value>(key: TenantId | 'all', change: Promise<Value>): Promise<Value> {
    const ended = Promise.allSettled([this.#readHolds.get(key), change]).then(() => {
      if (this.#readHolds.get(key) === ended) this.#readHolds.delete(key);
    });
    this.#readHolds.set(key, ended);
    return change;
  }

  #mustBeOpen(): void {
    if (!this.#isClosed) return;
    const leader = 'an address that is not known yet';
    throw new ObError('OBS_TENANT_NOT_LEADER', { tenant: 'sys', leader, node: null });
  }

  readonly #read = async (request: StatementRequest): Promise<StatementResult> => {
    const reader = this.#engine.openSession({ internal: true });
    try {
      return await reader.execute(request);
    } finally {
      await reader.close();
    }
  };

  async #submit<Value>(change: Change): Promise<Value> {
    this.#mustBeOpen();
    const committed = this.#commit(change);
    this.#settled = committed.catch(() => {});
    const outcome = must((await committed).get(change), 'the outcome of a change');
    if ('error' in outcome) throw outcome.error;
    return outcome.value as Value;
  }

  /** If this rejects, its error is the outcome of every change in the group. */
  async #commitGroup(changes: readonly Change[]): Promise<ReadonlyMap<Change, Outcome>> {
    const group = [...changes.filter(isFirst), ...changes.filter(change => !isFirst(change))];
    const [first] = group;
    if (group.length === 1 && first !== undefined && 'statement' in first)
      return new Map([[first, { value: await runChange(this.#writer, first) }]]);
    return (await this.#commitWhole(group)) ?? this.#commitStepwise(group);
  }

  /**
   * All plans read the committed rows at once. Each one's guards follow the writes of the plans before it, so
   * a conflict within the group is found like any other. Resolves with undefined if nothing was changed.
   */
  async #commitWhole(group: readonly Change[]): Promise<ReadonlyMap<Change, Outcome> | undefined> {
    const changes = group.filter(change => 'plan' in change || 'statement' in change);
    if (changes.length < group.length) return undefined;
    const draftOf = async (change: (typeof changes)[number]): Promise<Drafted<unknown>> =>
      'plan' in change
        ? drafted(change.plan, this.#read)
        : { value: 0, guards: [], writes: [change.statement] };
    const settled = await Promise.allSettled(changes.map(draftOf));
    const drafts = settled.flatMap(each => (each.status === 'fulfilled' ? each.value : []));
    // A plan's error may rest on rows that are outdated. It is reported if the next run throws it again.
    if (drafts.length < group.length) return undefined;
    const statements = drafts.flatMap(({ guards, writes }) => [...guards, ...writes]);
    const whole = { statements, bytesMax: wholeChangesBytesMax, waitMs: sysCallMs };
    const results = await this.#writer.executeWhole(whole);
    if (results === undefined) return undefined;
    const resultOf = new Map(statements.map((statement, index) => [statement, results[index]]));
    const valueOf = (change: Change, index: number): unknown =>
      'statement' in change ? changedRows(resultOf.get(change.statement)) : drafts[index]?.value;
    return new Map(group.map((change, index) => [change, { value: valueOf(change, index) }]));
  }

  async #commitStepwise(group: readonly Change[]): Promise<ReadonlyMap<Change, Outcome>> {
    const writer = this.#writer;
    const only = group.length === 1 ? group[0] : undefined;
    const outcomes = new Map<Change, Outcome>();
    await writer.begin('write');
    try {
      if (only !== undefined) outcomes.set(only, { value: await runChange(writer, only) });
      else for (const change of group) outcomes.set(change, await underSavepoint(writer, change));
      await writer.commit();
      return outcomes;
    } catch (error) {
      if (writer.inTransaction) await writer.rollback();
      throw error;
    }
  }
}

/**
 * Throws if the transaction cannot continue. COMMIT releases the savepoints, and ROLLBACK TO finds the newest
 * one.
 */
async function underSavepoint(writer: EngineSession, change: Change): Promise<Outcome> {
  const statements = statementsOf(writer);
  await statements.run('SAVEPOINT change');
  try {
    return { value: await runChange(writer, change) };
  } catch (error) {
    // With a notice, the error may be the change's own, and the next statement throws the reason that applies
    // to all.
    if (!writer.inTransaction && !writer.owesNotice) throw error;
    await statements.run('ROLLBACK TO change');
    return { error };
  }
}

async function runChange(writer: EngineSession, change: Change): Promise<unknown> {
  if ('work' in change) return change.work(statementsOf(writer));
  if ('statement' in change) return changedRows(await writer.execute(change.statement));
  const { value, writes } = await drafted(change.plan, request => writer.execute(request));
  for (const write of writes) await writer.execute(write);
  return value;
}

function statementsOf(session: EngineSession): Statements {
  return {
    query: async (sql, ...parameters) => sysRows(await session.execute(sysStatement(sql, parameters))),
    run: async (sql, ...parameters) => changedRows(await session.execute(sysStatement(sql, parameters))),
  };
}

const changedRows = (result: StatementResult | undefined): number =>
  result?.kind === 'done' ? result.changes : 0;

export interface Statements {
  readonly query: (sql: string, ...parameters: Cell[]) => Promise<SysRow[]>;
  readonly run: (sql: string, ...parameters: Cell[]) => Promise<number>;
}
