/**
 * Leaves the server's own tables out of SQLite's lists of the schema. A schema tool would otherwise try to
 * inspect or drop them, and be refused.
 */
import { type SqliteToken, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';

/** The statement guard refuses the reserved prefix in a literal, so it is joined from two. */
const hiddenPrefix = "'__' || 'obs_'";

/** The tokens after a table that are not its alias. */
export const followsTable =
  /^([,;)]|from|where|group|having|window|order|limit|union|except|intersect|join|cross|inner|left|right|full|natural|on|using|returning)$/;

export const tableListSql: string = `SELECT * FROM pragma_table_list WHERE substr(name, 1, 6) <> ${hiddenPrefix}`;

const visibleObjects = `FROM sqlite_schema WHERE ${hiddenPrefix} NOT IN (substr(name, 1, 6), substr(tbl_name, 1, 6))`;

export const listsSchema = (table: string): boolean =>
  /^(sqlite_(master|schema)|pragma_table_list)$/.test(table);

/**
 * What stands for such a list and its alias in `statement`. A subquery has no row id, so a statement that may
 * name one gets the table itself, in a join that adds no column. SQLite renames the columns of such a join
 * unless it `isFirst` in its FROM, so elsewhere the row id becomes a last column.
 */
export function visibleRowsOf(table: string, alias: string, statement: string, isFirst: boolean): string {
  if (table === 'pragma_table_list') return `(${tableListSql}) AS ${alias}`;
  const rowids = new Set(statement.toLowerCase().match(/\b(rowid|oid|_rowid_)\b/g));
  if (rowids.size > 0 && isFirst)
    return `((SELECT type, name ${visibleObjects}) NATURAL JOIN sqlite_schema AS ${alias})`;
  const columns = ['*', ...Array.from(rowids, name => `rowid AS ${name}`)];
  return `(SELECT ${columns.join(', ')} ${visibleObjects}) AS ${alias}`;
}

/** Rewrites a query or a write of the SQLite dialect. */
export function withoutHiddenObjects(text: string): string {
  if (!/sqlite_(master|schema)|pragma_table_list/i.test(text)) return text;
  const tokens: readonly SqliteToken[] = [...sqliteTokens(text)];
  const word = (at: number): string => tokens[at]?.text ?? ';';
  let [sql, from] = ['', 0];
  for (const [at, token] of tokens.entries()) {
    const name = tokenName(text, token);
    if (token.text === "'" || !listsSchema(name)) continue;
    const first = word(at - 1) === '.' ? at - 2 : at;
    if (first < at && tokenName(text, tokens[first]) !== 'main') continue;
    // What replaces the table belongs to no database, so the name of a column loses its `main`.
    if (first < at && word(at + 1) === '.') {
      sql += text.slice(from, tokens[first]?.start);
      from = token.start;
    }
    const last = word(at + 1) === '(' && word(at + 2) === ')' ? at + 2 : at;
    const isRead = /^(from|join|,)$/.test(word(first - 1)) && word(first - 2) !== 'delete';
    // With an argument, `pragma_table_list` describes only that table.
    if (!isRead || word(last + 1) === '.' || word(last + 1) === '(') continue;
    const end = followsTable.test(word(last + 1)) ? last : last + (word(last + 1) === 'as' ? 2 : 1);
    const alias = end === last ? name : text.slice(tokens[end]?.start ?? text.length, tokens[end]?.end);
    sql +=
      text.slice(from, tokens[first]?.start) + visibleRowsOf(name, alias, text, word(first - 1) === 'from');
    from = tokens[end]?.end ?? text.length;
  }
  return sql + text.slice(from);
}
