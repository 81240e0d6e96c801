/**
 * Carries through a dump what only SQLite's syntax can express: WITHOUT ROWID, STRICT, ON CONFLICT clauses, partial indexes, and triggers
 * that were written for SQLite. SHOW CREATE adds their SQLite text after the word SQLITE_DEFINITION, and CREATE runs that text.
 */
import { ObError } from '../../base/errors.ts';
import { sqliteTokens } from '../../base/sqlite-script.ts';
import { definitionClause, isNativeTrigger, partsOf } from '../../base/stored-schema.ts';
import type { TableShape } from '../plan.ts';
import { ownVersion } from './lexer.ts';
import type { StatementText } from './statement-text.ts';
import { TokenCursor } from './token-cursor.ts';

const definitionWord = new Set(['sqlite_definition']);

/** Whether MySQL's CREATE TABLE cannot express the table itself. */
export function isNativeTable({ sql }: TableShape): boolean {
  const { parts, tail } = partsOf(sql);
  return (
    /WITHOUT/i.test(tail) || parts.some(({ words }) => words.includes('CONFLICT') || words.includes('RTRIM'))
  );
}

/** What SHOW CREATE TABLE adds after the table's options. MySQL ignores it. */
export function nativeTableClause(shape: TableShape): string {
  const indexes = shape.attached.filter(({ kind }) => kind === 'index').map(({ sql }) => sql);
  const isNeeded =
    isNativeTable(shape) || [shape.sql, ...indexes].some(sql => /^(STRICT|WHERE)\b/i.test(partsOf(sql).tail));
  return isNeeded ? ` /*!${ownVersion} ${definitionClause([shape.sql, ...indexes])} */` : '';
}

/** What SHOW CREATE VIEW adds. A dump creates a view last, which would drop the triggers that it has loaded before. */
export function nativeViewClause({ attached }: TableShape): string {
  const triggers = attached.filter(({ name, sql }) => isNativeTrigger(name, sql)).map(({ sql }) => sql);
  return triggers.length === 0 ? '' : ` ${definitionClause(triggers)}`;
}

/** Where the clause begins, from `from` on; the end of the statement if it has none. */
export function definitionAt(statement: StatementText, from: number): number {
  const at = statement.find(from, statement.tokens.length, definitionWord);
  return statement.tokens[at + 1]?.kind === 'string' ? at : statement.tokens.length;
}

/** The statements of the clause at `at`. Each must create one of `kinds`. */
export function nativeStatements(statement: StatementText, at: number, kinds: RegExp): readonly string[] {
  const cursor = new TokenCursor(statement, at + 1);
  const statements: string[] = [];
  while (!cursor.done) {
    if (statements.length > 0) cursor.expectSymbol(',');
    const sql = cursor.string();
    const [verb, kind] = sqliteTokens(sql);
    // A query would need the SELECT privilege.
    const hasQuery = kind?.text !== 'trigger' && [...sqliteTokens(sql)].some(({ text }) => text === 'select');
    if (verb?.text !== 'create' || !kinds.test(kind?.text ?? '') || hasQuery)
      throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'this statement after SQLITE_DEFINITION' });
    statements.push(sql);
  }
  return statements;
}
