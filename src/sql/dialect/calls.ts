/**
 * Rewrites one function call. Its arguments are converted (`implicit-casts.ts`), and the first of these applies: the session's time
 * zone, keyword syntax, the server's exact version of the function, an expression of SQLite's functions, or the call as it stands.
 */
import { functionPrefix } from '../../builtins/functions/definition.ts';
import { callAt, isMoment } from './expression-types.ts';
import { type Fragment, joined, quoteText, sql, textOf } from './print/fragment.ts';
import { functionRewrites } from './functions.ts';
import { castArguments, isReadableMoment } from './implicit-casts.ts';
import { matchType } from './predicates.ts';
import { isNoFunction } from './rewrite-words.ts';
import type { Rewriter } from './rewriter.ts';
import { zonedCalls } from './session-zone.ts';
import { rewriteSpecialCall } from './special-calls.ts';
import { exactInterval, isSqliteFormat } from './time-functions.ts';

type Range = readonly [from: number, to: number];

/** Null where SQLite's function is exact for these arguments. `first`: the tokens of the first one. */
type ServerCall = (args: readonly Fragment[], rewriter: Rewriter, first: Range) => Fragment | null;

const server = (name: string, args: readonly Fragment[]): Fragment =>
  sql`${functionPrefix}${name}(${joined(args, ', ')})`;
const taking =
  (count: number, name: string): ServerCall =>
  args =>
    args.length === count ? server(name, args) : null;
const unitOf = (unit: Fragment | undefined): string =>
  textOf(unit ?? [])
    .trim()
    .toLowerCase();

const clockPart =
  (unit: string): ServerCall =>
  (args, rewriter, first) => {
    const isOfDay =
      unit !== 'microsecond' && /^(datetime|timestamp)$/.test(rewriter.typeOf(...first)?.kind ?? '');
    return args.length !== 1 || isOfDay
      ? null
      : sql`CAST(${server('extract', [[quoteText(unit)], ...args])} AS INTEGER)`;
  };

const addDays =
  (sign: '+' | '-'): ServerCall =>
  ([time, days]) =>
    time === undefined || days === undefined ? null : exactInterval(time, sign, days, 'day');

/** A leading `c` or `i` of the match type gives the default, which a later one overrides. */
const matching: ServerCall = ([text, pattern, type = ["''"], ...rest], rewriter, first) =>
  text === undefined || pattern === undefined || rest.length > 0
    ? null
    : server('regexp_like', [text, pattern, sql`'${matchType(rewriter, ...first)}' || ${type}`]);

const serverCalls: ReadonlyMap<string, ServerCall> = new Map<string, ServerCall>([
  ...['upper', 'lower', 'ascii', 'ord', 'quote', 'time'].map(name => [name, taking(1, name)] as const),
  ['ucase', taking(1, 'upper')],
  ['lcase', taking(1, 'lower')],
  ['char', args => (args.every(code => /^\d\d?$/.test(textOf(code))) ? null : server('char', args))],
  // SQLite reads a negative length from the other end.
  [
    'right',
    ([text, count, extra]) =>
      text && count && !extra && !/^\d+$/.test(textOf(count))
        ? sql`substr(${text}, -(${count}), max(${count}, 0))`
        : null,
  ],
  ['regexp_like', matching],
  ...['hour', 'minute', 'second', 'microsecond'].map(unit => [unit, clockPart(unit)] as const),
  ['timediff', taking(2, 'timediff')],
  ['adddate', addDays('+')],
  ['subdate', addDays('-')],
  [
    'timestampadd',
    ([unit, count, time]) => (count && time ? exactInterval(time, '+', count, unitOf(unit)) : null),
  ],
  [
    'timestampdiff',
    ([unit, ...times]) =>
      times.length === 2 ? server('timestampdiff', [[quoteText(unitOf(unit))], ...times]) : null,
  ],
  ['unix_timestamp', taking(1, 'unix_timestamp')],
  [
    'from_unixtime',
    ([seconds, ...format]) => {
      if (seconds === undefined || format.length > 1) return null;
      const time = server('from_unixtime', [seconds]);
      return format.length === 0 ? time : server('date_format', [time, ...format]);
    },
  ],
  [
    'date_format',
    (args, rewriter, first) =>
      args.length !== 2 || (isReadableMoment(rewriter, ...first) && isSqliteFormat(args[1] ?? []))
        ? null
        : server('date_format', args),
  ],
]);

/** Their result has the collation of their arguments. In SQLite it has none. */
const collatedCalls: ReadonlySet<string> = new Set(
  'concat concat_ws trim ltrim rtrim lower upper lcase ucase left right substr substring mid substring_index replace reverse lpad rpad coalesce ifnull nullif if min max any_value'.split(
    ' ',
  ),
);
const searchingCalls = /^(locate|instr|find_in_set)$/;

/** Whether the tokens [from, to) are text with the `_ci` collation of a declared column. */
function isCaseless(rewriter: Rewriter, from: number, to: number): boolean {
  const call = callAt(rewriter.statement, from, to);
  if (call === null)
    return rewriter.scope?.column(from, to)?.column.caseless === true && !isMoment(rewriter.typeOf(from, to));
  return (
    collatedCalls.has(call.name) &&
    call.args.slice(call.name === 'if' ? 1 : 0).some(range => isCaseless(rewriter, ...range))
  );
}

const conditionEnds = /^(and|or|select|from|where|on|group|having|order|set|when|then|else)$/;
/** Keeps the translation of a long list linear. */
const conditionTokensMax = 1_000;

/** Whether the condition or list around the token at `at` chooses a collation itself, with COLLATE or BINARY. */
function namesCollation({ statement }: Rewriter, at: number): boolean {
  return [-1, 1].some(step => {
    const end = at + step * conditionTokensMax;
    for (let other = at; other !== end && other in statement.tokens; other += step) {
      const word = statement.word(other);
      if (word === 'collate' || word === 'binary') return true;
      if (conditionEnds.test(word)) break;
    }
    return false;
  });
}

function ordinaryCall(rewriter: Rewriter, at: number, close: number): Fragment | null {
  const { statement } = rewriter;
  const [name, written] = [statement.word(at), statement.tokens[at]?.text ?? ''];
  const ranges = statement.list(at + 2, close);
  const cast = castArguments(rewriter, name, at + 2, close);
  const exact = rewriter.isPortable && name !== 'regexp_like' ? undefined : serverCalls.get(name);
  const rewrite = functionRewrites.get(name);
  const ignoresCase = searchingCalls.test(name) && ranges.some(range => isCaseless(rewriter, ...range));
  if (cast === null && exact === undefined && rewrite === undefined && !ignoresCase)
    return isNoFunction(name) ? null : sql`${written}(${rewriter.range(at + 2, close)})`;
  const given = cast ?? rewriter.arguments(at + 2, close);
  const args = ignoresCase ? given.map((value, index) => (index < 2 ? sql`lower(${value})` : value)) : given;
  const value = exact?.(args, rewriter, ranges[0] ?? [close, close]) ?? rewrite?.(args) ?? null;
  return value ?? (isNoFunction(name) ? null : sql`${written}(${joined(args, ', ')})`);
}

export function rewriteCall(rewriter: Rewriter, at: number): Fragment | null {
  const { statement, zone } = rewriter;
  const [name, close] = [statement.word(at), statement.partner(at + 1)];
  const zoned =
    zone === undefined ? undefined : zonedCalls.get(name)?.(rewriter.arguments(at + 2, close), zone);
  const value =
    zoned ?? rewriteSpecialCall(rewriter, name, at + 2, close) ?? ordinaryCall(rewriter, at, close);
  if (value === null || rewriter.isPortable) return value;
  const isCollated =
    isCaseless(rewriter, at, close + 1) &&
    statement.word(close + 1) !== 'over' &&
    !namesCollation(rewriter, at);
  const isServers = value.some(piece => typeof piece === 'string' && piece.includes(functionPrefix));
  if (!isCollated && !isServers) return value;
  return rewriter.indexed.call(at) ?? (isCollated ? sql`(${value} COLLATE NOCASE)` : value);
}
