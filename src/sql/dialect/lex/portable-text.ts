/** Prints names, strings and clauses for dumps, as MySQL text that means the same in the default sql_mode. */
import { quoteBytes } from '../print/fragment.ts';
import type { Token } from './lexer.ts';
import type { StatementText } from './statement-text.ts';

export const defaultMode = {
  noBackslashEscapes: false,
  ansiQuotes: false,
  pipesAsConcat: false,
  noAutoValueOnZero: false,
  textIsBytes: false,
} as const;

export const mysqlName = (text: string): string => `\`${text.replaceAll('`', '``')}\``;

export const mysqlString = (text: string): string =>
  `'${text.replaceAll('\\', '\\\\').replaceAll("'", "''").replaceAll('\0', '\\0')}'`;

/** The tokens [from, to) without comments, and with single spaces. `replaced` has texts by token index. */
export function portableText(
  statement: StatementText,
  from: number,
  to: number,
  replaced?: ReadonlyMap<number, string>,
): string {
  const written = ({ kind, text, bytes, start, end }: Token): string => {
    if (kind === 'string') return mysqlString(text);
    if (kind === 'quoted') return mysqlName(text);
    if (bytes !== null) return quoteBytes(bytes);
    if (kind === 'symbol' && text === '||' && statement.pipesAsConcat) return ' OPERATOR(||) ';
    return kind === 'word' ? text : statement.text.slice(start, end);
  };
  return statement.tokens
    .slice(from, to)
    .map((token, at) => (token.spaced && at > 0 ? ' ' : '') + (replaced?.get(from + at) ?? written(token)))
    .join('');
}
