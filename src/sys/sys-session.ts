/**
 * A session of the root service in the sys tenant. Changes run in order, and each is durable when its promise
 * resolves. Those that wait during a commit share the next one, each under a savepoint. Queries do not queue
 * behind them. The session closes when the leadership ends, so work that comes later is told to go to the
 * next leader.
 *
 * Must never report the outcome of a change, even a refusal, before its group has committed: it may rest on
 * an earlier change of that group.
 */
import { assert, must } from '../base/assert.ts';
import type { Cell } from '../base/cell.ts';
import { coalesced } from '../base/coalesced.ts';
import { ObError } from '../base/errors.ts';
import { sysRowsMax } from '../base/limits.ts';
import type { TenantId } from '../base/scalars.ts';
import type { EngineSession, TenantEngine } from '../tenant/engine.ts';

export type SysRow = Readonly<Record<string, Cell>>;

/** Tenants whose rows are read in one query. */
const tenantsPerQueryMax = 500;

/** Changes in one commit. The first of them waits for the statements of all. */
const changesPerCommitMax = 64;

interface Change {
  readonly work: (statements: Statements) => Promise<unknown>;
  readonly isOneStatement: boolean;
}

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
    this.#writer = engine.openSession({ internal: true, urgent: true });
  }

  /** Sees every change that has resolved, and none that is not committed. */
  async query(sql: string, ...parameters: Cell[]): Promise<SysRow[]> {
    this.#mustBeOpen();
    const reader = this.#engine.openSession({ internal: true });
    try {
      return await statementsOf(reader).query(sql, ...parameters);
    } finally {
      await reader.close();
    }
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
    return this.#holdReads(
      'all',
      this.#submit(({ run }) => run(sql, ...parameters), true),
    );
  }

  /** Commits all of `work`'s statements or none. `work` must not catch the error of a statement. */
  transaction<Value>(work: (statements: Statements) => Promise<Value>): Promise<Value> {
    return this.#holdReads('all', this.#submit(work, false));
  }

  /**
   * As `transaction`, but one call of `work` takes all the items that wait for it, and returns a result for
   * each. An item may overtake other changes that have not resolved. Of the rows that `rowsOf` reads, it must
   * change only those of `tenant`, or none if that is null.
   */
  async batched<Item, Result>(
    work: (statements: Statements, items: readonly Item[]) => Promise<Result[]>,
    item: Item,
    tenant: TenantId | null,
  ): Promise<Result> {
    this.#mustBeOpen();
    let batch = this.#batches.get(work);
    if (batch === undefined || batch.items.length >= changesPerCommitMax) {
      const items: Item[] = [];
      const close = (): void => {
        if (this.#batches.get(work)?.items === items) this.#batches.delete(work);
      };
      const results = this.#submit(statements => {
        close();
        return work(statements, items);
      }, false);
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

  async #submit<Value>(
    work: (statements: Statements) => Promise<Value>,
    isOneStatement: boolean,
  ): Promise<Value> {
    this.#mustBeOpen();
    const change = { work, isOneStatement };
    const committed = this.#commit(change);
    this.#settled = committed.catch(() => {});
    const outcome = must((await committed).get(change), 'the outcome of a change');
    if ('error' in outcome) throw outcome.error;
    return outcome.value as Value;
  }

  /** If this rejects, its error is the outcome of every change in the group. */
  async #commitGroup(group: readonly Change[]): Promise<ReadonlyMap<Change, Outcome>> {
    const writer = this.#writer;
    const statements = statementsOf(writer);
    const only = group.length === 1 ? group[0] : undefined;
    if (only?.isOneStatement === true) return new Map([[only, { value: await only.work(statements) }]]);
    const outcomes = new Map<Change, Outcome>();
    await writer.begin('write');
    try {
      if (only !== undefined) outcomes.set(only, { value: await only.work(statements) });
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
async function underSavepoint(writer: EngineSession, { work }: Change): Promise<Outcome> {
  const statements = statementsOf(writer);
  await statements.run('SAVEPOINT change');
  try {
    return { value: await work(statements) };
  } catch (error) {
    // With a notice, the error may be the change's own, and the next statement throws the reason that applies
    // to all.
    if (!writer.inTransaction && !writer.owesNotice) throw error;
    await statements.run('ROLLBACK TO change');
    return { error };
  }
}

function statementsOf(session: EngineSession): Statements {
  return {
    async query(sql, ...parameters) {
      const result = await session.execute({ sql, parameters, rowsMax: sysRowsMax });
      assert(result.kind === 'rows', 'a query of the sys tenant has rows');
      return result.rows.map(row =>
        Object.fromEntries(result.columns.map((column, index) => [column.name, row[index] ?? null])),
      );
    },
    async run(sql, ...parameters) {
      const result = await session.execute({ sql, parameters, rowsMax: sysRowsMax });
      return result.kind === 'done' ? result.changes : 0;
    },
  };
}

export interface Statements {
  readonly query: (sql: string, ...parameters: Cell[]) => Promise<SysRow[]>;
  readonly run: (sql: string, ...parameters: Cell[]) => Promise<number>;
}
