/** Gives `information_schema` the declarations in SQLite's CREATE texts, as JSON. */
import type { Cell } from '../../base/cell.ts';
import { shortestSingle } from '../../base/decimal.ts';
import { backquoted, hasWords, replaceTokens, sqliteTokens, triggerHead } from '../../base/sqlite-script.ts';
import {
  declarationOf,
  definitionClause,
  isNativeTrigger,
  partsOf,
  splitSource,
  storedTable,
  unquoted,
} from '../../base/stored-schema.ts';
import { isStored, virtualTableOf } from '../../base/virtual-table.ts';
import { isSingle, valueType } from '../values/value-type.ts';
import type { FunctionTable } from './definition.ts';

/** A type that was declared in the SQLite dialect may name any scale. */
const scaleMax = 30;

/** A query asks for the columns of one table in a row. */
let last = { name: '', sql: '', table: storedTable('', '') };

function tableOf(name: string, sql: string): typeof last.table {
  if (last.name !== name || last.sql !== sql) last = { name, sql, table: storedTable(name, sql) };
  return last.table;
}

/** A native trigger has its SQLite text for a body, so that a dump keeps it. */
function triggerOf(name: string, sql: string): object {
  if (!isNativeTrigger(name, sql)) return declarationOf(sql).trigger ?? {};
  return { ...triggerHead(sql), body: definitionClause([sql]) };
}

/** A view records only the types of its columns. */
function columnOf(name: string, sql: string, column: string): object {
  if (!sql.startsWith('CREATE VIEW')) return tableOf(name, sql).columns[column] ?? {};
  return { type: declarationOf(sql).types?.[column.toLowerCase()] };
}

/** The text after a view's AS, in MySQL's spelling if that was kept. */
function viewQuery(stored: string): string {
  const declaration = sqliteTokens(stored, 0, true).find(({ start }) => stored.startsWith('/*mysql ', start));
  const { text, sql } = splitSource(stored.slice(declaration?.start));
  const definition = text ?? sql;
  for (const token of sqliteTokens(definition))
    if (token.text === 'as') return definition.slice(token.end).trim();
  return definition;
}

/** Programs look for MySQL's quotes to find the columns that a check reads. */
const withBackquotes = (sql: string): string =>
  replaceTokens(sql, ({ start, end }) =>
    sql[start] === '"' ? backquoted(unquoted(sql.slice(start, end))) : undefined,
  );

/** MySQL shows a DECIMAL's default with all its fraction digits, a FLOAT's with few, and a BIT's as bits. */
function shownDefault(declared: string, value: Cell): Cell {
  const [, whole, fraction = ''] = /^(-?\d+)(?:\.(\d*))?$/.exec(String(value)) ?? [];
  if (whole === undefined) return value;
  const type = valueType(declared);
  if (isSingle(type)) return String(shortestSingle(Number(value)));
  if (type.kind === 'bit') return `b'${BigInt(whole).toString(2)}'`;
  return type.kind === 'decimal' && type.scale > fraction.length
    ? `${whole}.${fraction.padEnd(Math.min(type.scale, scaleMax), '0')}`
    : value;
}

export const schemaFunctions: FunctionTable = {
  declared_table: { scalar: (name, sql) => JSON.stringify(tableOf(String(name), String(sql))) },
  declared_column: {
    scalar: (name, sql, column) => JSON.stringify(columnOf(String(name), String(sql), String(column))),
  },
  generates_ids: { scalar: sql => BigInt(hasWords(String(sql), 'autoincrement')) },
  shown_default: { scalar: (type, value) => shownDefault(String(type), value) },
  set_length: {
    scalar: declared => {
      const type = valueType(String(declared));
      return type.kind === 'set' ? BigInt(Array.from(type.members.join()).length) : null;
    },
  },
  view_collation: { scalar: sql => declarationOf(String(sql)).collation ?? null },
  view_query: { scalar: sql => viewQuery(String(sql)) },
  declared_trigger: { scalar: (name, sql) => JSON.stringify(triggerOf(String(name), String(sql))) },
  // `mysqldump` writes no rows for a FEDERATED table.
  table_engine: {
    scalar: sql => {
      const virtual = virtualTableOf(String(sql));
      return virtual === null || isStored(virtual) ? 'InnoDB' : 'FEDERATED';
    },
  },
  declared_text: {
    scalar: stored => {
      const { text, sql } = splitSource(String(stored ?? ''));
      return text ?? withBackquotes(sql);
    },
  },
  declared_prefix: {
    scalar: (sql, position) => {
      const prefix = partsOf(String(sql)).parts[Number(position)]?.declaration.prefix;
      return prefix === undefined ? null : BigInt(prefix);
    },
  },
};
