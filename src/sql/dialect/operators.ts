/** Operators that SQLite lacks or evaluates differently. Each writes to the output and returns the next token's index. */
import { ObError } from '../../base/errors.ts';
import { remainder } from './decimal-operations.ts';
import { globOfValue } from './like-binary.ts';
import { addInterval, exactInterval, isIntervalUnit } from './time-functions.ts';
import { type Fragment, quoteText, sql, trimmed } from './print/fragment.ts';
import { extracted, unquoted } from './json-values.ts';
import type { Token } from './lex/lexer.ts';
import { readOperand, readValue } from './operands.ts';
import type { Output } from './output.ts';
import { isNoFunction } from './rewrite-words.ts';
import type { Rewriter } from './rewriter.ts';

const repeatedPiecesMax = 4_096;

const notSupported = (what: string): ObError => new ObError('OBS_SQL_NOT_SUPPORTED', { what });

/** `%`, which keeps the fraction of a DECIMAL. */
export function rewriteRemainder(
  rewriter: Rewriter,
  at: number,
  to: number,
  token: Token,
  output: Output,
): number {
  const { statement } = rewriter;
  const right = readValue(statement, at + 1, to);
  let from = statement.symbol(at - 1) === ')' ? statement.partner(at - 1) : at - 1;
  if (from < at - 1 && statement.word(from - 1) !== '' && !isNoFunction(statement.word(from - 1))) from--;
  while (statement.symbol(from - 1) === '.') from -= 2;
  const scale =
    right === null ? 0 : Math.max(rewriter.scaleOf(from, at), rewriter.scaleOf(at + 1, right.end));
  if (right === null || scale === 0 || output.operandFrom < 0) {
    output.pushOperator(token.spaced, token.text);
    return at + 1;
  }
  if (/^[*/%]$/.test(statement.symbol(from - 1)))
    throw notSupported('% on a product of decimals without brackets');
  output.pushOperand(true, remainder(output.takeOperand(), rewriter.argument(at + 1, right.end), scale));
  return right.end;
}

/** `^` binds tighter than any other binary operator, so its operands are single values. */
export function rewriteExclusiveOr(rewriter: Rewriter, at: number, to: number, output: Output): number {
  const value = readValue(rewriter.statement, at + 1, to);
  if (value === null || output.operandFrom < 0) throw rewriter.statement.errorAt(at);
  const [left, right] = [output.takeOperand(), rewriter.argument(at + 1, value.end)];
  // Both operands are written twice, so each level of nesting doubles the text.
  if (left.length + right.length > repeatedPiecesMax) throw notSupported('this many nested ^ operators');
  output.pushOperand(true, sql`((${left} | ${right}) & ~(${left} & ${right}))`);
  return value.end;
}

/** `!`, which binds tighter than any binary operator, unlike NOT. */
export function rewriteNegation(rewriter: Rewriter, at: number, to: number, output: Output): number {
  const value = readValue(rewriter.statement, at + 1, to);
  if (value === null) output.pushOperator(true, 'NOT ');
  else output.pushOperand(true, sql`(NOT ${rewriter.argument(at + 1, value.end)})`);
  return value?.end ?? at + 1;
}

/** `column -> path` and `column ->> path`, whose arrow is at `arrow`. Null where SQLite's operator does the same. */
export function rewriteArrow(
  rewriter: Rewriter,
  column: Fragment,
  from: number,
  arrow: number,
): Fragment | null {
  const { statement } = rewriter;
  const path = statement.tokens[arrow + 1];
  if (rewriter.isPortable || path?.kind !== 'string') return null;
  const isUnquoted = statement.symbol(arrow) === '->>';
  if (!isUnquoted && !/\*|\[last/.test(path.text)) return null;
  const json = extracted(column, [[quoteText(path.text)]]);
  return rewriter.indexed.expression(from, arrow + 2) ?? (isUnquoted ? unquoted(json) : json);
}

/** The backslash escapes in MySQL's patterns; in SQLite's nothing does unless it is said. */
export function rewriteLike(
  rewriter: Rewriter,
  at: number,
  to: number,
  token: Token,
  output: Output,
): number {
  const { statement } = rewriter;
  const pattern = readOperand(statement, at + 1, to);
  if (pattern === null || statement.noBackslashEscapes || statement.word(pattern.end) === 'escape') return at;
  if (isBytewise(rewriter, statement.word(at - 1) === 'not' ? at - 1 : at)) {
    output.pushOperator(token.spaced, 'GLOB');
    output.pushOperand(true, globOfValue(rewriter.argument(at + 1, pattern.end)));
    return pattern.end;
  }
  const [only] = statement.tokens.slice(at + 1, pattern.end);
  if (pattern.end === at + 2 && only?.kind === 'string' && !only.text.includes('\\')) return at;
  output.pushOperator(token.spaced, token.text);
  output.pushOperand(true, trimmed(rewriter.range(at + 1, pattern.end)));
  output.push(true, ["ESCAPE '\\'"]);
  return pattern.end;
}

function isBytewise(rewriter: Rewriter, end: number): boolean {
  const from = rewriter.statement.symbol(end - 2) === '.' ? end - 3 : end - 1;
  const typed = rewriter.scope?.column(from, end);
  return typed?.column.bytewise === true && typed.type.kind !== 'enum';
}

export function rewriteInterval(
  rewriter: Rewriter,
  at: number,
  to: number,
  sign: '+' | '-',
  output: Output,
): number {
  const { statement } = rewriter;
  let unit = at + 2;
  while (unit < to && !(isIntervalUnit(statement.word(unit)) && unit > at + 2)) {
    unit = statement.symbol(unit) === '(' ? statement.partner(unit) + 1 : unit + 1;
  }
  if (unit >= to) throw statement.errorAt(at + 1);
  const count = trimmed(rewriter.range(at + 2, unit));
  const time = output.takeOperand();
  output.pushOperand(
    true,
    (rewriter.isPortable ? addInterval : exactInterval)(time, sign, count, statement.word(unit)),
  );
  return unit + 1;
}
