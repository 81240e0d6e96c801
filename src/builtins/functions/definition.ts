/**
 * The form of a SQL function that is written in JavaScript, and how it reports warnings. A function fails its
 * statement by throwing an `ObError`.
 */
import type { Cell } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { statementWarningsMax } from '../limits.ts';

/** In arguments and results, a bigint is an INTEGER and a number is a REAL. */
export type SqlFunction =
  | { readonly scalar: (...args: Cell[]) => Cell; readonly volatile?: true }
  | { readonly aggregate: () => Accumulator };

export interface Accumulator {
  add(...args: Cell[]): void;
  /** Needed for use as a window function. */
  remove?(...args: Cell[]): void;
  result(): Cell;
}

export type FunctionTable = Readonly<Record<string, SqlFunction>>;

/** The name under which SQLite knows a function of a table. */
export const functionPrefix = 'obs_mysql_';

/** A thread runs one statement at a time, so these belong to the running one. */
let warnings: ObError[] | undefined;
/** The first warning that strict mode takes for an error. It is kept even if `warnings` is full. */
let failure: ConstructorParameters<typeof ObError> | undefined;
let extraChanges = 0;

export function warn(...warning: ConstructorParameters<typeof ObError>): void {
  if (failingWarnings.has(warning[0])) failure ??= warning;
  warnings ??= [];
  if (warnings.length < statementWarningsMax) warnings.push(new ObError(...warning));
}

/** Fails a statement whose result is about to differ from MySQL's, or warns if its session accepts that. */
export function differ(isAccepted: Cell, what: string, remedy: string): void {
  if (isAccepted !== 1n) throw new ObError('OBS_SQL_DIFFERENCE_REFUSED', { what, remedy });
  warn('OBS_SQL_DIFFERS', { what });
}

/** As in MySQL's strict mode, a warning about an argument fails a statement that stores a value. */
export function failOnWarning(): void {
  if (failure !== undefined) throw new ObError(...failure);
}

/** The warnings so far were about a row that is not written, so they fail nothing. */
export function tolerateWarnings(): void {
  failure = undefined;
}

const failingWarnings: ReadonlySet<string> = new Set([
  'OBS_SQL_DIVISION_BY_ZERO',
  'OBS_SQL_INTEGER_OVERFLOW',
  'OBS_SQL_TRUNCATED_VALUE',
  'OBS_SQL_FUNCTION_VALUE',
]);

export function countChanges(count: number): void {
  if (Number.isSafeInteger(count)) extraChanges += count;
}

/** What was added since the last call. */
export function takeExtraChanges(): number {
  const taken = extraChanges;
  extraChanges = 0;
  return taken;
}

/** The warnings since the last call. */
export function takeWarnings(): readonly ObError[] | undefined {
  const taken = warnings;
  warnings = undefined;
  failure = undefined;
  return taken;
}

/** Runs statements in the middle of another one, whose warnings are kept. */
export function withOwnWarnings(work: () => void): void {
  const outer = { warnings, failure };
  try {
    work();
  } finally {
    ({ warnings, failure } = outer);
  }
}
