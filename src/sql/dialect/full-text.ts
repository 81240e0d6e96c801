/** The definition of FTS5 tables, the one kind of virtual table a client may make. It must never let one be that a dump would lose. */
import { ObError } from '../../base/errors.ts';
import { quoteName, quoteText } from './fragment.ts';
import { knownShape, type ShapeLookup } from './insert.ts';
import { TokenCursor } from './token-cursor.ts';

/**
 * SQLite tells shadow tables by name, so a client's table of such a name would become one: unwritable, and in no dump. Throws
 * TableNeeded, OBS_SQL_TABLE_EXISTS.
 */
export function refuseTakenShadowNames(fullText: string, shapeOf: ShapeLookup): void {
  // those that SQLite does not always make: it finds the others taken by itself
  for (const table of [`${fullText}_content`, `${fullText}_docsize`])
    if (knownShape(table, shapeOf) !== null) throw new ObError('OBS_SQL_TABLE_EXISTS', { table });
}

/** CREATE VIRTUAL TABLE as SQLite text. Throws TableNeeded, OBS_SQL_PARSE, OBS_SQL_NOT_SUPPORTED, OBS_SQL_TABLE_EXISTS. */
export function rewriteCreateFullText(cursor: TokenCursor, shapeOf: ShapeLookup): string {
  const { statement } = cursor;
  cursor.expect('create', 'virtual', 'table');
  const ifNotExists = cursor.take('if', 'not', 'exists');
  const { name } = cursor.qualifiedName();
  cursor.expect('using');
  if (cursor.name().toLowerCase() !== 'fts5')
    throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'a virtual table of another module than fts5' });
  const parts = statement
    .list(...cursor.brackets())
    .map(([from, to]) => columnOrOption(new TokenCursor(statement, from, to)));
  cursor.expectEnd();
  refuseTakenShadowNames(name, shapeOf);
  return `CREATE VIRTUAL TABLE ${ifNotExists ? 'IF NOT EXISTS ' : ''}${quoteName(name)} USING fts5(${parts.join(', ')})`;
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
  cursor.at += 2;
  const value = cursor.peek()?.kind === 'number' ? String(cursor.integer()) : cursor.nameOrString();
  // Its rows read as NULL, so a dump would lose it without a word. FTS5 takes any beginning of an option's name.
  if ('content'.startsWith(key) && value === '')
    throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'an fts5 table without content' });
  return `${key} = ${quoteText(value)}`;
}
