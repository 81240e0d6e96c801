/**
 * Rebuilds a table for the changes that SQLite cannot make in place. A draft starts as the table's own SHOW
 * CREATE TABLE, is edited, and then replaces the table. The rows pass through a copy, because renaming a
 * table would redirect the views, triggers and foreign keys that name it. The caller holds one write
 * transaction with foreign keys off.
 */
import { ObError } from '../../../base/errors.ts';
import { hasWords } from '../../../base/sqlite-script.ts';
import { partsOf, storedTable } from '../../../base/stored-schema.ts';
import { virtualTableOf } from '../../../base/virtual-table.ts';
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import { localFunction, textFunction, utcFunction } from '../../../builtins/values/value-functions.ts';
import { isSingle, isString, valueType } from '../../../builtins/values/value-type.ts';
import type { SchemaQuery, TableColumn, TableShape } from '../../plan.ts';
import {
  type ColumnDefinition,
  convertedDefault,
  implicitDefault,
  isGenerated,
  refuseInvalidDefaults,
} from './column-definition.ts';
import { stampName, type TableDefinition, tableDefinition, tableStatements } from './create-table.ts';
import { readsClock, storedConstant, storingAs, zoned } from '../print/column-values.ts';
import { decimalText } from '../print/decimals.ts';
import { called, quoteName, quoteText, textOf } from '../print/fragment.ts';
import { refusing } from '../differences/row-checks.ts';
import { dropSearchSql, fullTextKeys } from './full-text-keys.ts';
import { isFullTextSql, isFullTextTrigger } from './shadow-tables.ts';
import { isNativeTable } from './native-definitions.ts';
import { defaultMode } from '../lex/portable-text.ts';
import { declaredTable } from '../session/show-create.ts';
import { notSupported, StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { implicitKeys } from './indexes.ts';

export const sameName = (a: string | null, b: string): boolean => a?.toLowerCase() === b.toLowerCase();

export function draftOf(shape: TableShape, withForeignKeys = true): TableDefinition {
  if (!shape.sql.startsWith('CREATE TABLE') || isNativeTable(shape))
    throw notSupported(`rebuilding or copying ${shape.name}, which is not an ordinary table`);
  const cursor = new TokenCursor(new StatementText(declaredTable(shape, withForeignKeys), defaultMode), 3);
  const draft = tableDefinition(cursor);
  draft.columns = draft.columns.map((column, at) => {
    const { fillsKey, weights } = shape.columns[at] ?? {};
    return {
      ...column,
      declared: { ...column.declared, weights, ...(fillsKey === true ? { fillsKey } : {}) },
    };
  });
  const implicit = implicitKeys(shape);
  draft.keys = draft.keys.map(key => ({
    ...key,
    isImplicit: implicit.some(({ name }) => name === key.name),
  }));
  return draft;
}

/** What the existing rows get for a column; undefined leaves it to the new table. */
function valueFor(column: ColumnDefinition, isKept: boolean, zone: string | undefined): string | undefined {
  if (isGenerated(column)) return undefined;
  if (isKept) return column.autoIncrement ? `nullif(${quoteName(column.name)}, 0)` : quoteName(column.name);
  if (column.autoIncrement) return undefined;
  const given = convertedDefault(column);
  if (given === null) return column.notNull ? zeroOf(column) : undefined;
  const isLocalClock = readsClock(given) && column.declared.type?.startsWith('datetime') === true;
  return isLocalClock ? textOf(zoned(localFunction, [given], zone)) : given;
}

/** The values of the column `old` as another type stores them. */
function converted(stored: string, old: TableColumn, type: string, zone: string | undefined): string {
  const [from, to] = [valueType(old.mysqlType ?? ''), valueType(type)];
  // Only a TIMESTAMP is stored in UTC. The zone of an undeclared column is not known, so it is left alone.
  const shifts = old.mysqlType !== undefined && (from.kind === 'timestamp') !== (to.kind === 'timestamp');
  const value = shifts
    ? textOf(zoned(to.kind === 'timestamp' ? utcFunction : localFunction, [stored], zone))
    : stored;
  // MySQL converts a member by its position, and a BIT by its bytes or its digits.
  if ('members' in from ? !isString(to) && !('members' in to) : from.kind === 'bit' && isString(to)) {
    const what = `the values of '${old.name}' are not converted to ${to.kind}`;
    return `iif(${stored} IS NULL, NULL, ${refusing(what, 'add a column, and fill it with UPDATE')})`;
  }
  const roundsToEven = from.kind === 'float' && to.kind === 'integer';
  if (from.kind === 'float' && isString(to)) {
    const digits = called(isSingle(from) ? `${functionPrefix}single_text` : textFunction, value);
    return textOf(storingAs(from.scale ? decimalText([value], from.scale) : digits, type, old.name));
  }
  if (!isString(to)) return textOf(storingAs([value], type, old.name, false, roundsToEven));
  // Text is passed as bytes, so that invalid UTF-8 is refused and not replaced.
  const text =
    from.kind === 'decimal' && from.scale > 0
      ? decimalText([value], from.scale)
      : [`iif(typeof(${value}) = 'text', CAST(${value} AS BLOB), ${value})`];
  return textOf(storingAs(text, type, old.name));
}

export const zeroOf = (column: ColumnDefinition): string =>
  /^enum\(('(?:[^']|'')*')/.exec(column.declared.type ?? '')?.[1] ??
  storedConstant(implicitDefault(column.type), column.declared.type, column.name);

/** The column that is the table's row id, if any. Any other primary key has an index. */
async function rowidColumn(query: SchemaQuery, table: string): Promise<string | undefined> {
  const name = quoteText(table);
  const { rows } = await query(`SELECT name FROM pragma_table_info(${name})
    WHERE pk = 1 AND NOT EXISTS (SELECT 1 FROM pragma_index_list(${name}) WHERE origin = 'pk')`);
  return rows[0]?.[0]?.toString();
}

/** Rebuilds the full-text indexes that find the table's rows by their row ids. */
async function reindexContent(query: SchemaQuery, table: string): Promise<void> {
  const { rows } = await query(`SELECT name, sql FROM sqlite_schema WHERE ${isFullTextSql}`);
  for (const [name, sql] of rows) {
    const options = virtualTableOf(String(sql))?.options;
    if (!sameName(options?.get('content') ?? null, table)) continue;
    if (!rowidNames.includes(options?.get('content_rowid')?.toLowerCase() ?? 'rowid')) continue;
    const index = quoteName(String(name));
    await query(`INSERT INTO ${index} (${index}) VALUES ('rebuild')`);
  }
}

const rowidNames: readonly string[] = ['rowid', '_rowid_', 'oid'];

/** `dropped`: lower-case names whose values go, even if a new column has the name. */
export async function rebuildTable(
  query: SchemaQuery,
  shape: TableShape,
  draft: TableDefinition,
  dropped: ReadonlySet<string>,
  zone: string | undefined,
): Promise<void> {
  refuseInvalidDefaults(draft.columns);
  const keys = [...draft.keys, ...(draft.primaryKey === null ? [] : [draft.primaryKey])];
  const hasKey = ({ name, primaryKey, unique }: ColumnDefinition): boolean =>
    primaryKey || unique || keys.some(key => key.columns.some(part => sameName(part.name, name)));
  if (draft.columns.some(column => column.autoIncrement && !hasKey(column)))
    throw new ObError('OBS_SQL_AUTO_COLUMN_WITHOUT_KEY');
  const [table, copy] = [quoteName(shape.name), quoteName(`${shape.name}$rebuild`)];
  const before = (name: string) =>
    dropped.has(name.toLowerCase()) ? undefined : shape.columns.find(old => sameName(old.name, name));
  const filled: [string, string][] = [];
  for (const column of draft.columns) {
    const [name, old] = [quoteName(column.name), before(column.name)];
    const isKey =
      column.primaryKey || draft.primaryKey?.columns.some(part => sameName(part.name, column.name));
    const losesNull = old?.notNull === false && (column.notNull || isKey === true) && !column.autoIncrement;
    if (losesNull && (await query(`SELECT 1 FROM ${table} WHERE ${name} IS NULL LIMIT 1`)).rows.length > 0)
      throw new ObError('OBS_SQL_COLUMN_HAS_NULL', { column: column.name });
    // An id of 0 is kept in a column that generated ids already.
    const value = old?.autoIncrement === true ? name : valueFor(column, old !== undefined, zone);
    if (value === undefined) continue;
    const { type } = column.declared;
    const converts = old !== undefined && type !== undefined && type !== old.mysqlType;
    filled.push([name, converts ? converted(value, old, type, zone) : value]);
  }
  const generates =
    draft.columns.some(column => column.autoIncrement) && shape.columns.some(old => old.autoIncrement);
  const stored = quoteText(shape.name);
  const sequence = generates
    ? (await query(`SELECT seq FROM sqlite_sequence WHERE name = ${stored}`)).rows
    : [];
  const isStrict = hasWords(partsOf(shape.sql).tail, 'strict');
  const [create = '', ...attached] = tableStatements(
    `CREATE TABLE ${table}`,
    shape.name,
    false,
    draft,
    isStrict,
    // MySQL reuses the number of a check that the same statement drops, but not that of a foreign key.
    [...draft.constraints, ...storedTable(shape.name, shape.sql).foreignKeys].map(({ name }) => name),
  );
  // Other tables may refer to rows by their row ids, as a full-text index with external content does.
  const names = [...shape.columns, ...draft.columns].map(({ name }) => name.toLowerCase());
  const rowid = rowidNames.find(name => !names.includes(name)) ?? 'rowid';
  const oldRowid = quoteName(`${shape.name}$rowid`);
  const oldKey = await rowidColumn(query, shape.name);
  for (const sql of [
    `CREATE TABLE ${copy} AS SELECT ${rowid} AS ${oldRowid}, * FROM ${table}`,
    ...fullTextKeys(shape).flatMap(key => dropSearchSql(shape.name, key.name)),
    `DROP TABLE ${table}`,
    create,
  ])
    await query(sql);
  const newKey = await rowidColumn(query, shape.name);
  const keepsRowids = newKey === undefined && !names.includes(rowid);
  if (keepsRowids || filled.length === 0) filled.push([rowid, keepsRowids ? oldRowid : 'NULL']);
  for (const sql of [
    ...sequence.map(
      ([last]) => `INSERT INTO sqlite_sequence (name, seq) VALUES (${stored}, ${String(last)})`,
    ),
    `INSERT INTO ${table} (${filled.map(([name]) => name).join(', ')}) SELECT ${filled.map(([, value]) => value).join(', ')} FROM ${copy}`,
    `DROP TABLE ${copy}`,
    ...attached,
    ...shape.attached
      .filter(item => item.kind === 'trigger' && !item.name.startsWith(stampName(shape.name)))
      .filter(item => !isFullTextTrigger(item.name))
      .map(item => item.sql),
  ])
    await query(sql);
  const keepsKey = newKey !== undefined && sameName(oldKey ?? null, newKey) && before(newKey) !== undefined;
  if (!keepsRowids && !keepsKey) await reindexContent(query, shape.name);
}
