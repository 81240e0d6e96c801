/**
 * Finds what a tenant could not use in a database that is being adopted. Objects that would make listings or
 * dumps fail are refused; the rest are warnings.
 */
import Database from 'better-sqlite3';
import { ObError } from '../../base/errors.ts';
import { isVectorChunksSql, virtualTableOf } from '../../base/virtual-table.ts';
import { registerFunctions } from '../../builtins/functions/registry.ts';
import { loadSqliteVec } from '../../builtins/vectors/sqlite-vec.ts';
import { quoteName } from '../../sql/dialect/print/fragment.ts';
import { whyNotDumpable } from '../../tenant/dump-check.ts';

interface SchemaObject {
  readonly type: 'table' | 'virtual' | 'index' | 'view';
  readonly name: string;
  readonly sql: string;
}

/** Tables come first, because the others are created on them. */
const objectsSql = `SELECT coalesce(l.type, s.type) AS type, s.name, s.sql FROM sqlite_schema AS s LEFT JOIN pragma_table_list AS l USING (name)
  WHERE s.type <> 'trigger' AND l.type IS NOT 'shadow' AND s.name NOT GLOB 'sqlite_*'
  AND NOT ${isVectorChunksSql('s.name')} ORDER BY l.type IS NOT 'table', s.rowid`;

/** SQLite's message, or null. */
function failureOf(action: () => unknown): string | null {
  try {
    action();
    return null;
  } catch (error) {
    if (!(error instanceof Database.SqliteError) || /^SQLITE_(CORRUPT|IOERR|FULL)/.test(error.code))
      throw error;
    return error.message;
  }
}

/** Drops the views that no program could run, and returns warnings. Throws OBS_ADOPT_UNSUPPORTED. */
export function checkSchema(copy: Database.Database, source: string): string[] {
  const warnings: string[] = [];
  const refusals: string[] = [];
  const empty = new Database(':memory:');
  try {
    loadSqliteVec(empty);
    // A file that was exported from a tenant may call the server's functions.
    for (const database of [copy, empty]) registerFunctions(database);
    for (const object of copy.prepare<[], SchemaObject>(objectsSql).all()) {
      const { type, name, sql } = object;
      const why =
        failureOf(() => empty.prepare(sql).run()) ??
        (type === 'index' ? null : failureOf(() => copy.prepare(`SELECT * FROM ${quoteName(name)}`))) ??
        (type === 'virtual' ? contentFailure(copy, object) : null);
      if (why === null) warnings.push(...limitsOf(copy, object));
      else if (type === 'view' && !/^no such (function|module|collation)/.test(why)) {
        copy.exec(`DROP VIEW ${quoteName(name)}`);
        warnings.push(`view ${name} is left out, because it cannot run: ${why}`);
      } else if (
        type === 'table' &&
        why.startsWith('no such collation') &&
        !indexesForeignCollation(copy, name)
      )
        warnings.push(`table ${name} has a column that cannot be compared or sorted: ${why}`);
      // The indexes of such a table were judged with it.
      else if (type !== 'index' || !why.startsWith('no such table'))
        refusals.push(`${type === 'virtual' ? 'virtual table' : type} ${name} (${why})`);
    }
  } finally {
    empty.close();
  }
  if (refusals.length > 0)
    throw new ObError('OBS_ADOPT_UNSUPPORTED', { path: source, objects: refusals.join(', ') });
  return warnings;
}

const indexesForeignCollation = (copy: Database.Database, table: string): boolean =>
  copy
    .prepare(
      "SELECT 1 FROM pragma_index_list(?) AS l, pragma_index_xinfo(l.name) AS i WHERE upper(i.coll) NOT IN ('BINARY', 'NOCASE', 'RTRIM')",
    )
    .get(table) !== undefined;

/** Why the external content of a full-text table cannot be dumped, or null. */
function contentFailure(copy: Database.Database, { name, sql }: SchemaObject): string | null {
  if (!virtualTableOf(sql)?.options.get('content')) return null;
  const reserved = `${name}_content`;
  if (copy.prepare('SELECT 1 FROM pragma_table_list(?)').get(reserved) !== undefined)
    return `SQLite reserves the name of table ${reserved} for it`;
  return failureOf(() => copy.prepare(`SELECT * FROM ${quoteName(name)}`).get());
}

/** Compiling a write also compiles the defaults, foreign keys and triggers that it needs. */
function limitsOf(copy: Database.Database, { type, name, sql }: SchemaObject): string[] {
  if (type === 'index') return [];
  if (virtualTableOf(sql) !== null) {
    const why = whyNotDumpable(copy, name);
    return why === undefined ? [] : [`mysqldump cannot carry ${name}, because ${why}; tenant export can`];
  }
  const table = quoteName(name);
  const columns = copy.prepare<[string], string>('SELECT name FROM pragma_table_info(?)').pluck().all(name);
  const writes = {
    INSERT: `INSERT INTO ${table} DEFAULT VALUES`,
    UPDATE: `UPDATE ${table} SET ${columns.map(column => `${quoteName(column)} = NULL`).join(', ')}`,
    DELETE: `DELETE FROM ${table}`,
  };
  return Object.entries(writes).flatMap(([verb, write]) => {
    const why = failureOf(() => copy.prepare(write));
    return why === null || why.endsWith('because it is a view')
      ? []
      : [`${verb} on ${name} can fail: ${why}`];
  });
}
