/**
 * Emulates the parts of information_schema that clients and drivers use. Each table reference is replaced by
 * a subquery over SQLite's schema, so any query works, including joins, and sees the statement's snapshot.
 * Hidden system tables are omitted.
 */
import { fullTextSuffix, isVec0Sql } from '../../../base/virtual-table.ts';
import { listedCollations, usualCollation } from '../../../base/collations.ts';
import { dateZeros } from '../../../builtins/values/value-functions.ts';
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import { knownShape, type ShapeLookup } from '../bind/shape-lookup.ts';
import { reservedWords } from '../parse/parser.ts';
import { type Fragment, sql } from '../print/fragment.ts';
import {
  assigningTable,
  collatedIndexSuffix,
  isFullTextSql,
  isNoShadowSql,
  prefixIndexSuffix,
} from '../schema/shadow-tables.ts';
import { emptyTable, type MetadataTable, tableOf, tableOfRows } from './metadata-table.ts';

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
const tableCollation: string = `coalesce(${ofTable('collation')}, 'utf8mb4_bin')`;
const tableEngine: string = `CASE t.type WHEN 'table' THEN ${functionPrefix}table_engine(t.sql) END`;
const tableComment: string = `CASE t.type WHEN 'view' THEN 'VIEW' ELSE coalesce(${ofTable('comment')}, '') END`;

/** A generated id is SQLite's primary key, so a declared key of other columns is this index. */
const isPrimaryIndex = "(l.origin = 'pk' OR l.name = t.name || '$primary_key')";

/** MySQL's name for an index of table `t`, derived from SQLite's. */
const keyName = `CASE WHEN ${isPrimaryIndex} THEN 'PRIMARY' WHEN l.name GLOB 'sqlite_autoindex_*' THEN (SELECT name FROM pragma_index_info(l.name) LIMIT 1) WHEN instr(l.name, '$') > 0 THEN substr(l.name, CASE WHEN lower(substr(l.name, 1, length(t.name) + 1)) = lower(t.name) || '$' THEN length(t.name) ELSE instr(l.name, '$') - 1 END + 2) ELSE l.name END`;

/** Row-id keys have no index in SQLite; clients expect one named PRIMARY. */
const keyParts =
  `SELECT t.name AS table_name, ${keyName} AS key_name, l."unique" AS is_unique, i.seqno + 1 AS position, i.name AS column_name, i."desc" AS descending, ${isPrimaryIndex} AS is_primary, ` +
  `${functionPrefix}declared_prefix((SELECT sql FROM sqlite_schema WHERE name = l.name), i.seqno) AS prefix, ` +
  `iif(l.partial AND EXISTS (SELECT 1 FROM sqlite_schema WHERE name = l.name || '${fullTextSuffix}'), 'FULLTEXT', 'BTREE') AS index_type ` +
  `FROM ${objects} AS t, pragma_index_list(t.name) AS l, pragma_index_xinfo(l.name) AS i WHERE t.type = 'table' AND i.key = 1 AND l.name NOT GLOB '*${prefixIndexSuffix}' AND l.name NOT GLOB '*${collatedIndexSuffix}' ` +
  `UNION ALL SELECT t.name, 'PRIMARY', 1, c.pk, c.name, 0, 1, NULL, 'BTREE' FROM ${objects} AS t, pragma_table_info(t.name) AS c ` +
  `WHERE t.type = 'table' AND c.pk > 0 AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.name) AS l WHERE ${isPrimaryIndex})`;

/** The name of the parent's key that has the columns to which the foreign key `f` of table `t` refers. */
const referencedKey =
  `coalesce((SELECT (SELECT ${keyName} FROM (SELECT f."table" AS name) AS t) FROM pragma_index_list(f."table") AS l ` +
  `WHERE l."unique" AND (SELECT json_group_array(lower(name)) FROM pragma_index_info(l.name)) = ` +
  `(SELECT json_group_array(lower("to")) FROM pragma_foreign_key_list(t.name) WHERE id = f.id) ORDER BY l.seq DESC), 'PRIMARY')`;

const baseType = `coalesce(${ofColumn('type')}, lower(CASE WHEN c.type = '' THEN 'text' WHEN c.type = 'INTEGER' THEN 'int' WHEN c.type = 'JSON TEXT' THEN 'json' ELSE c.type END))`;

const columnRows: string =
  `SELECT t.name AS table_name, c.name AS column_name, c.cid + 1 AS position, ` +
  `CASE WHEN ${ofColumn('noDefault')} THEN NULL WHEN ${computed} GLOB '(*' THEN substr(${computed}, 2, length(${computed}) - 2) WHEN ${computed} IS NOT NULL THEN ${computed} WHEN upper(c.dflt_value) IN ('TRUE', 'FALSE') THEN iif(upper(c.dflt_value) = 'TRUE', '1', '0') WHEN c.dflt_value GLOB '''*''' THEN replace(substr(c.dflt_value, 2, length(c.dflt_value) - 2), '''''', '''') WHEN upper(c.dflt_value) = 'NULL' THEN NULL ELSE c.dflt_value END AS default_value, ` +
  `CASE WHEN c."notnull" OR c.pk > 0 THEN 'NO' ELSE 'YES' END AS nullable, ${baseType} AS column_type, ` +
  `CASE WHEN instr(${baseType}, '(') > 0 THEN substr(${baseType}, 1, instr(${baseType}, '(') - 1) ELSE replace(${baseType}, ' unsigned', '') END AS data_type, ` +
  `CASE WHEN ${baseType} GLOB 'set(*' THEN ${functionPrefix}set_length(${baseType}) WHEN ${baseType} GLOB '*([0-9]*' AND ${baseType} NOT GLOB '*''*' THEN CAST(substr(${baseType}, instr(${baseType}, '(') + 1) AS INTEGER) WHEN instr(c.type, '(') > 0 THEN CAST(substr(c.type, instr(c.type, '(') + 1) AS INTEGER) END AS size, ` +
  `CASE WHEN c.pk > 0 THEN 'PRI' WHEN EXISTS (SELECT 1 FROM pragma_index_list(t.name) AS l WHERE l."unique" AND (SELECT count(*) FROM pragma_index_info(l.name)) = 1 AND (SELECT name FROM pragma_index_info(l.name)) = c.name) THEN 'UNI' ` +
  `WHEN EXISTS (SELECT 1 FROM pragma_index_list(t.name) AS l WHERE (SELECT name FROM pragma_index_info(l.name) WHERE seqno = 0) = c.name) THEN 'MUL' ELSE '' END AS key, ` +
  `ltrim(CASE WHEN c.pk = 1 AND ${functionPrefix}generates_ids(t.sql) THEN 'auto_increment' WHEN c.hidden = 2 THEN 'VIRTUAL GENERATED' WHEN c.hidden = 3 THEN 'STORED GENERATED' WHEN c.dflt_value = 'CURRENT_TIMESTAMP' OR ${computed} IS NOT NULL OR c.dflt_value GLOB '(*' THEN 'DEFAULT_GENERATED' ELSE '' END || coalesce(' on update ' || ${ofColumn('onUpdate')}, '')) AS extra, ` +
  `coalesce(${ofColumn('collation')}, iif(${ofColumn('caseless')}, 'utf8mb4_general_ci', 'utf8mb4_bin')) AS collation, ` +
  `coalesce(${ofColumn('comment')}, '') AS comment, ${declaredText(ofColumn('generated'))} AS expression ` +
  `FROM ${objects} AS t, pragma_table_xinfo(t.name) AS c WHERE c.hidden <> 1 ` +
  // Dumps name a table's columns if one is invisible, and so keep the ids that link its rows to others.
  // A `vec0` table has a visible key.
  `UNION ALL SELECT t.name, 'rowid', (SELECT count(*) + 1 FROM pragma_table_info(t.name)), NULL, 'NO', 'bigint', 'bigint', NULL, 'PRI', 'INVISIBLE', NULL, '', '' FROM ${objects} AS t WHERE ${isFullTextSql} AND NOT ${isVec0Sql}`;

const isTextColumn = "data_type LIKE '%char%' OR data_type LIKE '%text%' OR data_type IN ('enum', 'set')";

const textLength =
  "coalesce(size, CASE substr(data_type, 1, 4) WHEN 'tiny' THEN 255 WHEN 'medi' THEN 16777215 WHEN 'long' THEN 4294967295 ELSE 65535 END)";
const hasLength = `${isTextColumn} OR data_type LIKE '%binary' OR data_type LIKE '%blob'`;

/** The table triggers that clients declared. Native ones fire in `position` order, which a dump must keep. */
export const triggerRows: string = `(SELECT * FROM (SELECT name, position, tbl_name AS table_name, d ->> 'event' AS event, d ->> 'timing' AS timing, d ->> 'body' AS body, d ->> 'collation' AS collation, d ->> 'refusedZeros' AS zeros FROM (SELECT name, tbl_name, ${functionPrefix}declared_trigger(name, sql) AS d, iif(instr(sql, '/*mysql '), 0, rowid) AS position FROM sqlite_schema AS made WHERE type = 'trigger' AND NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'view' AND lower(name) = lower(made.tbl_name)))) WHERE body IS NOT NULL)`;
export const triggerCollation: string = `ifnull(collation, '${usualCollation}')`;
export const triggerMode: string = `('STRICT_TRANS_TABLES' || iif(zeros & ${dateZeros.monthOrDay}, ',NO_ZERO_IN_DATE', '') || iif(zeros & ${dateZeros.wholeDate}, ',NO_ZERO_DATE', ''))`;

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

const tablesWith = (nextId: string): MetadataTable =>
  tableOf(
    {
      TABLE_CATALOG: "'def'",
      TABLE_SCHEMA: schema,
      TABLE_NAME: 't.name',
      TABLE_TYPE: "CASE t.type WHEN 'view' THEN 'VIEW' ELSE 'BASE TABLE' END",
      ENGINE: tableEngine,
      VERSION: '10',
      ROW_FORMAT: "'Dynamic'",
      TABLE_ROWS: '0',
      AVG_ROW_LENGTH: '0',
      DATA_LENGTH: '0',
      MAX_DATA_LENGTH: '0',
      INDEX_LENGTH: '0',
      DATA_FREE: '0',
      AUTO_INCREMENT: nextId,
      CREATE_TIME: 'NULL',
      UPDATE_TIME: 'NULL',
      CHECK_TIME: 'NULL',
      TABLE_COLLATION: tableCollation,
      CHECKSUM: 'NULL',
      CREATE_OPTIONS: "''",
      TABLE_COMMENT: tableComment,
    },
    `${objects} AS t`,
  );
const countedTables = tablesWith('SELECT max(seq) + 1 FROM sqlite_sequence WHERE name = t.name');

export const informationSchema = {
  schemata: tableOf(
    {
      CATALOG_NAME: "'def'",
      SCHEMA_NAME: 'column1',
      DEFAULT_CHARACTER_SET_NAME: "'utf8mb4'",
      DEFAULT_COLLATION_NAME: tenantCollation,
      SQL_PATH: 'NULL',
      DEFAULT_ENCRYPTION: "'NO'",
    },
    sql`(VALUES ('information_schema'), ('oceanbase'), (${schema}))`,
  ),
  tables: tablesWith('NULL'),
  columns: tableOf(
    {
      TABLE_CATALOG: "'def'",
      TABLE_SCHEMA: schema,
      TABLE_NAME: 'table_name',
      COLUMN_NAME: 'column_name',
      ORDINAL_POSITION: 'position',
      COLUMN_DEFAULT: `${functionPrefix}shown_default(column_type, default_value)`,
      IS_NULLABLE: 'nullable',
      DATA_TYPE: 'data_type',
      CHARACTER_MAXIMUM_LENGTH: `CASE WHEN ${hasLength} THEN ${textLength} END`,
      CHARACTER_OCTET_LENGTH: `CASE WHEN ${hasLength} THEN coalesce(size * iif(${isTextColumn}, 4, 1), ${textLength}) END`,
      NUMERIC_PRECISION:
        "CASE WHEN data_type IN ('decimal', 'numeric') THEN coalesce(size, 10) WHEN data_type LIKE '%int' THEN CASE data_type WHEN 'bigint' THEN 19 + (column_type LIKE '%unsigned%') WHEN 'int' THEN 10 WHEN 'mediumint' THEN 7 WHEN 'smallint' THEN 5 ELSE 3 END WHEN data_type = 'double' THEN coalesce(size, 22) WHEN data_type = 'float' THEN coalesce(size, 12) WHEN data_type = 'bit' THEN coalesce(size, 1) END",
      NUMERIC_SCALE:
        "CASE WHEN data_type IN ('decimal', 'numeric', 'float', 'double') AND instr(column_type, ',') THEN CAST(substr(column_type, instr(column_type, ',') + 1) AS INTEGER) WHEN data_type IN ('decimal', 'numeric') OR data_type LIKE '%int' THEN 0 END",
      DATETIME_PRECISION:
        "CASE WHEN data_type IN ('datetime', 'timestamp', 'time') THEN coalesce(size, 0) END",
      CHARACTER_SET_NAME: `CASE WHEN ${isTextColumn} THEN substr(collation, 1, instr(collation, '_') - 1) END`,
      COLLATION_NAME: `CASE WHEN ${isTextColumn} THEN collation END`,
      COLUMN_TYPE: 'column_type',
      COLUMN_KEY: 'key',
      EXTRA: 'extra',
      PRIVILEGES: "'select,insert,update,references'",
      COLUMN_COMMENT: 'comment',
      GENERATION_EXPRESSION: 'expression',
      SRS_ID: 'NULL',
    },
    `(${columnRows})`,
  ),
  statistics: tableOf(
    {
      TABLE_CATALOG: "'def'",
      TABLE_SCHEMA: schema,
      TABLE_NAME: 'table_name',
      NON_UNIQUE: '1 - is_unique',
      INDEX_SCHEMA: schema,
      INDEX_NAME: 'key_name',
      SEQ_IN_INDEX: 'position',
      COLUMN_NAME: 'column_name',
      COLLATION: "CASE WHEN index_type = 'FULLTEXT' THEN NULL WHEN descending THEN 'D' ELSE 'A' END",
      CARDINALITY: '0',
      SUB_PART: 'prefix',
      PACKED: 'NULL',
      NULLABLE: `iif(EXISTS (SELECT 1 FROM pragma_table_xinfo(table_name) WHERE name = column_name AND ("notnull" OR pk)), '', 'YES')`,
      INDEX_TYPE: 'index_type',
      COMMENT: "''",
      INDEX_COMMENT: "''",
      IS_VISIBLE: "'YES'",
      EXPRESSION: 'NULL',
    },
    `(${keyParts})`,
  ),
  key_column_usage: tableOf(
    {
      CONSTRAINT_CATALOG: "'def'",
      CONSTRAINT_SCHEMA: schema,
      CONSTRAINT_NAME: 'key_name',
      TABLE_CATALOG: "'def'",
      TABLE_SCHEMA: schema,
      TABLE_NAME: 'table_name',
      COLUMN_NAME: 'column_name',
      ORDINAL_POSITION: 'position',
      POSITION_IN_UNIQUE_CONSTRAINT: 'NULL',
      REFERENCED_TABLE_SCHEMA: 'NULL',
      REFERENCED_TABLE_NAME: 'NULL',
      REFERENCED_COLUMN_NAME: 'NULL',
    },
    sql`(${keyParts}) WHERE is_unique UNION ALL SELECT 'def', ${schema}, ${foreignKeyName}, 'def', ${schema}, t.name, f."from", f.seq + 1, f.seq + 1, ${schema}, f."table", coalesce(f."to", (SELECT name FROM pragma_table_info(f."table") WHERE pk = f.seq + 1)) FROM ${objects} AS t, pragma_foreign_key_list(t.name) AS f WHERE t.type = 'table'`,
  ),
  table_constraints: tableOf(
    {
      CONSTRAINT_CATALOG: "'def'",
      CONSTRAINT_SCHEMA: schema,
      CONSTRAINT_NAME: 'key_name',
      TABLE_SCHEMA: schema,
      TABLE_NAME: 'table_name',
      CONSTRAINT_TYPE: "CASE is_primary WHEN 1 THEN 'PRIMARY KEY' ELSE 'UNIQUE' END",
      ENFORCED: "'YES'",
    },
    sql`(${keyParts}) WHERE is_unique AND position = 1 UNION ALL SELECT DISTINCT 'def', ${schema}, ${foreignKeyName}, ${schema}, t.name, 'FOREIGN KEY', 'YES' FROM ${objects} AS t, pragma_foreign_key_list(t.name) AS f WHERE t.type = 'table' UNION ALL SELECT 'def', ${schema}, k.value ->> 'name', ${schema}, t.name, 'CHECK', 'YES' FROM ${checks}`,
  ),
  referential_constraints: tableOf(
    {
      CONSTRAINT_CATALOG: "'def'",
      CONSTRAINT_SCHEMA: schema,
      CONSTRAINT_NAME: foreignKeyName,
      UNIQUE_CONSTRAINT_CATALOG: "'def'",
      UNIQUE_CONSTRAINT_SCHEMA: schema,
      UNIQUE_CONSTRAINT_NAME: referencedKey,
      MATCH_OPTION: "'NONE'",
      UPDATE_RULE: 'f.on_update',
      DELETE_RULE: 'f.on_delete',
      TABLE_NAME: 't.name',
      REFERENCED_TABLE_NAME: 'f."table"',
    },
    `${objects} AS t, pragma_foreign_key_list(t.name) AS f WHERE t.type = 'table' AND f.seq = 0`,
  ),
  views: tableOf(
    {
      TABLE_CATALOG: "'def'",
      TABLE_SCHEMA: schema,
      TABLE_NAME: 't.name',
      VIEW_DEFINITION: `${functionPrefix}view_query(t.sql)`,
      CHECK_OPTION: "'NONE'",
      IS_UPDATABLE: "'NO'",
      DEFINER: "'root@%'",
      SECURITY_TYPE: "'DEFINER'",
      CHARACTER_SET_CLIENT: "'utf8mb4'",
      COLLATION_CONNECTION: `ifnull(${functionPrefix}view_collation(t.sql), '${usualCollation}')`,
    },
    `${objects} AS t WHERE t.type = 'view'`,
  ),
  engines: tableOfRows(
    ['ENGINE', 'SUPPORT', 'COMMENT', 'TRANSACTIONS', 'XA', 'SAVEPOINTS'],
    [['InnoDB', 'DEFAULT', 'SQLite pages replicated by clog', 'YES', 'NO', 'YES']],
  ),
  character_sets: tableOfRows(
    ['CHARACTER_SET_NAME', 'DEFAULT_COLLATE_NAME', 'DESCRIPTION', 'MAXLEN'],
    [
      ['utf8mb4', 'utf8mb4_bin', 'UTF-8 Unicode', 4],
      ['binary', 'binary', 'Binary pseudo charset', 1],
    ],
  ),
  collations: tableOfRows(
    ['COLLATION_NAME', 'CHARACTER_SET_NAME', 'ID', 'IS_DEFAULT', 'IS_COMPILED', 'SORTLEN', 'PAD_ATTRIBUTE'],
    collationRows,
  ),
  // Doctrine finds a table's character set by joining this, so it has every collation that a table names.
  collation_character_set_applicability: tableOf(
    {
      COLLATION_NAME: 'name',
      CHARACTER_SET_NAME: "substr(name, 1, instr(name || '_', '_') - 1)",
    },
    `(SELECT ${tableCollation} AS name FROM ${objects} AS t UNION VALUES ${collationRows.map(([name]) => `('${name}')`).join(', ')})`,
  ),
  triggers: tableOf(
    {
      TRIGGER_CATALOG: "'def'",
      TRIGGER_SCHEMA: schema,
      TRIGGER_NAME: 'name',
      EVENT_MANIPULATION: 'event',
      EVENT_OBJECT_CATALOG: "'def'",
      EVENT_OBJECT_SCHEMA: schema,
      EVENT_OBJECT_TABLE: 'table_name',
      ACTION_ORDER: '1',
      ACTION_CONDITION: 'NULL',
      ACTION_STATEMENT: 'body',
      ACTION_ORIENTATION: "'ROW'",
      ACTION_TIMING: 'timing',
      ACTION_REFERENCE_OLD_TABLE: 'NULL',
      ACTION_REFERENCE_NEW_TABLE: 'NULL',
      ACTION_REFERENCE_OLD_ROW: "'OLD'",
      ACTION_REFERENCE_NEW_ROW: "'NEW'",
      CREATED: 'NULL',
      SQL_MODE: triggerMode,
      DEFINER: "'root@%'",
      CHARACTER_SET_CLIENT: "'utf8mb4'",
      COLLATION_CONNECTION: triggerCollation,
      DATABASE_COLLATION: tenantCollation,
    },
    triggerRows,
  ),
  check_constraints: tableOf(
    {
      CONSTRAINT_CATALOG: "'def'",
      CONSTRAINT_SCHEMA: schema,
      CONSTRAINT_NAME: "k.value ->> 'name'",
      CHECK_CLAUSE: `'(' || ${declaredText("k.value ->> 'sql'")} || ')'`,
    },
    checks,
  ),
  keywords: tableOfRows(
    ['WORD', 'RESERVED'],
    reservedWords.map(word => [word.toUpperCase(), 1]),
  ),
  routines: emptyTable(`SPECIFIC_NAME ROUTINE_CATALOG ROUTINE_SCHEMA ROUTINE_NAME ROUTINE_TYPE DATA_TYPE
    CHARACTER_MAXIMUM_LENGTH CHARACTER_OCTET_LENGTH NUMERIC_PRECISION NUMERIC_SCALE
    DATETIME_PRECISION CHARACTER_SET_NAME COLLATION_NAME DTD_IDENTIFIER ROUTINE_BODY
    ROUTINE_DEFINITION EXTERNAL_NAME EXTERNAL_LANGUAGE PARAMETER_STYLE IS_DETERMINISTIC
    SQL_DATA_ACCESS SQL_PATH SECURITY_TYPE CREATED LAST_ALTERED SQL_MODE ROUTINE_COMMENT
    DEFINER CHARACTER_SET_CLIENT COLLATION_CONNECTION DATABASE_COLLATION`),
  parameters: emptyTable(`SPECIFIC_CATALOG SPECIFIC_SCHEMA SPECIFIC_NAME ORDINAL_POSITION PARAMETER_MODE
    PARAMETER_NAME DATA_TYPE CHARACTER_MAXIMUM_LENGTH CHARACTER_OCTET_LENGTH
    NUMERIC_PRECISION NUMERIC_SCALE DATETIME_PRECISION CHARACTER_SET_NAME COLLATION_NAME
    DTD_IDENTIFIER ROUTINE_TYPE`),
  events: emptyTable(`EVENT_CATALOG EVENT_SCHEMA EVENT_NAME DEFINER TIME_ZONE EVENT_BODY EVENT_DEFINITION
    EVENT_TYPE EXECUTE_AT INTERVAL_VALUE INTERVAL_FIELD SQL_MODE STARTS ENDS STATUS
    ON_COMPLETION CREATED LAST_ALTERED LAST_EXECUTED EVENT_COMMENT ORIGINATOR
    CHARACTER_SET_CLIENT COLLATION_CONNECTION DATABASE_COLLATION`),
  partitions: emptyTable(`TABLE_CATALOG TABLE_SCHEMA TABLE_NAME PARTITION_NAME SUBPARTITION_NAME
    PARTITION_ORDINAL_POSITION SUBPARTITION_ORDINAL_POSITION PARTITION_METHOD
    SUBPARTITION_METHOD PARTITION_EXPRESSION SUBPARTITION_EXPRESSION
    PARTITION_DESCRIPTION TABLE_ROWS AVG_ROW_LENGTH DATA_LENGTH MAX_DATA_LENGTH
    INDEX_LENGTH DATA_FREE CREATE_TIME UPDATE_TIME CHECK_TIME CHECKSUM PARTITION_COMMENT
    NODEGROUP TABLESPACE_NAME`),
  user_privileges: emptyTable(`GRANTEE TABLE_CATALOG PRIVILEGE_TYPE IS_GRANTABLE`),
  schema_privileges: emptyTable(`GRANTEE TABLE_CATALOG TABLE_SCHEMA PRIVILEGE_TYPE IS_GRANTABLE`),
  table_privileges: emptyTable(`GRANTEE TABLE_CATALOG TABLE_SCHEMA TABLE_NAME PRIVILEGE_TYPE IS_GRANTABLE`),
  column_privileges: emptyTable(`GRANTEE TABLE_CATALOG TABLE_SCHEMA TABLE_NAME COLUMN_NAME PRIVILEGE_TYPE
    IS_GRANTABLE`),
  plugins: emptyTable(`PLUGIN_NAME PLUGIN_VERSION PLUGIN_STATUS PLUGIN_TYPE PLUGIN_TYPE_VERSION
    PLUGIN_LIBRARY PLUGIN_LIBRARY_VERSION PLUGIN_AUTHOR PLUGIN_DESCRIPTION
    PLUGIN_LICENSE LOAD_OPTION`),
  column_statistics: emptyTable(`SCHEMA_NAME TABLE_NAME COLUMN_NAME HISTOGRAM`),
  files: emptyTable(`FILE_ID FILE_NAME FILE_TYPE TABLESPACE_NAME TABLE_CATALOG LOGFILE_GROUP_NAME ENGINE
    EXTENT_SIZE INITIAL_SIZE MAXIMUM_SIZE FREE_EXTENTS TOTAL_EXTENTS STATUS EXTRA`),
  libraries: emptyTable(`LIBRARY_CATALOG LIBRARY_SCHEMA LIBRARY_NAME`),
} satisfies Record<string, MetadataTable>;

const tablesByName: ReadonlyMap<string, MetadataTable> = new Map([
  ...Object.entries(informationSchema).map(([name, table]) => [`information_schema.${name}`, table] as const),
  // MySQL's JDBC driver reads these for the privileges of single tables and columns, which no user has here.
  ['mysql.tables_priv', emptyTable('Host Db User Table_name Grantor Timestamp Table_priv Column_priv')],
  ['mysql.columns_priv', emptyTable('Host Db User Table_name Column_name Timestamp Column_priv')],
]);

/** SQLite creates its table of counters with the first table that needs one. Throws TableNeeded. */
export const tablesTable = (shapeOf: ShapeLookup | undefined): MetadataTable =>
  shapeOf === undefined || knownShape('sqlite_sequence', shapeOf) === null
    ? informationSchema.tables
    : countedTables;

export function metadataTable(
  database: string,
  name: string,
  shapeOf?: ShapeLookup,
): MetadataTable | undefined {
  const table = tablesByName.get(`${database}.${name}`.toLowerCase());
  return table === informationSchema.tables ? tablesTable(shapeOf) : table;
}

export const informationSchemaNames: readonly string[] = Object.keys(informationSchema)
  .map(name => name.toUpperCase())
  .toSorted();
export const visibleObjects = objects;
