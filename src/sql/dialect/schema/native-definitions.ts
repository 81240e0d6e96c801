/**
 * Preserves SQLite definitions that MySQL's syntax would lose or change in a dump. SHOW CREATE adds the
 * SQLite text after the word SQLITE_DEFINITION, and CREATE runs that text.
 */
import { callsOf, firstToken, hasWords, sqliteTokens, tokenName } from '../../../base/sqlite-script.ts';
import {
  definitionClause,
  isNativeTrigger,
  isWithoutRowid,
  type Part,
  partsOf,
  unquoted,
} from '../../../base/stored-schema.ts';
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import type { TableShape } from '../../plan.ts';
import { ownVersion } from '../lex/lexer.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import { TokenCursor } from '../lex/token-cursor.ts';

/** Whether MySQL's CREATE TABLE cannot express the table itself. */
export function isNativeTable({ sql }: TableShape): boolean {
  return (
    isWithoutRowid(sql) ||
    partsOf(sql).parts.some(
      ({ words, declaration }) =>
        words.includes('CONFLICT') || (words.includes('RTRIM') && declaration.type === undefined),
    )
  );
}

const hasDeclaration = (sql: string): boolean =>
  sqliteTokens(sql, 0, true).some(({ start }) => sql.startsWith('/*mysql ', start));

const isSpelledAsTranslated = ({ tokens: [first = '', second = ''], text }: Part): boolean =>
  first.startsWith('"')
    ? text.startsWith(`${first} ${second}`) && /^[A-Z]{2}/.test(second)
    : /^(CONSTRAINT |[A-Z]+ (KEY )?\()/.test(text);

/**
 * The MySQL dialect declares each column in a comment. A stored table of that dialect may instead be one
 * line, with quoted names and upper-case types.
 */
const isFromMysql = (sql: string): boolean =>
  hasDeclaration(sql) || (!sql.includes('\n') && partsOf(sql).parts.every(isSpelledAsTranslated));

/** An adopted table may name a collation of its application, which CREATE would refuse. */
const hasForeignCollation = (sql: string): boolean =>
  partsOf(sql).parts.some(({ words }) =>
    words.some((word, at) => words[at - 1] === 'COLLATE' && !/^(BINARY|NOCASE|RTRIM)$/.test(unquoted(word))),
  );

/** What SHOW CREATE TABLE adds after the table's options. MySQL ignores it. */
export function nativeTableClause(shape: TableShape): string {
  const indexes = shape.attached
    .filter(({ kind, sql }) => kind === 'index' && partsOf(sql).declaration.fullText !== true)
    .map(({ sql }) => sql);
  const isNeeded =
    !isFromMysql(shape.sql) ||
    isNativeTable(shape) ||
    [shape.sql, ...indexes].some(sql => /^(strict|where)$/.test(firstToken(partsOf(sql).tail) ?? ''));
  return isNeeded && !hasForeignCollation(shape.sql)
    ? ` /*!${ownVersion} ${definitionClause([shape.sql, ...indexes])} */`
    : '';
}

/** Syntax that MySQL lacks or evaluates differently, and every function but the common ones. */
const sqliteSyntax =
  /[[|/%]|==|\b(notnull|isnull|glob|like|is(?!( not)? null)|collate|indexed|materialized|nulls|values|filter)\b|\b(?!(count|sum|avg|min|max|coalesce|ifnull)\()\w+\(/i;

export const isNativeView = ({ sql }: TableShape): boolean =>
  !hasDeclaration(sql) &&
  !callsOf(sql).some(name => name.startsWith(functionPrefix)) &&
  sqliteSyntax.test(
    sqliteTokens(sql).reduce(
      (bare, { text, start }) =>
        bare + (/\s/.test(sql.charAt(start - 1)) ? ' ' : '') + (sql[start] === '[' ? '[' : text),
      '',
    ),
  );

/** The clause that SHOW CREATE VIEW adds. A dump creates views last, which would drop their triggers. */
export function nativeViewClause(shape: TableShape): string {
  const triggers = shape.attached.filter(({ name, sql }) => isNativeTrigger(name, sql)).map(({ sql }) => sql);
  const statements = isNativeView(shape) ? [shape.sql, ...triggers] : triggers;
  return statements.length === 0 ? '' : ` ${definitionClause(statements)}`;
}

/** Throws OBS_SQL_NOT_SUPPORTED unless `sql` creates the object that the MySQL statement names. */
export function mustCreate(kind: 'TABLE' | 'VIRTUAL TABLE' | 'VIEW', name: string, sql = ''): void {
  const head = `create ${kind}`.toLowerCase().split(' ');
  const tokens = sqliteTokens(sql)
    .take(head.length + 2)
    .toArray();
  const isNamed = tokenName(sql, tokens[head.length]) === name.toLowerCase() && tokens.at(-1)?.text !== '.';
  if (!isNamed || head.some((word, at) => tokens[at]?.text !== word))
    throw notSupported(`the SQLITE_DEFINITION of another ${kind.toLowerCase()}`);
}

/** Where the clause begins, from `from` on; the end of the statement if it has none. */
export function definitionAt(statement: StatementText, from: number): number {
  const at = statement.find(from, statement.tokens.length, 'sqlite_definition');
  return statement.tokens[at + 1]?.kind === 'string' ? at : statement.tokens.length;
}

/** The statements of the clause at `at`. Each must create one of `kinds`. */
export function nativeStatements(statement: StatementText, at: number, kinds: RegExp): readonly string[] {
  const cursor = new TokenCursor(statement, at + 1);
  if (cursor.done) return [];
  const statements = cursor.list(() => {
    const sql = cursor.string();
    const [verb, kind] = sqliteTokens(sql);
    // A query would need the SELECT privilege, which only triggers and views require.
    const hasQuery = !/^(trigger|view)$/.test(kind?.text ?? '') && hasWords(sql, 'select');
    if (verb?.text !== 'create' || !kinds.test(kind?.text ?? '') || hasQuery)
      throw notSupported('this statement after SQLITE_DEFINITION');
    return sql;
  });
  cursor.expectEnd();
  return statements;
}
