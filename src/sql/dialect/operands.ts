/**
 * Finds the extent and the possible type of a comparison operand from its tokens alone. Clients send numbers as strings, and
 * MySQL compares a string and a number numerically. SQLite sorts every string above every number unless one side is a column
 * or a CAST.
 */
import { introducedLiterals, isNoFunction } from './rewrite-words.ts';
import type { StatementText } from './lex/statement-text.ts';

/**
 * `number`: computed, or a literal; `text`: a value that may be text; `either`: a call whose value is of its arguments' type;
 * `typed`: a column or what else SQLite compares rightly, or nobody knows.
 */
type OperandKind = 'number' | 'text' | 'either' | 'typed';

export interface Operand {
  readonly from: number;
  readonly end: number;
  readonly kind: OperandKind;
}

/** The item of a select list that a name stands for. */
export type ItemOf = (at: number) => readonly [number, number] | undefined;
const noItems: ItemOf = () => undefined;

const numberCalls: ReadonlySet<string> = new Set(
  [
    'abs ascii atan avg bit_count bit_length ceil ceiling char_length character_length connection_id cos count crc32 dayofweek',
    'dense_rank exp extract field find_in_set floor found_rows instr isnull json_length last_insert_id length ln locate log log10',
    'log2 mod octet_length ord pi position pow power quarter rand rank round row_count row_number sign sin sqrt strcmp sum tan',
    'timestamp_to_scn timestampdiff truncate unix_timestamp weekday',
    'inet_aton is_uuid json_contains json_contains_path json_depth regexp_like std stddev stddev_pop stddev_samp time_to_sec',
    'to_days var_pop var_samp variance week weekofyear yearweek bit_and bit_or bit_xor json_overlaps period_diff',
  ].flatMap(line => line.split(' ')),
);
const eitherCalls: ReadonlySet<string> = new Set(
  'any_value coalesce greatest if ifnull json_extract least max min nullif nvl'.split(' '),
);
/** written as a CAST: an index of one is found only if it stays so */
const typedCalls: ReadonlySet<string> = new Set(
  'cast convert datediff day dayofmonth dayofyear hour microsecond minute month second year'.split(' '),
);
const arithmetic: ReadonlySet<string> = new Set([
  '+',
  '-',
  '*',
  '/',
  '%',
  '&',
  '^',
  '|',
  '<<',
  '>>',
  'div',
  'mod',
]);
const signs: ReadonlySet<string> = new Set(['+', '-', '~']);

/** Whether an operand may begin at `at`, and not go on. */
export function beginsOperand(statement: StatementText, at: number): boolean {
  const before = statement.tokens[at - 1];
  const sign = signs.has(statement.symbol(at));
  if (before === undefined) return true;
  if (statement.word(at) === 'end' && statement.partner(at) >= 0) return false;
  if (before.kind === 'word' && isNoFunction(before.lower)) return !arithmetic.has(before.lower);
  if (before.kind !== 'symbol' || before.text === ')') return !sign;
  return !arithmetic.has(before.text) && !before.text.startsWith('->') && !joins(statement, before.text);
}

const joins = (statement: StatementText, operator: string): boolean =>
  operator === '||' && statement.pipesAsConcat;

/** One operand of a comparison: all that binds tighter. Null when none begins there. */
export function readOperand(
  statement: StatementText,
  from: number,
  to: number,
  itemOf: ItemOf = noItems,
): Operand | null {
  let at = from;
  let kind: OperandKind | null = null;
  for (;;) {
    while (signs.has(statement.symbol(at))) {
      kind = 'number';
      at++;
    }
    const value = readValue(statement, at, to, itemOf);
    if (value === null) return at === from ? null : { from, end: at, kind: 'typed' };
    kind ??= value.kind;
    at = value.end;
    const operator = statement.symbol(at) || statement.word(at);
    if (at >= to) break;
    if (arithmetic.has(operator)) {
      kind = 'number';
      if (statement.word(at + 1) === 'interval') {
        const count = readOperand(statement, at + 2, to);
        return { from, end: Math.min((count?.end ?? at + 1) + 1, to), kind: 'text' };
      }
    } else if (operator === '->' || operator === '->>') kind = 'either';
    else if (joins(statement, operator)) kind = 'text';
    else break;
    at++;
  }
  return { from, end: at, kind };
}

export function readValue(
  statement: StatementText,
  from: number,
  to: number,
  itemOf: ItemOf = noItems,
): Operand | null {
  const token = from < to ? statement.tokens[from] : undefined;
  const value = (end: number, kind: OperandKind): Operand => {
    if (statement.word(end) === 'collate') return { from, end: end + 2, kind: 'typed' };
    return { from, end, kind };
  };
  if (token === undefined) return null;
  switch (token.kind) {
    case 'number':
      return value(from + 1, 'number');
    case 'blob':
      return value(from + 1, 'typed');
    case 'string': {
      let end = from + 1;
      while (end < to && statement.tokens[end]?.kind === 'string') end++;
      return value(end, 'text');
    }
    case 'parameter':
    case 'user-variable':
    case 'system-variable':
      return value(from + 1, 'text');
    case 'symbol': {
      if (token.text !== '(') return null;
      const close = statement.partner(from);
      return value(close + 1, kindInBrackets(statement, from, close, itemOf));
    }
    default:
  }
  const isPath = statement.symbol(from + 1) === '.';
  if (token.kind === 'word' && !isPath) {
    if (token.lower === 'case') return value(Math.max(from, statement.partner(from)) + 1, 'either');
    // MOD is an operator elsewhere
    if ((isNoFunction(token.lower) && token.lower !== 'mod') || token.lower === 'interval') return null;
    if (introducedLiterals.has(token.lower) && statement.tokens[from + 1]?.kind === 'string')
      return value(from + 2, 'text');
    if (statement.symbol(from + 1) === '(') return readCall(statement, from, value);
  }
  const item = isPath ? undefined : itemOf(from);
  if (item !== undefined) {
    const meant = readOperand(statement, ...item);
    return value(from + 1, meant?.end === item[1] ? meant.kind : 'typed');
  }
  let end = from + 1;
  while (end + 1 < to && statement.symbol(end) === '.') end += 2;
  return value(end, 'typed');
}

/** By bracket: those within are asked for again, once for each around them. */
const knownKinds = new WeakMap<StatementText, Map<number, OperandKind>>();

function kindInBrackets(statement: StatementText, open: number, close: number, itemOf: ItemOf): OperandKind {
  const kinds = knownKinds.get(statement) ?? new Map<number, OperandKind>();
  knownKinds.set(statement, kinds);
  const known = kinds.get(open);
  if (known !== undefined) return known;
  const inner = readOperand(statement, open + 1, close, itemOf);
  const kind = inner?.end === close ? inner.kind : 'typed';
  kinds.set(open, kind);
  return kind;
}

function readCall(
  statement: StatementText,
  from: number,
  value: (end: number, kind: OperandKind) => Operand,
): Operand {
  const name = statement.word(from);
  let end = statement.partner(from + 1) + 1;
  if (statement.word(end) === 'over')
    end = statement.symbol(end + 1) === '(' ? statement.partner(end + 1) + 1 : end + 2;
  if (numberCalls.has(name)) return value(end, 'number');
  if (eitherCalls.has(name)) return value(end, 'either');
  return value(end, typedCalls.has(name) ? 'typed' : 'text');
}
