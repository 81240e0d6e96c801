/** SHOW CREATE TABLE: generates DDL, with the declared types, that recreates the table here or in MySQL. */
import { isNarrow } from '../../../base/repertoires.ts';
import { replaceTokens, sqliteTokens } from '../../../base/sqlite-script.ts';
import {
  partsOf,
  splitSource,
  type StoredColumn,
  storedTable,
  unquoted,
} from '../../../base/stored-schema.ts';
import type { TableColumn, TableKey, TableShape } from '../../plan.ts';
import { isText, stampedColumns, stampName } from '../schema/create-table.ts';
import { quoteName, quoteText } from '../print/fragment.ts';
import { nativeVirtualTable } from '../schema/full-text.ts';
import { indexName } from '../schema/indexes.ts';
import { ownVersion } from '../lex/lexer.ts';
import { isNativeView, nativeTableClause, nativeViewClause } from '../schema/native-definitions.ts';
import { mysqlString, mysqlName as name } from '../lex/portable-text.ts';

const defaultCollation = 'utf8mb4_bin';

const mysqlTypes =
  /^((tiny|small|medium|big)?int(\(\d+\))?( unsigned)?|(tiny|medium|long)(text|blob)|(var)?char\(\d+\)|char|date|(datetime|timestamp|time|year|bit|decimal|numeric|float|double|real)(\([\d, ]+\))?|bool(ean)?)$/;

/** Returns an undeclared column's type if MySQL has it, or else one that holds the values of its affinity. */
function columnType({ autoIncrement, declaredType }: TableColumn): string {
  const type = declaredType.toLowerCase();
  if (autoIncrement) return 'bigint';
  if (type === 'integer') return 'int';
  if (type === 'json text') return 'json';
  if (mysqlTypes.test(type)) return type;
  if (type.includes('int')) return 'bigint';
  if (type.includes('blob')) return 'longblob';
  return /real|floa|doub|^num|^dec/.test(type) ? 'double' : 'longtext';
}

function columnLine(
  column: TableColumn,
  stored: StoredColumn | undefined,
  {
    primary,
    stamped,
    tableCollation,
  }: { primary: boolean; stamped: boolean; tableCollation: string | undefined },
): string {
  const parts = [name(column.name), stored?.type ?? columnType(column)];
  const collation = stored?.collation ?? (stored?.caseless === true ? 'utf8mb4_general_ci' : undefined);
  const isOwn = collation !== tableCollation || stored?.bytewise === true;
  if (isOwn && (isText(column.declaredType) || stored?.caseless === true))
    parts.push(`COLLATE ${collation ?? defaultCollation}`);
  if (stored?.generated !== undefined)
    parts.push(
      `GENERATED ALWAYS AS ${inParentheses(stored.generated)} ${stored.stored ? 'STORED' : 'VIRTUAL'}`,
    );
  if (column.notNull || primary) parts.push('NOT NULL');
  if (column.autoIncrement) parts.push('AUTO_INCREMENT');
  else if (column.defaultSql !== null)
    parts.push(`DEFAULT ${stored?.defaultExpression ?? mysqlDefault(column.defaultSql)}`);
  else if (!column.notNull && !primary && !column.generated && stored?.noDefault !== true)
    parts.push('DEFAULT NULL');
  if (stamped) parts.push(`ON UPDATE ${stored?.onUpdate ?? 'CURRENT_TIMESTAMP'}`);
  if (stored?.comment !== undefined) parts.push(`COMMENT ${mysqlString(stored.comment)}`);
  // Such a column may hold values that its MySQL type would reject or round, and its copy must take them too.
  if (column.mysqlType === undefined)
    parts.push(`/*!${ownVersion} SQLITE_TYPE ${mysqlString(column.declaredType)} */`);
  else if (isNarrow(collation) && column.keepsSet !== true) parts.push(`/*!${ownVersion} ANY_CHARACTER */`);
  return parts.join(' ');
}

/** Prints a column for CREATE TABLE … AS, which copies only its type, collation and default. */
export function copiedColumnLine(
  shape: TableShape,
  column: TableColumn,
  newName: string,
  isNullable: boolean,
): string {
  const stored = storedTable(shape.name, shape.sql).columns[column.name];
  if (shape.view && column.mysqlType !== undefined) return `${name(newName)} ${column.mysqlType}`;
  const copy = {
    ...column,
    name: newName,
    notNull: !isNullable && (column.notNull || column.autoIncrement),
    defaultSql: column.autoIncrement ? '0' : column.defaultSql,
    autoIncrement: false,
    generated: false,
  };
  return columnLine(copy, stored && { ...stored, generated: undefined }, {
    primary: false,
    stamped: false,
    tableCollation: undefined,
  });
}

/** Functions of SQLite whose names mean something else in MySQL. */
const homonyms = /^(concat|format|hex|json_type|length|log|mod|round|timediff)$/i;

/**
 * Rewrites an SQLite expression or query for this dialect. Constructs that mean something else in MySQL are
 * protected from translation: two operators become OPERATOR(…), and function names are quoted.
 */
const mysqlText = (sql: string): string =>
  replaceTokens(sql, ({ text, start, end }, at, tokens) => {
    const written = sql.slice(start, end);
    if (text === "'") return written.replaceAll('\\', '\\\\');
    if (text === '"') return name(unquoted(written));
    if (text === '--') return ' ';
    const [before, after] = [sql[start - 1] === ' ' ? '' : ' ', sql[end] === ' ' ? '' : ' '];
    if (text === '/') return `${before}OPERATOR(/)${after}`;
    if (text === '|' && sql[end] === '|') return `${before}OPERATOR(||)`;
    if (text === '|' && sql[start - 1] === '|') return after;
    return homonyms.test(text) && tokens[at + 1]?.text === '(' ? name(written) : undefined;
  });

function declaredText(stored: string): string {
  const { text, sql } = splitSource(stored);
  return text ?? mysqlText(sql);
}

/** The MySQL text of a table's parenthesised expression. */
export const inParentheses = (stored: string): string => `(${declaredText(stored.slice(1, -1))})`;

/** Converts an SQLite default for MySQL. Literals and CURRENT_TIMESTAMP stay; expressions get parentheses. */
function mysqlDefault(text: string): string {
  if (/^'(?:[^']|'')*'$/.test(text)) return text.replaceAll('\\', '\\\\');
  return /^(-?[\d.]+|null|true|false|current_timestamp)$/i.test(text)
    ? text.toUpperCase()
    : `(${mysqlText(text.replace(/^\(([^]*)\)$/, '$1'))})`;
}

function keyLine(shape: TableShape, key: TableKey): string {
  const { parts, tail } = partsOf(shape.attached.find(item => item.name === key.index)?.sql ?? '');
  const columns = key.columns.map((column, at) => {
    const { text = '', words = [], declaration = {} } = parts[at] ?? {};
    const direction = column.descending ? ' DESC' : '';
    if (column.name !== null && !words.includes('COLLATE'))
      return `${name(column.name)}${declaration.prefix === undefined ? '' : `(${declaration.prefix})`}${direction}`;
    const expression = text.replace(/\s+(ASC|DESC)$/i, '');
    const isGrouped =
      (words[0] ?? '').startsWith('(') && words.slice(1).every(word => /^(ASC|DESC)$/.test(word));
    return `${isGrouped ? inParentheses(expression) : `(${mysqlText(expression)})`}${direction}`;
  });
  // MySQL has no partial index. A part that is NULL for the other rows keeps what a unique one refuses.
  const [where] = key.unique ? sqliteTokens(tail) : [];
  if (where?.text === 'where') columns.push(`(CASE WHEN${mysqlText(tail.slice(where.end))} THEN 1 END)`);
  return `${key.unique ? 'UNIQUE ' : key.fullText === true ? 'FULLTEXT ' : ''}KEY ${name(key.name)} (${columns.join(',')})`;
}

/** As it was declared, unless SQLite has edited it since, when a table or column was renamed. */
export function showCreateView(shape: TableShape): string {
  const { name: view, sql } = shape;
  if (isNativeView(shape)) return `CREATE VIEW ${name(view)}${nativeViewClause(shape)}`;
  const head = `CREATE VIEW ${quoteName(view)} `;
  const text = sql.startsWith(head)
    ? `CREATE VIEW ${name(view)} ${declaredText(sql.slice(head.length))}`
    : mysqlText(sql);
  return text + nativeViewClause(shape);
}

/** Returns a query for the CREATE TABLE text, because the next id in it changes with every INSERT. */
export function showCreateTable(shape: TableShape): string {
  const text =
    shape.fullText === true ? quoteText(nativeVirtualTable(shape) ?? mysqlText(shape.sql)) : tableText(shape);
  return `SELECT ${quoteText(shape.name)} AS "Table", ${text} AS "Create Table"`;
}

function tableText(shape: TableShape): string {
  const next = shape.columns.some(({ autoIncrement }) => autoIncrement)
    ? `ifnull((SELECT 'AUTO_INCREMENT=' || (min(seq, ${2n ** 63n - 2n}) + 1) || ' ' FROM sqlite_sequence WHERE name = ${quoteText(shape.name)} AND seq > 0), '')`
    : "''";
  return `${quoteText(`${definition(shape)} ENGINE=InnoDB `)} || ${next} || ${quoteText(options(shape) + nativeTableClause(shape))}`;
}

/** MySQL has no name for the lack of a collation. `marksNone` adds one that only this server reads. */
function options(shape: TableShape, marksNone = hasTextWithoutCollation(shape)): string {
  const { collation, comment = '' } = storedTable(shape.name, shape.sql);
  const shown = collation ?? defaultCollation;
  const mark = collation === undefined && marksNone ? ` /*!${ownVersion} NO_COLLATION */` : '';
  const commented = comment === '' ? '' : ` COMMENT=${mysqlString(comment)}`;
  return `DEFAULT CHARSET=${shown.split('_')[0]} COLLATE=${shown}${mark}${commented}`;
}

const hasTextWithoutCollation = ({ columns }: TableShape): boolean =>
  columns.some(
    ({ mysqlType = '', collation }) => /^\w*(char|text)\b/.test(mysqlType) && collation === undefined,
  );

/** CREATE TABLE without the next id, and without foreign keys if it is for a copy. */
export const declaredTable = (shape: TableShape, withForeignKeys = true): string =>
  `${definition(withForeignKeys ? shape : { ...shape, foreignKeys: [] })} ${options(shape, true)}`;

function definition(shape: TableShape): string {
  const stored = storedTable(shape.name, shape.sql);
  // A generated id is SQLite's primary key, so a declared key of other columns is an index.
  const moved = shape.keys.find(key => key.index === indexName(shape.name, 'primary_key'));
  const primary = moved?.columns.map(column => column.name ?? '') ?? shape.primaryKey;
  const stamp = shape.attached.find(item => item.kind === 'trigger' && item.name === stampName(shape.name));
  const stamped = new Set(stamp === undefined ? [] : stampedColumns(stamp.sql));
  const lines = shape.columns.map(column =>
    columnLine(column, stored.columns[column.name], {
      primary: primary.includes(column.name) || column.autoIncrement,
      stamped: stamped.has(column.name),
      tableCollation: stored.collation,
    }),
  );
  const declared = partsOf(shape.sql).parts.find(({ words }) => words[0] === 'PRIMARY');
  const prefixes = partsOf(declared?.text ?? '').parts.map(({ declaration }) => declaration.prefix);
  const keyed = primary.map((column, at) => name(column) + (prefixes[at] ? `(${prefixes[at]})` : ''));
  if (primary.length > 0) lines.push(`PRIMARY KEY (${keyed.join(',')})`);
  for (const key of shape.keys) if (key.name !== 'PRIMARY' && key !== moved) lines.push(keyLine(shape, key));
  shape.foreignKeys.toReversed().forEach((key, at) => {
    const { name: constraint = '', deferred = false } = stored.foreignKeys[at] ?? {};
    const to = key.to.length === 0 ? '' : ` (${key.to.map(name).join(', ')})`;
    const onDelete = key.onDelete === 'NO ACTION' ? '' : ` ON DELETE ${key.onDelete}`;
    const onUpdate = key.onUpdate === 'NO ACTION' ? '' : ` ON UPDATE ${key.onUpdate}`;
    lines.push(
      `CONSTRAINT ${name(constraint)} FOREIGN KEY (${key.from.map(name).join(', ')}) REFERENCES ${name(key.table)}${to}${onDelete}${onUpdate}${deferred ? ' DEFERRABLE INITIALLY DEFERRED' : ''}`,
    );
  });
  for (const check of stored.checks)
    lines.push(`CONSTRAINT ${name(check.name)} CHECK ${inParentheses(check.sql)}`);
  return `CREATE TABLE ${name(shape.name)} (\n  ${lines.join(',\n  ')}\n)`;
}
