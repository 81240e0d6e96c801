/** Prints grouping and sort keys for values whose stored forms SQLite orders differently from MySQL. */
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import { isCall, type Value } from '../bind/typed-tree.ts';
import { hasDate, unquotedCollation } from '../bind/types.ts';
import type { SortKey } from '../parse/tree.ts';
import { checkOrder, collationKey, weightsIn } from './collations.ts';
import { asDocument, asNumber, settled } from './conversions.ts';
import { bare, called, type Fragment, infix, joined, rank, sql } from './fragment.ts';
import type { Printer } from './printer.ts';
import { isUnstored } from './shortcuts.ts';
import { isSqliteFormat } from './sqlite-dates.ts';

/**
 * An SQLite value that is ordered as MySQL orders documents. That of a JSON number or string is the number or
 * the text, so it compares with SQL values too. SQLite's own extraction comes close.
 */
export function jsonKey(printer: Printer, value: Value): Fragment {
  if (!printer.isPortable) return called(`${functionPrefix}json_key`, printer.value(value));
  if (isCall(value, 'json_extract')) return printer.value(value);
  const [document, path] = isCall(value, '->')
    ? [value.args[0], printer.value(value.args[1])]
    : [value, ["'$'"]];
  return infix(asDocument(printer, document), '->>', path, rank.concatenation);
}

/** Whether equal values of the type may differ in SQLite, whatever their COLLATE clause. */
export const needsGroupKey = (printer: Printer, { type }: Pick<Value, 'type'>): boolean =>
  type.kind === 'text' &&
  (weightsIn(printer, type.collation) !== undefined ||
    (type.collation?.isStoredUnpadded === true && type.name !== 'char'));

export const needsSortKey = (printer: Printer, value: Value): boolean =>
  needsGroupKey(printer, value) ||
  /^(enum|set|json)$/.test(value.type.kind) ||
  (value.type.kind === 'time' && !printer.isPortable);

/** A select item is printed by its name or position where it can be, so that it is computed once. */
function reference(printer: Printer, value: Value): Fragment {
  if (value.kind === 'item') {
    // SQLite would look for the name of a selected column in all tables.
    const { value: meant } = value;
    const name = value.sql.replaceAll('"', '').toLowerCase();
    const isItsName =
      meant.kind === 'column' && meant.sql.replaceAll('"', '').toLowerCase().endsWith(`.${name}`);
    return [isItsName ? meant.sql : value.sql];
  }
  // The order of TIMESTAMPs is that of UTC.
  if (value.kind === 'column') return printer.stored(value);
  return collationKey(printer, settled(printer, value), value);
}

const meantBy = (value: Value): Value => (value.kind === 'item' ? value.value : value);

/**
 * Such a text needs no sort key, which would take a call of JavaScript for each row. Its fields have a fixed
 * width, so two texts first differ in a digit, a year's sign, or AM and PM, which sort as their bytes do.
 */
const isFormattedDate = (printer: Printer, value: Value): boolean =>
  isCall(value, 'date_format') &&
  hasDate(value.args[0].type) &&
  value.args[1].kind === 'string' &&
  isSqliteFormat(value.args[1].text) &&
  isUnstored(printer);

/** For GROUP BY, PARTITION BY and DISTINCT. */
export function groupKey(printer: Printer, value: Value): Fragment {
  if (needsGroupKey(printer, value)) {
    const text = printer.value(value);
    return isFormattedDate(printer, meantBy(value)) ? text : collationKey(printer, text, value);
  }
  return value.type.kind === 'json' ? jsonKey(printer, meantBy(value)) : reference(printer, value);
}

function sortKey(printer: Printer, value: Value): Fragment {
  checkOrder(printer, value.type.collation);
  const indexed = printer.indexes.find(value);
  // The index of `->>` sorts by bytes.
  if (indexed?.type.collation === unquotedCollation) return printer.value(indexed);
  if (indexed !== null) return collationKey(printer, printer.value(indexed), indexed);
  if (value.type.kind === 'json' && !printer.isPortable)
    return called(`${functionPrefix}json_sort_key`, printer.value(meantBy(value)));
  const isNumbered = /^(enum|set|time)$/.test(value.type.kind) && needsSortKey(printer, value);
  return isNumbered ? asNumber(printer, value) : groupKey(printer, value);
}

export const sortKeys = (printer: Printer, keys: readonly SortKey<Value>[]): Fragment =>
  joined(
    keys.map(({ value, direction }) => sql`${bare(sortKey(printer, value))}${direction}`),
    ', ',
  );
