/**
 * Makes MySQL's byte functions work on UTF-8 in an adopted database whose text is UTF-16. SQLite converts between text and
 * bytes in the encoding of the file, so each such conversion in a translated statement gets an argument that needs none.
 */
import { must } from '../base/assert.ts';
import { sqliteTokens } from '../base/sqlite-script.ts';
import { functionPrefix } from '../builtins/functions/definition.ts';
import { quoteName } from './dialect/fragment.ts';
import type { Plan } from './plan.ts';

/** Matches the tokens of a whole operand, where `( )` stands for a group: a literal, a column, a call or a group. */
const operand = /^(x '|\S+( \. \S+)*|((?!distinct |not |select )\w+ )?\( \))$/;

/** Definitions stay as they are, because other programs must be able to read the schema. */
export function withUtf8Bytes(plan: Plan): Plan {
  if (plan.kind !== 'engine' || plan.class === 'ddl') return plan;
  const tokens = [...sqliteTokens(plan.sql)];
  const word = (at: number): string => tokens[at]?.text ?? ';';
  const edits: (readonly [at: number, text: string])[] = [];
  const convert = (to: 'text' | 'bytes', from: number, last: number): void => {
    edits.push([tokens[from]?.start ?? 0, ` ${functionPrefix}utf8_${to}(`], [tokens[last]?.end ?? 0, ')']);
  };
  // Each open parenthesis, with the start and the tokens of its current item.
  const groups = [{ open: -1, from: 0, words: [] as string[] }];
  let isResultList = word(0) === 'select';
  for (const [at, { text, end }] of tokens.entries()) {
    const group = must(groups.at(-1), 'the outermost group');
    if (groups.length === 1 && /^(from|where|group|order|limit)$/.test(text)) isResultList = false;
    if (text === '|' || text === ',' || text === ')') {
      const isJoined =
        (text === '|' && word(at + 1) === '|') ||
        (word(group.from - 1) === '|' && word(group.from - 2) === '|');
      if (isJoined && operand.test(group.words.join(' '))) convert('text', group.from, at - 1);
      [group.from, group.words] = [at + 1, []];
    } else if (text !== '(') group.words.push(text);
    else {
      group.words.push('( )');
      groups.push({ open: at, from: at + 1, words: [] });
    }
    if (text !== ')' || groups.length === 1) continue;
    groups.pop();
    const [name, type] = [word(group.open - 1), word(at - 1)];
    if (name === 'cast' && (type === 'blob' || type === 'text'))
      convert(type === 'text' ? 'text' : 'bytes', group.open + 1, at - 3);
    if (name !== 'octet_length') continue;
    convert('bytes', group.open + 1, at - 1);
    // A result column without an alias is named by its text.
    const isColumn = /^(select|,) (from|,|;)$/.test(`${word(group.open - 2)} ${word(at + 1)}`);
    if (isResultList && isColumn && groups.length === 1)
      edits.push([end, ` AS ${quoteName(plan.sql.slice(tokens[group.open - 1]?.start, end))}`]);
  }
  let [sql, from] = ['', 0];
  // The sort is stable and outer calls were added last, so reversing opens them first.
  for (const [at, text] of edits.reverse().sort(([a], [b]) => a - b)) {
    sql += plan.sql.slice(from, at) + text;
    from = at;
  }
  return { ...plan, sql: sql + plan.sql.slice(from) };
}
