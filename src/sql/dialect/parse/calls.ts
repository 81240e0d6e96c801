/** Parses function calls: argument lists, arguments that keywords separate, and windows. */
import { unitsOf } from '../../../builtins/functions/moment-arithmetic.ts';
import { argumentsMax } from '../../limits.ts';
import { pastLimit, statementLimits } from '../../statement-size.ts';
import { call, level, parseExpression, word } from './expressions.ts';
import { notSupported } from '../lex/statement-text.ts';
import { type Parser, wordSet } from './parser.ts';
import type { Call, CallClauses, Expression, Name, SortKey, Window } from './tree.ts';

function parseUnit(parser: Parser): Expression {
  const unit = parser.word().replace(/^sql_tsi_/, '');
  if (unitsOf(unit).length === 0) throw parser.error();
  parser.at++;
  return word(unit);
}

/** `INTERVAL count unit` */
export function parseInterval(parser: Parser): [count: Expression, unit: Expression] {
  parser.expect('interval');
  return [parseExpression(parser), parseUnit(parser)];
}

/** The type of a cast, such as `decimal(10,2)`, without the words that change nothing. */
function castTo(parser: Parser, value: Expression): Call {
  const name = parser.word();
  if (name === '') throw parser.error();
  parser.at++;
  parser.takeOne('integer', 'int', 'precision');
  const sizes = parser.symbol() === '(' ? `(${parser.parenthesisedList(() => parser.integer()).join()})` : '';
  const named = parser.take('character', 'set') || parser.take('charset') ? parser.nameOrString() : '';
  const attribute = parser.takeOne('binary', 'ascii', 'unicode');
  const set = attribute === 'ascii' ? 'latin1' : attribute === 'unicode' ? 'ucs2' : named;
  const cast = inCharacterSet(value, set || 'utf8mb4', name, sizes);
  return attribute === 'binary' ? call('collate', cast, word('utf8mb4_bin')) : cast;
}

function inCharacterSet(value: Expression, given: string, type = 'char', sizes = ''): Call {
  const set = given.toLowerCase();
  if (/^(utf16|utf32|ucs2)/.test(set))
    throw notSupported(`converting to the character set ${set.slice(0, 64)}`);
  const cast = call('cast', value, word((set === 'binary' ? set : type) + sizes));
  return /^(utf8|binary$)/.test(set) ? cast : call('ascii only', cast);
}

const after = (parser: Parser, separator: string): Expression => {
  if (separator === ',') parser.expectSymbol(',');
  else parser.expect(separator);
  return parseExpression(parser);
};

function parseList(parser: Parser): Expression[] {
  const args = parser.list(parseExpression);
  if (args.length > argumentsMax) throw pastLimit(statementLimits.arguments);
  return args;
}

/** `first`, and the arguments that follow it after commas. */
const listFrom = (parser: Parser, first: Expression): Expression[] =>
  parser.takeSymbol(',') ? [first, ...parseList(parser)] : [first];

const dateArithmetic = (name: string) => (parser: Parser) => {
  const date = parseExpression(parser);
  parser.expectSymbol(',');
  if (parser.word() === 'interval') return call(name, date, ...parseInterval(parser));
  return call(name, date, parseExpression(parser), word('day'));
};

function substring(parser: Parser): Call {
  const text = parseExpression(parser);
  if (parser.word() !== 'from') return call('substr', ...listFrom(parser, text));
  return call(
    'substr',
    text,
    after(parser, 'from'),
    ...(parser.word() === 'for' ? [after(parser, 'for')] : []),
  );
}

function trim(parser: Parser): Call {
  const side = parser.symbol(1) === ')' ? undefined : parser.takeOne('both', 'leading', 'trailing');
  if (side !== undefined && parser.take('from'))
    return call({ both: 'trim', leading: 'ltrim', trailing: 'rtrim' }[side], parseExpression(parser));
  const first = parseExpression(parser);
  if (side === undefined && parser.word() !== 'from') return call('trim', ...listFrom(parser, first));
  return call('trim from', after(parser, 'from'), first, word(side ?? 'both'));
}

function convert(parser: Parser): Call {
  const value = parseExpression(parser);
  if (parser.take('using')) return inCharacterSet(value, parser.nameOrString());
  parser.expectSymbol(',');
  return castTo(parser, value);
}

/** Each reads what stands between the parentheses. */
const keywordCalls: ReadonlyMap<string, (parser: Parser) => Call> = new Map(
  Object.entries({
    cast(parser: Parser) {
      const value = parseExpression(parser);
      parser.expect('as');
      return castTo(parser, value);
    },
    convert,
    char(parser: Parser) {
      const codes = call('char', ...parseList(parser));
      const set = parser.take('using') ? parser.name().toLowerCase() : 'binary';
      if (!/^(utf16|utf32|ucs2)$/.test(set)) return set === 'binary' ? codes : inCharacterSet(codes, set);
      // In these sets a code is a code point, as SQLite's own function takes it.
      const characters = codes.args.map(code =>
        call(
          'if',
          call('isnull', code),
          { kind: 'null' },
          { ...call('', code), written: { kind: 'quoted', text: 'char' } },
        ),
      );
      return call('cast', call('concat_ws', { kind: 'string', text: '' }, ...characters), word('char'));
    },
    date_add: dateArithmetic('date_add'),
    adddate: dateArithmetic('date_add'),
    date_sub: dateArithmetic('date_sub'),
    subdate: dateArithmetic('date_sub'),
    extract: (parser: Parser) => call('extract', parseUnit(parser), after(parser, 'from')),
    position: (parser: Parser) =>
      call('locate', parseExpression(parser, level.predicate), after(parser, 'in')),
    substring,
    substr: substring,
    mid: substring,
    timestampadd(parser: Parser) {
      const [unit, count] = [parseUnit(parser), after(parser, ',')];
      return call('date_add', after(parser, ','), count, unit);
    },
    timestampdiff: (parser: Parser) =>
      call('timestampdiff', parseUnit(parser), after(parser, ','), after(parser, ',')),
    trim,
  }),
);

/** The cursor is at the function's name. */
export function parseCall(parser: Parser): Expression {
  const name = parser.word();
  const written = name === 'values' || name === 'default' ? parser.anyName() : parser.identifier();
  const keywordCall = keywordCalls.get(name);
  if (keywordCall !== undefined) return parser.inParentheses(keywordCall);
  const { args, ...inner } = parser.inParentheses(parseArguments);
  if (name === 'match' && parser.take('against')) return parseSearch(parser, args);
  const filter =
    parser.symbol(1) === '(' && parser.take('filter')
      ? parser.inParentheses(() => after(parser, 'where'))
      : null;
  const over = parser.take('over') ? parseOver(parser) : null;
  const clauses: CallClauses<Expression> = { ...inner, filter, over };
  const hasClauses = inner.distinct || inner.order.length > 0 || (inner.separator ?? filter ?? over) !== null;
  return hasClauses ? { kind: 'call', name, written, args, clauses } : { kind: 'call', name, written, args };
}

function parseArguments(parser: Parser) {
  const distinct = parser.takeOne('distinct', 'all') === 'distinct';
  const args = parser.takeSymbol('*') ? [word('*')] : parser.symbol() === ')' ? [] : parseList(parser);
  const order = parseOrder(parser);
  return { args, distinct, order, separator: parser.take('separator') ? parser.string() : null };
}

/** The arguments of `MATCH (columns) AGAINST (text mode)` are the text, the mode and the columns. */
function parseSearch(parser: Parser, columns: readonly Expression[]): Call {
  return parser.inParentheses(() => {
    const text = parseExpression(parser, level.predicate);
    const isBoolean = parser.take('in', 'boolean', 'mode');
    if (!isBoolean) parser.take('in', 'natural', 'language', 'mode');
    const mode = isBoolean ? 'boolean' : parser.take('with', 'query', 'expansion') ? 'expansion' : 'natural';
    return call('match against', text, word(mode), ...columns);
  });
}

export function parseSortKey(parser: Parser): SortKey<Expression> {
  const value = parseExpression(parser);
  const order = parser.takeOne('asc', 'desc');
  const nulls = parser.take('nulls') ? ` nulls ${parser.expectOne('first', 'last')}` : '';
  return { value, direction: `${order === undefined ? '' : ` ${order}`}${nulls}`.toUpperCase() };
}

export const parseOrder = (parser: Parser): SortKey<Expression>[] =>
  parser.take('order', 'by') ? parser.list(parseSortKey) : [];

const parseOver = (parser: Parser): Window<Expression> | Name =>
  parser.symbol() === '(' ? parseWindow(parser) : parser.identifier();

const windowClauses = wordSet('partition order rows range groups');
const frameWords = wordSet(
  'rows range groups between and unbounded preceding following current row exclude no others group ties',
);

export function parseWindow(parser: Parser): Window<Expression> {
  return parser.inParentheses(() => {
    const base = parser.isAtName && !windowClauses.has(parser.word()) ? parser.identifier() : null;
    const partition = parser.take('partition', 'by') ? parser.list(parseExpression) : [];
    const order = parseOrder(parser);
    const frame: (string | Expression)[] = [];
    while (parser.symbol() !== ')')
      frame.push(
        frameWords.has(parser.word())
          ? parser.name().toUpperCase()
          : parseExpression(parser, level.predicate),
      );
    return { base, partition, order, frame };
  });
}
