/** Finds the semicolons that end statements, as opposed to those inside a trigger or stored routine. */
import type { Token } from './lexer.ts';

const programs = /^(trigger|procedure|function|event)$/;
/** `CREATE DEFINER = user@host` has at most this many tokens before the kind of object. */
const headTokensMax = 8;

function createsProgram(tokens: readonly Token[], start: number): boolean {
  if (tokens[start]?.lower !== 'create') return false;
  const head = tokens.slice(start + 1, start + (tokens[start + 1]?.lower === 'definer' ? headTokensMax : 2));
  return head.some(token => programs.test(token.lower));
}

/** The index of the semicolon that ends the program at `start`, or of the end of the text. */
function programEnd(tokens: readonly Token[], start: number): number {
  let depth = 0;
  for (let at = start; at < tokens.length; at++) {
    const [before, token, after] = [tokens[at - 1], tokens[at], tokens[at + 1]];
    if (token?.kind === 'symbol' && token.text === ';' && depth <= 0) return at;
    if (before?.text === '.' || before?.lower === 'end') continue;
    const word = token?.lower;
    if (word === 'begin' || word === 'case' || (word === 'if' && before?.lower === 'row')) depth++;
    else if (word === 'end' && !/^(if|while|loop|repeat)$/.test(after?.lower ?? '')) depth--;
    else if (word === 'if' && /^(;|then|else|begin)$/i.test(before?.text ?? '') && !isFunctionIf(tokens, at))
      depth++;
    else if (word === 'end' && after?.lower === 'if') depth--;
  }
  return tokens.length;
}

/** `IF(a, b, c)` has a comma directly inside its parentheses. */
function isFunctionIf(tokens: readonly Token[], at: number): boolean {
  let depth = 0;
  for (let next = at + 1; next < tokens.length; next++) {
    const symbol = tokens[next]?.kind === 'symbol' ? tokens[next]?.text : '';
    if (symbol === ',' && depth === 1) return true;
    if (symbol === '(') depth++;
    else if (symbol === ')') depth--;
    if (depth <= 0) break;
  }
  return false;
}

export function statementEnds(tokens: readonly Token[], semicolons: readonly number[]): readonly number[] {
  const ends: number[] = [];
  let notBefore = semicolons.length > 0 && createsProgram(tokens, 0) ? programEnd(tokens, 0) : 0;
  for (const at of semicolons) {
    if (at < notBefore) continue;
    ends.push(at);
    if (createsProgram(tokens, at + 1)) notBefore = programEnd(tokens, at + 1);
  }
  return ends;
}
