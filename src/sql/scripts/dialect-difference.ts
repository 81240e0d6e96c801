/**
 * Finds text that both dialects accept, but for which they would store different values. What only one of
 * them accepts needs no check, because the other reports an error.
 */
import { type SqliteToken, sqliteTokens } from '../../base/sqlite-script.ts';

/** The functions that both have, with other results for some arguments. */
const differingFunctions =
  /^(avg|cast|char|concat|date|format|group_concat|hex|instr|json_\w+|length|log|lower|quote|round|soundex|substr|substring|time|timediff|upper)$/;

/** The column types whose values the MySQL dialect compares, rounds or converts by other rules. */
const differingTypes = /^(text|char|varchar|decimal|numeric|datetime|timestamp)$/;

export function choosesDialect(sql: string): boolean {
  const words = Array.from(sqliteTokens(sql), ({ text }) => text);
  return /^set (session |@@ (session \. )?)?ob_sql_dialect /.test(words.slice(0, 6).join(' '));
}

/** As `dialectDifference`, and also names a column's type. It is for a tenant whose dialect is in doubt. */
export function doubtfulText(sql: string): string | undefined {
  const what = dialectDifference(sql);
  if (what !== undefined || !/\btable\b/i.test(sql) || choosesDialect(sql)) return what;
  let verb = ';';
  for (const { text } of sqliteTokens(sql)) {
    if (verb === ';' || text === ';') verb = text;
    else if (/^(create|alter)$/.test(verb) && differingTypes.test(text))
      return `a column of the type ${text.toUpperCase()}`;
  }
  return undefined;
}

/** Names the first such text of a script that writes, unless the script begins by choosing its dialect. */
export function dialectDifference(sql: string): string | undefined {
  if (!/\b(insert|replace|update|delete|create|alter|drop)\b/i.test(sql) || choosesDialect(sql))
    return undefined;
  const tokens = [...sqliteTokens(sql, 0, true)];
  for (const [at, token] of tokens.entries()) {
    const difference = differenceAt(sql, token, tokens[at - 1]?.text ?? ';', tokens[at + 1]?.text);
    if (difference !== undefined) return difference;
  }
  return undefined;
}

function differenceAt(sql: string, token: SqliteToken, previous: string, next = ''): string | undefined {
  const { text } = token;
  const written = sql.slice(token.start, token.end);
  if (text === '|' && next === '|') return '||';
  if (text === '/' || text === '%' || text === '#' || text === 'auto_increment') return written;
  if (written.startsWith('"')) return 'double quotes';
  if (text === "'" && written.includes('\\')) return 'a backslash in a string';
  if (text === '--' && /^(--[^\s-]|\/\*!)/.test(written))
    return `a comment that starts with ${written.slice(0, 3)}`;
  if (text.startsWith('0x')) return 'a number that starts with 0x';
  if (next !== '(' || !differingFunctions.test(text)) return undefined;
  // After a name or INTO, the word is a column's type or a table.
  const isName = /^[\w"]/.test(previous) && !beforeExpression.test(previous);
  return isName ? undefined : `${text}()`;
}

const beforeExpression =
  /^(select|distinct|all|where|having|by|on|and|or|not|is|like|between|case|when|then|else)$/;
