/**
 * Refuses a large text that is far past a limit of a statement, in one pass that keeps no tokens. A tree of
 * the text takes hundreds of bytes for each token, so the later stages would refuse it only at great cost.
 *
 * It knows too little grammar to count exactly. It refuses only at `sizeMargin` times a limit, and leaves the
 * exact check to the later stages and to SQLite. Must never count the lists that have no limit: the rows of
 * VALUES, the values of IN, the branches of CASE and common table expressions.
 */
import { ObError } from '../base/errors.ts';
import { sqliteTokens } from '../base/sqlite-script.ts';
import { type Token, visitTokens } from './dialect/lex/lexer.ts';
import {
  argumentsMax,
  compoundTermsMax,
  dialectNestingMax,
  dialectStatementsMax,
  dialectTokensMax,
  expressionHeightMax,
  joinedTablesMax,
  largeTextMin,
  parametersMax,
  resultColumnsMax,
  sizeMargin,
  sqliteNestingMax,
} from './limits.ts';
import type { LexicalMode } from './plan.ts';

type Limit = readonly [max: number, what: string];

export const statementLimits = {
  terms: [compoundTermsMax, 'terms in a UNION, EXCEPT or INTERSECT'],
  height: [expressionHeightMax, 'levels of operators in an expression'],
  columns: [resultColumnsMax, 'columns in a list'],
  tables: [joinedTablesMax, 'tables in a join'],
  arguments: [argumentsMax, 'arguments of a function'],
  nesting: [dialectNestingMax, 'levels of nesting'],
  sqliteNesting: [sqliteNestingMax, 'levels of nesting'],
  tokens: [dialectTokensMax, 'tokens in a statement'],
} as const satisfies Record<string, Limit>;

export const pastLimit = ([max, what]: Limit): ObError =>
  new ObError('OBS_SQL_NOT_SUPPORTED', { what: `more than ${max} ${what}` });

function check(count: number, limit: Limit): void {
  if (count > sizeMargin * limit[0]) throw pastLimit(limit);
}

/** From the loosest operators to the tightest. */
const precedence = [
  'or',
  'xor',
  'and &&',
  '= <=> <> != < <= > >= is in like between regexp',
  '| || & << >>',
  '+ -',
  '* / % div mod ^ collate -> ->>',
  'not ! ~',
];
const prefixLevel = precedence.length - 1;
const levels: ReadonlyMap<string, number> = new Map(
  precedence.flatMap((operators, level) => operators.split(' ').map(operator => [operator, level] as const)),
);

/** The text inside one pair of parentheses or one CASE, or outside all of them. */
interface Level {
  readonly isCase: boolean;
  /** The limit of the list that is being read, if it has one. */
  list: Limit | undefined;
  items: number;
  terms: number;
  /** The most terms on a path through its subqueries. SQLite recurses once for each term on a path. */
  innerTerms: number;
  /** By precedence, the operators since the last looser one. Each adds a level to the expression's tree. */
  readonly chains: number[];
}

const newLevel = (list?: Limit, isCase = false): Level => ({
  isCase,
  list,
  items: 0,
  terms: 0,
  innerTerms: 0,
  chains: [],
});

class SizeCounter {
  readonly #nesting: Limit;
  readonly #outer: Level[] = [];
  #level = newLevel();
  #verb = '';
  #previous = ';';
  #parameters = 0;
  #statements = 0;

  constructor(nesting: Limit) {
    this.#nesting = nesting;
  }

  /** Takes a word in lower case or a symbol. Any other text stands for a value or a quoted name. */
  add(token: string): void {
    // After a dot, a keyword is a name.
    const text = this.#previous === '.' && /^[a-z]/.test(token) ? '"' : token;
    if (this.#previous === ';') this.#verb = text;
    const operator = levels.get(text);
    if (operator === undefined) this.#addOther(text);
    else this.#addOperator(levels.has(this.#previous) ? prefixLevel : operator);
    this.#previous = text;
  }

  #addOperator(operator: number): void {
    const { chains } = this.#level;
    const count = (chains[operator] ?? 0) + 1;
    chains.length = operator;
    chains[operator] = count;
    check(count, statementLimits.height);
  }

  #addOther(text: string): void {
    const level = this.#level;
    switch (text) {
      case ',':
      case 'join':
        this.#endExpression();
        if (level.list !== undefined) check(++level.items, level.list);
        return;
      case '(':
        return this.#open(newLevel(this.#listInParentheses()));
      case 'case':
        return this.#open(newLevel(undefined, true));
      case ')':
        while (this.#level.isCase) this.#close();
        return this.#close();
      case 'end':
        return level.isCase ? this.#close() : undefined;
      case 'when':
      case 'then':
      case 'else':
      case 'on':
        return this.#endExpression();
      case 'union':
      case 'except':
      case 'intersect':
        return check(++level.terms + level.innerTerms, statementLimits.terms);
      case 'select':
      case 'where':
      case 'having':
      case 'update':
      case 'returning':
      case 'by':
        return this.#beginClause(statementLimits.columns);
      case 'from':
        // IS DISTINCT FROM is an operator.
        return this.#previous === 'distinct' ? undefined : this.#beginClause(statementLimits.tables);
      case 'set':
        return this.#beginClause(level.list === undefined ? undefined : statementLimits.columns);
      case 'window':
      case 'limit':
      case 'values':
      case 'with':
        return this.#beginClause(undefined);
      case '?':
        if (++this.#parameters > sizeMargin * parametersMax) throw new ObError('OBS_SQL_TOO_MANY_PARAMETERS');
        return;
      case ';':
        if (++this.#statements > sizeMargin * dialectStatementsMax)
          throw new ObError('OBS_SQL_TOO_MANY_STATEMENTS', { max: dialectStatementsMax });
        [this.#level, this.#outer.length, this.#parameters] = [newLevel(), 0, 0];
    }
  }

  /** Inside a clause, a word before parentheses names a function. Elsewhere it names a table. */
  #listInParentheses(): Limit | undefined {
    const previous = this.#previous;
    if (previous === 'in' || previous === 'enum' || previous === ')') return undefined;
    const isInClause = this.#outer.length > 0 || this.#level.list !== undefined;
    return isInClause && previous !== 'values' && /^[a-z]/.test(previous)
      ? statementLimits.arguments
      : statementLimits.columns;
  }

  #open(level: Level): void {
    check(this.#outer.push(this.#level), this.#nesting);
    this.#level = level;
  }

  #close(): void {
    const { terms, innerTerms } = this.#level;
    this.#level = this.#outer.pop() ?? newLevel();
    this.#level.innerTerms = Math.max(this.#level.innerTerms, terms + innerTerms);
    check(this.#level.terms + this.#level.innerTerms, statementLimits.terms);
  }

  #beginClause(list: Limit | undefined): void {
    this.#endExpression();
    // These name privileges and users with the words of a query.
    this.#level.list = this.#verb === 'grant' || this.#verb === 'revoke' ? undefined : list;
    this.#level.items = 0;
  }

  #endExpression(): void {
    const { chains } = this.#level;
    if (chains.length > 0) chains.length = 0;
  }
}

/** Throws OBS_SQL_NOT_SUPPORTED, OBS_SQL_TOO_MANY_PARAMETERS or OBS_SQL_TOO_MANY_STATEMENTS. */
export function checkMysqlSize(text: string, mode: LexicalMode): void {
  if (text.length < largeTextMin) return;
  const counter = new SizeCounter(statementLimits.nesting);
  let tokens = 0;
  visitTokens(text, mode, (token: Token) => {
    const word = token.kind === 'symbol' || token.kind === 'parameter' ? token.text : token.lower;
    tokens = word === ';' ? 0 : tokens + 1;
    if (tokens > dialectTokensMax) throw pastLimit(statementLimits.tokens);
    counter.add(word === '||' && !mode.pipesAsConcat ? 'or' : word);
  });
}

/** As `checkMysqlSize`, for the SQLite dialect. */
export function checkSqliteSize(text: string): void {
  if (text.length < largeTextMin) return;
  const counter = new SizeCounter(statementLimits.sqliteNesting);
  for (const token of sqliteTokens(text)) counter.add(token.text);
}
