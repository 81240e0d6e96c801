/** Gives `information_schema` the declarations in SQLite's CREATE texts, as JSON. */
import { sqliteTokens } from '../../base/sqlite-script.ts';
import {
  declarationOf,
  definitionClause,
  isNativeTrigger,
  partsOf,
  splitSource,
  storedTable,
  unquoted,
} from '../../base/stored-schema.ts';
import { storesRows, virtualTableOf } from '../../base/virtual-table.ts';
import type { FunctionTable } from './definition.ts';

/** A query asks for the columns of one table in a row. */
let last = { name: '', sql: '', table: storedTable('', '') };

function tableOf(name: string, sql: string): typeof last.table {
  if (last.name !== name || last.sql !== sql) last = { name, sql, table: storedTable(name, sql) };
  return last.table;
}

/** A native trigger has its SQLite text for a body, so that a dump keeps it. */
function triggerOf(name: string, sql: string): object {
  if (!isNativeTrigger(name, sql)) return declarationOf(sql).trigger ?? {};
  const words = Array.from(sqliteTokens(sql), ({ text }) => text.toUpperCase());
  const at = words.findIndex(word => /^(INSERT|UPDATE|DELETE)$/.test(word));
  return {
    timing: words[at - 1] === 'AFTER' ? 'AFTER' : 'BEFORE',
    event: words[at],
    body: definitionClause([sql]),
  };
}

export const schemaFunctions: FunctionTable = {
  declared_table: { scalar: (name, sql) => JSON.stringify(tableOf(String(name), String(sql))) },
  declared_column: {
    scalar: (name, sql, column) =>
      JSON.stringify(tableOf(String(name), String(sql)).columns[String(column)] ?? {}),
  },
  declared_trigger: { scalar: (name, sql) => JSON.stringify(triggerOf(String(name), String(sql))) },
  // mysqldump writes no rows for a FEDERATED table.
  table_engine: {
    scalar: sql => {
      const virtual = virtualTableOf(String(sql));
      return virtual === null || storesRows(virtual) ? 'InnoDB' : 'FEDERATED';
    },
  },
  declared_text: {
    scalar: stored => {
      const { text, sql } = splitSource(String(stored ?? ''));
      // Programs look for MySQL's quotes to find the columns that a check reads.
      const requoted = (found: string): string =>
        found.startsWith('"') ? `\`${unquoted(found).replaceAll('`', '``')}\`` : found;
      return text ?? sql.replaceAll(/'[^']*'|"(?:[^"]|"")*"/g, requoted);
    },
  },
  declared_prefix: {
    scalar: (sql, position) => {
      const prefix = partsOf(String(sql)).parts[Number(position)]?.declaration.prefix;
      return prefix === undefined ? null : BigInt(prefix);
    },
  },
};
