/** What a value of INSERT or UPDATE means in its column: DEFAULT, a zero that generates an id, and conversion to the column's type. */
import { must } from '../../base/assert.ts';
import type { TableColumn, TableShape } from '../plan.ts';
import { implicitDefault } from './schema/column-definition.ts';
import { inZone, storedDefault, storedLiteral, storing, type TypedColumn } from './print/column-values.ts';
import { type Fragment, quoteName, quoteText, sql, trimmed } from './print/fragment.ts';
import { columnCast } from './implicit-casts.ts';
import type { Token } from './lex/lexer.ts';
import { momentFor, textsOfMoment } from './moments.ts';
import type { Rewriter } from './rewriter.ts';
import { knownShape, type ShapeLookup } from './bind/shape-lookup.ts';
import type { StatementText } from './lex/statement-text.ts';

interface Filled {
  readonly table: string;
  /** null: all columns, in the table's order */
  readonly columns: readonly string[] | null;
}

/** The tokens [from, to) as a column in strict mode stores them. Only a new row has its id generated for a zero. */
export function strictValue(
  rewriter: Rewriter,
  from: number,
  to: number,
  column: TypedColumn,
  isNew: boolean,
): Fragment {
  const typed = inZone(column, rewriter.zone);
  const special = specialValue(rewriter.statement, from, to);
  if (special === 'default') return storedDefault(typed);
  const generates = isNew && typed.column.autoIncrement;
  if (generates && special === 'zero') return ['NULL'];
  const literal = storedLiteral(rewriter.statement, from, to, typed);
  if (literal !== null) return literal;
  rewriter.checksOperands = !rewriter.isPortable;
  const given = columnCast(rewriter, from, to, typed.type) ?? trimmed(rewriter.range(from, to));
  rewriter.checksOperands = false;
  const value = storing(given, typed);
  return generates && special === 'parameter' ? sql`NULLIF(${value}, 0)` : value;
}

type Special = 'default' | 'zero' | 'parameter' | 'fraction' | { readonly moment: string };

export const hasMoment = (special: Special | null): special is { readonly moment: string } =>
  typeof special === 'object' && special !== null;

/** A value whose meaning depends on its column. */
export function specialValue(statement: StatementText, from: number, to: number): Special | null {
  if (to - from !== 1) return hasFraction(statement, from, to) ? 'fraction' : null;
  const token = must(statement.tokens[from], 'a token of the value');
  const makesIds = !statement.noAutoValueOnZero;
  if (token.kind === 'parameter') return makesIds ? 'parameter' : null;
  if (makesIds && isZero(token)) return 'zero';
  if (token.lower === 'default') return 'default';
  if (token.kind === 'string') return textsOfMoment(token.text) === null ? null : { moment: token.text };
  return hasFraction(statement, from, to) ? 'fraction' : null;
}

/** Some clients write every value as text. */
const isZero = ({ kind, text }: Token): boolean =>
  kind === 'string' ? text === '0' : kind === 'number' && Number(text) === 0;

/** Whether a fraction may come of it: a division, an average or a number with one, at any depth. */
export function hasFraction(statement: StatementText, from: number, to: number): boolean {
  for (let at = from; at < to; at++) {
    const token = statement.tokens[at];
    if (token?.kind === 'number' ? /[.e]/i.test(token.text) : token?.kind === 'symbol' && token.text === '/')
      return true;
    if (token?.lower === 'avg' && statement.symbol(at + 1) === '(') return true;
  }
  return false;
}

/**
 * The value as the column keeps it: SQLite would keep a fraction in a column of whole numbers. What is no fraction
 * stays, as text and large numbers would suffer. The inner SELECT has the value computed once.
 */
export const stored = (value: Fragment, column: TableColumn | undefined): Fragment =>
  /int/i.test(column?.declaredType ?? '')
    ? sql`(SELECT iif(typeof(v) = 'real', round(v), v) FROM (SELECT ${value} AS v))`
    : value;

/** What a column answers when it is read behind its assignment: SQLite turns a value into the column's type as it stores it. */
export function readBack(value: Fragment, column: TableColumn | undefined): Fragment {
  const type = column?.declaredType ?? '';
  if (/int/i.test(type)) return sql`CAST(${stored(value, column)} AS INTEGER)`;
  if (/char|clob|text/i.test(type)) return sql`CAST(${value} AS TEXT)`;
  if (/real|floa|doub/i.test(type)) return sql`CAST(${value} AS REAL)`;
  return /^(dec|num)/i.test(type) ? sql`CAST(${value} AS NUMERIC)` : value;
}

/** The columns that are filled, in the order of the values; undefined for a name the table does not have. */
export function targetColumns(
  { columns }: Pick<Filled, 'columns'>,
  shape: TableShape | null,
): readonly (TableColumn | undefined)[] {
  const all = shape?.columns ?? [];
  if (columns === null) return all.filter(({ generated }) => !generated);
  return columns.map(name => all.find(column => column.name.toLowerCase() === name.toLowerCase()));
}

const columnAt = (
  { columns }: Pick<Filled, 'columns'>,
  index: number,
  shape: TableShape | null,
): TableColumn | undefined =>
  columns === null
    ? targetColumns({ columns }, shape)[index]
    : targetColumns({ columns: columns.slice(index, index + 1) }, shape)[0];

export function valueFor(
  special: Special,
  value: Fragment,
  index: number,
  target: Filled,
  shapeOf: ShapeLookup,
): Fragment {
  const shape = knownShape(target.table, shapeOf);
  const column = columnAt(target, index, shape);
  if (special === 'default') return column === undefined ? ['NULL'] : defaultOf(column);
  if (special === 'fraction') return stored(value, column);
  if (hasMoment(special)) return [quoteText(momentFor(column?.declaredType ?? '', special.moment))];
  if (column?.autoIncrement !== true) return value;
  // some drivers bind every value as text
  return special === 'zero' ? ['NULL'] : sql`NULLIF(NULLIF(${value}, 0), '0')`;
}

export const defaultOf = (column: TableColumn): Fragment =>
  column.autoIncrement || column.defaultSql === null ? ['NULL'] : [`(${column.defaultSql})`];

/** What MySQL's IGNORE stores in the column for NULL, where SQLite's leaves the row out; undefined: it takes NULL, or makes an id. */
export function zeroOf(column: TableColumn | undefined, shape: TableShape | null): string | undefined {
  if (column?.notNull !== true || column.generated || column.autoIncrement || shape === null)
    return undefined;
  const isFilled = column.mysqlType === undefined || column.fillsKey === true;
  if (isFilled && rowIdKey(shape) === column.name) return undefined;
  // the first value of an ENUM
  const [, choices = ''] = shape.sql.split(`CHECK (${quoteName(column.name)} COLLATE BINARY IN (`);
  return /^'(?:[^']|'')*'/.exec(choices)?.[0] ?? implicitDefault(column.declaredType);
}

export const orZero = (value: Fragment, zero: string | undefined): Fragment =>
  zero === undefined ? value : sql`IFNULL(${value}, ${zero})`;

/** The primary key that is the row id itself: SQLite keeps an index for every other one. */
export const rowIdKey = ({ primaryKey, keys }: TableShape): string | undefined =>
  keys.some(({ name }) => name === 'PRIMARY') ? undefined : primaryKey[0];
