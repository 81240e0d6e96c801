/**
 * The settings that an exported file carries to the tenant that adopts it. They stay in their hidden tables,
 * which every release since their introduction reads, so an earlier server takes them too.
 *
 * Must never give a tenant such a table that the server could not read: an adopted file may come from anyone.
 */
import Database from 'better-sqlite3';
import { bytesText } from '../../base/quantities.ts';
import { doubleQuoted } from '../../base/sqlite-script.ts';
import { isZone } from '../../sql/native/local-zone.ts';
import { type DialectName, storeDialectSql } from '../../sql/native/tenant-dialect.ts';
import { schemaOf } from './closed-database.ts';

/** For each table, an aggregate that is true if its rows are valid. The switches have no content. */
const validity: Readonly<Record<string, string>> = {
  __obs_dialect: "count(*) = 1 AND rowid = 1 AND name IN ('mysql', 'sqlite')",
  __obs_size_limit: 'count(*) = 1 AND bytes = CAST(bytes AS INTEGER) AND bytes >= 0',
  __obs_isolation: "count(*) = 1 AND rowid = 1 AND typeof(level) = 'text'",
  __obs_whole_doubles: "count(*) = 1 AND rule IN ('auto', 'integer', 'real')",
  __obs_collation: "count(*) = 1 AND rowid = 1 AND name <> '' AND name NOT GLOB '*[^0-9A-Za-z_]*'",
  __obs_local_zone: 'count(*) = 1 AND is_zone(name)',
  __obs_database: "count(*) <= 1 AND total(typeof(name) <> 'text') = 0",
  __obs_family:
    "total(NOT coalesce(table_name <> '' AND family <> '' AND max_versions >= 0 AND ttl_seconds >= 0, 0)) = 0",
};

/** What a file without the table gets when it is adopted. */
const adoptionDefaults = { __obs_dialect: 'sqlite', __obs_whole_doubles: 'auto' };

const has = (database: Database.Database, table: string): boolean =>
  database.prepare("SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ?").get(table) !== undefined;

const valueOf = (database: Database.Database, table: string): unknown =>
  has(database, table) ? database.prepare(`SELECT * FROM ${table}`).pluck().get() : undefined;

function storeDialect(database: Database.Database, dialect: DialectName): void {
  for (const sql of storeDialectSql(dialect)) database.exec(sql);
}

/** A tenant without a stored dialect has MySQL's, but a file without one has SQLite's. */
function dialectOf(database: Database.Database): DialectName | undefined {
  const stored = valueOf(database, '__obs_dialect') as DialectName | undefined;
  return stored ?? (has(database, '__obs_user') ? 'mysql' : undefined);
}

/** Call while the copy has its users. An adopted file whose settings never changed gets no further table. */
export function settleForExport(database: Database.Database): void {
  if (dialectOf(database) === 'mysql') storeDialect(database, 'mysql');
  for (const [table, usual] of Object.entries(adoptionDefaults))
    if (valueOf(database, table) === usual) database.exec(`DROP TABLE ${table}`);
}

/** Call before the server's other tables are dropped. Stores the dialect, and returns warnings. */
export function settleForAdoption(database: Database.Database, wanted: DialectName | undefined): string[] {
  const warnings: string[] = [];
  database.function('is_zone', { directOnly: true }, (name: unknown) =>
    Number(typeof name === 'string' && isZone(name)),
  );
  for (const [table, condition] of Object.entries(validity)) {
    if (!has(database, table) || isTrue(database, `SELECT ${condition} FROM ${table}`)) continue;
    database.exec(`DROP TABLE ${table}`);
    warnings.push(`the setting in table ${table} is left out, because it is not valid`);
  }
  const own = dialectOf(database);
  if (wanted !== undefined && own !== undefined && wanted !== own)
    warnings.push(`it comes from a tenant with the dialect ${own}, and gets the dialect ${wanted}`);
  // An export may carry no settings.
  if ((wanted ?? own) === undefined && schemaOf(database).some(({ sql }) => sql.includes('/*mysql {')))
    warnings.push(
      "its tables were defined in the MySQL dialect, but it gets the SQLite dialect; for a MySQL application, run SET GLOBAL ob_sql_dialect = 'mysql'",
    );
  storeDialect(database, wanted ?? own ?? 'sqlite');
  // It takes the place of the limit that the operator has configured.
  const limit = valueOf(database, '__obs_size_limit');
  if (typeof limit === 'number')
    warnings.push(
      `it keeps its own size limit (${limit === 0 ? 'none' : bytesText(limit)}); to change that, run obstandby tenant limit`,
    );
  return warnings;
}

const textColumnsSql = `SELECT t.name AS "table", c.name AS "column" FROM pragma_table_list AS t JOIN pragma_table_info(t.name) AS c
  WHERE t.type = 'table' AND t.name NOT GLOB 'sqlite_*' AND t.name NOT GLOB '__obs_*'
  AND (c.type LIKE '%char%' OR c.type LIKE '%clob%' OR c.type LIKE '%text%')`;

/**
 * Some JavaScript drivers of SQLite bind every number as a REAL, so their files have texts such as '5.0'. The
 * tenant gets the rule with which a number finds more of the file's texts. Returns warnings.
 */
export function settleWholeDoubles(database: Database.Database): string[] {
  if (has(database, '__obs_whole_doubles') || dialectOf(database) !== 'sqlite') return [];
  const columns = database.prepare<[], { table: string; column: string }>(textColumnsSql).all();
  let [plain, withFraction] = [0, 0];
  for (const [table, ofTable] of Map.groupBy(columns, each => each.table)) {
    const count = (suffix: string): string => {
      const tests = ofTable
        .map(({ column }) => doubleQuoted(column))
        .map(
          name =>
            `WHEN octet_length(${name}) < 20 AND ${name} COLLATE BINARY = CAST(${name} AS INTEGER) || '${suffix}' THEN 1`,
        );
      return `count(CASE ${tests.join(' ')} END)`;
    };
    const query = `SELECT ${count('')}, ${count('.0')} FROM ${doubleQuoted(table)}`;
    const [one = 0, other = 0] = database.prepare<[], number[]>(query).raw().get() ?? [];
    plain += one;
    withFraction += other;
  }
  if (withFraction <= plain) return [];
  database.exec("CREATE TABLE __obs_whole_doubles AS SELECT 'real' AS rule");
  return [
    "its TEXT columns have whole numbers such as '5.0', so a number from mysql2 is stored and found in that form; for '5', run SET GLOBAL ob_whole_doubles = 'auto'",
  ];
}

/** False also if the table lacks a column of the query. */
function isTrue(database: Database.Database, sql: string): boolean {
  try {
    return database.prepare(sql).pluck().get() === 1;
  } catch (error) {
    if (error instanceof Database.SqliteError && error.code === 'SQLITE_ERROR') return false;
    throw error;
  }
}
