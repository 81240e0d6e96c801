/** Case-sensitive LIKE. SQLite's LIKE ignores case, so this uses GLOB, which has different wildcards. */
import { ObError } from '../../base/errors.ts';
import { type Fragment, quoteText, sql } from './print/fragment.ts';
import { isNoFunction } from './rewrite-words.ts';
import type { StatementText } from './lex/statement-text.ts';

function globOf(pattern: string): string {
  return pattern.replaceAll(/\\([^])|[%_*?[]/g, (found: string, escaped: string | undefined) => {
    if (found === '%') return '*';
    if (found === '_') return '?';
    const character = escaped ?? found;
    return /[*?[]/.test(character) ? `[${character}]` : character;
  });
}

/**
 * The same for a pattern that SQLite computes. Escaped characters are temporarily replaced by private-use characters.
 */
export const globOfValue = (pattern: Fragment): Fragment =>
  globSteps.reduce(
    (text, [from, to]) => sql`replace(${text}, ${quoteText(from)}, ${quoteText(to)})`,
    pattern,
  );

const globSteps = [
  ['\\\\', '\u{10fff0}'],
  ['\\%', '\u{10fff1}'],
  ['\\_', '\u{10fff2}'],
  ['\\', ''],
  ['[', '[[]'],
  ['*', '[*]'],
  ['?', '[?]'],
  ['%', '*'],
  ['_', '?'],
  ['\u{10fff0}', '\\'],
  ['\u{10fff1}', '%'],
  ['\u{10fff2}', '_'],
] as const;

function isBinaryOperand(statement: StatementText, end: number): boolean {
  let at = end - 1;
  if (statement.symbol(at) === ')') {
    at = statement.partner(at);
    if (statement.word(at - 1) !== '' && !isNoFunction(statement.word(at - 1))) at--;
  }
  while (statement.symbol(at - 1) === '.') at -= 2;
  return statement.word(at - 1) === 'binary';
}

/** The pattern for GLOB, and where it ends, if the LIKE at `like` compares bytes; else null. Throws OBS_SQL_NOT_SUPPORTED. */
export function binaryPattern(
  statement: StatementText,
  like: number,
): { readonly pattern: string; readonly end: number } | null {
  const isBinary = statement.word(like + 1) === 'binary';
  if (!isBinary && !isBinaryOperand(statement, statement.word(like - 1) === 'not' ? like - 1 : like))
    return null;
  const from = isBinary ? like + 2 : like + 1;
  let end = from;
  let pattern = '';
  while (statement.tokens[end]?.kind === 'string') pattern += statement.tokens[end++]?.text ?? '';
  const next = statement.tokens[end];
  const isWhole = next === undefined || next.kind === 'word' || /^(\)|,|&&)$/.test(next.text);
  if (end === from || !isWhole || next?.lower === 'escape' || next?.lower === 'collate')
    throw new ObError('OBS_SQL_NOT_SUPPORTED', {
      what: 'LIKE with BINARY and a pattern that is not a plain literal',
    });
  return { pattern: globOf(pattern), end };
}
