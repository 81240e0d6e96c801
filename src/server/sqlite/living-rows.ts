/**
 * Removes the remains of deleted data from a database file. SQLite leaves them in free pages, in the unused
 * parts of other pages, in the samples of ANALYZE, and in full-text, R-tree and `vec0` tables.
 *
 * Must never change a rowid. VACUUM renumbers the rows of a table without any index; VACUUM INTO does not.
 */
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import type Database from 'better-sqlite3';
import { doubleQuoted, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { type VirtualTable, virtualTableOf } from '../../base/virtual-table.ts';
import { registerFunctions } from '../../builtins/functions/registry.ts';
import { editSchema, type SchemaObject, schemaOf, withDatabase } from './closed-database.ts';
import { clearUnusedSlots } from './vec0-chunks.ts';

/**
 * Rewrites the file without unused space. Every table keeps its content, also those of virtual tables. Needs
 * space for a second copy. If it throws, the file keeps its rows and its schema.
 */
export function dropUnusedSpace(path: string): void {
  const clean = `${path}-clean`;
  try {
    writeFileSync(clean, '', { mode: 0o600 });
    const schema = withDatabase(path, database => vacuumInto(database, clean));
    withDatabase(clean, database => editSchema(database, schema));
    renameSync(clean, path);
  } finally {
    rmSync(clean, { force: true });
  }
}

/** Clears what SQLite's own tables still know of deleted rows. Follow it with `dropUnusedSpace`. */
export function forgetDeletedRows(database: Database.Database): void {
  registerFunctions(database);
  for (const { name, sql } of schemaOf(database)) {
    if (/^sqlite_stat[234]$/.test(name)) database.exec(`DELETE FROM ${name}`);
    const virtual = virtualTableOf(sql);
    if (virtual === null) continue;
    if (/^fts[345]$/.test(virtual.module)) rebuildFullText(database, name, virtual);
    else if (/^(rtree|geopoly)/.test(virtual.module)) clearUnusedCells(database, name, virtual);
    else if (virtual.module === 'vec0') clearUnusedSlots(database, name);
  }
}

/** Returns the schema that the copy must have. */
function vacuumInto(database: Database.Database, path: string): SchemaObject[] {
  registerFunctions(database);
  const schema = schemaOf(database);
  editSchema(database, schema.map(withKnownCollations));
  try {
    database.prepare('VACUUM INTO ?').run(path);
  } finally {
    editSchema(database, schema);
  }
  return schema;
}

/** SQLite opens a table whose column has an application's own collation, but cannot create one. */
function withKnownCollations(object: SchemaObject): SchemaObject {
  if (object.type !== 'table' || !/collate/i.test(object.sql)) return object;
  let { sql } = object;
  const tokens = [...sqliteTokens(sql)];
  const names = tokens.filter((_, at) => tokens[at - 1]?.text === 'collate');
  for (const name of names.toReversed())
    if (!/^(binary|nocase|rtrim)$/.test(tokenName(sql, name)))
      sql = `${sql.slice(0, name.start)} BINARY ${sql.slice(name.end)}`;
  return { ...object, sql };
}

/**
 * A delete only adds markers to a full-text index, and even a merge may keep them. An index without content,
 * or one that covers other rows than its content table has, cannot be rebuilt, and is only merged.
 */
function rebuildFullText(database: Database.Database, name: string, { module, options }: VirtualTable): void {
  const table = doubleQuoted(name);
  const command = (text: string): void =>
    void database.exec(`INSERT INTO ${table} (${table}) VALUES ('${text}')`);
  const matchesContent = (): boolean => {
    try {
      if (module === 'fts5')
        database.exec(`INSERT INTO ${table} (${table}, rank) VALUES ('integrity-check', 1)`);
      else command('integrity-check');
      return true;
    } catch (error) {
      // The second code means that the content cannot be read, as after its table was dropped.
      if (/^SQLITE_(CORRUPT_VTAB|ERROR)$/.test((error as { code?: string }).code ?? '')) return false;
      throw error;
    }
  };
  const content = options.get('content');
  const isWhole = content === undefined ? !options.has('uncompress') : content !== '' && matchesContent();
  command(isWhole ? 'rebuild' : 'optimize');
}

/** A node has a fixed size: 2 bytes of depth, 2 for the number of cells, and cells of a rowid and a box. */
function clearUnusedCells(
  database: Database.Database,
  name: string,
  { module, columns }: VirtualTable,
): void {
  const coordinates = module === 'geopoly' ? 4 : columns.filter(text => !text.startsWith('+')).length - 1;
  database.function('without_unused_cells', (node: unknown) => {
    const bytes = node as Buffer;
    return bytes.fill(0, Math.min(bytes.length, 4 + bytes.readUInt16BE(2) * (8 + 4 * coordinates)));
  });
  database
    .unsafeMode(true)
    .exec(`UPDATE ${doubleQuoted(`${name}_node`)} SET data = without_unused_cells(data)`);
  database.unsafeMode(false);
}
