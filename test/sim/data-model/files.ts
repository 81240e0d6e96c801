/** The model's folder of plain SQLite files, and their comparison. Must never use the product's code. */
import { copyFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';

export type Counters = ReadonlyMap<string, number>;

function withFile<Result>(path: string, use: (database: Database.Database) => Result): Result {
  const database = new Database(path);
  try {
    return use(database);
  } finally {
    database.close();
  }
}

export class Folder {
  readonly #path: string;
  #count = 0;

  constructor(path: string) {
    this.#path = path;
    mkdirSync(path);
  }

  newPath(): string {
    return join(this.#path, String(++this.#count));
  }

  /** Runs a script on a copy of `file`, or on an empty database. Returns null if SQLite refuses it. */
  changed(file: string | null, sql: string): string | null {
    const path = this.newPath();
    if (file !== null) copyFileSync(file, path);
    try {
      withFile(path, database => database.exec(`PRAGMA foreign_keys = ON; ${sql}`));
      return path;
    } catch (error) {
      if (/FOREIGN KEY|no such table|already exists/.test(String(error))) return null;
      throw error;
    }
  }
}

const countersSql = `SELECT name, coalesce(seq, 0) FROM sqlite_schema LEFT JOIN sqlite_sequence USING (name)
  WHERE type = 'table' AND sql LIKE '%AUTOINCREMENT%'`;

/** The last id that each table has issued. */
export const countersOf = (file: string): Counters =>
  withFile(file, database => new Map(database.prepare<[], [string, number]>(countersSql).raw().all()));

export const setCountersSql = (counters: Counters): string =>
  [...counters]
    .map(
      ([table, last]) => `DELETE FROM sqlite_sequence WHERE name = '${table}';
        INSERT INTO sqlite_sequence VALUES ('${table}', ${last});`,
    )
    .join('');

/** Everything that an application can see, apart from the counters: one line for each object and row. */
const contentOf = (file: string): string[] =>
  withFile(file, database => {
    const rows = (sql: string): unknown[][] => database.prepare<[], unknown[]>(sql).raw().all();
    const objects = `sqlite_schema WHERE NOT (name GLOB 'sqlite_*' OR name GLOB '__obs_*' OR name GLOB 'search_*')`;
    const tables = rows(`SELECT name FROM ${objects} AND type = 'table' ORDER BY name`).map(String);
    const sources = [...tables, 'pragma_user_version', 'pragma_integrity_check'];
    if (tables.includes('search')) sources.push(`(SELECT rowid FROM search('word'))`);
    return [
      ...rows(`SELECT sql FROM ${objects} ORDER BY name`).map(String),
      ...sources.flatMap(from => rows(`SELECT * FROM ${from}`).map(row => `${from} ${JSON.stringify(row)}`)),
    ];
  });

/** Describes how `actual` differs, or returns null. A counter may be ahead, since that only leaves a gap. */
export function differenceOf(expected: string, actual: string): string | null {
  const extra = contentOf(actual);
  const missing: string[] = [];
  for (const line of contentOf(expected)) {
    if (extra.includes(line)) extra.splice(extra.indexOf(line), 1);
    else missing.push(line);
  }
  const text = (lines: string[]): string =>
    `${lines.length} (${lines
      .slice(0, 4)
      .map(line => line.slice(0, 120))
      .join('; ')})`;
  if (missing.length + extra.length > 0) return `rows missing: ${text(missing)}, extra: ${text(extra)}`;
  const counters = countersOf(actual);
  for (const [table, last] of countersOf(expected))
    if ((counters.get(table) ?? 0) < last)
      return `${table} would issue ids again: its counter is ${counters.get(table)}, not ${last}`;
  return null;
}
