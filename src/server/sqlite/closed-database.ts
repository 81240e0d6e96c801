/** Opens and edits a database file that no other connection uses. */
import Database from 'better-sqlite3';
import { loadSqliteVec } from '../../builtins/vectors/sqlite-vec.ts';

export interface SchemaObject {
  readonly type: string;
  readonly name: string;
  readonly sql: string;
}

export function withDatabase<Result>(path: string, use: (database: Database.Database) => Result): Result {
  const database = new Database(path);
  try {
    loadSqliteVec(database);
    database.pragma('synchronous = OFF');
    return use(database);
  } finally {
    database.close();
  }
}

export const schemaOf = (database: Database.Database): SchemaObject[] =>
  database.prepare<[], SchemaObject>('SELECT type, name, sql FROM sqlite_schema WHERE sql NOT NULL').all();

export const serverTablesOf = (database: Database.Database): string[] =>
  database
    .prepare<[], string>("SELECT name FROM sqlite_schema WHERE type = 'table' AND name GLOB '__obs_*'")
    .pluck()
    .all();

/** Gives objects these texts in place, which keeps the order in which triggers fire. Returns the changed. */
export function editSchema(database: Database.Database, objects: readonly SchemaObject[]): SchemaObject[] {
  const stored = new Map(schemaOf(database).map(({ type, name, sql }) => [`${type} ${name}`, sql]));
  const changed = objects.filter(({ type, name, sql }) => stored.get(`${type} ${name}`) !== sql);
  if (changed.length === 0) return changed;
  database.unsafeMode(true).pragma('writable_schema = ON');
  const update = database.prepare('UPDATE sqlite_schema SET sql = ? WHERE type = ? AND name = ?');
  for (const { type, name, sql } of changed) update.run(sql, type, name);
  database.pragma('writable_schema = RESET');
  database.unsafeMode(false);
  return changed;
}
