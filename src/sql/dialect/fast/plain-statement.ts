/**
 * Fast path: passes a short statement on one table to SQLite without translating it. It takes only this
 * grammar, and only where each column's type proves that SQLite compares it with its values as MySQL does.
 *
 *   SELECT [DISTINCT] columns FROM table [WHERE condition] [ORDER BY columns] [LIMIT count]
 *   UPDATE table SET column = literal | column ± integer WHERE condition
 *   DELETE FROM table WHERE condition
 *
 * A condition joins comparisons of a column with literals or parameters by AND and OR.
 */
import { storedValue } from '../../../builtins/values/coercion.ts';
import { integerFunction } from '../../../builtins/values/value-functions.ts';
import { areAccepted, kindOf, type ParameterKind } from '../../parameter-kinds.ts';
import type { DialectContext, EnginePlan, TableShape } from '../../plan.ts';
import { knownShape, type ShapeLookup } from '../bind/shape-lookup.ts';
import { checkDefinitions } from '../differences/definitions.ts';
import { mayBeRespelled, ownKeys } from '../differences/foreign-keys.ts';
import type { TableUse } from '../differences/refusal.ts';
import { rowChecksOf } from '../differences/row-checks.ts';
import { guardingOwnKeys } from '../differences/row-order.ts';
import { storing, strictColumn } from '../print/column-values.ts';
import { called, quoteCell, textOf } from '../print/fragment.ts';
import { hasSpellings } from '../print/lenient-columns.ts';
import { actedColumns } from '../schema/create-table.ts';
import { stampedOf } from '../schema/triggers.ts';
import { reading } from '../schema/reading.ts';
import { uncountingUnchanged } from '../writes/affected-rows.ts';
import { rewritesNull } from '../writes/assignments.ts';
import { declaredTriggers } from '../writes/fired-triggers.ts';
import { anyKind, floatTypes, type PlainColumns, plainColumns } from './plain-columns.ts';
import { ObError } from '../../../base/errors.ts';

const plainLengthMax = 4_096;

/** In a pattern, a space stands for any white space that both dialects accept. */
const pattern = (source: string, flags: string): RegExp =>
  new RegExp(source.replaceAll(' ', '[ \\t\\r\\n]'), flags);
/** Matches at the scanner's position, and takes the white space after it. */
const token = (source: string): RegExp => pattern(`(?:${source}) *`, 'iy');

const integer = String.raw`\d{1,18}\b`;
const literal = String.raw`-?${integer}|'[^'\\\0]*'`;
const table = String.raw`(?!dual\b)(\w+)(?: +(?=where\b|order\b|limit\b)| *$)`;
const selectHead = pattern(String.raw`^select +(distinct +)?(\*|\w+(?: *, *\w+)*) +from +${table}`, 'i');
const deleteHead = pattern(`^delete +from +${table}`, 'i');
const updateHead = pattern(
  String.raw`^(update +(\w+) +set +(\w+) *= *)(${literal}|(\w+) *[-+] *${integer}) +(?=where\b)`,
  'i',
);

const tokens = {
  name: token(String.raw`(\w+)`),
  value: token(String.raw`(${literal}|\?(?!\w))`),
  comparison: token('<>|[<>!]=|[=<>]'),
  between: token(String.raw`(?:not +)?between\b`),
  list: token(String.raw`(?:not +)?in *\(`),
  nullTest: token(String.raw`is +(?:not +)?null\b`),
  and: token(String.raw`and\b`),
  connective: token(String.raw`(?:and|or)\b`),
  where: token(String.raw`where\b`),
  order: token(String.raw`order +by\b`),
  direction: token(String.raw`(?:asc|desc)\b`),
  limit: token(String.raw`limit\b`),
  offset: token(String.raw`,|offset\b`),
  comma: token(','),
  open: token(String.raw`\(`),
  close: token(String.raw`\)`),
};

/** Reads the clauses after the table. Each method returns false for anything that needs the translation. */
class Scanner {
  readonly accepted: (readonly ParameterKind[])[] = [];
  readonly #text: string;
  readonly #columns: PlainColumns;
  #at: number;

  constructor(head: RegExpExecArray, shape: TableShape) {
    this.#text = head.input;
    this.#at = head[0].length;
    this.#columns = plainColumns(shape);
  }

  endsWrite(): boolean {
    return this.#take(tokens.where) && this.#condition() && this.#at === this.#text.length;
  }

  /** `distinct`: the columns of SELECT DISTINCT, which are the only plain sort keys. */
  endsQuery(distinct?: readonly string[]): boolean {
    if (this.#take(tokens.where) && !this.#condition()) return false;
    if (this.#take(tokens.order) && !this.#sortKeys(distinct)) return false;
    if (this.#take(tokens.limit) && !this.#values(anyKind, tokens.offset)) return false;
    return this.#at === this.#text.length;
  }

  #condition(): boolean {
    let depth = 0;
    do {
      while (this.#take(tokens.open)) depth++;
      if (!this.#comparison()) return false;
      while (depth > 0 && this.#take(tokens.close)) depth--;
    } while (this.#take(tokens.connective));
    return depth === 0;
  }

  #comparison(): boolean {
    const kinds = this.#column();
    if (kinds === undefined) return false;
    if (this.#take(tokens.comparison)) return this.#value(kinds);
    if (this.#take(tokens.between)) return this.#value(kinds) && this.#take(tokens.and) && this.#value(kinds);
    if (this.#take(tokens.list)) return this.#values(kinds, tokens.comma) && this.#take(tokens.close);
    return this.#take(tokens.nullTest);
  }

  #sortKeys(allowed: readonly string[] | undefined): boolean {
    do {
      const name = this.#read(tokens.name);
      if ((this.#column(name)?.length ?? 0) === 0 || allowed?.includes(name) === false) return false;
      this.#take(tokens.direction);
    } while (this.#take(tokens.comma));
    return true;
  }

  #values(kinds: readonly ParameterKind[], separator: RegExp): boolean {
    do if (!this.#value(kinds)) return false;
    while (this.#take(separator));
    return true;
  }

  #value(kinds: readonly ParameterKind[]): boolean {
    const value = this.#read(tokens.value);
    if (value === '' || kinds.length === 0) return false;
    if (value === '?') {
      this.accepted.push(kinds);
      return true;
    }
    if (!value.startsWith("'")) return kinds.includes('integer');
    const text = value.slice(1, -1);
    return kinds.includes(kindOf(text)) && !hasSpellings(text);
  }

  #column(name = this.#read(tokens.name)): readonly ParameterKind[] | undefined {
    return this.#columns.get(name) ?? this.#columns.get(name.toLowerCase());
  }

  #take(wanted: RegExp): boolean {
    if (this.#at === this.#text.length) return false;
    wanted.lastIndex = this.#at;
    const isFound = wanted.test(this.#text);
    if (isFound) this.#at = wanted.lastIndex;
    return isFound;
  }

  /** Returns the token's text, or an empty one if the token is not next. */
  #read(wanted: RegExp): string {
    wanted.lastIndex = this.#at;
    const text = wanted.exec(this.#text)?.[1] ?? '';
    if (text !== '') this.#at = wanted.lastIndex;
    return text;
  }
}

/** A shape lasts for one version of the schema, and so does the verdict on its definitions. */
const verdicts = new WeakMap<TableShape, Partial<Record<TableUse['event'], boolean>>>();

function hasExactDefinitions(shape: TableShape, event: TableUse['event'], shapeOf: ShapeLookup): boolean {
  try {
    checkDefinitions({ uses: [{ table: shape.name, event }] }, shapeOf);
    return true;
  } catch (error) {
    if (error instanceof ObError) return false;
    throw error;
  }
}

/**
 * Null for a view too, whose query the translation puts in its place, and for a table whose definitions the
 * translation may refuse. So a plan holds whether or not the session refuses differences.
 */
function shapeNamed(context: DialectContext, event: TableUse['event'], name = ''): TableShape | null {
  const shapeOf: ShapeLookup = each => context.table(each);
  const shape = knownShape(name, shapeOf);
  if (shape === null || shape.view) return null;
  const known = verdicts.get(shape) ?? {};
  if (known[event] === undefined) {
    known[event] = hasExactDefinitions(shape, event, shapeOf);
    verdicts.set(shape, known);
  }
  return known[event] ? shape : null;
}

function plainSelect(text: string, context: DialectContext): EnginePlan | null {
  const head = selectHead.exec(text);
  const shape = head && shapeNamed(context, 'SELECT', head[3]);
  if (head === null || shape === null) return null;
  const [, distinct, list = ''] = head;
  const columns = plainColumns(shape);
  // SQLite names a result column as it was declared, and MySQL as it was selected.
  const isPlain = (name: string): boolean => {
    const kinds = columns.get(name.trim());
    return distinct === undefined ? kinds !== undefined || name === '*' : (kinds?.length ?? 0) > 0;
  };
  const scanner = new Scanner(head, shape);
  if (!(isPlain(list) || list.split(',').every(isPlain))) return null;
  if (!scanner.endsQuery(distinct === undefined ? undefined : list.split(/\s*,\s*/))) return null;
  const plan: EnginePlan = {
    kind: 'engine',
    class: 'select',
    sql: text,
    stable: true,
    accepted: scanner.accepted,
  };
  const resultTypes = floatTypes(shape, list);
  return resultTypes === undefined ? plan : { ...plan, resultTypes };
}

function plainDelete(text: string, context: DialectContext): EnginePlan | null {
  const head = deleteHead.exec(text);
  const shape = head && shapeNamed(context, 'DELETE', head[1]);
  const scanner = head && shape && new Scanner(head, shape);
  if (scanner?.endsWrite() !== true || declaredTriggers(shape).length > 0) return null;
  if (shape !== null && guardingOwnKeys(shape).length > 0) return null;
  if (shape?.columns.some(({ name }) => mayBeRespelled(shape, name)) === true) return null;
  return {
    kind: 'engine',
    class: 'delete',
    alsoNeeds: reading,
    sql: text,
    stable: true,
    accepted: scanner.accepted,
  };
}

/** The text of an assigned value in strict mode. `operand` is the column that the value adds to, if any. */
function assignedValue(shape: TableShape, column: string, value: string, operand?: string): string | null {
  const typed = strictColumn(shape, column);
  if (operand !== undefined) {
    if (operand !== column) return null;
    if (typed === undefined)
      return plainColumns(shape).get(column)?.includes('integer') === true ? value : null;
    if (typed.type.kind !== 'integer') return null;
    const { min, max } = typed.type;
    const isUnsignedDifference = min === 0n && value.includes('-');
    const mayOverflow = isUnsignedDifference || max > 2n ** 32n;
    const sum = mayOverflow ? called(integerFunction, value, isUnsignedDifference ? '1' : '0') : [value];
    return textOf(storing(sum, typed));
  }
  const given = value.startsWith("'") ? value.slice(1, -1) : BigInt(value);
  if (typed === undefined) return hasSpellings(String(given)) ? null : value;
  try {
    const stored = storedValue(given, typed.type, typed.column.name);
    // The translation knows whether sql_mode allows zeros in a date.
    if ('digits' in typed.type && String(stored).includes('-00')) return null;
    return stored === given ? value : quoteCell(stored);
  } catch (error) {
    // An invalid value is an error only if a row matches.
    if (error instanceof ObError) return null;
    throw error;
  }
}

/** Whether the translation adds a check or a timestamp to an update of the column. */
const needsMore = (shape: TableShape, column: string): boolean =>
  rowChecksOf(shape, [column]).length > 0 ||
  mayBeRespelled(shape, column) ||
  ownKeys(shape).some(({ to }) => to.some(name => name.toLowerCase() === column.toLowerCase())) ||
  (stampedOf(shape).length > 0 &&
    (actedColumns(shape).includes(column.toLowerCase()) || rewritesNull(shape, column)));

function plainUpdate(text: string, context: DialectContext): EnginePlan | null {
  const head = updateHead.exec(text);
  const shape = head && shapeNamed(context, 'UPDATE', head[2]);
  if (head === null || shape === null || declaredTriggers(shape).length > 0) return null;
  const [, start = '', , column = '', value = '', operand] = head;
  const scanner = new Scanner(head, shape);
  if (!plainColumns(shape).has(column) || !scanner.endsWrite()) return null;
  if (needsMore(shape, column)) return null;
  const stored = assignedValue(shape, column, value, operand);
  if (stored === null) return null;
  const changes = `${column} COLLATE BINARY IS NOT ${operand === undefined ? stored : value}`;
  const assigned =
    context.countsChangedRows === true ? textOf(uncountingUnchanged([stored], [changes])) : stored;
  const sql = assigned === value ? text : start + assigned + text.slice(start.length + value.length);
  return {
    kind: 'engine',
    class: 'update',
    alsoNeeds: reading,
    sql,
    stable: true,
    accepted: scanner.accepted,
  };
}

/** Null if the statement needs the translation. Throws TableNeeded. */
export function plainPlan(text: string, context: DialectContext): EnginePlan | null {
  if (text.length > plainLengthMax) return null;
  const plan = plainSelect(text, context) ?? plainUpdate(text, context) ?? plainDelete(text, context);
  return plan !== null && areAccepted(context.parameterKinds, plan.accepted) ? plan : null;
}
