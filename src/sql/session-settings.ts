/**
 * The variables a client has set: session variables that have an effect (`effectiveVariables` in the
 * dialect), those that are only stored, and `@user` variables. Pure; the session applies the changes that
 * this module reports.
 */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import { ownCopy } from '../base/own-copy.ts';
import {
  type CharacterSet,
  characterSet,
  characterSetOf,
  defaultCollationOf,
  numberedCollation,
  supportedCollation,
  supportedName,
} from '../mysql/character-sets.ts';
import { isTimeZone } from '../builtins/values/time-zones.ts';
import { deferForeignKeysBit, writePragmas } from '../tenant/write-pragmas.ts';
import {
  foreignKeysVariable,
  type IsolationLevel,
  isIsolationVariable,
  isolationVariable,
  optimisticVariable,
  parseIsolation,
  refusalVariable,
  type SessionDefaults,
} from './isolation.ts';
import { lockWaitSecondsMax, sessionVariableBytesMax, sessionVariablesMax } from './limits.ts';
import { dialectVariable, parseSessionDialect, type SessionDialect } from './native/tenant-dialect.ts';
import type { Assignment } from './plan.ts';
import { parseWholeDoubles, type WholeDoubles, wholeDoublesVariable } from './whole-doubles.ts';

/** What the session must do because of an assignment. */
type SettingChange =
  /** Reported only on a change, since setting the current value again commits nothing. */
  | { readonly kind: 'autocommit'; readonly on: boolean }
  | { readonly kind: 'foreign-keys'; readonly on: boolean }
  | { readonly kind: 'none' };

const switchValues: ReadonlyMap<string, boolean> = new Map([
  ['1', true],
  ['on', true],
  ['true', true],
  ['0', false],
  ['off', false],
  ['false', false],
]);

/** As OceanBase's `ob_query_timeout`, which is in microseconds. */
const queryTimeoutMsDefault = 10_000;

const waitTimeoutSecondsMax = 31_536_000;

/** The session variable that has the scale of a user variable while that holds a DECIMAL. */
export const scaleVariable = (userVariable: string): string => `@${userVariable.toLowerCase()}`;

export class SessionSettings {
  readonly #variables = new Map<string, Cell>();
  readonly #userVariables = new Map<string, Cell>();
  /** The size of the names and values in both maps. */
  #bytes = 0;
  /** A counter of changes. */
  version = 0;
  noBackslashEscapes = false;
  ansiQuotes = false;
  pipesAsConcat = false;
  noAutoValueOnZero = false;
  /** Undefined for UTC. */
  timeZone: string | undefined;
  selectLimit: number | undefined;
  safeUpdates = false;
  refusesDifferences = true;
  autocommit = true;
  dialect: SessionDialect = 'mysql';
  /** Undefined if the session follows its tenant. */
  wholeDoubles: WholeDoubles | undefined;
  #readOnlyTransactions = false;
  /** The value of `PRAGMA query_only`, which also applies inside an open transaction. */
  queryOnly = false;
  /** A bit mask of `writePragmas`. */
  pragmas = 0;
  /** True if reads may be slightly stale and any replica may serve them. */
  weakReads = false;
  /** Undefined for UTF-8. */
  clientCharacterSet: CharacterSet | undefined;
  resultsCharacterSet: CharacterSet | undefined;
  /** The number of the collation that the client named at login. */
  #loginCollation: number | undefined;
  /** Its name. Undefined if MySQL has no such number, and so would use its default. */
  #loginName: string | undefined;
  /** Set by `character_set_connection`. */
  #connectionSet: string | undefined;
  /** Set by `collation_connection`, until the next `character_set_connection`. */
  #connectionCollation: string | undefined;
  /** Set by `innodb_lock_wait_timeout` or `PRAGMA busy_timeout`. If undefined, the server's limit applies. */
  lockWaitMs: number | undefined;
  /** Set by `wait_timeout`. If undefined, the server's limit applies. */
  idleMs: number | undefined;
  /** Set by `ob_query_timeout`. */
  #timeoutMs: number | undefined;
  /** Set by `max_execution_time`. 0 means no separate limit. */
  #executionMs = 0;
  /** The tenant's defaults as of login, or as this session has set them since. */
  tenantDefaults: SessionDefaults = {
    isolation: 'SERIALIZABLE',
    optimistic: false,
    refusesDifferences: true,
    checksForeignKeys: true,
  };
  optimistic = false;
  #isolation: IsolationLevel = 'SERIALIZABLE';
  /** The isolation level of the next transaction only. */
  #nextIsolation: IsolationLevel | undefined;
  #nextReadOnly: boolean | undefined;

  /** `global.NAME` is the tenant's own default, where it has one. */
  variable(name: string): Cell | undefined {
    if (name === `global.${optimisticVariable}`) return Number(this.tenantDefaults.optimistic);
    if (name === `global.${refusalVariable}`) return Number(this.tenantDefaults.refusesDifferences);
    if (name === `global.${foreignKeysVariable}`) return Number(this.tenantDefaults.checksForeignKeys);
    if (name.startsWith('global.'))
      return isIsolationVariable(name.slice('global.'.length)) ? this.tenantDefaults.isolation : undefined;
    if (name === 'transaction_read_only' || name === 'tx_read_only')
      return Number(this.#readOnlyTransactions);
    if (name === 'collation_connection') return this.#connectionCollation;
    if (name === 'character_set_connection')
      return characterSetOf(this.#connectionCollation ?? this.#connectionSet ?? this.#loginSet);
    if (/^character_set_(client|results)$/.test(name) && !this.#variables.has(name)) return this.#loginSet;
    return isIsolationVariable(name) ? this.#isolation : this.#variables.get(name);
  }

  userVariable(name: string): Cell {
    return this.#userVariables.get(name.toLowerCase()) ?? null;
  }

  /** The assignments that bring a new session to this state. */
  assignments(): Assignment[] {
    const of = (scope: Assignment['scope'], values: Iterable<readonly [string, Cell]>): Assignment[] =>
      [...values].map(([name, value]) => ({ scope, name, value }));
    const next = new Map<string, Cell>();
    if (this.#nextReadOnly !== undefined) next.set('transaction_read_only', Number(this.#nextReadOnly));
    if (this.#nextIsolation !== undefined) next.set(isolationVariable, this.#nextIsolation);
    return [
      ...of('user', this.#userVariables),
      ...of('session', this.#variables),
      ...of('transaction', next),
    ];
  }

  /** The settings of a new connection with the same login. */
  cleared(): SessionSettings {
    const settings = new SessionSettings();
    settings.version = this.version + 1;
    settings.tenantDefaults = this.tenantDefaults;
    settings.useLoginCollation(this.#loginCollation);
    return settings;
  }

  /**
   * Applies again after every reset. It is no assignment, since a session that moves logs in again. Throws
   * OBS_SQL_CHARACTER_SET.
   */
  useLoginCollation(collation: number | undefined): void {
    this.#loginName = collation === undefined ? undefined : numberedCollation(collation);
    this.#loginCollation = collation;
    this.clientCharacterSet = this.resultsCharacterSet = characterSet(this.#loginSet);
  }

  get #loginSet(): string {
    return characterSetOf(this.#loginName ?? 'utf8mb4');
  }

  /** The collation that comes with the connection's character set, or undefined if that is the tenant's. */
  impliedCollation(heedsLogin: boolean): string | undefined {
    if (this.#connectionSet !== undefined) return defaultCollationOf(this.#connectionSet);
    return heedsLogin || this.#loginSet !== 'utf8mb4' ? this.#loginName : undefined;
  }

  /** False while a setting applies that the plan of a prepared statement has not been made for. */
  get allowsKeptPlans(): boolean {
    return (
      this.dialect !== 'duckdb' &&
      this.timeZone === undefined &&
      this.selectLimit === undefined &&
      !this.safeUpdates
    );
  }

  /** A read that takes for ever is ended after this. */
  get queryTimeoutMs(): number {
    return Math.min(
      this.#timeoutMs ?? queryTimeoutMsDefault,
      this.chosenTimeoutMs(false) ?? Number.POSITIVE_INFINITY,
    );
  }

  /** The client's own timeout, if any. The default would end migrations and bulk loads that are just slow. */
  chosenTimeoutMs(writes: boolean): number | undefined {
    if (writes || this.#executionMs === 0) return this.#timeoutMs;
    return Math.min(this.#executionMs, this.#timeoutMs ?? this.#executionMs);
  }

  /** The level that the next transaction will have. */
  get isolation(): IsolationLevel {
    return this.#nextIsolation ?? this.#isolation;
  }

  /** The level of the transaction that begins now. */
  takeIsolation(): IsolationLevel {
    const { isolation } = this;
    if (this.#nextIsolation !== undefined) this.version++;
    this.#nextIsolation = undefined;
    return isolation;
  }

  /** Whether the next transaction may only read, unless it says otherwise. */
  get readOnly(): boolean {
    return this.#nextReadOnly ?? this.#readOnlyTransactions;
  }

  get hasNextReadOnly(): boolean {
    return this.#nextReadOnly !== undefined;
  }

  /** SQLite turns `defer_foreign_keys` off at the end of each transaction. */
  transactionEnded(): void {
    if ((this.pragmas & deferForeignKeysBit) !== 0)
      this.assign({ scope: 'session', name: 'pragma.defer_foreign_keys', value: 0 });
  }

  /** Whether the transaction that begins now may only read, where it does not say so itself. */
  takeReadOnly(): boolean {
    const next = this.readOnly;
    if (this.#nextReadOnly !== undefined) this.version++;
    this.#nextReadOnly = undefined;
    return next;
  }

  /** The next transaction is over: without autocommit it may have read, and never have begun here. */
  dropNextTransaction(): void {
    this.takeIsolation();
    this.takeReadOnly();
  }

  /**
   * Throws OBS_SQL_VARIABLE or OBS_SQL_TIME_ZONE, and changes nothing, if the value is invalid or there is no
   * space for it.
   */
  assign(assignment: Assignment): SettingChange {
    const { scope, name, value } = assignment;
    this.version++;
    if (scope === 'user') {
      const key = name.toLowerCase();
      this.#remember(this.#userVariables, key, value, this.#bytesWith(this.#userVariables, key, value));
      this.#forget(scaleVariable(key));
      return { kind: 'none' };
    }
    const timeZone = name === 'time_zone' ? timeZoneOf(assignment) : this.timeZone;
    // Ignoring this would leave the client to believe that writes have stopped.
    const stopsAll = scope === 'global' ? /^(super_|transaction_|tx_)?read_only$/ : /^(super_)?read_only$/;
    if (isOn(value) && stopsAll.test(name))
      throw new ObError('OBS_SQL_NOT_SUPPORTED', {
        what: `${name} for all sessions; use SET SESSION TRANSACTION READ ONLY, or give a user only SELECT`,
      });
    // A global value is the default of later connections in MySQL; here every connection starts the same.
    if (scope === 'global') return { kind: 'none' };
    if (scope === 'transaction') {
      if (name === 'transaction_read_only') this.#nextReadOnly = switchValue(name, value);
      else this.#nextIsolation = parseIsolation(name, value);
      return { kind: 'none' };
    }
    if (assignment.unsets === true) return this.#unsetTimeout(name);
    const bytes = this.#bytesWith(this.#variables, name, value);
    const change = this.#effect(name, value);
    this.#remember(this.#variables, name, value, bytes);
    this.timeZone = timeZone;
    return change;
  }

  /** The default limits only unbounded reads, but the same value set by a client limits every statement. */
  #unsetTimeout(name: string): SettingChange {
    this.#forget(name);
    this.#timeoutMs = undefined;
    return { kind: 'none' };
  }

  #forget(name: string): void {
    const before = this.#variables.get(name);
    if (before !== undefined) this.#bytes -= name.length + bytesOf(before);
    this.#variables.delete(name);
  }

  #effect(name: string, value: Cell): SettingChange {
    const bit = writePragmas.findIndex(pragma => name === `pragma.${pragma}`);
    if (bit >= 0) this.pragmas = (this.pragmas & ~(1 << bit)) | (Number(isOn(value)) << bit);
    switch (name) {
      case 'pragma.query_only':
        this.queryOnly = isOn(value);
        return { kind: 'none' };
      case 'pragma.busy_timeout':
        this.lockWaitMs = Math.min(wholeNumber(name, value, 0), lockWaitSecondsMax * 1_000);
        return { kind: 'none' };
      case 'autocommit': {
        const on = switchValue(name, value);
        if (on === this.autocommit) return { kind: 'none' };
        this.autocommit = on;
        return { kind: 'autocommit', on };
      }
      case dialectVariable:
        this.dialect = parseSessionDialect(value);
        return { kind: 'none' };
      case wholeDoublesVariable:
        this.wholeDoubles = parseWholeDoubles(value);
        return { kind: 'none' };
      case foreignKeysVariable:
        return { kind: 'foreign-keys', on: switchValue(name, value) };
      case 'transaction_read_only':
      case 'tx_read_only':
        this.#readOnlyTransactions = switchValue(name, value);
        return { kind: 'none' };
      case 'transaction_isolation':
      case 'tx_isolation':
        this.#isolation = parseIsolation(name, value);
        return { kind: 'none' };
      case optimisticVariable:
        this.optimistic = switchValue(name, value);
        return { kind: 'none' };
      case refusalVariable:
        this.refusesDifferences = switchValue(name, value);
        return { kind: 'none' };
      case 'ob_read_consistency':
        this.weakReads = consistency(name, value) === 'WEAK';
        return { kind: 'none' };
      case 'sql_mode': {
        const modes = String(value ?? '')
          .toUpperCase()
          .split(',')
          .map(mode => mode.trim());
        this.noBackslashEscapes = modes.includes('NO_BACKSLASH_ESCAPES');
        this.ansiQuotes = modes.includes('ANSI_QUOTES') || modes.includes('ANSI');
        this.pipesAsConcat = modes.includes('PIPES_AS_CONCAT') || modes.includes('ANSI');
        this.noAutoValueOnZero = modes.includes('NO_AUTO_VALUE_ON_ZERO');
        return { kind: 'none' };
      }
      case 'character_set_client':
        this.clientCharacterSet = characterSet(String(value ?? 'binary'));
        return { kind: 'none' };
      case 'character_set_results':
        this.resultsCharacterSet = characterSet(String(value ?? 'binary'));
        return { kind: 'none' };
      case 'character_set_connection': {
        const chosen = ownCopy(supportedName(value ?? 'utf8mb4'));
        this.#connectionSet = characterSetOf(chosen);
        this.#connectionCollation = chosen === this.#connectionSet ? undefined : chosen;
        return { kind: 'none' };
      }
      case 'collation_connection':
        this.#connectionCollation = value === null ? undefined : ownCopy(supportedCollation(value));
        return { kind: 'none' };
      case 'innodb_lock_wait_timeout':
        this.lockWaitMs = Math.min(Math.max(1, wholeNumber(name, value, 0)), lockWaitSecondsMax) * 1_000;
        return { kind: 'none' };
      case 'ob_query_timeout':
        this.#timeoutMs = wholeNumber(name, value, 1) / 1000;
        return { kind: 'none' };
      case 'sql_select_limit':
        if (!/^-?\d+$/.test(String(value)))
          throw new ObError('OBS_SQL_VARIABLE', { name, value: shown(value) });
        // The default is 2^64 - 1.
        this.selectLimit = Number(value) > Number.MAX_SAFE_INTEGER ? undefined : Math.max(0, Number(value));
        return { kind: 'none' };
      case 'sql_safe_updates':
        this.safeUpdates = switchValue(name, value);
        return { kind: 'none' };
      case 'max_execution_time':
        this.#executionMs = wholeNumber(name, value, 0);
        return { kind: 'none' };
      case 'wait_timeout':
      case 'interactive_timeout': {
        const seconds = Number(value);
        if (!Number.isInteger(seconds) || seconds < 1 || seconds > waitTimeoutSecondsMax) {
          throw new ObError('OBS_SQL_VARIABLE', { name, value: shown(value) });
        }
        this.idleMs = seconds * 1_000;
        return { kind: 'none' };
      }
      default:
        return { kind: 'none' };
    }
  }

  /** What all variables take once this one is set. Throws when there is no room for it. */
  #bytesWith(variables: ReadonlyMap<string, Cell>, name: string, value: Cell): number {
    if (!variables.has(name) && variables.size >= sessionVariablesMax) {
      throw new ObError('OBS_SQL_TOO_MANY_VARIABLES', { max: sessionVariablesMax });
    }
    const before = variables.get(name);
    const freed = before === undefined ? 0 : name.length + bytesOf(before);
    const bytes = this.#bytes - freed + name.length + bytesOf(value);
    if (bytes > sessionVariableBytesMax) {
      throw new ObError('OBS_SQL_VARIABLE_BYTES', { max: sessionVariableBytesMax });
    }
    return bytes;
  }

  #remember(variables: Map<string, Cell>, name: string, value: Cell, bytes: number): void {
    // In the order of assignment: of two names for one setting, the later one holds.
    variables.delete(name);
    variables.set(ownCopy(name), typeof value === 'string' ? ownCopy(value) : value);
    this.#bytes = bytes;
  }
}

export function bytesOf(value: Cell): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length;
  // Integers of any length can be written; only in such a base are their digits counted quickly.
  return typeof value === 'bigint' ? value.toString(32).length : 8;
}

/** A whole number of the variable's own unit, from `min` on. */
function wholeNumber(name: string, value: Cell, min: number): number {
  const limit = Number(value);
  if (!Number.isSafeInteger(limit) || limit < min)
    throw new ObError('OBS_SQL_VARIABLE', { name, value: shown(value) });
  return limit;
}

export const isOn = (value: Cell): boolean => switchValues.get(String(value).toLowerCase()) === true;

/** Throws OBS_SQL_VARIABLE. */
export function parseSessionDefault({ name, value }: Assignment): Partial<SessionDefaults> {
  if (name === optimisticVariable) return { optimistic: switchValue(name, value) };
  if (name === refusalVariable) return { refusesDifferences: switchValue(name, value) };
  if (name === foreignKeysVariable) return { checksForeignKeys: switchValue(name, value) };
  return { isolation: parseIsolation(name, value) };
}

function switchValue(name: string, value: Cell): boolean {
  const on = switchValues.get(String(value).toLowerCase());
  if (on === undefined) throw new ObError('OBS_SQL_VARIABLE', { name, value: shown(value) });
  return on;
}

const utcNames = /^([+-]0?0:00|system|(etc\/)?(utc|uct|universal|zulu|greenwich|gmt([+-]?0)?))$/i;

/** Undefined for UTC. No global value is kept, so only UTC may be set as one. */
function timeZoneOf({ scope, value }: Assignment): string | undefined {
  const zone = String(value);
  if (utcNames.test(zone)) return undefined;
  if (scope === 'global' || !isTimeZone(zone))
    throw new ObError('OBS_SQL_TIME_ZONE', { value: shown(value) });
  return ownCopy(zone);
}

/** Parses OceanBase's enum by name or number. FROZEN, which reads its last merge, has no equivalent here. */
function consistency(name: string, value: Cell): 'WEAK' | 'STRONG' {
  const given = String(value).toUpperCase();
  if (given === 'WEAK' || given === '2') return 'WEAK';
  if (given === 'STRONG' || given === '3') return 'STRONG';
  throw new ObError('OBS_SQL_VARIABLE', { name, value: shown(value) });
}

const shown = (value: Cell): string => (value === null ? 'NULL' : String(value).slice(0, 64));
