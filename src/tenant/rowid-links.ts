/**
 * Finds the tables to whose implicit row ids a virtual table refers. A copy that is made with SQL gives such
 * rows other ids, and a search would then find the wrong ones.
 *
 * Only an index of external content declares the link. For any other table, triggers and keys show it, and a
 * doubtful case counts as a link.
 */
import { doubleQuoted, sqliteTokens, tokenName } from '../base/sqlite-script.ts';
import { isStored, isVectorChunksSql, virtualTableOf } from '../base/virtual-table.ts';
import type { Connection } from './pages/connection.ts';

const rowidNames = ['rowid', '_rowid_', 'oid'];
/** This many of the lowest keys are looked up in each table, and as many of the highest. */
const sampledKeys = 500;
/** Keys that are this similar to the ids of one table do not belong to a less similar one. */
const clearSimilarity = 0.9;

interface RowidTable {
  readonly name: string;
  /** The name by which SQL reads the row id. */
  readonly rowid: string;
  /** True if no INTEGER PRIMARY KEY stores the row id. */
  readonly isImplicit: boolean;
}

/** Undefined if columns have taken all three names. */
export function rowidNameOf(db: Connection, table: string): string | undefined {
  const columns = db
    .prepare<[string], string>("SELECT lower(name) FROM pragma_table_xinfo(?, 'main')")
    .pluck()
    .all(table);
  return rowidNames.find(name => !columns.includes(name));
}

function rowidTables(db: Connection): RowidTable[] {
  return db
    .prepare<[], { name: string; isImplicit: number }>(
      `SELECT name, NOT EXISTS (SELECT 1 FROM pragma_table_info(l.name, 'main') WHERE pk)
         OR EXISTS (SELECT 1 FROM pragma_index_list(l.name, 'main') WHERE origin = 'pk') AS isImplicit
       FROM pragma_table_list AS l WHERE schema = 'main' AND type = 'table' AND NOT wr
       AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '__obs_*' AND NOT ${isVectorChunksSql('name')}`,
    )
    .all()
    .flatMap(({ name, isImplicit }) => {
      const rowid = rowidNameOf(db, name);
      return rowid === undefined ? [] : { name, rowid, isImplicit: isImplicit === 1 };
    });
}

/** `name` and `sql` are those of a virtual table of the schema `main`. */
export function tablesLinkedByRowid(db: Connection, name: string, sql: string): RowidTable[] {
  const virtual = virtualTableOf(sql);
  if (virtual === null || !isStored(virtual)) return [];
  if (virtual.columns.some(column => /\btext\s+primary\b/i.test(column))) return [];
  const tables = rowidTables(db);
  const implicit = tables.filter(({ isImplicit }) => isImplicit);
  if (implicit.length === 0) return [];
  const content = tables.find(
    each => each.name.toLowerCase() === virtual.options.get('content')?.toLowerCase(),
  );
  if (content !== undefined) {
    const key = virtual.options.get('content_rowid')?.toLowerCase() ?? 'rowid';
    return content.isImplicit && rowidNames.includes(key) ? [content] : [];
  }
  const uses = new Map(tables.map(table => [table, useByTriggers(db, table.name, name)]));
  const isKnown = uses.values().some(use => use !== undefined && (use.passesRowid || use.inserts));
  const similar = isKnown ? [] : similarTables(db, name, tables);
  return implicit.filter(table => uses.get(table)?.passesRowid ?? similar.includes(table));
}

/** Undefined if no trigger of `table` names the virtual table. */
function useByTriggers(
  db: Connection,
  table: string,
  virtual: string,
): { readonly passesRowid: boolean; readonly inserts: boolean } | undefined {
  const triggers = db
    .prepare<[string], string>(
      "SELECT sql FROM main.sqlite_schema WHERE type = 'trigger' AND tbl_name = ? COLLATE NOCASE",
    )
    .pluck()
    .all(table)
    .map(sql => Array.from(sqliteTokens(sql), token => tokenName(sql, token)))
    .filter(names => names.includes(virtual.toLowerCase()));
  if (triggers.length === 0) return undefined;
  const has = (before: RegExp, wanted: readonly string[]): boolean =>
    triggers.some(names =>
      names.some((name, at) => wanted.includes(name) && before.test(names[at - 1] ?? '')),
    );
  return { passesRowid: has(/^(\.|select)$/, rowidNames), inserts: has(/^into$/, [virtual.toLowerCase()]) };
}

/** The tables that have most of the virtual table's keys as row ids. All of them if it lists no keys. */
function similarTables(
  db: Connection,
  virtual: string,
  tables: readonly RowidTable[],
): readonly RowidTable[] {
  const numberOf = (query: string): number => Number(db.prepare(query).pluck().get());
  const shadow = ['_docsize', '_content', '_rowids', '_rowid']
    .map(suffix => virtual + suffix)
    .find(name => db.prepare("SELECT 1 FROM pragma_table_list(?) WHERE type = 'shadow'").get(name));
  if (shadow === undefined) return tables;
  const keys = `main.${doubleQuoted(shadow)}`;
  const sample = ['ASC', 'DESC']
    .map(order => `SELECT * FROM (SELECT rowid AS id FROM ${keys} ORDER BY 1 ${order} LIMIT ${sampledKeys})`)
    .join(' UNION ');
  const keyCount = numberOf(`SELECT count(*) FROM ${keys}`);
  const scored = tables.flatMap(table => {
    const rows = `main.${doubleQuoted(table.name)}`;
    const share = numberOf(
      `SELECT avg(EXISTS (SELECT 1 FROM ${rows} AS t WHERE t.${table.rowid} = k.id)) FROM (${sample}) AS k`,
    );
    if (share < 0.5) return [];
    const common = share * keyCount;
    return { table, similarity: common / (keyCount + numberOf(`SELECT count(*) FROM ${rows}`) - common) };
  });
  const best = Math.max(0, ...scored.map(({ similarity }) => similarity));
  return scored
    .filter(({ similarity }) => best < clearSimilarity || similarity === best)
    .map(each => each.table);
}
