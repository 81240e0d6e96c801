/**
 * Encloses everything that a session does in one write transaction. The session gets an engine whose
 * transactions are savepoints, so neither COMMIT nor the implicit commit of a schema statement makes anything
 * visible.
 *
 * SQLite cannot switch foreign keys inside a transaction, and ALTER TABLE needs them off. Such work runs
 * again with them off throughout. The statements that wanted them on are then checked afterwards, and their
 * cascades do not run.
 */
import { ObError } from '../../base/errors.ts';
import type { EngineSession, StatementRequest, StatementResult, TenantEngine } from '../../tenant/engine.ts';
import { firstWord, startsAsRead } from '../../tenant/statement-guard.ts';

const orphans = 'pragma_foreign_key_check';
/** The foreign keys that act on a delete from a table whose name is in a statement's text. */
const cascadesFrom = `sqlite_schema AS t, pragma_foreign_key_list(t.name) AS f
  WHERE t.type = 'table' AND f.on_delete <> 'NO ACTION' AND instr(lower(?), lower(f."table"))`;

/** Commits when `work` resolves. It may run twice, after a rollback. */
export async function inEnclosingTransaction<Result>(
  engine: TenantEngine,
  work: (enclosed: TenantEngine) => Promise<Result>,
): Promise<Result> {
  for (let hasKeys = true; ; hasKeys = false) {
    const transaction = new EnclosingTransaction(engine, hasKeys);
    try {
      return await transaction.run(work);
    } catch (error) {
      if (!transaction.needsKeysOff) throw error;
    }
  }
}

class EnclosingTransaction {
  needsKeysOff = false;
  readonly #engine: TenantEngine;
  readonly #outer: EngineSession;
  readonly #hasKeys: boolean;
  #pragmas = 0;
  #sessions = 0;
  /** The number of rows without a parent before the statements that are not checked yet. */
  #orphans: number | undefined;

  constructor(engine: TenantEngine, hasKeys: boolean) {
    this.#engine = engine;
    this.#outer = engine.openSession({ pragmas: () => this.#pragmas });
    this.#hasKeys = hasKeys;
  }

  async run<Result>(work: (enclosed: TenantEngine) => Promise<Result>): Promise<Result> {
    const enclosed = new Proxy(this.#engine, {
      get: (engine, key): unknown => {
        if (key === 'openSession') return this.#openSession;
        const value: unknown = Reflect.get(engine, key);
        return typeof value === 'function' ? value.bind(engine) : value;
      },
    });
    try {
      await this.#outer.setForeignKeys(this.#hasKeys);
      await this.#outer.begin('write');
      const result = await work(enclosed);
      await this.#checkKeys();
      await this.#open.commit();
      return result;
    } finally {
      await this.#outer.close();
    }
  }

  /** Once the transaction has ended, a statement would commit by itself. */
  get #open(): EngineSession {
    if (!this.needsKeysOff && (this.#outer.inTransaction || this.#outer.owesNotice)) return this.#outer;
    throw new ObError('OBS_TENANT_TRANSACTION_ENDED', { why: 'a statement of the migration rolled it back' });
  }

  readonly #openSession: TenantEngine['openSession'] = ({ internal = false, pragmas } = {}) => {
    const savepoint = `__obs_session_${++this.#sessions}`;
    let wantsKeys = true;
    let isOpen = false;
    const end = async (...verbs: string[]): Promise<void> => {
      if (!isOpen) return;
      isOpen = false;
      for (const verb of verbs) await this.#run(`${verb} ${savepoint}`);
    };
    // A rollback error would hide the original one, and the next statement reports the transaction's end.
    const rollback = async (): Promise<void> =>
      this.#outer.inTransaction && !this.needsKeysOff ? end('ROLLBACK TO', 'RELEASE') : end();
    return {
      get inTransaction() {
        return isOpen;
      },
      owesNotice: false,
      execute: request => {
        this.#pragmas = pragmas?.() ?? this.#pragmas;
        return this.#execute({ ...request, internal }, wantsKeys && !internal);
      },
      executeWhole: () => Promise.resolve(undefined),
      describe: sql => this.#outer.describe(sql),
      begin: async () => {
        if (!isOpen) await this.#run(`SAVEPOINT ${savepoint}`);
        isOpen = true;
      },
      commit: () => end('RELEASE'),
      rollback,
      setForeignKeys: async on => {
        wantsKeys = on;
        this.needsKeysOff ||= this.#hasKeys && !on;
      },
      interrupt: reason => this.#outer.interrupt(reason),
      close: rollback,
    };
  };

  async #execute(request: StatementRequest, wantsKeys: boolean): Promise<StatementResult> {
    const verb = firstWord(request.sql);
    if (this.#hasKeys || (startsAsRead(request.sql) && verb !== 'WITH')) return this.#open.execute(request);
    // REPLACE leaves no orphan by which a missed cascade would show.
    const replaces =
      wantsKeys && (verb === 'REPLACE' || /\b(INSERT|UPDATE)\s+OR\s+REPLACE\b/i.test(request.sql));
    if (replaces && (await this.#count(cascadesFrom, request.sql)) > 0)
      throw new ObError('OBS_MIGRATION_FOREIGN_KEY');
    // A check reads every table that has a foreign key, so consecutive inserts share one.
    if (!wantsKeys || verb !== 'INSERT') await this.#checkKeys();
    if (wantsKeys && verb !== 'CREATE') this.#orphans ??= await this.#count(orphans);
    const result = await this.#open.execute(request);
    if (verb !== 'INSERT' && result.kind === 'done') await this.#checkKeys();
    return result;
  }

  async #checkKeys(): Promise<void> {
    if (this.#orphans === undefined) return;
    if ((await this.#count(orphans)) > this.#orphans) throw new ObError('OBS_MIGRATION_FOREIGN_KEY');
    this.#orphans = undefined;
  }

  async #count(rows: string, ...parameters: string[]): Promise<number> {
    const result = await this.#run(`SELECT count(*) FROM ${rows}`, parameters);
    return result.kind === 'rows' ? Number(result.rows[0]?.[0]) : 0;
  }

  #run(sql: string, parameters: string[] = []): Promise<StatementResult> {
    return this.#open.execute({ sql, parameters, rowsMax: 1, internal: true });
  }
}
