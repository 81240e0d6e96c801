/**
 * Emulates the parts of information_schema that clients and drivers use. Each table reference is replaced by a subquery over
 * SQLite's schema, so any query works, including joins, and sees the statement's snapshot. Hidden system tables are omitted.
 */
import type { Cell } from '../../../base/cell.ts';
import { listedCollations } from '../../../base/collations.ts';
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import { reservedWords } from '../parse/parser.ts';
import { type Fragment, quoteCell, quoteName, quoteText, sql } from '../print/fragment.ts';
import {
  assigningTable,
  collatedIndexSuffix,
  fullTextSuffix,
  isFullTextSql,
  isNoShadowSql,
  prefixIndexSuffix,
} from '../schema/shadow-tables.ts';

const schema: Fragment = [{ kind: 'session', value: { kind: 'schema-name' } }];

export const tenantCollation: Fragment = [
  { kind: 'session', value: { kind: 'system-variable', name: 'collation_database' } },
];

const visible = (name: string): string =>
  `${name} NOT GLOB 'sqlite_*' AND ${name} NOT GLOB '[_][_]obs[_]*' AND ${name} <> '${assigningTable}' AND ${name} NOT GLOB '*${fullTextSuffix}'`;

const objects = `(SELECT name, type, sql FROM sqlite_schema WHERE type IN ('table', 'view') AND ${visible('name')} AND ${isNoShadowSql})`;

/** A field of the declaration (`stored-schema.ts`) of table `t`, and of its column `c`. */
const ofTable = (field: string): string => `(${functionPrefix}declared_table(t.name, t.sql) ->> '${field}')`;
const ofColumn = (field: string): string =>
  `(${functionPrefix}declared_column(t.name, t.sql, c.name) ->> '${field}')`;
/** The MySQL text of a parenthesised expression. */
const declaredText = (stored: string): string =>
  `${functionPrefix}declared_text(substr(${stored}, 2, length(${stored}) - 2))`;
const computed = ofColumn('defaultExpression');
const foreignKeyName = `(${ofTable('foreignKeys')} ->> ('$[#-' || (f.id + 1) || '].name'))`;
const checks = `${objects} AS t, json_each(${ofTable('checks')}) AS k`;
export const tableCollation: string = `coalesce(${ofTable('collation')}, 'utf8mb4_bin')`;
export const tableEngine: string = `CASE t.type WHEN 'table' THEN ${functionPrefix}table_engine(t.sql) END`;
export const tableComment: string = `CASE t.type WHEN 'view' THEN 'VIEW' ELSE coalesce(${ofTable('comment')}, '') END`;

/** A generated id is SQLite's primary key, so a declared key of other columns is this index. */
const isPrimaryIndex = "(l.origin = 'pk' OR l.name = t.name || '$primary_key')";

/** MySQL's name for an index of table `t`, derived from SQLite's. */
const keyName = `CASE WHEN ${isPrimaryIndex} THEN 'PRIMARY' WHEN l.name GLOB 'sqlite_autoindex_*' THEN (SELECT name FROM pragma_index_info(l.name) LIMIT 1) WHEN instr(l.name, '$') > 0 THEN substr(l.name, CASE WHEN lower(substr(l.name, 1, length(t.name) + 1)) = lower(t.name) || '$' THEN length(t.name) ELSE instr(l.name, '$') - 1 END + 2) ELSE l.name END`;

/** row-id keys have no index in SQLite; clients expect one named PRIMARY */
const keyParts =
  `SELECT t.name AS table_name, ${keyName} AS key_name, l."unique" AS is_unique, i.seqno + 1 AS position, i.name AS column_name, i."desc" AS descending, ${isPrimaryIndex} AS is_primary, ` +
  `${functionPrefix}declared_prefix((SELECT sql FROM sqlite_schema WHERE name = l.name), i.seqno) AS prefix, ` +
  `iif(l.partial AND EXISTS (SELECT 1 FROM sqlite_schema WHERE name = l.name || '${fullTextSuffix}'), 'FULLTEXT', 'BTREE') AS index_type ` +
  `FROM ${objects} AS t, pragma_index_list(t.name) AS l, pragma_index_xinfo(l.name) AS i WHERE t.type = 'table' AND i.key = 1 AND l.name NOT GLOB '*${prefixIndexSuffix}' AND l.name NOT GLOB '*${collatedIndexSuffix}' ` +
  `UNION ALL SELECT t.name, 'PRIMARY', 1, c.pk, c.name, 0, 1, NULL, 'BTREE' FROM ${objects} AS t, pragma_table_info(t.name) AS c ` +
  `WHERE t.type = 'table' AND c.pk > 0 AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.name) AS l WHERE ${isPrimaryIndex})`;

const baseType = `coalesce(${ofColumn('type')}, lower(CASE WHEN c.type = '' THEN 'text' WHEN c.type = 'INTEGER' THEN 'int' WHEN c.type = 'JSON TEXT' THEN 'json' ELSE c.type END))`;

const columnRows: string =
  `SELECT t.name AS table_name, c.name AS column_name, c.cid + 1 AS position, ` +
  `CASE WHEN ${ofColumn('noDefault')} THEN NULL WHEN ${computed} GLOB '(*' THEN substr(${computed}, 2, length(${computed}) - 2) WHEN ${computed} IS NOT NULL THEN ${computed} WHEN upper(c.dflt_value) IN ('TRUE', 'FALSE') THEN iif(upper(c.dflt_value) = 'TRUE', '1', '0') WHEN c.dflt_value GLOB '''*''' THEN replace(substr(c.dflt_value, 2, length(c.dflt_value) - 2), '''''', '''') WHEN upper(c.dflt_value) = 'NULL' THEN NULL ELSE c.dflt_value END AS default_value, ` +
  `CASE WHEN c."notnull" OR c.pk > 0 THEN 'NO' ELSE 'YES' END AS nullable, ${baseType} AS column_type, ` +
  `CASE WHEN instr(${baseType}, '(') > 0 THEN substr(${baseType}, 1, instr(${baseType}, '(') - 1) ELSE replace(${baseType}, ' unsigned', '') END AS data_type, ` +
  `CASE WHEN ${baseType} GLOB '*([0-9]*' AND ${baseType} NOT GLOB '*''*' THEN CAST(substr(${baseType}, instr(${baseType}, '(') + 1) AS INTEGER) WHEN instr(c.type, '(') > 0 THEN CAST(substr(c.type, instr(c.type, '(') + 1) AS INTEGER) END AS size, ` +
  `CASE WHEN c.pk > 0 THEN 'PRI' WHEN EXISTS (SELECT 1 FROM pragma_index_list(t.name) AS l WHERE l."unique" AND (SELECT count(*) FROM pragma_index_info(l.name)) = 1 AND (SELECT name FROM pragma_index_info(l.name)) = c.name) THEN 'UNI' ` +
  `WHEN EXISTS (SELECT 1 FROM pragma_index_list(t.name) AS l WHERE (SELECT name FROM pragma_index_info(l.name) WHERE seqno = 0) = c.name) THEN 'MUL' ELSE '' END AS key, ` +
  `ltrim(CASE WHEN c.pk = 1 AND t.sql LIKE '%AUTOINCREMENT%' THEN 'auto_increment' WHEN c.hidden = 2 THEN 'VIRTUAL GENERATED' WHEN c.hidden = 3 THEN 'STORED GENERATED' WHEN c.dflt_value = 'CURRENT_TIMESTAMP' OR ${computed} IS NOT NULL OR c.dflt_value GLOB '(*' THEN 'DEFAULT_GENERATED' ELSE '' END || coalesce(' on update ' || ${ofColumn('onUpdate')}, '')) AS extra, ` +
  `coalesce(${ofColumn('collation')}, iif(${ofColumn('caseless')}, 'utf8mb4_general_ci', 'utf8mb4_bin')) AS collation, ` +
  `coalesce(${ofColumn('comment')}, '') AS comment, ${declaredText(ofColumn('generated'))} AS expression ` +
  `FROM ${objects} AS t, pragma_table_xinfo(t.name) AS c WHERE c.hidden <> 1 ` +
  // dumps name the columns of a table that has an invisible one, and so keep the ids that tie its rows to others
  `UNION ALL SELECT t.name, 'rowid', (SELECT count(*) + 1 FROM pragma_table_info(t.name)), NULL, 'NO', 'bigint', 'bigint', NULL, 'PRI', 'INVISIBLE', NULL, '', '' FROM ${objects} AS t WHERE ${isFullTextSql}`;

export const isTextColumn =
  "data_type LIKE '%char%' OR data_type LIKE '%text%' OR data_type IN ('enum', 'set')";

const textLength =
  "coalesce(size, CASE substr(data_type, 1, 4) WHEN 'tiny' THEN 255 WHEN 'medi' THEN 16777215 WHEN 'long' THEN 4294967295 ELSE 65535 END)";
const hasLength = `${isTextColumn} OR data_type LIKE '%binary' OR data_type LIKE '%blob'`;

/** The triggers that clients declared on tables. Native ones fire by their `position`, which a dump must keep. */
export const triggerRows: string = `(SELECT * FROM (SELECT name, position, tbl_name AS table_name, d ->> 'event' AS event, d ->> 'timing' AS timing, d ->> 'body' AS body FROM (SELECT name, tbl_name, ${functionPrefix}declared_trigger(name, sql) AS d, iif(instr(sql, '/*mysql '), 0, rowid) AS position FROM sqlite_schema AS made WHERE type = 'trigger' AND NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'view' AND lower(name) = lower(made.tbl_name)))) WHERE body IS NOT NULL)`;
export const triggerMode = "'STRICT_TRANS_TABLES'";

const empty = (columns: string): Fragment => [
  `(SELECT ${columns
    .split(' ')
    .map(column => `NULL AS ${column}`)
    .join(', ')} WHERE 0)`,
];

export function tableOfRows(names: readonly string[], rows: readonly (readonly Cell[])[]): Fragment {
  const columns = names.map((name, at) => `column${at + 1} AS ${quoteName(name)}`);
  const values = rows.map(row => `(${row.map(quoteCell).join(', ')})`);
  return [`(SELECT ${columns.join(', ')} FROM (VALUES ${values.join(', ')}))`];
}

export const collationRows: readonly (readonly (string | number)[])[] = [
  ...listedCollations.map(([name, id, pads]) => [
    name,
    'utf8mb4',
    id,
    name === 'utf8mb4_bin' ? 'Yes' : '',
    'Yes',
    1,
    pads ? 'PAD SPACE' : 'NO PAD',
  ]),
  ['binary', 'binary', 63, 'Yes', 'Yes', 1, 'NO PAD'],
];

const tables: ReadonlyMap<string, Fragment> = new Map<string, Fragment>([
  [
    'schemata',
    sql`(SELECT 'def' AS CATALOG_NAME, column1 AS SCHEMA_NAME, 'utf8mb4' AS DEFAULT_CHARACTER_SET_NAME, ${tenantCollation} AS DEFAULT_COLLATION_NAME, NULL AS SQL_PATH, 'NO' AS DEFAULT_ENCRYPTION FROM (VALUES ('information_schema'), ('oceanbase'), (${schema})))`,
  ],
  [
    'tables',
    sql`(SELECT 'def' AS TABLE_CATALOG, ${schema} AS TABLE_SCHEMA, t.name AS TABLE_NAME, CASE t.type WHEN 'view' THEN 'VIEW' ELSE 'BASE TABLE' END AS TABLE_TYPE, ${tableEngine} AS ENGINE, 10 AS VERSION, 'Dynamic' AS ROW_FORMAT, 0 AS TABLE_ROWS, 0 AS AVG_ROW_LENGTH, 0 AS DATA_LENGTH, 0 AS MAX_DATA_LENGTH, 0 AS INDEX_LENGTH, 0 AS DATA_FREE, NULL AS AUTO_INCREMENT, NULL AS CREATE_TIME, NULL AS UPDATE_TIME, NULL AS CHECK_TIME, ${tableCollation} AS TABLE_COLLATION, NULL AS CHECKSUM, '' AS CREATE_OPTIONS, ${tableComment} AS TABLE_COMMENT FROM ${objects} AS t)`,
  ],
  [
    'columns',
    sql`(SELECT 'def' AS TABLE_CATALOG, ${schema} AS TABLE_SCHEMA, table_name AS TABLE_NAME, column_name AS COLUMN_NAME, position AS ORDINAL_POSITION, default_value AS COLUMN_DEFAULT, nullable AS IS_NULLABLE, data_type AS DATA_TYPE, CASE WHEN ${hasLength} THEN ${textLength} END AS CHARACTER_MAXIMUM_LENGTH, CASE WHEN ${hasLength} THEN coalesce(size * iif(${isTextColumn}, 4, 1), ${textLength}) END AS CHARACTER_OCTET_LENGTH, CASE WHEN data_type IN ('decimal', 'numeric') THEN coalesce(size, 10) WHEN data_type LIKE '%int' THEN CASE data_type WHEN 'bigint' THEN 19 WHEN 'int' THEN 10 WHEN 'mediumint' THEN 7 WHEN 'smallint' THEN 5 ELSE 3 END WHEN data_type = 'double' THEN 22 WHEN data_type = 'float' THEN 12 END AS NUMERIC_PRECISION, CASE WHEN data_type IN ('decimal', 'numeric') THEN CASE WHEN instr(column_type, ',') > 0 THEN CAST(substr(column_type, instr(column_type, ',') + 1) AS INTEGER) ELSE 0 END WHEN data_type LIKE '%int' THEN 0 END AS NUMERIC_SCALE, CASE WHEN data_type IN ('datetime', 'timestamp', 'time') THEN coalesce(size, 0) END AS DATETIME_PRECISION, CASE WHEN ${isTextColumn} THEN substr(collation, 1, instr(collation, '_') - 1) END AS CHARACTER_SET_NAME, CASE WHEN ${isTextColumn} THEN collation END AS COLLATION_NAME, column_type AS COLUMN_TYPE, key AS COLUMN_KEY, extra AS EXTRA, 'select,insert,update,references' AS PRIVILEGES, comment AS COLUMN_COMMENT, expression AS GENERATION_EXPRESSION, NULL AS SRS_ID FROM (${columnRows}))`,
  ],
  [
    'statistics',
    sql`(SELECT 'def' AS TABLE_CATALOG, ${schema} AS TABLE_SCHEMA, table_name AS TABLE_NAME, 1 - is_unique AS NON_UNIQUE, ${schema} AS INDEX_SCHEMA, key_name AS INDEX_NAME, position AS SEQ_IN_INDEX, column_name AS COLUMN_NAME, CASE descending WHEN 1 THEN 'D' ELSE 'A' END AS COLLATION, 0 AS CARDINALITY, prefix AS SUB_PART, NULL AS PACKED, CASE is_primary WHEN 1 THEN '' ELSE 'YES' END AS NULLABLE, index_type AS INDEX_TYPE, '' AS COMMENT, '' AS INDEX_COMMENT, 'YES' AS IS_VISIBLE, NULL AS EXPRESSION FROM (${keyParts}))`,
  ],
  [
    'key_column_usage',
    sql`(SELECT 'def' AS CONSTRAINT_CATALOG, ${schema} AS CONSTRAINT_SCHEMA, key_name AS CONSTRAINT_NAME, 'def' AS TABLE_CATALOG, ${schema} AS TABLE_SCHEMA, table_name AS TABLE_NAME, column_name AS COLUMN_NAME, position AS ORDINAL_POSITION, NULL AS POSITION_IN_UNIQUE_CONSTRAINT, NULL AS REFERENCED_TABLE_SCHEMA, NULL AS REFERENCED_TABLE_NAME, NULL AS REFERENCED_COLUMN_NAME FROM (${keyParts}) WHERE is_unique UNION ALL SELECT 'def', ${schema}, ${foreignKeyName}, 'def', ${schema}, t.name, f."from", f.seq + 1, f.seq + 1, ${schema}, f."table", coalesce(f."to", (SELECT name FROM pragma_table_info(f."table") WHERE pk = f.seq + 1)) FROM ${objects} AS t, pragma_foreign_key_list(t.name) AS f WHERE t.type = 'table')`,
  ],
  [
    'table_constraints',
    sql`(SELECT DISTINCT 'def' AS CONSTRAINT_CATALOG, ${schema} AS CONSTRAINT_SCHEMA, key_name AS CONSTRAINT_NAME, ${schema} AS TABLE_SCHEMA, table_name AS TABLE_NAME, CASE is_primary WHEN 1 THEN 'PRIMARY KEY' ELSE 'UNIQUE' END AS CONSTRAINT_TYPE, 'YES' AS ENFORCED FROM (${keyParts}) WHERE is_unique UNION ALL SELECT DISTINCT 'def', ${schema}, ${foreignKeyName}, ${schema}, t.name, 'FOREIGN KEY', 'YES' FROM ${objects} AS t, pragma_foreign_key_list(t.name) AS f WHERE t.type = 'table' UNION ALL SELECT 'def', ${schema}, k.value ->> 'name', ${schema}, t.name, 'CHECK', 'YES' FROM ${checks})`,
  ],
  [
    'referential_constraints',
    sql`(SELECT DISTINCT 'def' AS CONSTRAINT_CATALOG, ${schema} AS CONSTRAINT_SCHEMA, ${foreignKeyName} AS CONSTRAINT_NAME, 'def' AS UNIQUE_CONSTRAINT_CATALOG, ${schema} AS UNIQUE_CONSTRAINT_SCHEMA, 'PRIMARY' AS UNIQUE_CONSTRAINT_NAME, 'NONE' AS MATCH_OPTION, f.on_update AS UPDATE_RULE, f.on_delete AS DELETE_RULE, t.name AS TABLE_NAME, f."table" AS REFERENCED_TABLE_NAME FROM ${objects} AS t, pragma_foreign_key_list(t.name) AS f WHERE t.type = 'table')`,
  ],
  [
    'views',
    sql`(SELECT 'def' AS TABLE_CATALOG, ${schema} AS TABLE_SCHEMA, t.name AS TABLE_NAME, iif(instr(t.sql, '/*mysql '), substr(t.sql, 1, instr(t.sql, '/*mysql ') - 1) || ${functionPrefix}declared_text(substr(t.sql, instr(t.sql, '/*mysql '))), t.sql) AS VIEW_DEFINITION, 'NONE' AS CHECK_OPTION, 'NO' AS IS_UPDATABLE, 'root@%' AS DEFINER, 'DEFINER' AS SECURITY_TYPE, 'utf8mb4' AS CHARACTER_SET_CLIENT, 'utf8mb4_bin' AS COLLATION_CONNECTION FROM ${objects} AS t WHERE t.type = 'view')`,
  ],
  [
    'engines',
    tableOfRows(
      ['ENGINE', 'SUPPORT', 'COMMENT', 'TRANSACTIONS', 'XA', 'SAVEPOINTS'],
      [['InnoDB', 'DEFAULT', 'SQLite pages replicated by clog', 'YES', 'NO', 'YES']],
    ),
  ],
  [
    'character_sets',
    tableOfRows(
      ['CHARACTER_SET_NAME', 'DEFAULT_COLLATE_NAME', 'DESCRIPTION', 'MAXLEN'],
      [
        ['utf8mb4', 'utf8mb4_bin', 'UTF-8 Unicode', 4],
        ['binary', 'binary', 'Binary pseudo charset', 1],
      ],
    ),
  ],
  [
    'collations',
    tableOfRows(
      ['COLLATION_NAME', 'CHARACTER_SET_NAME', 'ID', 'IS_DEFAULT', 'IS_COMPILED', 'SORTLEN', 'PAD_ATTRIBUTE'],
      collationRows,
    ),
  ],
  [
    'collation_character_set_applicability',
    // Doctrine finds a table's character set by joining this, so it has every collation that a table names.
    sql`(SELECT name AS COLLATION_NAME, substr(name, 1, instr(name || '_', '_') - 1) AS CHARACTER_SET_NAME FROM (SELECT ${tableCollation} AS name FROM ${objects} AS t UNION VALUES ${collationRows.map(([name]) => `('${name}')`).join(', ')}))`,
  ],
  [
    'triggers',
    sql`(SELECT 'def' AS TRIGGER_CATALOG, ${schema} AS TRIGGER_SCHEMA, name AS TRIGGER_NAME, event AS EVENT_MANIPULATION, ${schema} AS EVENT_OBJECT_SCHEMA, table_name AS EVENT_OBJECT_TABLE, 1 AS ACTION_ORDER, body AS ACTION_STATEMENT, 'ROW' AS ACTION_ORIENTATION, timing AS ACTION_TIMING, NULL AS CREATED, ${triggerMode} AS SQL_MODE, 'root@%' AS DEFINER FROM ${triggerRows})`,
  ],
  [
    'routines',
    empty(
      'SPECIFIC_NAME ROUTINE_CATALOG ROUTINE_SCHEMA ROUTINE_NAME ROUTINE_TYPE DATA_TYPE ROUTINE_DEFINITION',
    ),
  ],
  [
    'parameters',
    empty('SPECIFIC_CATALOG SPECIFIC_SCHEMA SPECIFIC_NAME ORDINAL_POSITION PARAMETER_NAME DATA_TYPE'),
  ],
  [
    'events',
    empty('EVENT_CATALOG EVENT_SCHEMA EVENT_NAME DEFINER TIME_ZONE EVENT_DEFINITION EVENT_TYPE STATUS'),
  ],
  [
    'partitions',
    empty(
      'TABLE_CATALOG TABLE_SCHEMA TABLE_NAME PARTITION_NAME SUBPARTITION_NAME PARTITION_ORDINAL_POSITION PARTITION_METHOD PARTITION_EXPRESSION PARTITION_DESCRIPTION TABLE_ROWS TABLESPACE_NAME',
    ),
  ],
  [
    'files',
    empty(
      'FILE_ID FILE_NAME FILE_TYPE TABLESPACE_NAME TABLE_CATALOG LOGFILE_GROUP_NAME ENGINE EXTENT_SIZE INITIAL_SIZE MAXIMUM_SIZE FREE_EXTENTS TOTAL_EXTENTS STATUS EXTRA',
    ),
  ],
  [
    'check_constraints',
    sql`(SELECT 'def' AS CONSTRAINT_CATALOG, ${schema} AS CONSTRAINT_SCHEMA, k.value ->> 'name' AS CONSTRAINT_NAME, '(' || ${declaredText("k.value ->> 'sql'")} || ')' AS CHECK_CLAUSE FROM ${checks})`,
  ],
  [
    'keywords',
    tableOfRows(
      ['WORD', 'RESERVED'],
      reservedWords.map(word => [word.toUpperCase(), 1]),
    ),
  ],
  ['user_privileges', empty('GRANTEE TABLE_CATALOG PRIVILEGE_TYPE IS_GRANTABLE')],
  ['schema_privileges', empty('GRANTEE TABLE_CATALOG TABLE_SCHEMA PRIVILEGE_TYPE IS_GRANTABLE')],
  ['table_privileges', empty('GRANTEE TABLE_CATALOG TABLE_SCHEMA TABLE_NAME PRIVILEGE_TYPE IS_GRANTABLE')],
  ['plugins', empty('PLUGIN_NAME PLUGIN_VERSION PLUGIN_STATUS PLUGIN_TYPE')],
  ['column_statistics', empty('SCHEMA_NAME TABLE_NAME COLUMN_NAME HISTOGRAM')],
  ['libraries', empty('LIBRARY_CATALOG LIBRARY_SCHEMA LIBRARY_NAME')],
]);

export const informationSchemaTable = (name: string): Fragment | undefined => tables.get(name.toLowerCase());

export const informationSchemaNames: readonly string[] = [...tables.keys()]
  .map(name => name.toUpperCase())
  .toSorted();

/** Columns and keys of one table, for SHOW: the same rows as COLUMNS and STATISTICS, with the short names. */
export const columnRowsOf = (table: string): string =>
  `(${columnRows}) WHERE table_name = ${quoteText(table)}`;
export const keyRowsOf = (table: string): string => `(${keyParts}) WHERE table_name = ${quoteText(table)}`;
export const visibleObjects = objects;
