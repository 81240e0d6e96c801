/**
 * Virtual tables in the MySQL dialect. A client may declare an FTS5 table that a dump keeps whole. Any other
 * kind comes from the SQLite dialect or an adopted file, and passes through a dump as its SQLITE_DEFINITION.
 */
import { definitionClause } from '../../../base/stored-schema.ts';
import { virtualTableOf } from '../../../base/virtual-table.ts';
import type { TableShape } from '../../plan.ts';
import { quoteName, quoteText } from '../print/fragment.ts';
import { definitionAt, mustCreate, nativeStatements } from './native-definitions.ts';
import { mysqlName } from '../lex/portable-text.ts';
import type { TokenCursor } from '../lex/token-cursor.ts';
import { notSupported } from '../lex/statement-text.ts';

/**
 * `content` is excluded: a dump would lose a contentless table, and a chain of external-content tables
 * overflows the stack. `columnsize` is excluded: SQLite recognizes shadow tables by name, and detects a clash
 * with a client's table only if it creates all of them.
 */
const options: ReadonlySet<string> = new Set(['tokenize', 'prefix', 'detail']);

/** CREATE VIRTUAL TABLE as SQLite text. Throws OBS_SQL_PARSE, OBS_SQL_NOT_SUPPORTED. */
export function rewriteCreateFullText(cursor: TokenCursor): string {
  const { statement } = cursor;
  cursor.expect('create', 'virtual', 'table');
  const ifNotExists = cursor.take('if', 'not', 'exists');
  const { name } = cursor.qualifiedName();
  if (definitionAt(statement, cursor.at) === cursor.at && !cursor.done) {
    const [sql = '', ...more] = nativeStatements(statement, cursor.at, /^virtual$/);
    for (const each of [sql, ...more]) mustCreate('VIRTUAL TABLE', name, each);
    return ifNotExists ? sql.replace('TABLE', 'TABLE IF NOT EXISTS') : sql;
  }
  cursor.expect('using');
  if (cursor.name().toLowerCase() !== 'fts5') throw notSupported('virtual table modules other than fts5');
  const parts = cursor.parts(...cursor.brackets()).map(columnOrOption);
  cursor.expectEnd();
  return `CREATE VIRTUAL TABLE ${ifNotExists ? 'IF NOT EXISTS ' : ''}${quoteName(name)} USING fts5(${parts.join(', ')})`;
}

/** Returns the SHOW CREATE TABLE text of a virtual table that this dialect cannot declare, otherwise null. */
export function nativeVirtualTable({ name, sql, columns }: TableShape): string | null {
  const table = virtualTableOf(sql);
  if (table === null) return null;
  const isPlain = [...table.options.keys()].every(key => options.has(key)) && !/^[^(]*'|\[/.test(sql);
  if (table.module === 'fts5' && isPlain) return null;
  let list = sql.slice(table.head.length);
  // FTS4 would take the columns from the content table, which a dump may create later.
  if (table.columns.length === 0 && table.options.has('content'))
    list = `(${columns.map(column => quoteName(column.name)).join(', ')}, ${list.slice(1)}`;
  const definition = `CREATE VIRTUAL TABLE ${quoteName(name)} USING ${table.module}${list}`;
  return `CREATE VIRTUAL TABLE ${mysqlName(name)} ${definitionClause([definition])}`;
}

function columnOrOption(cursor: TokenCursor): string {
  const text = cursor.symbol(1) === '=' ? option(cursor) : column(cursor);
  cursor.expectEnd();
  return text;
}

const column = (cursor: TokenCursor): string =>
  `${quoteName(cursor.nameOrString())}${cursor.take('unindexed') ? ' UNINDEXED' : ''}`;

function option(cursor: TokenCursor): string {
  const key = cursor.word();
  if (key === '') throw cursor.error();
  if (!options.has(key)) throw notSupported(`the fts5 option ${key}`);
  cursor.at += 2;
  const value = cursor.peek()?.kind === 'number' ? String(cursor.integer()) : cursor.nameOrString();
  return `${key} = ${quoteText(value)}`;
}
