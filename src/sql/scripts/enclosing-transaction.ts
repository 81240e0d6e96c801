/**
 * Encloses everything that a session does in one write transaction. The session gets an engine whose
 * transactions are savepoints, so neither COMMIT nor the implicit commit of a schema statement makes anything
 * visible.
 *
 * SQLite cannot switch foreign keys inside a transaction, and rebuilding a table needs them off. Such work
 * runs again with them off throughout. The statements that wanted them on are then audited instead.
 */
import type { Cell } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import type { EngineSession, StatementRequest, StatementResult, TenantEngine } from '../../tenant/engine.ts';
import { firstWord } from '../../tenant/statement-guard.ts';
import { deferForeignKeysBit } from '../../tenant/write-pragmas.ts';
import { auditedObjectsMax } from '../limits.ts';
import { ForeignKeyAudit } from './foreign-key-audit.ts';

type Work<Result> = (enclosed: TenantEngine, transaction: EnclosingTransaction) => Promise<Result>;
type Ending = 'commit' | 'rollback';

const rowVerbs = new Set(['INSERT', 'REPLACE', 'UPDATE', 'DELETE', 'WITH']);

export class EnclosingTransaction {
  readonly #engine: TenantEngine;
  readonly #outer: EngineSession;
  readonly #audit = new ForeignKeyAudit((sql, ...parameters) => this.#run(sql, parameters));
  readonly #ending: Ending;
  readonly #hasKeys: boolean;
  #needsKeysOff = false;
  /** The audit then lasts to the end, whatever the script has said about foreign keys. */
  #hasDroppedParent = false;
  #pragmas = 0;
  #sessions = 0;

  /** The transaction has this `ending` when `work` resolves. `work` may run twice, after a rollback. */
  static async around<Result>(engine: TenantEngine, ending: Ending, work: Work<Result>): Promise<Result> {
    const first = new EnclosingTransaction(engine, ending, true);
    try {
      return await first.#attempt(work);
    } catch (error) {
      if (!first.#needsKeysOff) throw error;
      return new EnclosingTransaction(engine, ending, false).#attempt(work);
    }
  }

  private constructor(engine: TenantEngine, ending: Ending, hasKeys: boolean) {
    this.#engine = engine;
    this.#outer = engine.openSession({ pragmas: () => this.#pragmas });
    this.#ending = ending;
    this.#hasKeys = hasKeys;
  }

  /** If they are on, the next statement fails, and the work starts again. */
  turnKeysOff(): void {
    this.#needsKeysOff = this.#hasKeys;
  }

  /** With foreign keys on, SQLite deletes a table's rows before it drops it, and the deletes cascade. */
  async beforeDrop(table: string): Promise<void> {
    if (this.#hasDroppedParent || !(await this.#audit.isParent(table))) return;
    this.#hasDroppedParent = true;
    if (this.#hasKeys) this.turnKeysOff();
    else await this.#audit.start();
  }

  async #attempt<Result>(work: Work<Result>): Promise<Result> {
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
      const result = await work(enclosed, this);
      await this.#audit.finish();
      await this.#open[this.#ending]();
      return result;
    } finally {
      await this.#outer.close();
    }
  }

  /** Once the transaction has ended, a statement would commit by itself. */
  get #open(): EngineSession {
    if (!this.#needsKeysOff && (this.#outer.inTransaction || this.#outer.owesNotice)) return this.#outer;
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
      this.#outer.inTransaction && !this.#needsKeysOff ? end('ROLLBACK TO', 'RELEASE') : end();
    return {
      get inTransaction() {
        return isOpen;
      },
      owesNotice: false,
      takeNotice: () => undefined,
      execute: request => {
        // SQLite forgets the violations that it has deferred when `defer_foreign_keys` is turned off.
        this.#pragmas = (pragmas?.() ?? this.#pragmas) | (this.#pragmas & deferForeignKeysBit);
        // No other session can change the schema, but the audit's triggers change its version.
        return this.#execute({ ...request, internal, plannedFor: undefined }, wantsKeys);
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
        if (!on) this.turnKeysOff();
      },
      interrupt: reason => this.#outer.interrupt(reason),
      close: rollback,
    };
  };

  async #execute(request: StatementRequest, wantsKeys: boolean): Promise<StatementResult> {
    const run = (): Promise<StatementResult> => this.#open.execute(request);
    const verb = firstWord(request.sql);
    const mayViolate = rowVerbs.has(verb) || verb === 'ALTER' || verb === 'DROP';
    if (!mayViolate || request.internal === true || request.readOnly === true) return run();
    if (!wantsKeys) {
      if (!this.#hasDroppedParent) await this.#audit.finish();
      return run();
    }
    // SQLite checks deferred keys only at a commit, and without naming the table.
    const defers = (this.#pragmas & deferForeignKeysBit) !== 0;
    if (!this.#hasKeys || defers || this.#ending === 'rollback') await this.#audit.start();
    return this.#hasKeys || !rowVerbs.has(verb) ? run() : this.#audit.refusingCascades(request.sql, run);
  }

  async #run(sql: string, parameters: string[] = []): Promise<readonly (readonly Cell[])[]> {
    const result = await this.#open.execute({ sql, parameters, rowsMax: auditedObjectsMax, internal: true });
    return result.kind === 'rows' ? result.rows : [];
  }
}
