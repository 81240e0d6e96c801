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
import {
  hasDay,
  holdsNumbers,
  isSingle,
  isString,
  type ValueType,
  valueType,
} from '../../../builtins/values/value-type.ts';
import type { SchemaQuery, TableColumn, TableShape } from '../../plan.ts';
import {
  type ColumnDefinition,
  implicitDefault,
  isGenerated,
  refuseInvalidDefaults,
} from './column-definition.ts';
import { keysOf, stampName, type TableDefinition, tableDefinition, tableStatements } from './create-table.ts';
import { storedConstant, storingAs, typedColumns, withCollationOf, zoned } from '../print/column-values.ts';
import { decimalText, yearText } from '../print/decimals.ts';
import { called, quoteName, quoteText, textOf } from '../print/fragment.ts';
import { dropSearchSql, fullTextKeys } from './full-text-keys.ts';
import { isFullTextSql, isFullTextTrigger } from './shadow-tables.ts';
import { isNativeTable } from './native-definitions.ts';
import { defaultMode } from '../lex/portable-text.ts';
import { declaredTable } from '../session/show-create.ts';
import { notSupported, StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { implicitKeys } from './indexes.ts';
import { emptyScope } from '../bind/scope.ts';
import type { Printer } from '../print/printer.ts';
import { destinationOf, withoutZeroDate, writtenValue } from '../writes/stored-values.ts';
import { checkMembers } from './schema-warnings.ts';
import { existingShape } from './table-shape.ts';

export const sameName = (a: string | null, b: string): boolean => a?.toLowerCase() === b.toLowerCase();

export function draftOf(shape: TableShape, withForeignKeys = true): TableDefinition {
  if (!shape.sql.startsWith('CREATE TABLE') || isNativeTable(shape))
    throw notSupported(`rebuilding or copying ${shape.name}, which is not an ordinary table`);
  const cursor = new TokenCursor(new StatementText(declaredTable(shape, withForeignKeys), defaultMode), 3);
  const draft = tableDefinition(cursor);
  draft.columns = draft.columns.map((column, at) => {
    const { fillsKey, weights } = shape.columns[at] ?? {};
    const lacksDefault =
      !column.notNull && typedColumns(shape).get(column.name.toLowerCase())?.lacksDefault === true;
    return {
      ...column,
      declared: {
        ...column.declared,
        weights,
        ...(fillsKey === true && { fillsKey }),
        ...(lacksDefault && { noDefault: true }),
      },
    };
  });
  const implicit = implicitKeys(shape);
  draft.keys = draft.keys.map(key => ({
    ...key,
    isImplicit: implicit.some(({ name }) => name === key.name),
  }));
  return draft;
}

/** What the existing rows get for a new column of the table; undefined leaves it to SQLite. */
function newValue(printer: Printer, table: TableShape, column: ColumnDefinition): string | undefined {
  if (column.autoIncrement) return undefined;
  if (column.defaultSql === null) return column.notNull ? zeroOf(column) : undefined;
  return textOf(
    writtenValue(printer, { kind: 'default' }, destinationOf(printer, table, column.name, false), emptyScope),
  );
}

/** MySQL converts the other pairs by rules of their own, such as a member by its position. */
function isConvertible(from: ValueType, to: ValueType): boolean {
  const isBytes = ({ kind }: ValueType): boolean => kind === 'chars' || kind === 'text' || kind === 'blob';
  if (from.kind === 'any' || from.kind === to.kind || isString(from)) return true;
  if (from.kind === 'bit') return to.kind === 'integer';
  if ('members' in from) return isString(to) || 'members' in to;
  if (isBytes(to)) return true;
  if (holdsNumbers(from))
    return from.kind === 'integer' ? holdsNumbers(to) : /^(integer|decimal|float)$/.test(to.kind);
  return hasDay(from.kind) && 'digits' in to;
}

/** The values of the column `old` as another type stores them. */
function converted(stored: string, old: TableColumn, type: string, zone: string | undefined): string {
  const [from, to] = [valueType(old.mysqlType ?? ''), valueType(type)];
  // Only a TIMESTAMP is stored in UTC. The zone of an undeclared column is not known, so it is left alone.
  const shifts = old.mysqlType !== undefined && (from.kind === 'timestamp') !== (to.kind === 'timestamp');
  const value = shifts
    ? textOf(zoned(to.kind === 'timestamp' ? utcFunction : localFunction, [stored], zone))
    : stored;

  const roundsToEven = from.kind === 'float' && to.kind === 'integer';
  const isText = isString(to) || to.kind === 'blob';
  if (from.kind === 'year' && isText) return textOf(storingAs(yearText([value]), type, old.name));
  if (from.kind === 'float' && isText) {
    const digits = called(isSingle(from) ? `${functionPrefix}single_text` : textFunction, value);
    return textOf(storingAs(from.scale ? decimalText([value], from.scale) : digits, type, old.name));
  }
  // A FLOAT(M,D) has digits beyond its scale.
  const number = from.kind === 'float' && from.isSingle ? called(`${functionPrefix}single`, value) : [value];
  if (!isText) return textOf(storingAs(number, type, old.name, false, roundsToEven));
  if (isString(from) || 'members' in from) return textOf(storingAs([value], type, old.name));
  // Other text is passed as bytes, so that invalid UTF-8 is refused and not replaced.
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
  printer: Printer,
): Promise<void> {
  refuseInvalidDefaults(draft.columns);
  const hasKey = ({ name }: ColumnDefinition): boolean =>
    keysOf(draft).some(key => key.columns.some(part => sameName(part.name, name)));
  if (draft.columns.some(column => column.autoIncrement && !hasKey(column)))
    throw new ObError('OBS_SQL_AUTO_COLUMN_WITHOUT_KEY');
  const [table, copy] = [quoteName(shape.name), quoteName(`${shape.name}$rebuild`)];
  const before = (name: string) =>
    dropped.has(name.toLowerCase()) ? undefined : shape.columns.find(old => sameName(old.name, name));
  const hasRow = async (condition: string): Promise<boolean> =>
    (await query(`SELECT 1 FROM ${table} WHERE ${condition} LIMIT 1`)).rows.length > 0;
  const filled: [string, string][] = [];
  for (const column of draft.columns) {
    const [name, old] = [quoteName(column.name), before(column.name)];
    const isKey =
      column.primaryKey || draft.primaryKey?.columns.some(part => sameName(part.name, column.name));
    const losesNull = old?.notNull === false && (column.notNull || isKey === true) && !column.autoIncrement;
    if (losesNull && (await hasRow(`${name} IS NULL`)))
      throw new ObError('OBS_SQL_COLUMN_HAS_NULL', { column: column.name });
    if (old === undefined || isGenerated(column)) continue;
    // An id of 0 is kept in a column that generated ids already.
    const value = column.autoIncrement && !old.autoIncrement ? `nullif(${name}, 0)` : name;
    const type = column.declared.type && withCollationOf(column.declared, column.declared.type);
    const converts = type !== undefined && type !== withCollationOf(old, old.mysqlType ?? '');
    if (
      converts &&
      !isConvertible(valueType(old.mysqlType ?? ''), valueType(type)) &&
      (await hasRow(`${name} NOT NULL`))
    )
      throw notSupported(`this change of the values of '${old.name}'; add a column, and fill it with UPDATE`);
    if (converts) checkMembers(printer.binder.statement, column);
    const { refusedZeros } = printer.binder.statement;
    filled.push([
      name,
      converts
        ? textOf(
            withoutZeroDate(
              [converted(value, old, type, printer.zone)],
              refusedZeros,
              valueType(type),
              old.name,
            ),
          )
        : value,
    ]);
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
  const created = await existingShape(query, shape.name);
  for (const column of draft.columns.filter(each => before(each.name) === undefined && !isGenerated(each))) {
    const value = newValue(printer, created, column);
    if (value !== undefined) filled.push([quoteName(column.name), value]);
  }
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
