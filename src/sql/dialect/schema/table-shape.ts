/**
 * Table metadata for the dialect, read from SQLite's schema by an internal query: columns, defaults, the
 * generated id, indexes, triggers, and foreign keys in both directions. A cache of it must be cleared after
 * any DDL and after a role change.
 */
import type { Cell } from '../../../base/cell.ts';
import { ObError } from '../../../base/errors.ts';
import { hasWords, withTableRenamed } from '../../../base/sqlite-script.ts';
import { declarationOf, partsOf, storedTable } from '../../../base/stored-schema.ts';
import { fullTextSuffix } from '../../../base/virtual-table.ts';
import { statementError } from '../../../tenant/sqlite-errors.ts';
import type { RowsAnswer, SchemaQuery, TableColumn, TableKey, TableShape } from '../../plan.ts';
import { quoteName } from '../print/fragment.ts';
import { fullTextKeys, renameSearchSql } from './full-text-keys.ts';
import {
  collatedIndexSuffix,
  isFullTextSql,
  isFullTextTrigger,
  isNoShadowSql,
  prefixIndexSuffix,
} from './shadow-tables.ts';
import { type ShapeLookup, TableNeeded } from '../bind/shape-lookup.ts';

const text = (cell: Cell | undefined): string => (typeof cell === 'string' ? cell : String(cell ?? ''));

/**
 * The shape of a table or view; null when there is none of that name, or it is a hidden or a shadow table. A
 * view that cannot run has no columns, so that it can still be shown and dropped.
 */
export async function loadTableShape(query: SchemaQuery, name: string): Promise<TableShape | null> {
  if (/^(__obs_|sqlite_(?!sequence$))/i.test(name) || name.endsWith(fullTextSuffix)) return null;
  const found = await query(
    `SELECT name, type, sql, ${isFullTextSql} FROM sqlite_schema WHERE lower(name) = lower(?) AND type IN ('table', 'view') AND ${isNoShadowSql}`,
    [name],
  );
  const row = found.rows[0];
  if (row === undefined) return null;
  const [storedName, type, createSql, fullText] = row;
  const autoIncrement = hasWords(text(createSql), 'autoincrement');
  const [columns, keys, attached, foreign, referencing] = [
    await query(
      'SELECT name, type, "notnull", dflt_value, pk, hidden FROM pragma_table_xinfo(?) WHERE hidden <> 1 ORDER BY cid',
      [name],
    ).catch((error: unknown) => {
      if (type !== 'view' || !hasCode(error, invalidViewCodes)) throw error;
      return { rows: [] as RowsAnswer['rows'] };
    }),
    await query(
      'SELECT l.name, l."unique", l.origin, i.name, i."desc" FROM pragma_index_list(?) AS l, pragma_index_xinfo(l.name) AS i WHERE i.key = 1 ORDER BY l.seq DESC, i.seqno',
      [name],
    ),
    await query(
      "SELECT type, name, sql FROM sqlite_schema WHERE lower(tbl_name) = lower(?) AND type IN ('index', 'trigger') AND sql IS NOT NULL ORDER BY rowid",
      [name],
    ),
    await query(
      'SELECT id, "table", "from", "to", on_update, on_delete FROM pragma_foreign_key_list(?) ORDER BY id, seq',
      [name],
    ),
    await query(
      "SELECT DISTINCT t.name FROM sqlite_schema AS t, pragma_foreign_key_list(t.name) AS f WHERE t.type = 'table' AND t.sql LIKE '%references%' AND lower(f.\"table\") = lower(?) AND lower(t.name) <> lower(?)",
      [name, name],
    ),
  ];
  const stored = storedTable(text(storedName), text(createSql));
  const { types = {}, columnWeights = {} } = declarationOf(text(createSql));
  const [viewTypes, viewWeights] = [new Map(Object.entries(types)), new Map(Object.entries(columnWeights))];
  const fullTextIndexes = attached.rows.flatMap(([kind, index, sql]) =>
    kind === 'index' && partsOf(text(sql)).declaration.fullText === true ? [index] : [],
  );
  return {
    name: text(storedName),
    view: type === 'view',
    ...(Number(fullText) === 1 ? { fullText: true } : {}),
    sql: text(createSql),
    columns: columns.rows.map(row => {
      const column = tableColumn(row, autoIncrement);
      const viewType = viewTypes.get(column.name.toLowerCase());
      const inherited = viewWeights.get(column.name.toLowerCase());
      if (viewType !== undefined)
        return { ...column, mysqlType: viewType, ...(inherited && { weights: inherited }) };
      const {
        type: mysqlType,
        noDefault,
        isDeclared,
        fillsKey = false,
        keepsSet,
        bytewise = false,
        caseless = false,
        weights,
        collation,
      } = stored.columns[column.name] ?? {};
      if (mysqlType === undefined || isDeclared !== true) return column;
      return {
        ...column,
        mysqlType,
        fillsKey,
        bytewise: bytewise || (!caseless && collation !== undefined),
        caseless,
        ...(collation === undefined ? {} : { collation }),
        ...(weights === undefined ? {} : { weights }),
        ...(keepsSet === true && { keepsSet }),
        defaultSql: noDefault === true ? null : column.defaultSql,
      };
    }),
    primaryKey: columns.rows
      .filter(column => Number(column[4]) > 0)
      .sort((a, b) => Number(a[4]) - Number(b[4]))
      .map(column => text(column[0])),
    keys: tableKeys(text(storedName), keys.rows)
      .filter(({ index }) => !index.endsWith(prefixIndexSuffix) && !index.endsWith(collatedIndexSuffix))
      .map(key => (fullTextIndexes.includes(key.index) ? { ...key, fullText: true } : key)),
    attached: attached.rows.map(([kind, attachedName, sql]) => ({
      kind: kind === 'trigger' ? 'trigger' : 'index',
      name: text(attachedName),
      sql: text(sql),
    })),
    foreignKeys: foreignKeys(foreign.rows),
    referencedBy: referencing.rows.map(([table]) => text(table)),
  };
}

/** Throws OBS_SQL_NO_SUCH_TABLE. */
export async function existingShape(query: SchemaQuery, table: string): Promise<TableShape> {
  const shape = await loadTableShape(query, table);
  if (shape === null) throw new ObError('OBS_SQL_NO_SUCH_TABLE', { table });
  return shape;
}

const invalidViewCodes =
  /^OBS_SQL_(NO_SUCH_(COLUMN|TABLE|FUNCTION)|AMBIGUOUS_COLUMN|COLUMN_COUNT|NOT_SUPPORTED|FAILED)$/;

export function hasCode(error: unknown, codes: RegExp): boolean {
  const known = statementError(error, '');
  return known instanceof ObError && codes.test(known.code);
}

/** Runs a translation with the tables as `query` sees them now. A view that cannot run counts as missing. */
export async function withShapes<Result>(
  query: SchemaQuery,
  translate: (shapeOf: ShapeLookup) => Result,
): Promise<Result> {
  const shapes = new Map<string, TableShape | null>();
  for (;;) {
    try {
      return translate(name => shapes.get(name));
    } catch (error) {
      if (!(error instanceof TableNeeded) || error.tables.length === 0) throw error;
      for (const name of error.tables) {
        const shape = await loadTableShape(query, name);
        shapes.set(name, shape?.columns.length === 0 ? null : shape);
      }
    }
  }
}

function tableColumn(row: readonly Cell[], autoIncrement: boolean): TableColumn {
  const [name, type, notNull, defaultSql, primary, hidden] = row;
  return {
    name: text(name),
    declaredType: text(type),
    notNull: Number(notNull) !== 0,
    defaultSql: defaultSql === null || defaultSql === undefined ? null : text(defaultSql),
    autoIncrement: autoIncrement && Number(primary) === 1,
    generated: Number(hidden) >= 2,
  };
}

/** MySQL's name of an index: what stands behind the table's name it was made under. */
function keyNameOf(table: string, index: string): string {
  if (index.toLowerCase().startsWith(`${table.toLowerCase()}$`)) return index.slice(table.length + 1);
  const dollar = index.lastIndexOf('$');
  return dollar < 0 ? index : index.slice(dollar + 1);
}

function tableKeys(table: string, rows: readonly (readonly Cell[])[]): TableKey[] {
  return [...Map.groupBy(rows, ([index]) => text(index))].map(([index, parts]) => {
    const [, unique, origin] = parts[0] ?? [];
    const columns = parts.map(([, , , name, descending]) => ({
      name: name === null ? null : text(name),
      descending: Number(descending) !== 0,
    }));
    const name = origin === 'pk' ? 'PRIMARY' : uniqueConstraintName(table, index, columns[0]?.name ?? null);
    return { index, name, unique: Number(unique) !== 0, columns };
  });
}

/** `sqlite_autoindex_…` belongs to an inline UNIQUE, which MySQL calls as its column. */
const uniqueConstraintName = (table: string, index: string, firstColumn: string | null): string =>
  index.startsWith('sqlite_autoindex_') ? (firstColumn ?? index) : keyNameOf(table, index);

function foreignKeys(rows: readonly (readonly Cell[])[]): TableShape['foreignKeys'] {
  return [...Map.groupBy(rows, ([id]) => Number(id)).values()].map(parts => {
    const [, table = '', , , onUpdate = '', onDelete = ''] = (parts[0] ?? []).map(text);
    const names = (at: number): string[] => parts.flatMap(part => (part[at] === null ? [] : text(part[at])));
    return { table, from: names(2), to: names(3), onUpdate, onDelete };
  });
}

export const findKey = (shape: TableShape, name: string): TableKey | undefined =>
  shape.keys.find(key => key.name.toLowerCase() === name.toLowerCase());

/** The shape as it is after `renameTable`. */
function renamedShape(shape: TableShape, name: string): TableShape {
  const attached = shape.attached.map(item => {
    const renamed = item.name.startsWith(`${shape.name}$`)
      ? name + item.name.slice(shape.name.length)
      : item.name;
    const sql = withTableRenamed(item.sql, shape.name, name).replace(quoteName(item.name), () =>
      quoteName(renamed),
    );
    return { ...item, name: renamed, sql };
  });
  return { ...shape, name, attached };
}

/**
 * The statements that rename a table. Its indexes and the ON UPDATE triggers take the new name with them, so
 * that the old name is free again: swapping two tables by renaming is an everyday migration.
 */
export function renameTable(shape: TableShape, newName: string): readonly string[] {
  const moved = ({ name, attached }: TableShape) =>
    attached.filter(item => item.name.startsWith(`${name}$`) && !isFullTextTrigger(item.name));
  return [
    ...moved(shape).map(item => `DROP ${item.kind.toUpperCase()} ${quoteName(item.name)}`),
    `ALTER TABLE ${quoteName(shape.name)} RENAME TO ${quoteName(newName)}`,
    ...renamedShape({ ...shape, attached: moved(shape) }, newName).attached.map(item => item.sql),
    ...fullTextKeys(shape).flatMap(key => renameSearchSql(shape.name, key, newName)),
  ];
}
