/**
 * Finds the operands of the comparisons in a text, each with the insertions that keep NULL from a filter. It
 * reads only as much grammar as it needs, so the caller must try each on SQLite.
 */
import { type SqliteToken, sqliteTokens } from '../../../base/sqlite-script.ts';
import { nullFilterFunction } from './search-values.ts';

export interface Insertion {
  readonly at: number;
  readonly text: string;
}

const words = (text: string): ReadonlySet<string> => new Set(text.split(' '));
const comparing = words('< > = !');
/** No operand of a comparison has one of these outside parentheses. */
const boundaries = comparing.union(
  words(
    ', ; and or not is in between isnull notnull where on having select from set when then else as join using ' +
      'group order limit union intersect except returning',
  ),
);
/** These are boundaries too, unless they name a column. */
const softBoundaries = words('like glob regexp match window natural inner cross left right full');
const queryStarts = words('select with values');
const [openers, closers] = [words('( case'), words(') end')];

const orFail = `, ${nullFilterFunction}())`;
const list = '__obs_list';

/** The likeliest come first: the values on the right. */
export function comparedValues(sql: string): Insertion[][] {
  const tokens = [...sqliteTokens(sql)];
  const [right, left]: [Insertion[][], Insertion[][]] = [[], []];
  const guard = (first: number, last: number, into: Insertion[][]): void => {
    const [from, to] = [tokens[first], tokens[last]];
    if (from === undefined || to === undefined || first > last) return;
    into.push([
      { at: from.start, text: ' coalesce(' },
      { at: to.end, text: orFail },
    ]);
  };
  for (const [at, { text }] of tokens.entries()) {
    if (comparing.has(text)) {
      guard(at + 1, operandEnd(tokens, at, 1), right);
      guard(operandEnd(tokens, at, -1), at - 1, left);
    } else if (text === 'between') {
      const last = operandEnd(tokens, at, 1);
      guard(at + 1, last, right);
      guard(last + 2, operandEnd(tokens, last + 1, 1), right);
      guard(operandEnd(tokens, at, -1), at - 1, left);
    } else if (text === 'in' && tokens[at + 1]?.text === '(') {
      const { commas, closer } = listAt(tokens, at + 1);
      const isQuery = queryStarts.has(tokens[at + 2]?.text ?? '');
      // SQLite takes a list of one value for `=`.
      if (!isQuery && commas.length === 0) guard(at + 2, closer - 1, right);
      else right.push(withoutNulls(tokens[at + 1], isQuery ? undefined : commas, tokens[closer]));
    }
  }
  return [...right, ...left];
}

/** The index of the farthest token of the operand that adjoins `operator` in that direction. */
function operandEnd(tokens: readonly SqliteToken[], operator: number, step: 1 | -1): number {
  let at = operator + step;
  for (let depth = 0; at >= 0 && at < tokens.length; at += step) {
    const text = tokens[at]?.text ?? '';
    const isFirst = at === operator + step;
    const isName = isFirst || tokens[at - 1]?.text === '.';
    const nesting =
      text === 'end' && isName && step === 1 ? 0 : Number(openers.has(text)) - Number(closers.has(text));
    depth += step * nesting;
    const isBoundary = boundaries.has(text) || (softBoundaries.has(text) && !isName);
    if (depth < 0 || (depth === 0 && isBoundary && !isArrow(tokens, at))) break;
  }
  return at - step;
}

/** True for a `>` of the JSON operators `->` and `->>`. */
const isArrow = (tokens: readonly SqliteToken[], at: number): boolean =>
  tokens[at]?.text === '>' && tokens[tokens[at - 1]?.text === '>' ? at - 2 : at - 1]?.text === '-';

function listAt(tokens: readonly SqliteToken[], opener: number): { commas: SqliteToken[]; closer: number } {
  const commas: SqliteToken[] = [];
  let closer = opener;
  for (let depth = 0; closer < tokens.length; closer++) {
    const token = tokens[closer] as SqliteToken;
    depth += Number(token.text === '(') - Number(token.text === ')');
    if (depth === 0) break;
    if (depth === 1 && token.text === ',') commas.push(token);
  }
  return { commas, closer };
}

/** NULL in a list matches no row, so it is left out. The function only shows that in the bytecode. */
function withoutNulls(
  opener: SqliteToken | undefined,
  commas: readonly SqliteToken[] | undefined,
  closer: SqliteToken | undefined,
): Insertion[] {
  if (opener === undefined || closer === undefined) return [];
  const [before, after] = commas === undefined ? ['', ''] : ['VALUES (', ')'];
  const values = `SELECT coalesce(${list}_value${orFail} FROM ${list} WHERE ${list}_value IS NOT NULL`;
  return [
    { at: opener.end, text: `WITH ${list}(${list}_value) AS (${before}` },
    ...(commas ?? []).flatMap(({ start, end }) => [
      { at: start, text: ')' },
      { at: end, text: '(' },
    ]),
    { at: closer.start, text: `${after}) ${values}` },
  ];
}

export function withInsertions(sql: string, insertions: readonly Insertion[]): string {
  let [result, from] = ['', 0];
  for (const { at, text } of insertions.toSorted((one, other) => one.at - other.at)) {
    result += sql.slice(from, at) + text;
    from = at;
  }
  return result + sql.slice(from);
}
