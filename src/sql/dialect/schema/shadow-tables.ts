/**
 * Identifies the shadow tables in which SQLite stores a virtual table. Only SQLite writes them, and they are
 * hidden everywhere: a dump contains the rows, and restoring it rebuilds the index.
 */
import { isVectorChunksSql } from '../../../base/virtual-table.ts';

/** Also hidden: the table by which triggers recognise their own updates (`triggers.ts`). */
export const assigningTable = 'obstandby$assigning';

/** The hidden index that makes a key's prefix unique (`indexes.ts`) has the key's name and this suffix. */
export const prefixIndexSuffix = '$unique prefix';

/** Also hidden: the index on the sort keys of a key's `_ci` columns. */
export const collatedIndexSuffix = '$collated';

export const isFullTextTrigger = (name: string): boolean => /\$fulltext \w+$/.test(name);

/** Of the full-text, R*Tree and `vec0` modules, but for the numbered ones of the last. */
const shadowSuffixes =
  '_data _idx _content _docsize _config _segments _segdir _stat _node _parent _rowid _info _chunks _rowids _auxiliary'.split(
    ' ',
  );

/** Of a row of `sqlite_schema`: it may be a trigger of this dialect. */
export const mayBeDeclaredTriggerSql = "type = 'trigger' AND instr(sql, '/*mysql ')";

/** Of a row of `sqlite_schema`: it is a virtual table. */
export const isFullTextSql = "sql GLOB 'CREATE VIRTUAL TABLE *'";

/** Excludes shadow tables from `sqlite_schema`. Names are tested first: `table_list` compiles every view. */
export const isNoShadowSql = `(type <> 'table' OR NOT ${isVectorChunksSql('name')} AND (name NOT GLOB '*_metadata*[0-9]' AND lower(name) NOT IN (SELECT lower(name) || column1 FROM sqlite_schema, (VALUES ${shadowSuffixes
  .map(suffix => `('${suffix}')`)
  .join(
    ', ',
  )}) WHERE ${isFullTextSql}) OR name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow')))`;
