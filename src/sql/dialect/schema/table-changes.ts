/** Expresses ALTER TABLE as edits to a table's definition. Pure; `table-rebuild.ts` applies the result. */
import { ObError } from '../../../base/errors.ts';
import { namesIn } from '../../../base/sqlite-script.ts';
import { type ColumnDefinition, defaultClause } from './column-definition.ts';
import { isText, keysOf, typesOf, type TableDefinition, withCollation } from './create-table.ts';
import { beginsWith, checkKeys, type KeyDefinition } from './indexes.ts';
import { sameName } from './table-rebuild.ts';
import type { TokenCursor } from '../lex/token-cursor.ts';

function positionOf(draft: TableDefinition, column: string): number {
  const at = draft.columns.findIndex(({ name }) => sameName(name, column));
  if (at < 0) throw new ObError('OBS_SQL_NO_SUCH_COLUMN', { column });
  return at;
}

/** Puts a column where FIRST or AFTER at the cursor says, or else at `usual`. */
export function placeColumn(
  draft: TableDefinition,
  column: ColumnDefinition,
  cursor: TokenCursor,
  usual: number,
): void {
  if (column.primaryKey && draft.primaryKey !== null) throw new ObError('OBS_SQL_MULTIPLE_PRIMARY_KEYS');
  let at = usual;
  if (cursor.take('first')) at = 0;
  else if (cursor.take('after')) at = positionOf(draft, cursor.name()) + 1;
  draft.columns.splice(at, 0, withCollation(column, draft.options.collation));
  draft.constraints.push(...column.checks);
  checkKeys(
    cursor.statement,
    keysOf(draft).map(key => ({
      ...key,
      columns: key.columns.filter(({ name }) => sameName(name, column.name)),
    })),
    typesOf([column]),
    true,
  );
}

export function modifyColumn(draft: TableDefinition, column: ColumnDefinition, cursor: TokenCursor): void {
  const at = positionOf(draft, column.name);
  const [old = column] = draft.columns.splice(at, 1);
  placeColumn(draft, { ...column, name: old.name }, cursor, at);
}

/** `column SET DEFAULT value` or `column DROP DEFAULT`. */
export function alterDefault(draft: TableDefinition, cursor: TokenCursor): void {
  const at = positionOf(draft, cursor.name());
  const isSet = cursor.expectOne('set', 'drop') === 'set';
  cursor.expect('default');
  const { defaultSql, defaultExpression } = isSet
    ? defaultClause(cursor, draft.columns[at]?.declared.type)
    : { defaultSql: null, defaultExpression: undefined };
  draft.columns = draft.columns.map((column, index) =>
    index === at
      ? {
          ...column,
          defaultSql,
          declared: { ...column.declared, defaultExpression, noDefault: isSet ? undefined : true },
        }
      : column,
  );
}

/** The column leaves its keys, and a key without columns goes. */
export function dropColumn(draft: TableDefinition, name: string): void {
  if (!draft.columns.some(column => sameName(column.name, name)))
    throw new ObError('OBS_SQL_NO_SUCH_INDEX', { index: name });
  if (draft.constraints.some(({ key }) => key?.columns.some(part => sameName(part.name, name))))
    throw new ObError('OBS_SQL_NEEDED_BY_FOREIGN_KEY', { name });
  const [old] = draft.columns.splice(positionOf(draft, name), 1);
  const without = (keys: TableDefinition['keys']): TableDefinition['keys'] =>
    keys
      .map(key => ({ ...key, columns: key.columns.filter(part => !sameName(part.name, name)) }))
      .filter(key => key.columns.length > 0);
  draft.keys = without(draft.keys);
  draft.primaryKey = without(draft.primaryKey === null ? [] : [draft.primaryKey])[0] ?? null;
  // As in MySQL, a check goes with the only column that it reads.
  const reads = (sql: string, column: string): boolean => namesIn(sql).has(column.toLowerCase());
  draft.constraints = draft.constraints.filter(
    ({ key, sql }) =>
      key !== undefined ||
      !reads(sql, old?.name ?? name) ||
      draft.columns.some(other => reads(sql, other.name)),
  );
}

export function addPrimaryKey(draft: TableDefinition, key: KeyDefinition): void {
  if (draft.primaryKey !== null) throw new ObError('OBS_SQL_MULTIPLE_PRIMARY_KEYS');
  for (const part of key.columns) positionOf(draft, part.name);
  draft.primaryKey = key;
}

export function addConstraint(draft: TableDefinition, added: TableDefinition['constraints'][number]): void {
  const { name, key } = added;
  if (name !== null && draft.constraints.some(other => sameName(other.name, name)))
    throw new ObError('OBS_SQL_CONSTRAINT_EXISTS', { name });
  const replaced = draft.keys.findIndex(
    other => other.isImplicit === true && key !== undefined && beginsWith(key, other),
  );
  if (key !== undefined && replaced >= 0) draft.keys[replaced] = key;
  draft.constraints.push(added);
}

export function dropPrimaryKey(draft: TableDefinition): void {
  if (draft.primaryKey === null) throw new ObError('OBS_SQL_NO_SUCH_INDEX', { index: 'PRIMARY' });
  draft.primaryKey = null;
}

export function dropConstraint(
  draft: TableDefinition,
  kind: 'foreign' | 'check' | 'constraint',
  name: string,
): void {
  const count = draft.constraints.length + draft.keys.length;
  draft.constraints = draft.constraints.filter(
    other => !sameName(other.name, name) || kind === (other.key === undefined ? 'foreign' : 'check'),
  );
  if (kind === 'constraint' && draft.constraints.length + draft.keys.length === count)
    draft.keys = draft.keys.filter(key => !(key.unique && sameName(key.name, name)));
  if (draft.constraints.length + draft.keys.length === count)
    throw new ObError('OBS_SQL_NO_SUCH_INDEX', { index: name });
}

/** CONVERT TO: every text column takes the collation. */
export function convertTexts(draft: TableDefinition, collation: string): void {
  draft.options = { ...draft.options, collation };
  draft.columns = draft.columns.map(column =>
    isText(column.type)
      ? withCollation(
          { ...column, collation: null, declared: { ...column.declared, keepsSet: true } },
          collation,
        )
      : column,
  );
}
