/**
 * Comparisons and sort keys whose meaning depends on a column's type. A value that is compared with a column is converted to
 * the column's stored form, so the column keeps its index. An ENUM sorts by the position of its member.
 */
import { parseDecimal } from '../../base/decimal.ts';
import { ObError } from '../../base/errors.ts';
import { memberNamed } from '../../builtins/values/coercion.ts';
import { canonicalTime, comparableDatetime } from '../../builtins/values/temporal.ts';
import { momentFunction } from '../../builtins/values/value-functions.ts';
import { isString, type ValueType } from '../../builtins/values/value-type.ts';
import type { ColumnScope } from './column-scope.ts';
import { expressionEnd } from './select-items.ts';
import type { TypedColumn } from './print/column-values.ts';
import type { Change } from './comparisons.ts';
import { decimalText } from './decimal-operations.ts';
import { callAt, typeOf } from './expression-types.ts';
import { quoteName, quoteText, textOf } from './print/fragment.ts';
import { memberPositions } from './implicit-casts.ts';
import type { Token } from './lex/lexer.ts';
import { compounds } from './name-origins.ts';
import type { Operand } from './operands.ts';
import { selectListEnds, selectModifiers } from './rewrite-words.ts';

type Extent = Pick<Operand, 'from' | 'end'>;

/** The length of a column's stored dates or datetimes; undefined for other types. */
function momentLength(type: ValueType | undefined): number | undefined {
  if (type?.kind === 'date') return 10;
  if (type?.kind !== 'datetime' && type?.kind !== 'timestamp') return undefined;
  return type.digits === 0 ? 19 : 20 + type.digits;
}

function storedForm({ kind, text }: Token, type: ValueType, isEquality: boolean): string | null {
  const length = momentLength(type);
  if (length !== undefined) return comparableDatetime(text, length);
  if (type.kind === 'time') return canonicalTime(text, type.digits);
  if (type.kind !== 'enum' || !isEquality) return null;
  return (kind === 'number' ? type.members[Number(text) - 1] : memberNamed(type.members, text)) ?? null;
}

/** MySQL would compare the leading number of the text. SQLite converts the value to the column's type, which keeps the index in use. */
function warnOfMixedComparison(
  { statement }: ColumnScope,
  { type, column }: TypedColumn,
  { kind, text }: Token,
): void {
  const isNumeric = type.kind === 'integer' || type.kind === 'decimal' || type.kind === 'float';
  if (kind === 'number' ? isString(type) : isNumeric && parseDecimal(text) === null)
    statement.warnOnce(
      new ObError('OBS_SQL_DIFFERS', {
        what: `'${column.name}' is not compared by the leading number of a text`,
      }),
    );
}

/** Converts a value that is compared with a computed date. A column is never converted, so that it keeps its index. */
function addComputedValue(
  changes: Map<number, Change>,
  scope: ColumnScope,
  computed: Extent,
  { from, end }: Extent,
): boolean {
  const length = momentLength(typeOf(scope, computed.from, computed.end));
  const token = scope.statement.tokens[from];
  if (length === undefined || token === undefined || scope.column(from, end) !== undefined) return false;
  if (token.kind === 'string' && end === from + 1)
    changes.set(from, { end, text: quoteText(comparableDatetime(token.text, length) ?? token.text) });
  else if (!scope.isPortable && (momentLength(typeOf(scope, from, end)) ?? 0) < length)
    changes.set(from, { end, around: [`${momentFunction}(`, `, ${length})`] });
  return true;
}

/**
 * Adds the conversion that `value` needs to be compared with `column`. False if that is neither a strict column nor a
 * date.
 */
export function addColumnValue(
  changes: Map<number, Change>,
  scope: ColumnScope,
  column: Extent,
  { from, end }: Extent,
  isEquality: boolean,
): boolean {
  const typed = scope.column(column.from, column.end);
  const token = scope.statement.tokens[from];
  if (typed === undefined) return addComputedValue(changes, scope, column, { from, end });
  if (!typed.strict || token === undefined) return false;
  const { type } = typed;
  const other = scope.column(from, end)?.type;
  const length = momentLength(type);
  if (type.kind === 'blob') {
    if (other === undefined && token.kind !== 'number')
      changes.set(from, { end, around: ['CAST(', ' AS BLOB)'] });
  } else if (type.kind === 'bit' && end === from + 1 && token.bytes !== null) {
    changes.set(from, { end, text: String(BigInt(`0x0${Buffer.from(token.bytes).toString('hex')}`)) });
  } else if (type.kind === 'enum' && !isEquality && end === from + 1 && token.kind === 'number') {
    changes.set(column.from, { end: column.end, around: ['CASE ', memberPositions(type.members)] });
  } else if (end === from + 1 && (token.kind === 'string' || token.kind === 'number')) {
    warnOfMixedComparison(scope, typed, token);
    const stored = storedForm(token, type, isEquality);
    if (stored !== null) changes.set(from, { end, text: quoteText(stored) });
  } else if (length !== undefined && !typed.portable && (momentLength(other) ?? 0) < length) {
    changes.set(from, { end, around: [`${momentFunction}(`, `, ${length})`] });
  }
  return true;
}

/** SQLite's LIKE matches no BLOB, and sees a DECIMAL without its trailing zeros. */
export function addPatternSubject(
  changes: Map<number, Change>,
  scope: ColumnScope,
  { from, end }: Extent,
): void {
  const type = scope.column(from, end)?.type;
  if (type?.kind === 'blob') changes.set(from, { end, around: ['CAST(', ' AS TEXT)'] });
  if (type?.kind === 'decimal') {
    const name = pathText(scope, from, end);
    changes.set(from, { end, text: textOf(decimalText([name], type.scale)) });
  }
}

const pathText = ({ statement }: ColumnScope, from: number, to: number): string =>
  statement.tokens
    .slice(Math.max(from, to - 3), to)
    .map(({ kind, text }) => (kind === 'symbol' ? text : quoteName(text)))
    .join('');

const orderEnds: ReadonlySet<string> = new Set(
  'limit for lock separator rows range into returning'.split(' '),
);

/** For the ORDER BY at `order` in the query [from, to). SQLite sorts a compound query by its result columns only. */
export function addSortKeys(
  changes: Map<number, Change>,
  scope: ColumnScope,
  [from, to]: readonly [number, number],
  order: number,
): void {
  const { statement } = scope;
  if (statement.find(from, order, compounds) < order) return;
  for (const [start, stop] of statement.list(order + 2, statement.find(order + 2, to, orderEnds))) {
    const end = /^(asc|desc)$/.test(statement.word(stop - 1)) ? stop - 1 : stop;
    const [first, last] = (end === start + 1 ? selectedBy(scope, from, order, start) : undefined) ?? [
      start,
      end,
    ];
    const value = extractedValue(scope, first, last, first !== start);
    if (value !== null) changes.set(start, { end, text: value });
    const type = scope.column(first, last)?.type;
    if (type?.kind !== 'enum') continue;
    changes.set(start, { end, text: `CASE ${pathText(scope, first, last)}${memberPositions(type.members)}` });
  }
}

/** `column -> path`, or a selected JSON_EXTRACT, as the value to sort by: JSON text would sort 10 before 9. */
function extractedValue(scope: ColumnScope, from: number, to: number, isSelected: boolean): string | null {
  const { statement } = scope;
  const isCall = isSelected && callAt(statement, from, to)?.name === 'json_extract';
  const [start, end] = isCall ? [from + 2, to - 1] : [from, to];
  const path = statement.symbol(end - 2) === (isCall ? ',' : '->') ? statement.tokens[end - 1] : undefined;
  if (path?.kind !== 'string' || scope.column(start, end - 2) === undefined) return null;
  return `${pathText(scope, start, end - 2)} ->> ${quoteText(path.text)}`;
}

const selectWord: ReadonlySet<string> = new Set(['select']);

/** The expression of the select item that the sort key at `key` means by its position or name. */
function selectedBy(
  { statement }: ColumnScope,
  from: number,
  order: number,
  key: number,
): readonly [number, number] | undefined {
  let first = statement.find(from, order, selectWord) + 1;
  while (selectModifiers.has(statement.word(first))) first++;
  const items = first < order ? statement.list(first, statement.find(first, order, selectListEnds)) : [];
  const textAt = (at: number): string | undefined => statement.tokens[at]?.text.toLowerCase();
  const hasStar = items.some(([, end]) => statement.symbol(end - 1) === '*');
  const item =
    statement.tokens[key]?.kind === 'number'
      ? items[hasStar ? -1 : Number(textAt(key)) - 1]
      : items.find(([, end]) => textAt(end - 1) === textAt(key));
  return item && [item[0], expressionEnd(statement, ...item)];
}
