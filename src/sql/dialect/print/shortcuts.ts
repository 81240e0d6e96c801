/**
 * Lets SQLite's own operators decide the rows for which they agree with a collation. A call of JavaScript
 * costs ten times as much as a comparison, and a scan would make one for every row. Each function takes the
 * exact condition, which still decides the other rows.
 *
 * In every collation with weights, a printable ASCII character has one weight, which it shares with no ASCII
 * character but its other case. Most control characters have none.
 *
 * Must never change a result, hide an index from the planner, or appear in a stored definition.
 */
import type { Cell } from '../../../base/cell.ts';
import { shortcutOperands } from '../../../builtins/values/shortcut-operands.ts';
import { shortcutLiteralMax, shortcutTextMax, shortcutTokensMax } from '../../limits.ts';
import { isCall, isPlaceholder, keyPositions, type Value } from '../bind/typed-tree.ts';
import { commonCollation, holdsText, unquotedCollation } from '../bind/types.ts';
import { server } from '../operations/operation.ts';
import { weightsIn } from './collations.ts';
import { called, type Fragment, infix, joined, quoteCell, rank, sql } from './fragment.ts';
import type { Printer } from './printer.ts';

/** False for a definition: earlier releases and other programs must be able to read it. */
export const isUnstored = ({ isPortable, binder: { options } }: Printer): boolean =>
  !isPortable && options.isView !== true && options.triggerTable === undefined;

/** Takes `count` of the statement's shortcuts, if it has so many left. */
function reserve(printer: Printer, count: number): boolean {
  const fits = count <= printer.shortcutsLeft && printer.binder.statement.tokens.length <= shortcutTokensMax;
  if (!fits || !isUnstored(printer)) return false;
  printer.shortcutsLeft -= count;
  return true;
}

const isConstantText = (value: Value): boolean =>
  value.kind === 'string'
    ? value.type.kind === 'text' && value.text.length <= shortcutLiteralMax
    : isPlaceholder(value) && holdsText(value.type);

/** Whether a table's column is compared with the others by the weights of its own collation. */
const isWeighed = (printer: Printer, column: Value, others: readonly Value[]): boolean =>
  column.kind === 'column' &&
  column.isStored &&
  column.type.kind === 'text' &&
  commonCollation([column, ...others].map(({ type }) => type))?.name === column.type.collation?.name &&
  weightsIn(printer, column.type.collation) !== undefined;

/** SQLite computes the operand of a parameter once for each run. */
const operand = (
  printer: Printer,
  name: keyof typeof shortcutOperands,
  constant: Value,
  ...rest: readonly [escape?: Cell]
): Fragment =>
  constant.kind === 'string'
    ? [quoteCell(shortcutOperands[name](constant.text, ...rest))]
    : server(name, printer.value(constant), ...rest.map(cell => quoteCell(cell ?? null)));

/** Numbers sort before this range, and blobs after it. */
const startsPrintable = (text: Fragment): Fragment => sql`${text} BETWEEN ' ' AND '~'`;

/** `length` counts characters, and stops at a NUL. An invalid byte passes, and equals no ASCII character. */
const isAscii = (text: Fragment): Fragment => sql`length(${text}) = octet_length(${text})`;

/** A key of an expression may have the column's sort keys too. */
const mayBeIndexed = (column: Value): boolean =>
  keyPositions(column).length > 0 ||
  (column.kind === 'column' &&
    column.field?.output.origin?.shape.keys.some(key => key.columns.some(({ name }) => name === null)) ===
      true);

/** `exact` tests whether the column equals one of the `others`, or with `isNegated` none of them. */
export function withEqualityShortcut(
  printer: Printer,
  exact: Fragment,
  column: Value,
  others: readonly Value[],
  isNegated = false,
): Fragment {
  const applies =
    others.length > 0 &&
    others.every(isConstantText) &&
    isWeighed(printer, column, others) &&
    !mayBeIndexed(column);
  if (!applies || !reserve(printer, others.length)) return exact;
  const text = printer.value(column);
  const tests = others.map(other => {
    const lacks = (name: 'equal_start' | 'equal_letters'): Fragment =>
      sql`${text} NOT LIKE ${operand(printer, name, other)}`;
    const ofAscii = sql`CASE WHEN ${text} = ${printer.value(other)} THEN 1 WHEN ${lacks('equal_letters')} THEN 0 END`;
    return sql`CASE WHEN ${lacks('equal_start')} THEN 0 WHEN ${isAscii(text)} THEN ${ofAscii} END`;
  });
  const decided = sql`${isNegated ? 'NOT ' : ''}(${joined(tests, ' OR ')})`;
  return called('coalesce', sql`CASE WHEN ${startsPrintable(text)} THEN ${decided} END`, exact);
}

/** `exact` is LIKE by the weights of a collation. */
export function withLikeShortcut(
  printer: Printer,
  exact: Fragment,
  column: Value,
  pattern: Value,
  escape: Value,
): Fragment {
  const isConstant = (isCall(pattern, 'concat') ? pattern.args : [pattern]).every(isConstantText);
  if (!isConstant || escape.kind !== 'string' || !isWeighed(printer, column, [pattern])) return exact;
  const ascii = operand(printer, 'ascii_pattern', pattern, escape.text);
  if (ascii[0] === 'NULL' || !reserve(printer, 1)) return exact;
  const text = printer.value(column);
  // Only the server's function limits the steps of a match.
  const isShort =
    column.type.length <= shortcutTextMax ? '' : sql` AND octet_length(${text}) <= ${shortcutTextMax}`;
  const isPlain = sql`${startsPrintable(text)}${isShort} AND ${isAscii(text)}`;
  return called('coalesce', sql`CASE WHEN ${isPlain} THEN ${text} LIKE ${ascii} ESCAPE '\\' END`, exact);
}

/**
 * `exact` is a term of a condition that equates `field` with `other`. `extracted` is SQLite's `->>` for the
 * field, which gives the same text for a JSON string.
 */
export function withFieldShortcut(
  printer: Printer,
  exact: Fragment,
  field: Value,
  extracted: Fragment | null,
  other: Value,
): Fragment {
  const applies =
    extracted !== null &&
    isConstantText(other) &&
    commonCollation([field.type, other.type]) === unquotedCollation &&
    printer.indexes.find(field) === null;
  if (!applies) return exact;
  const text = operand(printer, 'json_string', other);
  if (text[0] === 'NULL' || !reserve(printer, 1)) return exact;
  const isEqual = infix(called('rtrim', extracted), '=', called('rtrim', text), rank.equality);
  const mayMatch = other.kind === 'string' ? isEqual : infix(sql`${text} IS NULL`, 'OR', isEqual, rank.or);
  return infix(mayMatch, 'AND', exact, rank.and);
}
