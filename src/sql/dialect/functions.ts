/**
 * SQLite expressions for MySQL functions that SQLite lacks or evaluates differently. An expression of SQLite's own
 * functions means the same to every reader of the file, so a schema may contain it. Other functions are written in
 * JavaScript, in `tenant/functions`. Times are UTC here; see `session-zone.ts`.
 */
import { ObError } from '../../base/errors.ts';
import { clientFunctions } from '../../builtins/functions/client-functions.ts';
import { functionPrefix } from '../../builtins/functions/definition.ts';
import { statisticalAggregates } from '../../builtins/functions/statistics.ts';
import { rememberingFunction } from '../../tenant/remembered-id.ts';
import { lockFunctions } from '../plan.ts';
import { type Fragment, joined, quoteText, type SessionValue, sql, textOf } from './print/fragment.ts';
import { addInterval, dateFormat, extractUnit, microsOf, timestampDifference } from './time-functions.ts';

/** Takes the rewritten arguments. Returns null for an unknown number of arguments, which leaves the call unchanged. */
export type FunctionRewrite = (args: readonly Fragment[]) => Fragment | null;

const session = (value: SessionValue): Fragment => [{ kind: 'session', value }];
const constant = (text: string): FunctionRewrite => {
  const fragment: Fragment = [text];
  return () => fragment;
};
const sessionValue =
  (value: SessionValue): FunctionRewrite =>
  args =>
    args.length === 0 ? session(value) : null;

const renamed =
  (name: string, least = 1): FunctionRewrite =>
  args =>
    args.length < least ? null : sql`${name}(${joined(args, ', ')})`;

const unary =
  (build: (argument: Fragment) => Fragment | null): FunctionRewrite =>
  ([only, ...rest]) =>
    only === undefined || rest.length > 0 ? null : build(only);

const binary =
  (build: (first: Fragment, second: Fragment) => Fragment): FunctionRewrite =>
  ([first, second, ...rest]) =>
    first === undefined || second === undefined || rest.length > 0 ? null : build(first, second);

const timestampNow = "strftime('%Y-%m-%d %H:%M:%f', 'now')";

/** NOW(), NOW(6). SQLite's clock has milliseconds, which are padded to microseconds if digits are requested. */
const now: FunctionRewrite = ([digits]) => {
  const count = digits === undefined ? 0 : Number(textOf(digits));
  if (!(count > 0)) return ["datetime('now')"];
  if (count >= 6) return [`(${timestampNow} || '000')`];
  return [`substr(${timestampNow}${count > 3 ? " || '000'" : ''}, 1, ${20 + count})`];
};

const part = (unit: string): FunctionRewrite => unary(value => extractUnit(unit, value));

const padded =
  (left: boolean): FunctionRewrite =>
  ([text, width, fill, ...rest]) => {
    if (text === undefined || width === undefined || rest.length > 0) return null;
    const padding = sql`substr(replace(hex(zeroblob(${width})), '00', ${fill ?? "' '"}), 1, (${width}) - length(${text}))`;
    const longer = sql`substr(${text}, 1, ${width})`;
    const whole = left ? sql`${padding} || ${text}` : sql`${text} || ${padding}`;
    return sql`CASE WHEN length(${text}) >= (${width}) THEN ${longer} ELSE ${whole} END`;
  };

function repeated(text: Fragment, count: Fragment): Fragment {
  const value = sql`replace(hex(zeroblob(${count})), '00', ${text})`;
  return /^\d+$/.test(textOf(count)) ? value : sql`iif(${count} IS NULL, NULL, ${value})`;
}

const uuid =
  "lower(hex(randomblob(4)) || '-' || hex(randomblob(2)) || '-4' || substr(hex(randomblob(2)), 2) || '-' || " +
  "substr('89ab', 1 + (abs(random()) & 3), 1) || substr(hex(randomblob(2)), 2) || '-' || hex(randomblob(6)))";

/**
 * For a number, MySQL returns its hex digits and SQLite the bytes of its text. A value that is already bytes, as in a
 * definition that is read back, is unchanged.
 */
const hex = unary(value =>
  /^(zeroblob|randomblob)\(|^CAST\([^]* AS BLOB\)$/i.test(textOf(value))
    ? null
    : sql`CASE typeof(${value}) WHEN 'integer' THEN printf('%X', ${value}) WHEN 'real' THEN printf('%X', round(${value})) WHEN 'null' THEN NULL ELSE hex(CAST(${value} AS BLOB)) END`,
);

/** SQLite treats a negative number of digits as zero. */
const round: FunctionRewrite = ([value, digits]) => {
  const found = digits === undefined ? null : /^\(?-(\d{1,2})\)?$/.exec(textOf(digits));
  if (value === undefined || found === null) return null;
  const unit = `1${'0'.repeat(Number(found[1]))}`;
  return sql`(round(${value} / ${unit}.0) * ${unit})`;
};

/** SQLite's operator drops fractions first, and its function always returns a floating-point number. */
const modulo: FunctionRewrite = ([a, b, ...rest]) => {
  if (a === undefined || b === undefined || rest.length > 0) return null;
  // This is already the translated form, as SHOW CREATE prints it.
  if (textOf(a).endsWith(' + 0.0)')) return sql`mod(${a}, ${b})`;
  return sql`(CASE WHEN typeof(${a}) = 'integer' AND typeof(${b}) = 'integer' THEN ${a} % ${b} ELSE mod((${a} + 0.0), (${b} + 0.0)) END)`;
};

const timeDifference = binary((a, b) => {
  const seconds = sql`(unixepoch(${a}) - unixepoch(${b}))`;
  return sql`(CASE WHEN ${seconds} < 0 THEN '-' ELSE '' END || printf('%02d:%02d:%02d', abs(${seconds}) / 3600, abs(${seconds}) / 60 % 60, abs(${seconds}) % 60))`;
});

const locate: FunctionRewrite = ([needle, text, from, ...rest]) => {
  if (needle === undefined || text === undefined || rest.length > 0) return null;
  if (from === undefined) return sql`instr(${text}, ${needle})`;
  const found = sql`instr(substr(${text}, ${from}), ${needle})`;
  return sql`CASE WHEN ${from} < 1 OR ${found} = 0 THEN 0 ELSE ${found} + ${from} - 1 END`;
};

/** SQLite's json_extract has removed the quotes already. */
const jsonUnquote = unary(value =>
  /^json_extract\(/i.test(textOf(value))
    ? sql`CAST(${value} AS TEXT)`
    : sql`CASE WHEN ${value} GLOB '"*"' THEN json_extract(${value}, '$') ELSE CAST(${value} AS TEXT) END`,
);

const jsonType = unary(
  value =>
    sql`CASE json_type(${value}) WHEN 'text' THEN 'STRING' WHEN 'real' THEN 'DOUBLE' WHEN 'true' THEN 'BOOLEAN' WHEN 'false' THEN 'BOOLEAN' ELSE upper(json_type(${value})) END`,
);

const refused =
  (name: string): FunctionRewrite =>
  () => {
    throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: `the function ${name}()` });
  };

const refusedInExpression =
  (name: string): FunctionRewrite =>
  () => {
    throw new ObError('OBS_SQL_NOT_SUPPORTED', {
      what: `${name.toUpperCase()}() except alone in a SELECT or DO`,
    });
  };

/** SCN to `YYYY-MM-DD hh:mm:ss.ffffff`: OceanBase's function, used in every lag query. */
const scnToTimestamp = unary(
  scn =>
    sql`(strftime('%Y-%m-%d %H:%M:%S', CAST(${scn} AS INTEGER) / 1000000, 'unixepoch') || printf('.%06d', CAST(${scn} AS INTEGER) % 1000000))`,
);

const registered = Object.entries(clientFunctions).map(
  ([name, { least, most }]): [string, FunctionRewrite] => [
    name,
    args => {
      if (args.length < least || args.length > most)
        throw new ObError('OBS_SQL_FUNCTION_ARGUMENTS', { name });
      return sql`${functionPrefix}${name}(${joined(args, ', ')})`;
    },
  ],
);

export const functionRewrites: ReadonlyMap<string, FunctionRewrite> = new Map<string, FunctionRewrite>([
  ...registered,
  ...Object.keys(statisticalAggregates).map((name): [string, FunctionRewrite] => [
    name,
    unary(value => sql`${functionPrefix}${name}(${value})`),
  ]),

  // session
  ['database', sessionValue({ kind: 'schema' })],
  ['schema', sessionValue({ kind: 'schema' })],
  ['user', sessionValue({ kind: 'user' })],
  ['current_user', sessionValue({ kind: 'user' })],
  ['session_user', sessionValue({ kind: 'user' })],
  ['system_user', sessionValue({ kind: 'user' })],
  ['version', sessionValue({ kind: 'system-variable', name: 'version' })],
  ['connection_id', sessionValue({ kind: 'connection-id' })],
  [
    'last_insert_id',
    args => {
      if (args.length === 0) return session({ kind: 'last-insert-id' });
      // `special-calls.ts` handles this in an UPDATE assignment. Nowhere else can the value reach the session.
      throw new ObError('OBS_SQL_NOT_SUPPORTED', {
        what: 'LAST_INSERT_ID with a value outside SET of UPDATE',
      });
    },
  ],
  ['row_count', sessionValue({ kind: 'row-count' })],
  ['found_rows', sessionValue({ kind: 'found-rows' })],
  ['charset', constant("'utf8mb4'")],
  ['collation', constant("'utf8mb4_bin'")],
  ['any_value', unary(value => value)],

  // text
  ['concat', args => (args.length === 0 ? null : sql`(${joined(args, ' || ')})`)],
  ['left', binary((text, count) => sql`substr(${text}, 1, ${count})`)],
  ['right', binary((text, count) => sql`substr(${text}, -(${count}), ${count})`)],
  ['mid', renamed('substr', 2)],
  ['locate', locate],
  ['length', unary(text => sql`octet_length(${text})`)],
  ['char_length', renamed('length')],
  ['character_length', renamed('length')],
  ['ucase', renamed('upper')],
  ['lcase', renamed('lower')],
  ['lpad', padded(true)],
  ['rpad', padded(false)],
  ['repeat', binary((text, count) => repeated(text, count))],
  ['space', unary(count => repeated(["' '"], count))],
  ['hex', hex],
  ['ascii', renamed('unicode')],
  ['ord', renamed('unicode')],
  ['uuid', args => (args.length === 0 ? [uuid] : null)],
  [
    'strcmp',
    binary((a, b) => sql`CASE WHEN ${a} = ${b} THEN 0 WHEN ${a} < ${b} THEN -1 WHEN ${a} > ${b} THEN 1 END`),
  ],
  [
    'field',
    ([value, ...choices]) =>
      value === undefined || choices.length === 0
        ? null
        : sql`CASE ${value} ${joined(
            choices.map((choice, index) => sql`WHEN ${choice} THEN ${String(index + 1)}`),
            ' ',
          )} ELSE 0 END`,
  ],
  [
    'elt',
    ([number, ...choices]) =>
      number === undefined || choices.length === 0
        ? null
        : sql`CASE ${number} ${joined(
            choices.map((choice, index) => sql`WHEN ${String(index + 1)} THEN ${choice}`),
            ' ',
          )} END`,
  ],
  [
    'find_in_set',
    binary(
      (needle, set) =>
        sql`CASE WHEN ${set} = '' OR instr(',' || ${set} || ',', ',' || ${needle} || ',') = 0 THEN 0 ELSE 1 + length(substr(',' || ${set}, 1, instr(',' || ${set} || ',', ',' || ${needle} || ',') - 1)) - length(replace(substr(',' || ${set}, 1, instr(',' || ${set} || ',', ',' || ${needle} || ',') - 1), ',', '')) END`,
    ),
  ],
  ['json_unquote', jsonUnquote],
  ['json_type', jsonType],
  ['json_arrayagg', renamed('json_group_array')],
  ['json_objectagg', renamed('json_group_object', 2)],
  ['json_merge_patch', binary((target, patch) => sql`json_patch(${target}, ${patch})`)],
  [rememberingFunction, refused(rememberingFunction)],
  ['load_file', refused('LOAD_FILE')],
  ['load_extension', refused('LOAD_EXTENSION')],
  ...lockFunctions.map((name): [string, FunctionRewrite] => [name, refusedInExpression(name)]),
  ['sleep', refused('SLEEP')],
  ['benchmark', refused('BENCHMARK')],

  // conditions and numbers
  ['isnull', unary(value => sql`(${value} IS NULL)`)],
  ['nvl', renamed('ifnull', 2)],
  ['greatest', renamed('max', 2)],
  ['least', renamed('min', 2)],
  // SQLite's log() has base 10.
  ['log', unary(value => sql`ln(${value})`)],
  ['round', round],
  ['mod', modulo],
  ['rand', args => (args.length > 1 ? null : ['((random() & 9007199254740991) / 9007199254740992.0)'])],
  ['truncate', binary((x, digits) => sql`(trunc((${x}) * pow(10, ${digits})) / pow(10, ${digits}))`)],

  // time
  ['now', now],
  ['current_timestamp', now],
  ['localtime', now],
  ['localtimestamp', now],
  ['sysdate', now],
  ['utc_timestamp', now],
  ['curdate', constant("date('now')")],
  ['current_date', constant("date('now')")],
  ['utc_date', constant("date('now')")],
  ['curtime', constant("time('now')")],
  ['current_time', constant("time('now')")],
  ['utc_time', constant("time('now')")],
  [
    'unix_timestamp',
    args =>
      args.length === 0 ? ["unixepoch('now')"] : args[0] === undefined ? null : sql`unixepoch(${args[0]})`,
  ],
  [
    'from_unixtime',
    ([seconds, format, ...rest]) => {
      if (seconds === undefined || rest.length > 0) return null;
      const time = sql`datetime(${seconds}, 'unixepoch')`;
      return format === undefined ? time : dateFormat(time, format);
    },
  ],
  ['year', part('year')],
  ['quarter', part('quarter')],
  ['month', part('month')],
  ['day', part('day')],
  ['dayofmonth', part('day')],
  ['hour', part('hour')],
  ['minute', part('minute')],
  ['second', part('second')],
  ['microsecond', part('microsecond')],
  ['dayofyear', unary(time => sql`CAST(strftime('%j', ${time}) AS INTEGER)`)],
  ['dayofweek', unary(time => sql`(CAST(strftime('%w', ${time}) AS INTEGER) + 1)`)],
  ['weekday', unary(time => sql`((CAST(strftime('%w', ${time}) AS INTEGER) + 6) % 7)`)],
  ['last_day', unary(time => sql`date(${time}, 'start of month', '+1 month', '-1 day')`)],
  ['date_format', binary(dateFormat)],
  ['datediff', binary((a, b) => sql`CAST(julianday(date(${a})) - julianday(date(${b})) AS INTEGER)`)],
  ['timediff', timeDifference],
  [
    'timestampdiff',
    ([unit, from, to]) =>
      unit === undefined || from === undefined || to === undefined
        ? null
        : timestampDifference(textOf(unit).trim().toLowerCase(), from, to),
  ],
  [
    'timestampadd',
    ([unit, count, time]) =>
      unit === undefined || count === undefined || time === undefined
        ? null
        : addInterval(time, '+', count, textOf(unit).trim().toLowerCase()),
  ],
  ['adddate', binary((time, days) => addInterval(time, '+', days, 'day'))],
  ['subdate', binary((time, days) => addInterval(time, '-', days, 'day'))],
  ['scn_to_timestamp', scnToTimestamp],
  ['timestamp_to_scn', unary(microsOf)],
]);

/** Words that are functions without brackets too. */
export const bareFunctions: ReadonlyMap<string, Fragment> = new Map<string, Fragment>([
  ['current_user', session({ kind: 'user' })],
  ['localtime', ["datetime('now')"]],
  ['localtimestamp', ["datetime('now')"]],
  ['utc_timestamp', ["datetime('now')"]],
  ['utc_date', ["date('now')"]],
  ['utc_time', ["time('now')"]],
]);

const castTypes: Readonly<Record<string, (value: Fragment) => Fragment>> = {
  signed: value => sql`CAST(${value} AS INTEGER)`,
  unsigned: value => sql`CAST(${value} AS INTEGER)`,
  integer: value => sql`CAST(${value} AS INTEGER)`,
  int: value => sql`CAST(${value} AS INTEGER)`,
  bigint: value => sql`CAST(${value} AS INTEGER)`,
  char: value => sql`CAST(${value} AS TEXT)`,
  nchar: value => sql`CAST(${value} AS TEXT)`,
  varchar: value => sql`CAST(${value} AS TEXT)`,
  text: value => sql`CAST(${value} AS TEXT)`,
  binary: value => sql`CAST(${value} AS BLOB)`,
  varbinary: value => sql`CAST(${value} AS BLOB)`,
  // as SHOW CREATE writes it
  blob: value => sql`CAST(${value} AS BLOB)`,
  decimal: value => sql`CAST(${value} AS NUMERIC)`,
  numeric: value => sql`CAST(${value} AS NUMERIC)`,
  double: value => sql`CAST(${value} AS REAL)`,
  float: value => sql`CAST(${value} AS REAL)`,
  real: value => sql`CAST(${value} AS REAL)`,
  date: value => sql`date(${value})`,
  datetime: value => sql`datetime(${value})`,
  timestamp: value => sql`datetime(${value})`,
  time: value => sql`time(${value})`,
  year: value => sql`CAST(${value} AS INTEGER)`,
  json: value => sql`json(${value})`,
};

export function castTo(value: Fragment, type: string, length: Fragment | null): Fragment {
  const build = castTypes[type];
  if (build === undefined)
    throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: `CAST AS ${type.toUpperCase()}` });
  if (length !== null && /char|text/.test(type)) return sql`substr(${build(value)}, 1, ${length})`;
  return build(value);
}

export function groupConcat(options: {
  readonly distinct: boolean;
  readonly values: readonly Fragment[];
  readonly order: Fragment | null;
  readonly separator: string | null;
}): Fragment {
  const { distinct, values, order, separator } = options;
  const value = values.length === 1 ? (values[0] ?? []) : sql`(${joined(values, ' || ')})`;
  const sorted: Fragment = order === null ? [] : sql` ORDER BY ${order}`;
  if (!distinct) return sql`group_concat(${value}, ${quoteText(separator ?? ',')}${sorted})`;
  if (separator === null || separator === ',') return sql`group_concat(DISTINCT ${value}${sorted})`;
  // With DISTINCT, SQLite's separator is a comma. A Unicode noncharacter after each value distinguishes it from commas
  // inside values.
  const end = 'char(64976)';
  return sql`replace(replace(group_concat(DISTINCT ${value} || ${end}${sorted}), ${end} || ',', ${quoteText(separator)}), ${end}, '')`;
}
