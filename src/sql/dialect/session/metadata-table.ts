/** Builds the subqueries that emulate MySQL's metadata tables, and decides which columns ignore case. */
import type { Cell } from '../../../base/cell.ts';
import type { Outputs } from '../bind/typed-tree.ts';
import { orNull, text, unknown } from '../bind/types.ts';
import { type Fragment, quoteCell, quoteName, sql } from '../print/fragment.ts';

export interface MetadataTable {
  readonly sql: Fragment;
  readonly outputs: Outputs;
}

/**
 * The text columns that ignore case in MySQL when `lower_case_table_names` is 1. Types, defaults and
 * definitions are case-sensitive.
 */
const ignoresCase = (column: string): boolean =>
  /_(NAME|SCHEMA|CATALOG|TABLE)$|COLLATION|NULLABLE/.test(column) ||
  /^(ENGINE|EXTRA|PRIVILEGES|IS_VISIBLE|TABLE_COMMENT|CHARACTER_SET_CLIENT|ACTION_ORIENTATION)$/.test(column);

const caseless = orNull(text(Number.NaN, { name: 'nocase', origin: 'column' }));

/** `columns` has the expression of each column, and `from` is what follows FROM. */
export function tableOf(
  columns: Readonly<Record<string, Fragment | string>>,
  from: Fragment | string,
  isCaseless: (name: string) => boolean = ignoresCase,
): MetadataTable {
  const items = Object.entries(columns).map(
    ([name, value], at) =>
      sql`${at === 0 ? '' : ', '}(${value})${isCaseless(name) ? ' COLLATE NOCASE' : ''} AS ${quoteName(name)}`,
  );
  const list = Object.keys(columns).map(name => ({
    name,
    keepsName: true,
    type: isCaseless(name) ? caseless : unknown,
  }));
  return { sql: sql`(SELECT ${items} FROM ${from})`, outputs: { list, isComplete: true } };
}

/** All its texts ignore case. */
export const tableOfRows = (names: readonly string[], rows: readonly (readonly Cell[])[]): MetadataTable =>
  tableOf(
    Object.fromEntries(names.map((name, at) => [name, `column${at + 1}`])),
    `(VALUES ${rows.map(row => `(${row.map(quoteCell).join(', ')})`).join(', ')})`,
    name => typeof rows[0]?.[names.indexOf(name)] === 'string',
  );

/** `names` are separated by white space. */
export const emptyTable = (names: string): MetadataTable =>
  tableOf(Object.fromEntries(names.split(/\s+/).map(name => [name, 'NULL'])), '(SELECT 1) WHERE 0');
