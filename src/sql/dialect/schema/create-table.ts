/**
 * Translates CREATE TABLE. Keys become indexes (`indexes.ts`), and the declaration is kept in comments
 * (`stored-schema.ts`). An integer primary key is the rowid, and AUTO_INCREMENT never reuses an id. ON UPDATE
 * CURRENT_TIMESTAMP is implemented with triggers.
 */
import { describeCollation } from '../../../base/collations.ts';
import { hasWords, sqliteTokens } from '../../../base/sqlite-script.ts';
import { type Declaration, declarationComment, unquoted } from '../../../base/stored-schema.ts';
import { valueType } from '../../../builtins/values/value-type.ts';
import { isNarrow } from '../../../base/repertoires.ts';
import type { TableColumn, TableShape } from '../../plan.ts';
import { shapeOrThrow } from './alter-table.ts';
import { warnOfBinaryDefault } from './collation-warnings.ts';
import {
  type ColumnDefinition,
  checkClause,
  columnDefinition,
  columnSql,
  keyColumns,
  referenceClause,
  refuseInvalidDefaults,
} from './column-definition.ts';
import { quoteName, quoteText } from '../print/fragment.ts';
import {
  beginsWith,
  checkKeys,
  type CollatedColumns,
  createKeySql,
  indexName,
  type KeyDefinition,
  uniqueKeyOn,
} from './indexes.ts';
import { definitionAt, mustCreate, nativeStatements } from './native-definitions.ts';
import { knownShape, type ShapeLookup, TableNeeded } from '../bind/shape-lookup.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import { draftOf, sameName } from './table-rebuild.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { constraintsSql, freeKeyName } from './generated-names.ts';
import { clausesFor } from './table-expressions.ts';
import { checkMembers, readsId, refuseReadingId } from './schema-warnings.ts';
import { tableOptions } from './table-options.ts';

export interface TableDefinition {
  options: Declaration;
  columns: ColumnDefinition[];
  keys: KeyDefinition[];
  primaryKey: KeyDefinition | null;
  constraints: {
    readonly name: string | null;
    /** SQLite text from CHECK or FOREIGN KEY on. */
    readonly sql: string;
    /** The index that a foreign key gets unless another index begins with its columns. */
    readonly key?: KeyDefinition;
  }[];
}

/** Also the primary key, and those that are declared with their columns. */
export const keysOf = ({ keys, primaryKey, columns }: TableDefinition): KeyDefinition[] => [
  ...keys,
  ...(primaryKey === null ? [] : [primaryKey]),
  ...columns.flatMap(column => (column.unique || column.primaryKey ? uniqueKeyOn([column.name]) : [])),
];

export const typesOf = (columns: readonly ColumnDefinition[]): Pick<TableColumn, 'name' | 'mysqlType'>[] =>
  columns.flatMap(({ name, declared: { type } }) => (type === undefined ? [] : { name, mysqlType: type }));

/** The name of the trigger that sets a table's ON UPDATE columns. Companion triggers add a number to it. */
export const stampName = (table: string): string => indexName(table, 'on update');

/** Reads from such a trigger's text which columns it sets. */
export function stampedColumns(triggerSql: string): string[] {
  const tokens = [...sqliteTokens(triggerSql)];
  return tokens.flatMap(({ start, end }, at) =>
    tokens[at + 1]?.text === '=' && tokens[at + 2]?.text === 'case'
      ? unquoted(triggerSql.slice(start, end))
      : [],
  );
}

/** The lower-case names of the columns that the actions of the table's foreign keys change. */
export const actedColumns = ({ foreignKeys }: TableShape): string[] =>
  foreignKeys.flatMap(({ from, onDelete, onUpdate }) =>
    onDelete.startsWith('SET') || /SET|CASCADE/.test(onUpdate) ? from.map(name => name.toLowerCase()) : [],
  );

/** The current time with the fraction digits of a declared type. SQLite's clock has milliseconds. */
export function currentTimeAs(typeText = ''): string {
  const type = valueType(typeText);
  if (!('digits' in type) || type.digits === 0) return "datetime('now')";
  return `substr(strftime('%Y-%m-%d %H:%M:%f', 'now') || '000', 1, ${20 + type.digits})`;
}

/**
 * The triggers that maintain ON UPDATE CURRENT_TIMESTAMP columns. Their text is canonical, so it is
 * recognised when a table is renamed. The last one sets the timestamp when one of the `others` changed. The
 * rest restore a value that the statement assigned explicitly, even if it equals the old value. They must run
 * after it, and SQLite runs the newest trigger first. A foreign key's action sets no timestamp in MySQL, so
 * `others` lacks the columns that one changes, and a statement that assigns them sets the timestamp itself.
 */
export function stampTriggers(
  table: string,
  stamped: readonly string[],
  others: readonly string[],
  typeOf: (column: string) => string | undefined,
): readonly string[] {
  const quoted = quoteName(table);
  const head = (number: string): string =>
    `CREATE TRIGGER ${quoteName(stampName(table) + number)} AFTER UPDATE`;
  const names = stamped.map(quoteName);
  const kept = names.map(
    (name, index) =>
      `${head(` ${index + 1}`)} OF ${name} ON ${quoted} WHEN NEW.${name} IS OLD.${name} ` +
      `BEGIN UPDATE ${quoted} SET ${name} = NEW.${name} WHERE rowid = NEW.rowid AND ${name} IS NOT NEW.${name}; END`,
  );
  const row = (version: string): string =>
    `(${others.map(name => `${version}.${quoteName(name)} COLLATE BINARY`).join(', ')})`;
  const changed = others.length === 0 ? 'false' : `${row('NEW')} IS NOT ${row('OLD')}`;
  const stamps = stamped.map(name => [quoteName(name), currentTimeAs(typeOf(name))] as const);
  const unchanged = stamps.map(([name, now]) => `(NEW.${name} IS OLD.${name} AND NEW.${name} IS NOT ${now})`);
  const assignments = stamps.map(
    ([name, now]) => `${name} = CASE WHEN NEW.${name} IS OLD.${name} THEN ${now} ELSE NEW.${name} END`,
  );
  return [
    ...kept,
    `${head('')} ON ${quoted} WHEN ${changed} AND (${unchanged.join(' OR ')}) ` +
      `BEGIN UPDATE ${quoted} SET ${assignments.join(', ')} WHERE rowid = NEW.rowid; END`,
  ];
}

/**
 * Returns the statements that create the table and its indexes; they run as one unit. Throws OBS_SQL_PARSE,
 * OBS_SQL_NOT_SUPPORTED.
 */
export function rewriteCreateTable(
  statement: StatementText,
  shapeOf: ShapeLookup,
  isDump: boolean,
  defaultCollation: string | null | undefined,
): readonly string[] {
  const cursor = new TokenCursor(statement);
  cursor.expect('create');
  if (cursor.takeOne('temporary', 'temp') !== undefined) throw notSupported('CREATE TEMPORARY TABLE');
  cursor.expect('table');
  const ifNotExists = cursor.take('if', 'not', 'exists');
  const table = cursor.qualifiedName().name;
  const head = `CREATE TABLE ${ifNotExists ? 'IF NOT EXISTS ' : ''}${quoteName(table)}`;
  const copied = likedTable(cursor);
  const native = nativeStatements(statement, definitionAt(statement, cursor.at), /^(table|index|unique)$/);
  if (native.length > 0)
    return nativeTable(cursor, table, native, ifNotExists ? knownShape(table, shapeOf) : null);
  if (defaultCollation === undefined) throw new TableNeeded();
  const known = ifNotExists ? knownShape(table, shapeOf) : null;
  // Nothing is declared if the table exists.
  statement.refusesDifferences &&= known === null;
  const definition =
    copied === null
      ? tableDefinition(cursor, isDump, defaultCollation)
      : copyOf(shapeOrThrow(shapeOf, copied));
  warnOfBinaryDefault(statement, definition);
  if (cursor.has('myisam') && needsInnodb(definition))
    statement.declaresDifference('MyISAM enforces foreign keys, and has one counter of ids', 'use InnoDB');
  if (known === null && !isDump) refuseInvalidDefaults(definition.columns);
  const statements = [
    ...tableStatements(head, table, ifNotExists, definition, cursor.has('strict')),
    ...firstSequence(cursor, table, definition),
  ];
  if (known === null && copied === null) {
    checkKeys(statement, keysOf(definition), typesOf(definition.columns));
    for (const column of definition.columns) checkMembers(statement, column);
    if (readsId(statements[0] ?? '', definition.columns)) refuseReadingId(statement);
  }
  // An existing table is left unchanged. Another client may create it meanwhile, so the other statements also
  // use IF NOT EXISTS.
  return known === null ? statements : statements.slice(0, 1);
}

/** MyISAM ignores a foreign key, and counts ids for each value of the columns before them in their key. */
const needsInnodb = ({ columns, constraints, primaryKey }: TableDefinition): boolean =>
  constraints.some(({ key }) => key !== undefined) ||
  columns.some(
    ({ name, autoIncrement }) =>
      autoIncrement && primaryKey?.columns.some((part, at) => at > 0 && sameName(part.name, name)) === true,
  );

function likedTable(cursor: TokenCursor): string | null {
  const isBracketed = cursor.symbol() === '(' && cursor.word(1) === 'like';
  if (isBracketed) cursor.at++;
  if (!cursor.take('like')) return null;
  const { name } = cursor.qualifiedName();
  if (isBracketed) cursor.expectSymbol(')');
  cursor.expectEnd();
  return name;
}

/** As in MySQL, a copy has no foreign keys, and its checks get new names. */
function copyOf(shape: TableShape): TableDefinition {
  const definition = draftOf(shape, false);
  return { ...definition, constraints: definition.constraints.map(check => ({ ...check, name: null })) };
}

/** Applies a dump's AUTO_INCREMENT option, so that the ids of deleted rows are not reused. */
function firstSequence(cursor: TokenCursor, table: string, { columns }: TableDefinition): readonly string[] {
  const last = columns.some(({ autoIncrement }) => autoIncrement) ? nextIdOption(cursor) : undefined;
  return last === undefined || last === '0' ? [] : [newSequenceSql(table, last)];
}

/** `lastGivenId` of the AUTO_INCREMENT among the table options from the cursor on. */
export function nextIdOption(cursor: TokenCursor): string | undefined {
  const option = cursor.ahead('auto_increment');
  return option.take('auto_increment') ? lastGivenId(option) : undefined;
}

const largestId = 2n ** 63n - 1n;

/** The id before the one in `AUTO_INCREMENT [=] n`, as digits: it may exceed JavaScript's safe integers. */
export function lastGivenId(cursor: TokenCursor): string {
  cursor.takeSymbol('=');
  const token = cursor.peek();
  if (token?.kind !== 'number' || !/^\d{1,20}$/.test(token.text)) throw cursor.error();
  cursor.at++;
  const next = BigInt(token.text);
  if (next === 0n) return '0';
  return String(next > largestId ? largestId : next - 1n);
}

/** Makes ids start after `last`, unless the table has already generated one. */
export function newSequenceSql(table: string, last: string): string {
  const stored = quoteText(table);
  return `INSERT INTO sqlite_sequence (name, seq) SELECT ${stored}, ${last} WHERE NOT EXISTS (SELECT 1 FROM sqlite_sequence WHERE name = ${stored})`;
}

export const isText = (type: string): boolean => /^(?!JSON).*(CHAR|TEXT)/i.test(type);

/** Completes a column that is being declared, with the table's collation unless it names its own. */
export function withCollation(column: ColumnDefinition, inherited: string | undefined): ColumnDefinition {
  const collation = column.collation === null ? inherited : column.declared.collation;
  if (!isText(column.type) || collation === undefined)
    return { ...column, declared: { ...column.declared, keepsSet: undefined } };
  const keepsSet = (column.declared.keepsSet === true && isNarrow(collation)) || undefined;
  const { weights, padsBytes } = describeCollation(collation);
  const hasWeights = /^\w*(char|text)\b/.test(column.declared.type ?? '');
  const declared = { ...column.declared, collation, weights: hasWeights ? weights : undefined, keepsSet };
  const ofBytes = hasWeights && padsBytes ? 'RTRIM' : null;
  return { ...column, declared, collation: column.collation ?? (weights === undefined ? ofBytes : 'NOCASE') };
}

export const collatedOf = (columns: readonly ColumnDefinition[]): CollatedColumns =>
  new Map(
    columns.flatMap(({ name, collation, declared }) =>
      collation === 'NOCASE' || collation === 'RTRIM'
        ? [[name.toLowerCase(), declared.weights ?? collation] as const]
        : [],
    ),
  );

/** The statements that replace the definition in a dump. `known` is the table that IF NOT EXISTS found. */
function nativeTable(
  cursor: TokenCursor,
  table: string,
  statements: readonly string[],
  known: TableShape | null,
): readonly string[] {
  mustCreate('TABLE', table, statements[0]);
  if (known !== null) return [];
  const searches = cursor.parts(...cursor.brackets()).flatMap(item => {
    if (!item.take('fulltext', 'key')) return [];
    const key = fullTextKey(item);
    return createKeySql(table, freeKeyName(key, new Set()), key, new Map());
  });
  const last = nextIdOption(cursor);
  return [...statements, ...searches, ...(last === undefined ? [] : [newSequenceSql(table, last)])];
}

/**
 * Reads the parenthesised definition, and looks at the options after it. In a dump, a SPATIAL key is left out
 * with a warning, so that the table and its rows still load.
 */
export function tableDefinition(
  outer: TokenCursor,
  isDump = false,
  defaultCollation: string | null = null,
): TableDefinition {
  const { statement } = outer;
  const [from, to] = outer.brackets();
  const { collation = defaultCollation, ...others } = tableOptions(outer);
  const options: Declaration =
    collation === null || outer.has('no_collation') ? others : { collation, ...others };
  const definition: TableDefinition = { options, columns: [], keys: [], primaryKey: null, constraints: [] };
  for (const cursor of outer.parts(from, to)) {
    if (cursor.done) throw cursor.error();
    if (isDump && cursor.word() === 'spatial') {
      statement.warnings.push(notSupported('SPATIAL keys'));
      continue;
    }
    const item = tableConstraint(cursor);
    if (item === null) {
      const column = withCollation(columnDefinition(cursor), options.collation);
      definition.columns.push(column);
      definition.constraints.push(...column.checks);
    } else if (item.kind === 'primary') definition.primaryKey = item.key;
    else if (item.kind === 'key') definition.keys.push(item.key);
    else definition.constraints.push(item.constraint);
    cursor.expectEnd();
  }
  if (definition.columns.length === 0) throw statement.errorAt(to);
  return definition;
}

type TableConstraint =
  | { readonly kind: 'primary'; readonly key: KeyDefinition }
  | { readonly kind: 'key'; readonly key: KeyDefinition }
  | { readonly kind: 'constraint'; readonly constraint: TableDefinition['constraints'][number] };

/** Parses a key or a constraint; null for a column definition. */
export function tableConstraint(cursor: TokenCursor): TableConstraint | null {
  const isMarked = cursor.take('constraint');
  const name = isMarked && !/^(primary|unique|foreign|check)$/.test(cursor.word()) ? cursor.name() : null;
  const kind = cursor.takeOne('primary', 'foreign', 'unique', 'fulltext', 'key', 'index', 'check', 'spatial');
  if (kind === 'primary' || kind === 'foreign') cursor.expect('key');
  if (kind === 'unique' || kind === 'fulltext') cursor.takeOne('key', 'index');
  switch (kind) {
    case 'primary':
      return { kind, key: keyRest(cursor, true, null) };
    case 'unique':
    case 'key':
    case 'index':
      return { kind: 'key', key: keyRest(cursor, kind === 'unique', name) };
    case 'fulltext':
      return { kind: 'key', key: fullTextKey(cursor) };
    case 'spatial':
      throw notSupported('SPATIAL keys');
    case 'foreign': {
      const index = cursor.symbol() === '(' ? null : cursor.name();
      const key = { name: name ?? index, unique: false, isImplicit: true, columns: keyColumns(cursor) };
      const columns = key.columns.map(column => quoteName(column.name)).join(', ');
      const sql = `FOREIGN KEY (${columns}) ${referenceClause(cursor)}`;
      return { kind: 'constraint', constraint: { name, sql, key } };
    }
    case 'check':
      return { kind: 'constraint', constraint: { name, sql: checkClause(cursor) } };
    case undefined:
      if (isMarked) throw cursor.error();
      return null;
  }
}

/** Parses `[name] [USING BTREE] (columns) [options]` after KEY. */
export function keyRest(cursor: TokenCursor, unique: boolean, constraint: string | null): KeyDefinition {
  let name = constraint;
  if (cursor.symbol() !== '(' && cursor.word() !== 'using') name = cursor.name();
  if (cursor.take('using')) cursor.name();
  const columns = keyColumns(cursor);
  while (!cursor.done && cursor.symbol() !== ',') {
    if (cursor.takeOne('using', 'key_block_size') !== undefined) {
      cursor.takeSymbol('=');
      cursor.at++;
    } else if (cursor.take('comment')) {
      cursor.string();
    } else if (cursor.take('invisible')) {
      cursor.statement.warnOnce('OBS_SQL_NOT_KEPT', { what: 'INVISIBLE' });
    } else if (cursor.takeOne('visible', 'local', 'global') === undefined) {
      throw cursor.error();
    }
  }
  return { name, unique, columns };
}

/** As `keyRest`, after FULLTEXT KEY. */
export function fullTextKey(cursor: TokenCursor, name: string | null = null): KeyDefinition {
  if (cursor.has('with')) throw notSupported('FULLTEXT keys WITH PARSER');
  return { ...keyRest(cursor, false, name), fullText: true };
}

export function tableStatements(
  head: string,
  table: string,
  ifNotExists: boolean,
  definition: TableDefinition,
  strict: boolean,
  earlierNames: readonly (string | null)[] = [],
): readonly string[] {
  const { columns, keys, constraints } = definition;
  const inline = columns.filter(column => column.primaryKey);
  const primary =
    definition.primaryKey?.columns.map(column => column.name) ?? inline.map(column => column.name);
  const generated = columns.filter(column => column.autoIncrement);
  if (generated.length > 1) throw notSupported('two AUTO_INCREMENT columns');
  const isPrimary = (column: ColumnDefinition): boolean =>
    primary.some(name => name.toLowerCase() === column.name.toLowerCase());
  const rowId = rowIdColumn(columns, primary, generated[0]);
  const typed = clausesFor(columns);
  const lines = columns.map(column => {
    const clauses = column.clauses.map(clause => typed(clause, column.name));
    return columnSql({ ...column, clauses }, column === rowId, isPrimary(column));
  });
  const inlineKeys = columns.flatMap(column =>
    column.unique && column !== rowId ? uniqueKeyOn([column.name]) : [],
  );
  const isReplaced = (key: KeyDefinition): boolean =>
    key.isImplicit === true && [uniqueKeyOn(primary), ...inlineKeys].some(other => beginsWith(other, key));
  const allKeys = [...keys.filter(key => !isReplaced(key)), ...inlineKeys];
  const primarySql = definition.primaryKey?.columns.map(column => column.sql) ?? primary.map(quoteName);
  if (primary.length > 0 && rowId === undefined) lines.push(`PRIMARY KEY (${primarySql.join(', ')})`);
  else if (primary.length > 1 || (rowId !== undefined && primary.length === 1 && !isPrimary(rowId)))
    allKeys.unshift({ ...uniqueKeyOn(primary), name: 'primary_key' });
  const isDeclared = ({ name }: { name: string }): boolean =>
    columns.some(
      column => column.name.toLowerCase() === name.toLowerCase() && column.declared.type !== undefined,
    );
  lines.push(
    ...constraintsSql(
      table,
      constraints.map(each => ({ ...each, sql: typed(each.sql) })),
      earlierNames,
    ),
  );
  for (const key of constraints.flatMap(constraint => constraint.key ?? [])) {
    const isServed = [uniqueKeyOn(primary), ...allKeys].some(other => beginsWith(other, key));
    // A copy of a table without declarations gets no index that the original lacks.
    if (!isServed && key.columns.some(isDeclared)) allKeys.push(key);
  }
  const options =
    Object.keys(definition.options).length === 0 ? '' : `${declarationComment(definition.options)} `;
  const statements = [`${head} (${options}${lines.join(', ')})${strict ? ' STRICT' : ''}`];
  // Given names are reserved first, and then those of the keys that are declared with their columns.
  const taken = new Set<string>();
  const ordered = new Set([...allKeys.filter(({ name }) => name !== null), ...inlineKeys, ...allKeys]);
  const names = new Map([...ordered].map(key => [key, freeKeyName(key, taken, columns)]));
  const collations = collatedOf(columns);
  // SQLite makes the first index of a primary key itself.
  if (rowId === undefined)
    statements.push(
      ...createKeySql(
        table,
        'PRIMARY',
        definition.primaryKey ?? uniqueKeyOn(primary),
        collations,
        ifNotExists,
      ).slice(1),
    );
  for (const key of allKeys)
    statements.push(...createKeySql(table, names.get(key) ?? '', key, collations, ifNotExists));
  const stamped = columns
    .filter(({ declared }) => declared.onUpdate !== undefined)
    .map(column => column.name);
  if (stamped.length === 0) return statements;
  const acted = constraints.flatMap(({ key, sql }) =>
    key !== undefined && (hasWords(sql, 'set') || hasWords(sql, 'update', 'cascade')) ? key.columns : [],
  );
  const others = columns
    .map(({ name }) => name)
    .filter(name => !stamped.includes(name) && !acted.some(column => sameName(column.name, name)));
  const triggers = stampTriggers(
    table,
    stamped,
    others,
    name => columns.find(column => column.name === name)?.declared.type,
  );
  const create = ifNotExists ? 'CREATE TRIGGER IF NOT EXISTS' : 'CREATE TRIGGER';
  return [...statements, ...triggers.map(trigger => trigger.replace('CREATE TRIGGER', create))];
}

/** The column that is the row id: the generated one, or a primary key of one integer column. */
function rowIdColumn(
  columns: readonly ColumnDefinition[],
  primary: readonly string[],
  generated: ColumnDefinition | undefined,
): ColumnDefinition | undefined {
  if (generated !== undefined) return generated;
  const only = primary.length === 1 ? primary[0]?.toLowerCase() : undefined;
  return columns.find(column => column.integer && column.name.toLowerCase() === only);
}
