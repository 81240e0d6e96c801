/**
 * Infers the MySQL type of an expression where SQLite does not keep it: dates and times, which are text there, JSON, ENUM, SET and
 * floating point. `exact-numbers.ts` infers integers and decimals.
 */
import { isDeepStrictEqual } from 'node:util';
import { type ValueType, valueType } from '../../builtins/values/value-type.ts';
import { dialectNestingMax } from '../limits.ts';
import type { ColumnScope } from './column-scope.ts';
import { expressionEnd } from './select-items.ts';
import { isColumn } from './name-origins.ts';
import { readOperand, readValue } from './operands.ts';
import { readChain } from './operator-chains.ts';
import { selectListEnds } from './rewrite-words.ts';
import type { StatementText } from './lex/statement-text.ts';

type Range = readonly [from: number, to: number];

const byName = (rows: Readonly<Record<string, string>>): ReadonlyMap<string, string> =>
  new Map(Object.entries(rows).flatMap(([type, names]) => names.split(' ').map(name => [name, type])));

const callTypes = byName({
  date: 'date curdate current_date utc_date last_day makedate from_days',
  datetime: 'now current_timestamp localtime localtimestamp sysdate utc_timestamp',
  time: 'curtime current_time utc_time',
  double: 'pow power sqrt exp ln log log2 log10 rand',
  json: 'json_object json_array json_arrayagg json_objectagg json_set json_insert json_replace json_remove json_merge_patch json_array_append json_keys',
});
const bareCalls = /^(current_(date|time|timestamp)|localtime(stamp)?|utc_(date|time|timestamp))$/;
/** Functions that return one of their arguments. */
const choosingCalls = /^(min|max|any_value|coalesce|ifnull|if|greatest|least|first_value|last_value)$/;
const firstArgumentCalls = /^(nullif|lag|lead)$/;
const dayUnits = /^(day|week|month|quarter|year|year_month)$/;
const intervalWord = new Set(['interval']);
const asWord = new Set(['as']);
const unionWord = new Set(['union']);

export const isMoment = (type: ValueType | undefined): boolean => type !== undefined && 'digits' in type;

/** The name and the arguments, if the tokens [from, to) are one call. */
export function callAt(
  statement: StatementText,
  from: number,
  to: number,
): { readonly name: string; readonly args: readonly Range[] } | null {
  if (statement.symbol(from + 1) !== '(' || statement.word(from) === '') return null;
  const close = statement.partner(from + 1);
  const isWhole =
    close === to - 1 || (statement.word(close + 1) === 'over' && readValue(statement, from, to)?.end === to);
  return isWhole ? { name: statement.word(from), args: statement.list(from + 2, close) } : null;
}

/** Undefined where it is not known, and for a column of an earlier release, which may hold anything. Throws TableNeeded. */
export function typeOf(scope: ColumnScope, from: number, to: number, depth = 0): ValueType | undefined {
  const { statement, knownTypes: known } = scope;
  const token = to === from + 1 ? statement.tokens[from] : undefined;
  if (token !== undefined && token.kind !== 'word' && token.kind !== 'quoted')
    return token.kind === 'number' && /e/i.test(token.text) ? valueType('double') : undefined;
  const key = from * (statement.tokens.length + 1) + to;
  if (!known.has(key)) known.set(key, undefined).set(key, inferredType(scope, from, to, depth));
  return known.get(key);
}

function inferredType(scope: ColumnScope, from: number, to: number, depth: number): ValueType | undefined {
  const { statement } = scope;
  const token = statement.tokens[from];
  if (depth > dialectNestingMax || token === undefined) return undefined;
  const inner = (range: Range | undefined) => range && typeOf(scope, ...range, depth + 1);
  if (to === from + 1 && bareCalls.test(token.lower)) return valueType(callTypes.get(token.lower) ?? '');
  if (statement.symbol(from) === '(' && statement.partner(from) === to - 1) {
    if (statement.word(from + 1) !== 'select') return inner([from + 1, to - 1]);
    if (statement.find(from + 1, to - 1, unionWord) < to - 1) return undefined;
    return inner([
      from + 2,
      expressionEnd(statement, from + 2, statement.find(from + 2, to - 1, selectListEnds)),
    ]);
  }
  const call = callAt(statement, from, to);
  if (call !== null) return callType(statement, call.name, call.args, inner);
  const interval = statement.find(from, to, intervalWord);
  if (interval < to && readOperand(statement, from, to)?.end === to)
    return shifted(statement, inner([from, interval - 1]), [interval, to]);
  if (statement.symbol(to - 2) === '->' && readValue(statement, from, to)?.end === to - 2)
    return valueType('json');
  const { values = [], operators = [] } = to > from + 2 ? (readChain(statement, from, to) ?? {}) : {};
  if (operators.length > 0) {
    const isReal =
      operators.every(operator => '+-*/%'.includes(operator)) &&
      values.some(value => inner(value)?.kind === 'float');
    return isReal ? valueType('double') : undefined;
  }
  const [type, ...others] = scope.origins(from, to).map(origin => {
    if (!isColumn(origin)) return inner(origin ?? undefined);
    return origin.strict || origin.type.kind === 'enum' ? origin.type : undefined;
  });
  return others.every(other => isDeepStrictEqual(other, type)) ? type : undefined;
}

function callType(
  statement: StatementText,
  name: string,
  args: readonly Range[],
  inner: (range: Range | undefined) => ValueType | undefined,
): ValueType | undefined {
  const [first, second] = args;
  const known = callTypes.get(name);
  if (known === 'datetime')
    return valueType(`datetime(${first === undefined ? 0 : statement.source(...first)})`);
  if (known !== undefined) return name === 'date' && second !== undefined ? undefined : valueType(known);
  if (first === undefined) return undefined;
  if (name === 'cast') {
    const type = statement.source(statement.find(...first, asWord) + 1, first[1]);
    return /^(date|datetime|time|json|double|float)\b/i.test(type) ? valueType(type) : undefined;
  }
  if (/^(date_add|date_sub|adddate|subdate)$/.test(name) && second !== undefined)
    return shifted(statement, inner(first), second);
  if (!choosingCalls.test(name) && !firstArgumentCalls.test(name)) return undefined;
  const chosen = firstArgumentCalls.test(name) ? [first] : args.slice(name === 'if' ? 1 : 0);
  const [type, ...others] = chosen
    .filter(([at, end]) => end > at + 1 || statement.word(at) !== 'null')
    .map(inner);
  const isKept = isMoment(type) || type?.kind === 'json' || type?.kind === 'float';
  return isKept && others.every(other => isDeepStrictEqual(other, type)) ? type : undefined;
}

/** The type of a date or time plus `INTERVAL count unit`. Undefined if the count may bring a fraction. */
function shifted(
  statement: StatementText,
  type: ValueType | undefined,
  [from, to]: Range,
): ValueType | undefined {
  const unit = statement.word(from) === 'interval' ? statement.word(to - 1) : 'day';
  const isWhole =
    unit === 'second' ? /^\d+$/.test(statement.source(from + 1, to - 1)) : !unit.endsWith('microsecond');
  if (!isMoment(type) || !isWhole) return undefined;
  return type?.kind === 'date' && !dayUnits.test(unit) ? valueType('datetime') : type;
}

/** The declaration of a date, a time or JSON that an expression has computed. A TIMESTAMP is in the session's zone by then. */
export function computedTypeText(type: ValueType | undefined): string | undefined {
  if (type === undefined || !('digits' in type)) return type?.kind === 'json' ? 'json' : undefined;
  return `${type.kind === 'timestamp' ? 'datetime' : type.kind}${type.digits === 0 ? '' : `(${type.digits})`}`;
}
