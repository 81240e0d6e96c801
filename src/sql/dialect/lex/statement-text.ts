/**
 * The tokens of one statement, with the lookups every rewrite needs: matching parentheses, parameter numbers
 * and the source text between two tokens. Unbalanced parentheses are rejected here, so later steps never read
 * past the end.
 */
import { ObError } from '../../../base/errors.ts';
import { forbiddenZeros } from '../../../builtins/values/value-functions.ts';
import { dialectNestingMax } from '../../limits.ts';
import type { LexicalMode } from '../../plan.ts';
import { pastLimit, statementLimits } from '../../statement-size.ts';
import { lex, type Token } from './lexer.ts';
import { refusal, type TableUse } from '../differences/refusal.ts';

/** Error 1064. Names the word only, never what follows it: the rest of a statement may hold a password. */
function syntaxError(text: string, position: number, near: string): ObError {
  let line = 1;
  for (let at = text.indexOf('\n'); at >= 0 && at < position; at = text.indexOf('\n', at + 1)) line++;
  return new ObError('OBS_SQL_PARSE', { near, line, position: position + 1 });
}

export const notSupported = (what: string): ObError => new ObError('OBS_SQL_NOT_SUPPORTED', { what });

const nearLength = 64;
const strictModes = /STRICT_|TRADITIONAL/;

/** How an error names a token: literals are never shown. */
function nearOf(token: Token | undefined): string {
  if (token === undefined) return 'the end of the statement';
  switch (token.kind) {
    case 'string':
    case 'blob':
      return 'a string literal';
    case 'user-variable':
      return '@…';
    case 'system-variable':
      return `@@${token.text.slice(0, nearLength)}`;
    default:
      return `'${token.text.slice(0, nearLength)}'`;
  }
}

export class StatementText {
  readonly text: string;
  readonly tokens: readonly Token[];
  readonly #partners = new Map<number, number>();
  readonly #parameterNumbers = new Map<number, number>();
  readonly parameterCount: number;
  /** True if a hint allows the statement to read slightly stale data. */
  readonly weak: boolean;
  readonly pipesAsConcat: boolean;
  readonly noAutoValueOnZero: boolean;
  readonly noBackslashEscapes: boolean;
  readonly timeZone: string | undefined;
  /** Any step of the translation may add one; they become the warnings of the statement's plans. */
  readonly warnings: ObError[] = [];
  /** False for the definitions of a dump, which must load. */
  refusesDifferences: boolean;
  /** The tables that the translation has met, if it refuses differences. */
  readonly uses: TableUse[] = [];
  /**
   * True if a client declares something new. A dump and the text of a stored definition must keep loading.
   */
  isNewDefinition = false;
  /** Set for a client's definition, in which `utf8mb4` without a collation stands for it. */
  tenantCollation: string | undefined;
  /** Likewise the session's sql_mode. */
  sqlMode = '';

  /** Throws OBS_SQL_PARSE for text that cannot be read, several statements, or brackets that do not pair. */
  constructor(text: string, mode: LexicalMode) {
    const { tokens, semicolons, error, hints, skipsCode } = lex(text, mode);
    this.text = text;
    this.weak = /\bread_consistency\s*\(\s*weak\s*\)/i.test(hints);
    // These variables only tune MySQL's plan and buffers.
    if (/\bset_var\s*\((?!\s*(optimizer_\w+|\w+_(buffer|table)_size)\s*=)/i.test(hints))
      throw notSupported('the hint SET_VAR; use SET before the statement');
    if (skipsCode && /^(select|with|insert|replace|update|delete)$/.test(tokens[0]?.lower ?? ''))
      throw notSupported(
        'a comment for a version after 8.0.0 in a query or a write; write its text without it',
      );
    this.refusesDifferences = mode.refusesDifferences === true;
    this.timeZone = mode.timeZone;
    this.pipesAsConcat = mode.pipesAsConcat;
    this.noAutoValueOnZero = mode.noAutoValueOnZero;
    this.noBackslashEscapes = mode.noBackslashEscapes;
    if (error !== null) throw syntaxError(text, error.position, error.what);
    let count = tokens.length;
    for (let at = semicolons.length - 1; at >= 0 && semicolons[at] === count - 1; at--) count--;
    const inner = semicolons[0];
    if (inner !== undefined && inner < count) throw syntaxError(text, tokens[inner]?.start ?? 0, "';'");
    this.tokens = count === tokens.length ? tokens : tokens.slice(0, count);
    this.parameterCount = this.#pair();
  }

  /** The zeros that a client's definition must not give a date. */
  get refusedZeros(): number {
    return strictModes.test(this.sqlMode) ? forbiddenZeros(this.sqlMode) : 0;
  }

  get isLenientDefinition(): boolean {
    return this.isNewDefinition && !strictModes.test(this.sqlMode);
  }

  /** A part of the statement may be translated several times. */
  warnOnce(...warning: ConstructorParameters<typeof ObError>): void {
    const isKnown = this.warnings.some(
      ({ code, details }) => code === warning[0] && details['what'] === warning[1]?.['what'],
    );
    if (!isKnown) this.warnings.push(new ObError(...warning));
  }

  /** Refuses a difference that may change a result, or warns if the session accepts it. */
  differs(what: string, remedy: string): void {
    if (this.refusesDifferences) throw refusal(what, remedy);
    this.warnOnce('OBS_SQL_DIFFERS', { what });
  }

  /** Refuses a declaration that would give other results than in MySQL, unless it exists already. */
  declaresDifference(what: string, remedy: string): void {
    if (this.isNewDefinition) throw new ObError('OBS_SQL_DEFINITION_REFUSED', { what, remedy });
    this.warnOnce('OBS_SQL_DIFFERS', { what });
  }

  #pair(): number {
    const open: number[] = [];
    let parameters = 0;
    this.tokens.forEach((token, index) => {
      if (token.kind === 'parameter') this.#parameterNumbers.set(index, parameters++);
      if (token.kind !== 'symbol') return;
      if (token.text === '(') {
        if (open.length >= dialectNestingMax) throw pastLimit(statementLimits.nesting);
        open.push(index);
      } else if (token.text === ')') {
        const partner = open.pop();
        if (partner === undefined) throw this.errorAt(index);
        this.#partners.set(partner, index);
        this.#partners.set(index, partner);
      }
    });
    if (open.length > 0) throw this.errorAt(this.tokens.length);
    return parameters;
  }

  errorAt(index: number): ObError {
    const token = this.tokens[index];
    return syntaxError(this.text, token?.start ?? this.text.length, nearOf(token));
  }

  /** The same under the code of SQLite's syntax errors, which is that of queries and writes. */
  queryErrorAt(index: number): ObError {
    const { near, line, position } = this.errorAt(index).details;
    const message = `near ${String(near)} at line ${String(line)}, character ${String(position)}`;
    return new ObError('OBS_SQL_SYNTAX', { message });
  }

  /** Index of the bracket that closes (or opens) the one at `index`. -1: none. */
  partner(index: number): number {
    return this.#partners.get(index) ?? -1;
  }

  /** Which of the client's `?` the token at `index` is, from 0. */
  parameterNumber(index: number): number {
    return this.#parameterNumbers.get(index) ?? 0;
  }

  word(index: number): string {
    return this.tokens[index]?.lower ?? '';
  }

  symbol(index: number): string {
    const token = this.tokens[index];
    return token?.kind === 'symbol' ? token.text : '';
  }

  source(from: number, to: number): string {
    const first = this.tokens[from];
    const last = this.tokens[to - 1];
    return first === undefined || last === undefined || to <= from
      ? ''
      : this.text.slice(first.start, last.end);
  }

  /** Ranges of the tokens [from, to) between commas outside brackets; none for an empty range. */
  list(from: number, to: number): readonly (readonly [number, number])[] {
    const ranges: [number, number][] = [];
    let start = from;
    for (let at = from; at < to; at++) {
      const symbol = this.symbol(at);
      if (symbol === '(') {
        at = this.partner(at);
      } else if (symbol === ',') {
        ranges.push([start, at]);
        start = at + 1;
      }
    }
    if (to > from) ranges.push([start, to]);
    return ranges;
  }

  /** First index in [from, to) outside brackets whose word is in `words`; `to` when there is none. */
  find(from: number, to: number, ...words: readonly string[]): number {
    for (let at = from; at < to; at++) {
      const token = this.tokens[at];
      if (token?.kind === 'symbol' && token.text === '(') at = this.partner(at);
      else if (token?.kind === 'word' && words.includes(token.lower)) return at;
    }
    return to;
  }
}
