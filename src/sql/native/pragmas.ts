/**
 * The PRAGMAs that SQLite keeps for each connection. Sessions share SQLite's connections, so these never
 * reach the engine as statements. They are session variables named `pragma.NAME`, which move and reset with
 * the other variables.
 */
import type { Cell, Column } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { writePragmas } from '../../tenant/write-pragmas.ts';
import type { DialectContext, Plan } from '../plan.ts';
import { isOn } from '../session-settings.ts';

interface SessionPragma {
  /** Parses the lower-case argument. Returns NaN if it is invalid. */
  readonly parse: (text: string) => number;
  readonly initial: number;
  /** The value is accepted and can be read back, with a warning that it has no effect. */
  readonly isIgnored?: true;
}

const integer = (text: string): number => (/^[+-]?\d{1,15}$/.test(text) ? Number(text) : Number.NaN);
const flag = (text: string): number =>
  /^(on|yes|true)$/.test(text)
    ? 1
    : /^(off|no|false)$/.test(text)
      ? 0
      : Math.sign(Math.max(0, integer(text)));
const oneOf =
  (...names: string[]): SessionPragma['parse'] =>
  text =>
    names.includes(text) ? names.indexOf(text) : flagOrInteger(text);
const flagOrInteger = (text: string): number => (/\d/.test(text) ? integer(text) : flag(text));
const ignored = (parse: SessionPragma['parse'], initial: number): SessionPragma => ({
  parse,
  initial,
  isIgnored: true,
});

const sessionPragmas: ReadonlyMap<string, SessionPragma> = new Map<string, SessionPragma>([
  ...[...writePragmas, 'query_only'].map(name => [name, { parse: flag, initial: 0 }] as const),
  ['foreign_keys', { parse: flag, initial: 1 }],
  ['busy_timeout', { parse: text => Math.max(0, integer(text)), initial: 0 }],
  ['analysis_limit', ignored(integer, 0)],
  ['automatic_index', ignored(flag, 1)],
  ['cache_size', ignored(integer, -2000)],
  ['cache_spill', ignored(flag, 1)],
  ['cell_size_check', ignored(flag, 0)],
  ['checkpoint_fullfsync', ignored(flag, 0)],
  ['fullfsync', ignored(flag, 0)],
  ['journal_size_limit', ignored(integer, -1)],
  ['mmap_size', ignored(integer, 0)],
  ['read_uncommitted', ignored(flag, 0)],
  ['reverse_unordered_selects', ignored(flag, 0)],
  ['synchronous', ignored(oneOf('off', 'normal', 'full', 'extra'), 2)],
  ['temp_store', ignored(oneOf('default', 'file', 'memory'), 0)],
  ['threads', ignored(integer, 0)],
  ['trusted_schema', ignored(flag, 1)],
  ['wal_autocheckpoint', ignored(integer, 1_000)],
]);

/** Setting one of these returns its new value. */
const echoing = /^(busy_timeout|analysis_limit|threads|journal_size_limit|mmap_size|wal_autocheckpoint)$/;
/** These are off for every tenant, so turning one off changes nothing. */
const alwaysOff = /^(case_sensitive_like|count_changes|full_column_names|secure_delete|writable_schema)$/;

/** Returns the result column's name and the value, or undefined if the PRAGMA is not kept per session. */
export function readPragma(name: string, context: DialectContext): readonly [string, Cell] | undefined {
  const pragma = sessionPragmas.get(name);
  if (pragma === undefined) return undefined;
  if (name === 'foreign_keys') return [name, Number(isOn(context.variable('foreign_key_checks') ?? 1))];
  return [name === 'busy_timeout' ? 'timeout' : name, context.variable(`pragma.${name}`) ?? pragma.initial];
}

/** Undefined for a PRAGMA that the engine must run or refuse. */
export function planSessionPragma(
  name: string,
  argument: string | undefined,
  context: DialectContext,
): readonly Plan[] | undefined {
  // Applications set these when they connect, and every tenant has these values.
  if (name === 'journal_mode' && argument === 'wal') return [row(name, argument)];
  if (name === 'locking_mode' && (argument ?? 'normal') === 'normal') return [row(name, 'normal')];
  if (name === 'shrink_memory' || (alwaysOff.test(name) && flag(argument ?? '') === 0))
    return [{ kind: 'ok' }];
  // SQLite's own response has the path of the file on the server.
  if (name === 'database_list')
    return [{ kind: 'rows', columns: ['seq', 'name', 'file'].map(column), rows: [[0, 'main', '']] }];
  const [pragma, current] = [sessionPragmas.get(name), readPragma(name, context)];
  if (pragma === undefined || current === undefined) return undefined;
  if (argument === undefined) return [row(...current)];
  const value = pragma.parse(argument);
  if (Number.isNaN(value))
    return [
      { kind: 'error', error: new ObError('OBS_SQL_VARIABLE', { name, value: argument.slice(0, 64) }) },
    ];
  const set: Plan = {
    kind: 'set',
    assignments: [{ scope: 'session', name: `pragma.${name}`, value }],
    warnings: pragma.isIgnored ? [new ObError('OBS_SQL_SETTING_IGNORED', { name })] : [],
  };
  return echoing.test(name) ? [set, row(current[0], value)] : [set];
}

const column = (name: string): Column => ({ name, declaredType: null, table: null, originColumn: null });
const row = (name: string, value: Cell): Plan => ({ kind: 'rows', columns: [column(name)], rows: [[value]] });
