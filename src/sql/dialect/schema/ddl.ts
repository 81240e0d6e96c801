/**
 * Translates CREATE of tables and indexes, DROP of tables and views, and TRUNCATE. A translation that
 * consists of several SQLite statements runs as one unit.
 */
import { ObError } from '../../../base/errors.ts';
import { triggerHead } from '../../../base/sqlite-script.ts';
import type { DatabasePlan, DialectContext } from '../../plan.ts';
import { shapeOrThrow } from './alter-table.ts';
import { fullTextKey, keyRest, rewriteCreateTable } from './create-table.ts';
import { tableOptions } from './table-options.ts';
import { quoteName, quoteText } from '../print/fragment.ts';
import { rewriteCreateFullText } from './full-text.ts';
import { dropSearchSql, fullTextKeys, searchTable } from './full-text-keys.ts';
import { addKeySql, checkKeys } from './indexes.ts';
import { knownShapes, type ShapeLookup } from '../bind/shape-lookup.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';

/** Plans CREATE, ALTER or DROP DATABASE. Null for other statements. */
export function planDatabase(statement: StatementText): DatabasePlan | null {
  const cursor = new TokenCursor(statement);
  const action = cursor.takeOne('create', 'alter', 'drop');
  // OR REPLACE changes nothing: a database that has tables is never dropped.
  if (action === 'create') cursor.take('or', 'replace');
  if (action === undefined || cursor.takeOne('database', 'schema') === undefined) return null;
  const conditional = action === 'create' ? cursor.take('if', 'not', 'exists') : cursor.take('if', 'exists');
  const isUnnamed = action === 'alter' && /^(default|character|charset|collate)$/.test(cursor.word());
  const name = isUnnamed ? '' : cursor.name();
  if (action === 'drop') cursor.expectEnd();
  if (action === 'alter' && cursor.has('read', 'encryption'))
    throw notSupported('this option of ALTER DATABASE');
  const { collation } = tableOptions(cursor);
  return { kind: 'database', action, name, conditional, ...(collation === undefined ? {} : { collation }) };
}

/** Null for any other statement. An empty list means that the statement has nothing to do here. */
export function rewriteDdl(
  statement: StatementText,
  shapeOf: ShapeLookup,
  { checksForeignKeys, isDump }: { readonly checksForeignKeys: boolean; readonly isDump: boolean },
  defaultCollation: DialectContext['defaultCollation'],
): readonly string[] | null {
  const cursor = new TokenCursor(statement);
  switch (cursor.word()) {
    case 'create':
      return create(cursor, shapeOf, isDump, defaultCollation);
    case 'drop':
      return drop(cursor, shapeOf, checksForeignKeys);
    case 'truncate':
      return truncate(cursor, shapeOf, checksForeignKeys);
    default:
      return null;
  }
}

const refusedObjects = ['procedure', 'function', 'event', 'server', 'spatial'];

function create(
  cursor: TokenCursor,
  shapeOf: ShapeLookup,
  isDump: boolean,
  defaultCollation: DialectContext['defaultCollation'],
): readonly string[] | null {
  const { statement } = cursor;
  const second = cursor.word(1);
  if (second === 'table' || second === 'temporary' || second === 'temp')
    return rewriteCreateTable(statement, shapeOf, isDump, defaultCollation);
  if (second === 'unique' || second === 'fulltext' || second === 'index') return createIndex(cursor, shapeOf);
  if (second === 'virtual') return [rewriteCreateFullText(cursor)];
  const kind = statement.word(second === 'definer' ? statement.find(1, cursor.end, ...refusedObjects) : 1);
  if (refusedObjects.includes(kind)) throw notSupported(`CREATE ${kind.toUpperCase()}`);
  return null;
}

function createIndex(cursor: TokenCursor, shapeOf: ShapeLookup): readonly string[] {
  cursor.expect('create');
  const kind = cursor.takeOne('unique', 'fulltext');
  cursor.expect('index');
  const ifNotExists = cursor.take('if', 'not', 'exists');
  const key = cursor.name();
  if (cursor.take('using')) cursor.name();
  cursor.expect('on');
  const table = cursor.qualifiedName().name;
  // ALGORITHM= and LOCK= do not affect the result.
  const rest = new TokenCursor(cursor.statement, cursor.at, cursor.ahead('algorithm', 'lock').at);
  const definition = kind === 'fulltext' ? fullTextKey(rest, key) : keyRest(rest, kind === 'unique', key);
  const shape = shapeOrThrow(shapeOf, table);
  checkKeys(cursor.statement, [definition], shape.columns);
  return addKeySql(shape, definition, { ifNotExists });
}

function drop(
  cursor: TokenCursor,
  shapeOf: ShapeLookup,
  checksForeignKeys: boolean,
): readonly string[] | null {
  cursor.expect('drop');
  if (cursor.take('temporary')) return dropTemporary(cursor);
  const kind = cursor.takeOne('table', 'tables', 'view', 'procedure', 'function', 'event');
  switch (kind) {
    case 'table':
    case 'tables':
      return dropNames(cursor, 'TABLE', shapeOf, checksForeignKeys);
    case 'view':
      return dropNames(cursor, 'VIEW', shapeOf, false);
    case undefined:
      return null;
    default:
      if (cursor.take('if', 'exists')) return [];
      throw notSupported(`DROP ${kind.toUpperCase()}`);
  }
}

/** There are no temporary tables, and a permanent table of the same name is not meant. */
function dropTemporary(cursor: TokenCursor): readonly string[] {
  if (cursor.takeOne('table', 'tables') === undefined) throw cursor.error();
  if (cursor.take('if', 'exists')) return [];
  throw new ObError('OBS_SQL_UNKNOWN_TABLE', { table: cursor.qualifiedName().name });
}

/** With IF EXISTS, DROP TABLE ignores a view and DROP VIEW ignores a table. Dumps rely on this. */
function dropNames(
  cursor: TokenCursor,
  kind: 'TABLE' | 'VIEW',
  shapeOf: ShapeLookup,
  checksForeignKeys: boolean,
): readonly string[] {
  const ifExists = cursor.take('if', 'exists');
  const names = cursor.list(() => cursor.qualifiedName().name);
  cursor.takeOne('restrict', 'cascade');
  cursor.expectEnd();
  knownShapes(names, shapeOf);
  const meant = names.filter(name => {
    const shape = ifExists ? shapeOf(name) : null;
    return shape === null || shape?.view === (kind === 'VIEW');
  });
  const ordered = checksForeignKeys ? childrenFirst(meant, shapeOf) : meant;
  return ordered.flatMap(name => {
    const shape = shapeOf(name);
    const searches = shape ? fullTextKeys(shape).flatMap(key => dropSearchSql(shape.name, key.name)) : [];
    return [...searches, `DROP ${kind} ${ifExists ? 'IF EXISTS ' : ''}${quoteName(name)}`];
  });
}

/**
 * With foreign keys on, SQLite deletes a table's rows before dropping it, which triggers the foreign key
 * actions of referencing rows. MySQL never touches those, so a table is dropped only together with or after
 * the tables that reference it. Throws OBS_SQL_TABLE_REFERENCED.
 */
function childrenFirst(names: readonly string[], shapeOf: ShapeLookup): readonly string[] {
  const left = new Map(names.map(name => [name.toLowerCase(), name]));
  const childrenOf = (table: string): readonly string[] => shapeOf(table)?.referencedBy ?? [];
  for (const table of names) {
    const child = childrenOf(table).find(other => !left.has(other.toLowerCase()));
    if (child !== undefined) throw new ObError('OBS_SQL_TABLE_REFERENCED', { table, child });
  }
  const ordered: string[] = [];
  const take = (table: string): void => {
    // This also ends the recursion if tables reference each other.
    if (!left.delete(table.toLowerCase())) return;
    childrenOf(table).forEach(take);
    ordered.push(table);
  };
  names.forEach(take);
  return ordered;
}

function truncate(cursor: TokenCursor, shapeOf: ShapeLookup, checksForeignKeys: boolean): readonly string[] {
  cursor.expect('truncate');
  cursor.take('table');
  const table = cursor.qualifiedName().name;
  cursor.expectEnd();
  const shape = shapeOrThrow(shapeOf, table);
  const [child] = checksForeignKeys ? shape.referencedBy : [];
  if (child !== undefined) throw new ObError('OBS_SQL_TRUNCATE_REFERENCED', { table: shape.name, child });
  const emptied = `DELETE FROM ${quoteName(shape.name)}`;
  const generates = shape.columns.some(column => column.autoIncrement);
  // TRUNCATE fires no triggers.
  const triggers = shape.attached.filter(
    ({ kind, sql }) => kind === 'trigger' && triggerHead(sql).event === 'DELETE',
  );
  return [
    ...triggers.map(item => `DROP TRIGGER ${quoteName(item.name)}`),
    emptied,
    ...fullTextKeys(shape).map(key => `DELETE FROM ${searchTable(shape.name, key.name)}`),
    ...(generates ? [`DELETE FROM sqlite_sequence WHERE name = ${quoteText(shape.name)}`] : []),
    ...triggers.map(item => item.sql),
  ];
}
