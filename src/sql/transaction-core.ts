/**
 * Pure core of a session's transaction as its client knows it: whether one is open, what it holds in the
 * engine, and whether the client is owed an error. The status flags, and the flags for a proxy, follow from
 * this state alone. `session-transaction.ts` drives it.
 *
 * Must never acknowledge a COMMIT of writes that were rolled back (K8). Must never run a statement of a
 * rolled-back transaction outside it, unless the client has had an error that ends transactions in MySQL.
 */
import { unreachable } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import type { IsolationLevel } from './isolation.ts';
import type { BeginPlan } from './plan.ts';

export type Phase =
  | 'none'
  /** The transaction has not begun in the engine. */
  | 'deferred'
  /** It reads a snapshot, and may take the writer if its reads still hold by then. */
  | 'snapshot'
  /** It reads a snapshot, and can never write. */
  | 'reading'
  /** It holds the writer, or writes optimistically. */
  | 'writing'
  /** The engine has rolled it back, and the client does not know yet. */
  | 'lost'
  /** The client has had an error that says so, but has not ended the transaction. */
  | 'failed';

export interface BeginRequest extends Omit<BeginPlan, 'kind'> {
  /** Autocommit is off, and the first statement only reads. */
  readonly atRead?: boolean;
}

/** The session's settings for the transaction that begins. */
interface BeginSettings {
  readonly level: IsolationLevel;
  readonly readOnly: boolean;
  readonly optimistic: boolean;
}

export type Input =
  | {
      readonly kind: 'begin';
      readonly request: BeginRequest;
      readonly settings: BeginSettings;
      readonly isWritable: boolean;
    }
  /** A statement of the open transaction. `unrepeatable`: a snapshot's comparison could not check it. */
  | { readonly kind: 'statement'; readonly use: 'none' | 'read' | 'unrepeatable' | 'write' }
  /** The engine has done what an effect asked for. */
  | { readonly kind: 'entered'; readonly phase: 'snapshot' | 'reading' | 'writing' }
  | { readonly kind: 'wrote' | 'changed-schema' | 'conflicted' | 'ended' }
  /** The engine no longer has the transaction. */
  | { readonly kind: 'lost'; readonly cause: ObError }
  /** A statement fails because the transaction is lost. */
  | { readonly kind: 'tell'; readonly autocommit: boolean }
  /** `replace`: a BEGIN, which commits the open transaction. */
  | { readonly kind: 'end'; readonly how: 'commit' | 'rollback' | 'replace' }
  | { readonly kind: 'foreign-keys'; readonly on: boolean };

/** What the driver does in the engine, or the error for the client. */
export type Effect = 'none' | 'snapshot' | 'read' | 'write' | 'restart' | 'commit' | 'rollback' | ObError;

/** What is fixed when a transaction begins. */
interface Terms {
  readonly level: IsolationLevel;
  readonly isOptimistic: boolean;
  /** The client has asked for READ ONLY or for a snapshot. */
  readonly askedToRead: boolean;
  /** The client has asked for READ ONLY. */
  readonly forbidsWrites: boolean;
  /** It has asked to read, or the tenant takes no writes. */
  readonly isReadOnly: boolean;
  readonly beganAtRead: boolean;
  /** It stands for LOCK TABLES … READ. */
  readonly locksTables: boolean;
}

const noTerms: Terms = {
  level: 'SERIALIZABLE',
  isOptimistic: false,
  askedToRead: false,
  forbidsWrites: false,
  isReadOnly: false,
  beganAtRead: false,
  locksTables: false,
};

/** A client that has lost this often is evidently retrying, so its next attempt takes the writer first. */
const failedUpgradesMax = 2;

export class TransactionCore {
  #phase: Phase = 'none';
  #terms = noTerms;
  #loss: ObError | undefined;
  #tookWriter = false;
  /** It has written, locked or set a savepoint in the engine. */
  #hasWritten = false;
  #changesSchema = false;
  /** The next transaction is taken for the retry, and is not optimistic, so that it cannot lose again. */
  #hasConflicted = false;
  /** A statement is turning the snapshot into a write transaction. */
  #isUpgrading = false;
  /** The upgrades that have failed in a row. */
  #failedUpgrades = 0;
  #wantsForeignKeys = true;
  /** The setting with which the transaction writes. */
  #hasForeignKeys = true;

  get phase(): Phase {
    return this.#phase;
  }

  get terms(): Terms {
    return this.#terms;
  }

  get isOpen(): boolean {
    return this.#phase !== 'none';
  }

  get isInEngine(): boolean {
    return this.#phase === 'writing' || this.#phase === 'snapshot' || this.#phase === 'reading';
  }

  get isRolledBack(): boolean {
    return this.#loss !== undefined;
  }

  /** It may write, and has not taken the writer. */
  get lacksWriter(): boolean {
    return this.#phase === 'deferred' || this.#phase === 'snapshot';
  }

  /** Its reads run as they do outside transactions, so it can continue at any server. */
  get readsCommitted(): boolean {
    return this.#phase === 'deferred' && this.#terms.level.startsWith('READ-');
  }

  get changesSchema(): boolean {
    return this.#changesSchema;
  }

  step(input: Input): Effect {
    switch (input.kind) {
      case 'begin':
        return this.#begin(input.request, input.settings, input.isWritable);
      case 'statement':
        this.#isUpgrading = this.#phase === 'snapshot' && input.use === 'write';
        if (!this.lacksWriter || input.use === 'none') return 'none';
        if (input.use === 'write') return 'write';
        if (this.readsCommitted) return 'none';
        if (input.use === 'unrepeatable') return 'write';
        return this.#phase === 'deferred' ? 'snapshot' : 'none';
      case 'entered':
        this.#phase = input.phase;
        this.#tookWriter = input.phase === 'writing';
        if (this.#tookWriter) [this.#isUpgrading, this.#failedUpgrades] = [false, 0];
        this.#hasForeignKeys = this.#wantsForeignKeys;
        return 'none';
      case 'wrote':
        this.#hasWritten = this.isOpen;
        return 'none';
      case 'changed-schema':
        this.#changesSchema = this.isOpen;
        return 'none';
      case 'conflicted':
        this.#hasConflicted = true;
        if (this.#isUpgrading) this.#failedUpgrades++;
        return 'none';
      case 'lost':
        this.#phase = 'lost';
        this.#loss = input.cause;
        this.#changesSchema = false;
        return 'none';
      case 'tell':
        return this.#tell(input.autocommit);
      case 'end':
        return this.#end(input.how);
      case 'ended':
        this.#clear();
        return 'none';
      case 'foreign-keys':
        return this.#switchForeignKeys(input.on);
      default:
        return unreachable(input);
    }
  }

  /**
   * SERIALIZABLE takes the writer at once, unless it begins at a read or is optimistic. A tenant that takes
   * no writes gives read transactions, so that clients which always BEGIN can read a standby. So does a
   * request for a snapshot: dumps and reports would otherwise hold the writer to their end.
   */
  #begin(request: BeginRequest, settings: BeginSettings, isWritable: boolean): Effect {
    const { level } = settings;
    const { writes = false, immediate = false, atRead = false, locksTables = false } = request;
    // READ COMMITTED has no snapshot, as in MySQL.
    const wantsSnapshot = request.snapshot === true && !level.startsWith('READ-');
    const forbidsWrites = request.readOnly || (!writes && settings.readOnly);
    const askedToRead = forbidsWrites || (!writes && wantsSnapshot);
    const isReadOnly = askedToRead || !isWritable;
    const isOptimistic = settings.optimistic && !isReadOnly && !immediate && !this.#hasConflicted;
    const beganAtRead = atRead && level === 'SERIALIZABLE';
    this.#hasConflicted &&= isReadOnly;
    this.#terms = { level, isOptimistic, askedToRead, forbidsWrites, isReadOnly, beganAtRead, locksTables };
    this.#phase = 'deferred';
    if (isReadOnly) return 'read';
    const isLazy = isOptimistic || (atRead && this.#failedUpgrades < failedUpgradesMax);
    if (immediate || (level === 'SERIALIZABLE' && !isLazy)) return 'write';
    return wantsSnapshot ? 'snapshot' : 'none';
  }

  /**
   * In MySQL only error 1213 rolls a transaction back, so after any other a client may go on. Its statements
   * would then commit one by one, or without the earlier ones.
   */
  #tell(autocommit: boolean): Effect {
    const loss = this.#loss;
    if (loss === undefined) return 'none';
    if (this.#phase === 'failed') return loss;
    const saysRolledBack = loss.mysql?.sqlState === '25000';
    // A driver that turns autocommit off may only read, and never end its transaction.
    if (loss.mysql?.number === 1213 || (saysRolledBack && !autocommit && !this.#tookWriter)) this.#clear();
    else {
      if (saysRolledBack) this.#phase = 'failed';
      this.#loss = saysRolledBack
        ? new ObError(loss.code, { ...loss.details, nextStep: 'Send ROLLBACK, then retry the transaction.' })
        : new ObError('OBS_SQL_TRANSACTION_FAILED', { why: loss.message });
    }
    return loss;
  }

  /** The transaction stays until `ended` if the effect is `commit` or `rollback`. */
  #end(how: 'commit' | 'rollback' | 'replace'): Effect {
    if (this.isInEngine) return how === 'rollback' ? 'rollback' : 'commit';
    const loss = this.#loss;
    const isUntold = this.#phase === 'lost';
    // A lost transaction that has only read has nothing to commit, and what it read was consistent.
    const commits = isUntold ? how !== 'rollback' && this.#tookWriter : how === 'commit';
    // A ROLLBACK confirms provisional reads.
    const confirms = isUntold && loss?.details['isUnconfirmed'] === true;
    // A client that goes on after its BEGIN has failed must not write outside a transaction.
    if (commits && how === 'replace' && loss !== undefined && loss.mysql?.number !== 1213)
      this.#phase = 'failed';
    else this.#clear();
    return loss !== undefined && (commits || confirms) ? loss : 'none';
  }

  /**
   * SQLite switches foreign keys only between transactions. One that has not written begins again, and keeps
   * the writer. Otherwise turning them off is refused, as a DELETE would cascade to rows that the client
   * means to keep.
   */
  #switchForeignKeys(on: boolean): Effect {
    const differs = this.#phase === 'writing' && on !== this.#hasForeignKeys;
    const restarts = differs && !this.#hasWritten && !this.#terms.isOptimistic;
    if (differs && !restarts && !on) return new ObError('OBS_SQL_FOREIGN_KEYS_IN_TRANSACTION');
    this.#wantsForeignKeys = on;
    if (restarts) this.#hasForeignKeys = on;
    return restarts ? 'restart' : 'none';
  }

  #clear(): void {
    this.#phase = 'none';
    this.#terms = noTerms;
    this.#loss = undefined;
    this.#tookWriter = false;
    this.#hasWritten = false;
    this.#changesSchema = false;
    this.#isUpgrading = false;
  }
}
