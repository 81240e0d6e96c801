/**
 * Makes MySQL's byte functions work on UTF-8 in an adopted database whose text is UTF-16. SQLite converts
 * between text and bytes in the encoding of the file, so each such conversion in a translated statement gets
 * an argument that needs none.
 */
import { must } from '../base/assert.ts';
import { sqliteTokens } from '../base/sqlite-script.ts';
import { functionPrefix } from '../builtins/functions/definition.ts';
import { quoteName } from './dialect/print/fragment.ts';
import type { Plan } from './plan.ts';

/** Matches the tokens of a whole operand: a literal, a column, a call or a group, which appears as `( )`. */
const operand = /^(x '|\S+( \. \S+)*|((?!distinct |not |select )\w+ )?\( \))$/;

/** SQLite's own functions that read their arguments as text. */
const textFunctions = /^(concat|concat_ws|group_concat|replace|trim|ltrim|rtrim)$/;

export const withUtf8Bytes = (plan: Plan): Plan =>
  plan.kind === 'engine' ? { ...plan, sql: withUtf8Conversions(plan.sql) } : plan;

/** Definitions stay as they are, because other programs must be able to read the schema. */
export function withUtf8Conversions(given: string): string {
  const tokens = [...sqliteTokens(given)];
  const word = (at: number): string => tokens[at]?.text ?? ';';
  const isCopy = word(1) === 'table' && word(3) === 'as';
  if (!isCopy && !/^(select|values|with|insert|replace|update|delete)$/.test(word(0))) return given;
  const edits: (readonly [at: number, text: string])[] = [];
  const aliases: typeof edits = [];
  const convert = (to: 'text' | 'bytes', from: number, last: number): void => {
    edits.push([tokens[from]?.start ?? 0, ` ${functionPrefix}utf8_${to}(`], [tokens[last]?.end ?? 0, ')']);
  };
  // Each open parenthesis, with the start and the tokens of its current item.
  const groups = [{ open: -1, from: 0, words: [] as string[] }];
  // For each depth, the first token of the current result column, and the number of edits before it.
  const columns = new Map<number, { readonly from: number; readonly edits: number }>();
  for (const [at, { text, end }] of tokens.entries()) {
    const group = must(groups.at(-1), 'the outermost group');
    if (/^(from|where|group|order|limit|\))$/.test(text)) columns.delete(groups.length);
    if (text === '|' || text === ',' || text === ')') {
      const isJoined =
        (text === '|' && word(at + 1) === '|') ||
        (word(group.from - 1) === '|' && word(group.from - 2) === '|');
      const isText = isJoined || (text !== '|' && textFunctions.test(word(group.open - 1)));
      if (isText && operand.test(group.words.join(' '))) convert('text', group.from, at - 1);
      [group.from, group.words] = [at + 1, []];
    } else if (text === 'distinct' && at === group.open + 1) group.from++;
    else if (text !== '(') group.words.push(text);
    else {
      group.words.push('( )');
      groups.push({ open: at, from: at + 1, words: [] });
    }
    if (text === 'select' || (/^(,|distinct)$/.test(text) && columns.has(groups.length)))
      columns.set(groups.length, { from: at + 1, edits: edits.length });
    if (text !== ')' || groups.length === 1) continue;
    groups.pop();
    const [name, type] = [word(group.open - 1), word(at - 1)];
    if (name === 'cast' && (type === 'blob' || type === 'text'))
      convert(type === 'text' ? 'text' : 'bytes', group.open + 1, at - 3);
    if (name === 'octet_length') convert('bytes', group.open + 1, at - 1);
    // A result column without an alias is named by its text.
    const column = columns.get(groups.length);
    if (column === undefined || edits.length === column.edits) continue;
    if (/^(from|[,;)])$/.test(word(at + 1)))
      aliases.push([end, ` AS ${quoteName(given.slice(tokens[column.from]?.start, end))}`]);
  }
  let [sql, from] = ['', 0];
  // The sort is stable and outer calls were added last, so reversing opens them first.
  for (const [at, text] of [...edits.reverse(), ...aliases].sort(([a], [b]) => a - b)) {
    sql += given.slice(from, at) + text;
    from = at;
  }
  return sql + given.slice(from);
}
