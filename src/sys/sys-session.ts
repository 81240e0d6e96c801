/**
 * The root service's single session in the sys tenant. Statements and transactions run serially; each is durable when its
 * promise resolves. The session closes when the leadership ends, so work that comes later is told to go to the next leader.
 */
import { assert } from '../base/assert.ts';
import type { Cell } from '../base/cell.ts';
import { coalesced } from '../base/coalesced.ts';
import { ObError } from '../base/errors.ts';
import { sysRowsMax } from '../base/limits.ts';
import type { TenantId } from '../base/scalars.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import type { EngineSession, TenantEngine } from '../tenant/engine.ts';

export type SysRow = Readonly<Record<string, Cell>>;

/** Tenants whose rows are read in one query. */
const tenantsPerQueryMax = 500;

export class SysSession {
  readonly #session: EngineSession;
  readonly #turns = new SerialQueue();
  /** Keyed by table. */
  readonly #readers = new Map<string, (id: TenantId) => Promise<ReadonlyMap<unknown, SysRow[]>>>();
  #isClosed = false;

  constructor(engine: TenantEngine) {
    this.#session = engine.openSession({ internal: true });
  }

  async query(sql: string, ...parameters: Cell[]): Promise<SysRow[]> {
    return this.#inTurn(() => this.#rows(sql, parameters));
  }

  /** The rows of these tenants, or of all. */
  tenantRows(table: string, ids: readonly TenantId[] | undefined, order: string): Promise<SysRow[]> {
    if (ids === undefined) return this.query(`SELECT * FROM ${table} ORDER BY ${order}`);
    const key = table === '__obs_tenant' ? 'id' : 'tenant_id';
    const sql = `SELECT * FROM ${table} WHERE ${key} IN (SELECT value FROM json_each(?)) ORDER BY ${order}`;
    return this.query(sql, JSON.stringify(ids));
  }

  /** The rows of one tenant. Concurrent calls share a query: after a server fails, thousands of new leaders ask at once. */
  async rowsOf(table: string, id: TenantId): Promise<readonly SysRow[]> {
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

  async run(sql: string, ...parameters: Cell[]): Promise<number> {
    return this.#inTurn(() => this.#change(sql, parameters));
  }

  /** All of `work`'s statements or none; committed when it resolves. */
  async transaction<Value>(work: (statements: Statements) => Promise<Value>): Promise<Value> {
    return this.#inTurn(async () => {
      await this.#session.begin('write');
      try {
        const value = await work({
          query: (sql, ...parameters) => this.#rows(sql, parameters),
          run: (sql, ...parameters) => this.#change(sql, parameters),
        });
        await this.#session.commit();
        return value;
      } catch (error) {
        if (this.#session.inTransaction) await this.#session.rollback();
        throw error;
      }
    });
  }

  async close(): Promise<void> {
    await this.#turns.run(() => {
      this.#isClosed = true;
      return this.#session.close();
    });
  }

  #inTurn<Value>(work: () => Promise<Value>): Promise<Value> {
    return this.#turns.run(async () => {
      if (!this.#isClosed) return work();
      const leader = 'an address that is not known yet';
      throw new ObError('OBS_TENANT_NOT_LEADER', { tenant: 'sys', leader, node: null });
    });
  }

  async #rows(sql: string, parameters: readonly Cell[]): Promise<SysRow[]> {
    const result = await this.#session.execute({ sql, parameters, rowsMax: sysRowsMax });
    assert(result.kind === 'rows', 'a query of the sys tenant has rows');
    return result.rows.map(row =>
      Object.fromEntries(result.columns.map((column, index) => [column.name, row[index] ?? null])),
    );
  }

  async #change(sql: string, parameters: readonly Cell[]): Promise<number> {
    const result = await this.#session.execute({ sql, parameters, rowsMax: sysRowsMax });
    return result.kind === 'done' ? result.changes : 0;
  }
}

export interface Statements {
  readonly query: (sql: string, ...parameters: Cell[]) => Promise<SysRow[]>;
  readonly run: (sql: string, ...parameters: Cell[]) => Promise<number>;
}
