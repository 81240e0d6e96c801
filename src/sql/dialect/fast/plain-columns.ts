/**
 * The second half of the fast path: whether a plain statement (`plain-statement.ts`) also means the same in SQLite given the
 * types of its columns. A read that compares columns only with small integers or words needs no table. An UPDATE has its
 * one value checked or wrapped for strict mode, without being parsed.
 */
import { storedValue } from '../../../builtins/values/coercion.ts';
import { isString } from '../../../builtins/values/value-type.ts';
import type { TableShape } from '../../plan.ts';
import { storing, strictColumn, typedColumns } from '../print/column-values.ts';
import { quoteCell, textOf } from '../print/fragment.ts';
import { knownShape, type ShapeLookup } from '../bind/shape-lookup.ts';

/** arithmetic, calls, lists, parameters, strings, sorting, numbers that may be dates, and comparisons of columns */
const mayDependOnTypes =
  /[-+%?('<>]|\w\s*\*\s*(?!from\b)\w|\b(?:order|distinct)\b|\d{8}\b|(?:=|\bbetween\b)\s*[a-z_]/i;
/** A select list of nothing but columns, of which the engine knows the types. */
const columnsOnly = /^(?:delete|select\s+(?:\*|(?:distinct\s+)?[a-z_]\w*(?:\s*,\s*[a-z_]\w*)*))\s+from\b/i;
const comparesSelected = /\b(?:order|distinct)\b/i;
const sortsByPosition = /\bby\s+(?:\w+(?:\s+\w+)?\s*,\s*)*\d/i;
const oneTable = /\bfrom\s+(\w+)\s*(?:$|where\b|order\b|limit\b)/i;
const assignment = /^(update\s+(\w+)\s+set\s+(\w+)\s*=\s*)((?:'[^']*'|[^'])+?)(\s*\bwhere\b[^]*)$/i;
const literal = /^(?:'[^']*'|\d{1,18})$/;

const convertedKinds = /^(decimal|date|datetime|timestamp|time|enum|set|blob|json)$/;
const convertedByShape = new WeakMap<TableShape, RegExp | null>();

/** Whether the text names a column that SQLite compares differently, or orders a text column by a number. */
function namesConvertedColumn(text: string, shape: TableShape): boolean {
  let names = convertedByShape.get(shape);
  if (names === undefined) {
    const converted = [...typedColumns(shape)].flatMap(([name, { type, column }]) => {
      if (!/^\w+$/.test(name)) return [];
      if (convertedKinds.test(type.kind) || column.weights !== undefined) return `${name}\\b`;
      return isString(type) ? `${name}\\s*(?:[<>]=?|\\sbetween)\\s*-?\\d` : [];
    });
    names = converted.length === 0 ? null : new RegExp(`\\b(?:${converted.join('|')})`, 'i');
    convertedByShape.set(shape, names);
  }
  return names?.test(text) === true;
}

/** Whether a plain SELECT or DELETE can run as it is. Throws TableNeeded. */
export function readsAsWritten(text: string, shapeOf: ShapeLookup): boolean {
  if (!columnsOnly.test(text)) return false;
  if (!mayDependOnTypes.test(text)) return true;
  const found = oneTable.exec(text);
  if (found === null) return false;
  const shape = knownShape(found[1] ?? '', shapeOf);
  if (shape === null) return true;
  // A column that is only selected is not converted.
  if (!comparesSelected.test(text)) return !namesConvertedColumn(text.slice(found.index), shape);
  return !sortsByPosition.test(text) && !namesConvertedColumn(text, shape);
}

/** Whether a value may use a text column as a number, which strict mode checks. */
function computesWithText(value: string, shape: TableShape): boolean {
  const columns = typedColumns(shape);
  return (value.toLowerCase().match(/[a-z_]\w*/g) ?? []).some(name => {
    const type = columns.get(name)?.type;
    return type !== undefined && isString(type);
  });
}

/** SQLite's text of a plain UPDATE; null if it needs the full translation. Throws TableNeeded, and the errors of strict mode. */
export function plainUpdate(text: string, shapeOf: ShapeLookup): string | null {
  const [, head = '', table, column, value = '', condition = ''] = assignment.exec(text) ?? [];
  if (table === undefined) return null;
  const shape = knownShape(table, shapeOf);
  if (shape === null || namesConvertedColumn(literal.test(value) ? condition : value + condition, shape))
    return null;
  const typed = strictColumn(shape, column);
  if (typed === undefined) return text;
  if (!literal.test(value))
    return computesWithText(value, shape) ? null : head + textOf(storing([value], typed)) + condition;
  const given = value.startsWith("'") ? value.slice(1, -1) : BigInt(value);
  const stored = storedValue(given, typed.type, typed.column.name);
  return stored === given ? text : head + quoteCell(stored) + condition;
}
