/** Parses expressions by precedence climbing, with MySQL's precedence. Accepts SQLite's operators too. */
import type { Token } from '../lex/lexer.ts';
import { parseCall, parseInterval } from './calls.ts';
import { type Parser, wordSet } from './parser.ts';
import { parseQuery } from './queries.ts';
import type { Call, Expression, Literal } from './tree.ts';
import { notSupported } from '../lex/statement-text.ts';

/** From the loosest to the tightest. */
export const level = {
  or: 1,
  xor: 2,
  and: 3,
  not: 4,
  comparison: 5,
  predicate: 6,
  bitOr: 7,
  bitAnd: 8,
  shift: 9,
  sum: 10,
  product: 11,
  bitXor: 12,
  concatenation: 13,
  sign: 14,
  suffix: 15,
} as const;

export const call = (name: string, ...args: Expression[]): Call => ({ kind: 'call', name, args });
export const word = (text: string): Literal => ({ kind: 'word', text });

/** Reads what follows an operator. The cursor is after its first token. */
type Continuation = (parser: Parser, left: Expression) => Expression;

interface Infix {
  readonly level: number;
  readonly parse: Continuation;
}

const binary = (name: string, at: number): Infix => ({
  level: at,
  parse: (parser, left) => call(name, left, parseExpression(parser, at)),
});

const comparison = (name: string): Infix => ({
  level: level.comparison,
  parse(parser, left) {
    // Accept SQLite's `==`.
    if (name === '=' && parser.peek()?.spaced === false) parser.takeSymbol('=');
    const isQuantified = /^(any|some|all)$/.test(parser.word()) && parser.symbol(1) === '(';
    if (!isQuantified) return call(name, left, parseExpression(parser, level.comparison));
    if (name === '<=>') throw parser.error();
    const quantifier = parser.expectOne('any', 'some', 'all') === 'all' ? 'all rows' : 'any row';
    return call(quantifier, left, word(name), parseSubquery(parser));
  },
});

const additive = (name: '+' | '-'): Infix => ({
  level: level.sum,
  parse: (parser, left) =>
    parser.word() === 'interval'
      ? call(name === '+' ? 'date_add' : 'date_sub', left, ...parseInterval(parser))
      : call(name, left, parseExpression(parser, level.sum)),
});

const predicate = (parse: Continuation): Infix => ({ level: level.predicate, parse });

const between: Continuation = (parser, left) => {
  const low = parseExpression(parser, level.predicate);
  parser.expect('and');
  return call('between', left, low, parseExpression(parser, level.comparison));
};

const membership: Continuation = (parser, left) => {
  if (parser.isAtSubquery) return call('any row', left, word('='), parseSubquery(parser));
  if (parser.symbol() !== '(') return call('in table', left, parsePrimary(parser));
  return { kind: 'call', name: 'in', args: [left, ...parser.parenthesisedList(parseExpression)] };
};

const like: Continuation = (parser, left) => {
  const pattern = parseExpression(parser, level.predicate);
  if (parser.take('escape')) return call('like', left, pattern, parseExpression(parser, level.predicate));
  return call('like', left, pattern, {
    kind: 'string',
    text: parser.statement.noBackslashEscapes ? '' : '\\',
  });
};

const test: Continuation = (parser, left) => {
  let isNegated = parser.take('not');
  if (parser.take('distinct', 'from')) isNegated = !isNegated;
  const tested = parser.takeOne('null', 'unknown', 'true', 'false');
  if (tested === undefined) {
    // SQLite's IS compares any two values.
    const same = call('<=>', left, parseExpression(parser, level.comparison));
    return isNegated ? call('not', same) : same;
  }
  return call(`is ${isNegated ? 'not ' : ''}${tested === 'unknown' ? 'null' : tested}`, left);
};

const negatedPredicate: Continuation = (parser, left) => {
  if (parser.take('null')) return call('is not null', left);
  const infix = infixes.get(parser.word());
  if (infix?.level !== level.predicate) throw parser.error();
  parser.at++;
  return call('not', infix.parse(parser, left));
};

const memberOf: Continuation = (parser, left) => {
  parser.expect('of');
  return call('member of', left, parser.inParentheses(parseExpression));
};

const arrow = (name: string): Infix => ({
  level: level.suffix,
  parse: (parser, left) => call(name, left, parseOperand(parser)),
});

const infixes: ReadonlyMap<string, Infix> = new Map([
  ['or', binary('or', level.or)],
  ['||', binary('or', level.or)],
  ['xor', binary('xor', level.xor)],
  ['and', binary('and', level.and)],
  ['&&', binary('and', level.and)],
  ...['=', '<=>', '<>', '<', '<=', '>', '>='].map(name => [name, comparison(name)] as const),
  ['!=', comparison('<>')],
  ['is', { level: level.comparison, parse: test }],
  ['isnull', { level: level.comparison, parse: (_, left) => call('is null', left) }],
  ['not', predicate(negatedPredicate)],
  ['between', predicate(between)],
  ['in', predicate(membership)],
  ['like', predicate(like)],
  ['member', predicate(memberOf)],
  ['regexp', binary('regexp', level.predicate)],
  ['rlike', binary('regexp', level.predicate)],
  ['glob', binary('sqlite glob', level.predicate)],
  ['match', binary('sqlite match', level.predicate)],
  ['|', binary('|', level.bitOr)],
  ['&', binary('&', level.bitAnd)],
  ['<<', binary('<<', level.shift)],
  ['>>', binary('>>', level.shift)],
  ['+', additive('+')],
  ['-', additive('-')],
  ...['*', '/', '%', 'div'].map(name => [name, binary(name, level.product)] as const),
  ['mod', binary('%', level.product)],
  ['^', binary('^', level.bitXor)],
  ['->', arrow('->')],
  ['->>', arrow('->>')],
  [
    'collate',
    {
      level: level.suffix,
      parse: (parser, left) => call('collate', left, word(parser.nameOrString().toLowerCase())),
    },
  ],
]);

const pipes = binary('concat', level.concatenation);

/** SHOW CREATE writes SQLite's own operators as `OPERATOR(||)` and `OPERATOR(/)`. */
const nativeOperator = (symbol: string, at: number): Infix => ({
  level: at,
  parse(parser, left) {
    parser.brackets();
    return call(`sqlite ${symbol}`, left, parseExpression(parser, at));
  },
});
const nativeOperators = new Map([
  ['||', nativeOperator('||', level.concatenation)],
  ['/', nativeOperator('/', level.product)],
]);

function infixAt(parser: Parser): Infix | undefined {
  const text = parser.symbol() || parser.word();
  if (text === '||' && parser.statement.pipesAsConcat) return pipes;
  if (text === 'operator' && parser.symbol(1) === '(') return nativeOperators.get(parser.symbol(2));
  if (text === ':=') throw notSupported('assigning variables inside a query');
  // MEMBER is not reserved, and NOT INDEXED is no operator.
  return text === 'member' && parser.word(1) !== 'of' ? undefined : infixes.get(text);
}

/** An expression of the operators that bind tighter than `above`. */
export function parseExpression(parser: Parser, above = 0): Expression {
  let left = parseOperand(parser);
  for (let infix = infixAt(parser); infix !== undefined && infix.level > above; infix = infixAt(parser)) {
    const [{ parse }, operand] = [infix, left];
    parser.at++;
    left = parser.nested(() => parse(parser, operand));
  }
  return left;
}

const prefixes: ReadonlyMap<string, readonly [name: string, level: number]> = new Map([
  ['not', ['not', level.not]],
  ['!', ['not', level.sign]],
  ['-', ['negate', level.sign]],
  ['+', ['unary +', level.sign]],
  ['~', ['~', level.sign]],
  ['binary', ['binary', level.sign]],
]);

function parseOperand(parser: Parser): Expression {
  const prefix = prefixes.get(parser.symbol() || parser.word());
  if (prefix === undefined || parser.symbol(1) === '.') return parsePrimary(parser);
  parser.at++;
  const operand = parser.nested(() => parseExpression(parser, prefix[1]));
  if (prefix[0] === 'negate' && operand.kind === 'number' && !operand.text.startsWith('-'))
    return { kind: 'number', text: `-${operand.text}` };
  return call(prefix[0], operand);
}

function parsePrimary(parser: Parser): Expression {
  const token = parser.peek();
  if (token === undefined) throw parser.error();
  if (token.kind === 'word' || parser.isAtName) return parseWord(parser);
  if (token.kind === 'symbol') return parseParenthesised(parser);
  parser.at++;
  return parseValue(parser, token);
}

function parseValue(parser: Parser, { kind, text, bytes, start }: Token): Expression {
  if (kind === 'number') return { kind, text };
  if (kind === 'parameter') return { kind, index: parser.statement.parameterNumber(parser.at - 1) };
  if (kind === 'user-variable' || kind === 'system-variable')
    return { kind: 'variable', value: { kind, name: text.toLowerCase() } };
  if (bytes !== null)
    return { kind: 'bytes', bytes, isHexadecimal: /[0xb]/i.test(parser.statement.text.charAt(start)) };
  let joined = text;
  while (parser.peek()?.kind === 'string') joined += parser.string();
  return { kind: 'string', text: joined };
}

const parseSubquery = (parser: Parser): Expression => ({
  kind: 'query',
  query: parser.inParentheses(parseQuery),
});

function parseParenthesised(parser: Parser): Expression {
  if (parser.symbol() === '{') throw notSupported('ODBC escapes');
  if (parser.isAtSubquery) return parseSubquery(parser);
  const values = parser.inParentheses(() => parser.list(parseExpression));
  return values.length === 1 && values[0] !== undefined ? values[0] : { kind: 'row', values };
}

/** Functions that may be written without parentheses. */
const bareCalls = wordSet(
  'current_date current_time current_timestamp current_user localtime localtimestamp utc_date utc_time utc_timestamp',
);

function parseWord(parser: Parser): Expression {
  const [text, next] = [parser.symbol(1) === '.' ? '' : parser.word(), parser.symbol(1)];
  if (text === 'null' || text === 'true' || text === 'false') return { kind: parser.expectOne(text) };
  if (text === 'case') return parser.nested(() => parseCase(parser));
  if (text === 'exists' && parser.take(text)) return call('exists', parseSubquery(parser));
  if (text === 'row' && next === '(' && parser.take(text)) return parseParenthesised(parser);
  if (text === 'interval' && !isIntervalFunction(parser)) {
    const interval = parser.nested(() => parseInterval(parser));
    parser.expectSymbol('+');
    return call(
      'date_add',
      parser.nested(() => parseExpression(parser, level.sum)),
      ...interval,
    );
  }
  if (/^(date|time|timestamp)$/.test(text) && parser.peek(1)?.kind === 'string' && parser.take(text))
    return call('typed literal', { kind: 'string', text: parser.string() }, word(text));
  if (next === '(') return parseCall(parser);
  if (bareCalls.has(text) && parser.take(text)) return call(text);
  return { kind: 'name', path: parser.path() };
}

/** `INTERVAL(n, a, b)`, as opposed to `INTERVAL (n) DAY`. */
const isIntervalFunction = ({ statement, at }: Parser): boolean =>
  statement.symbol(at + 1) === '(' && statement.list(at + 2, statement.partner(at + 1)).length > 1;

/** The arguments are the operand, if any, then each WHEN and its THEN, and the ELSE. */
function parseCase(parser: Parser): Expression {
  parser.expect('case');
  const args = parser.word() === 'when' ? [] : [parseExpression(parser)];
  const name = args.length === 0 ? 'case when' : 'case of';
  do {
    parser.expect('when');
    args.push(parseExpression(parser));
    parser.expect('then');
    args.push(parseExpression(parser));
  } while (parser.word() === 'when');
  args.push(parser.take('else') ? parseExpression(parser) : { kind: 'null' });
  parser.expect('end');
  return { kind: 'call', name, args };
}
