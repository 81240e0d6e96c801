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

/** arithmetic, calls, lists, parameters, strings, sorting, numbers that may be dates, and `= column` */
const mayDependOnTypes = /[-+%?('<>]|\w\s*\*\s*(?!from\b)\w|\border\b|\d{8}\b|=\s*[a-z_]/i;
const averages = /\bavg\b/i;
const sorts = /\border\b/i;
const oneTable = /\bfrom\s+(\w+)\s*(?:$|where\b|order\b|group\b|limit\b)/i;
const assignment = /^(update\s+(\w+)\s+set\s+(\w+)\s*=\s*)((?:'[^']*'|[^'])+?)(\s*\bwhere\b[^]*)$/i;
const literal = /^(?:'[^']*'|\d{1,18})$/;

const convertedKinds = /^(decimal|date|datetime|timestamp|time|enum|set|blob)$/;
const convertedByShape = new WeakMap<TableShape, RegExp | null>();

function namesConvertedColumn(text: string, shape: TableShape): boolean {
  let names = convertedByShape.get(shape);
  if (names === undefined) {
    const converted = [...typedColumns(shape)]
      .filter(([name, { type }]) => convertedKinds.test(type.kind) && /^\w+$/.test(name))
      .map(([name]) => name);
    names = converted.length === 0 ? null : new RegExp(`\\b(?:${converted.join('|')})\\b`, 'i');
    convertedByShape.set(shape, names);
  }
  return names?.test(text) === true;
}

/** Whether a plain SELECT or DELETE can run as it is. Throws TableNeeded. */
export function readsAsWritten(text: string, shapeOf: ShapeLookup): boolean {
  if (!mayDependOnTypes.test(text)) return true;
  if (averages.test(text)) return false;
  const found = oneTable.exec(text);
  if (found === null) return false;
  const shape = knownShape(found[1] ?? '', shapeOf);
  // A column that is only selected is not converted, unless a sort key means it by position or alias.
  const selected = text.slice(0, found.index);
  if (/[-+]|\w\s*\*\s*\w|\(.*,|,.*\(/s.test(selected)) return false;
  const used = mayDependOnTypes.test(selected) || sorts.test(text) ? text : text.slice(found.index);
  return shape === null || !namesConvertedColumn(used, shape);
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
  if (shape === null || namesConvertedColumn(text, shape)) return null;
  const typed = strictColumn(shape, column);
  if (typed === undefined) return text;
  if (!literal.test(value))
    return computesWithText(value, shape) ? null : head + textOf(storing([value], typed)) + condition;
  const given = value.startsWith("'") ? value.slice(1, -1) : BigInt(value);
  const stored = storedValue(given, typed.type, typed.column.name);
  return stored === given ? text : head + quoteCell(stored) + condition;
}
