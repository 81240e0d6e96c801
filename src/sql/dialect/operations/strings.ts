/** String functions. The length of a result is the most characters that MySQL reckons with. */
import { constantOf, isPlaceholder, type Value, wordOf } from '../bind/typed-tree.ts';
import {
  bigint,
  binary,
  boolean,
  commonCollation,
  ignoresCase,
  integer,
  isNumeric,
  orNull,
  type SqlType,
  stringOf,
  text,
  unknown,
} from '../bind/types.ts';
import { chosenCollation, collating, collationOf, nameOfCollation, weightsIn } from '../print/collations.ts';
import { asInteger, asText } from '../print/conversions.ts';
import { called, type Fragment, infix, joined, quoteText, rank, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import {
  type Arguments,
  custom,
  define,
  filled,
  type Form,
  maybe,
  named,
  onServer,
  type Operations,
  server,
  strictly,
  type TypeRule,
  typesOf,
} from './operation.ts';
import { describeCollation } from '../../../base/collations.ts';
import { remedies } from '../differences/refusal.ts';
import { notSupported } from '../lex/statement-text.ts';
import { functionPrefix } from '../../../builtins/functions/definition.ts';

/** What MySQL assumes where a length depends on a value. */
const longest = 2 ** 24;

/** A string built from the arguments at `positions`, or from all. MySQL's strict mode marks it nullable. */
const madeOf = (length: (args: Arguments<Value>) => number, ...positions: readonly number[]): TypeRule =>
  maybe(args =>
    stringOf(
      typesOf(positions.length === 0 ? args : positions.flatMap(at => args.slice(at, at + 1))),
      length(args),
    ),
  );

const lengthOf = ({ type }: Value): number => type.length;
const total = (args: readonly Value[]): number => args.reduce((sum, arg) => sum + lengthOf(arg), 0);
const countOf = (value: Value, otherwise: number): number => Math.max(0, constantOf(value) ?? otherwise);

const sameLength = madeOf(([value]) => lengthOf(value), 0);
const shortened = madeOf(([value, count]) => Math.min(lengthOf(value), countOf(count, longest * 256)), 0);
const ascii = (length: number): SqlType => orNull(text(length));
const byteLength = ({ type }: Value): number => type.length * (type.kind === 'binary' ? 1 : 4);

const substringType = madeOf(args => {
  const [length, start, count] = [
    lengthOf(args[0]),
    constantOf(args[1]),
    args.length < 3 ? undefined : constantOf(args[2]),
  ];
  const rest =
    start === undefined
      ? length
      : start < 0
        ? -start > length
          ? 0
          : -start
        : length - Math.min(start === 0 ? length : start - 1, length);
  return Math.min(rest, Math.max(0, count ?? rest));
}, 0);

const padded =
  (isLeft: boolean): Form =>
  args => {
    const padding = `substr(replace(hex(zeroblob({1})), '00', ${args.length < 3 ? "' '" : '{2}'}), 1, {1} - length({0}))`;
    return filled(
      `CASE WHEN length({0}) >= {1} THEN substr({0}, 1, {1}) ELSE ${isLeft ? `${padding} || {0}` : `{0} || ${padding}`} END`,
      args,
    );
  };

function repeated(value: Fragment, count: Fragment, given: Value): Fragment {
  const all = filled("replace(hex(zeroblob({1})), '00', {0})", [value, count]);
  return given.kind === 'number' ? all : sql`iif(${count} IS NULL, NULL, ${all})`;
}

/** For a number, MySQL returns its hex digits and SQLite the bytes of its text. */
function hex(value: Value, printer: Printer): Fragment {
  if (isNumeric(value.type) && !printer.isPortable)
    return server('conv', asInteger(printer, value), '10', '16');
  return filled(
    "CASE typeof({0}) WHEN 'integer' THEN printf('%X', {0}) WHEN 'real' THEN printf('%X', round({0})) WHEN 'null' THEN NULL ELSE hex(CAST({0} AS BLOB)) END",
    [isNumeric(value.type) ? printer.value(value) : asText(printer, value)],
  );
}

/** Returns the SQL for the position of `wanted` in `whole`. */
type Position = (whole: string, wanted: string) => string;

/** A search of the first two arguments, which ignores case if their collation does. */
const searching =
  (form: (position: Position, count: number, isPortable: boolean) => string): Exclude<Form, string> =>
  (args, call, printer) => {
    const collation = commonCollation(typesOf(call.args.slice(0, 2)));
    const isCaseless = ignoresCase(collation) && !call.args.some(({ type }) => type.kind === 'binary');
    const weights = isCaseless && !printer.isPortable ? weightsIn(printer, collation) : undefined;
    if (weights !== undefined && weights !== 'uca900as') {
      const position: Position = (whole, wanted) =>
        `${functionPrefix}instr_collated(${whole}, ${wanted}, '${weights}')`;
      return filled(form(position, args.length, false), args);
    }
    const lowered = (arg: Fragment): Fragment =>
      (printer.isPortable || collation?.name === 'nocase' ? called : server)('lower', arg);
    return filled(
      form((whole, wanted) => `instr(${whole}, ${wanted})`, args.length, printer.isPortable),
      args.map((arg, at) => (isCaseless && at < 2 ? lowered(arg) : arg)),
    );
  };

/** SQLite's own function ends at a zero byte, but is much faster than the server's. */
function ofWholeText(value: Value, given: Fragment, own: Fragment, exact: Fragment): Fragment {
  if (value.type.kind !== 'text' && value.type.holds !== 'text') return own;
  if (value.kind === 'string') return value.text.includes('\0') ? exact : own;
  return value.kind === 'column' ? sql`iif(instr(${given}, char(0)), ${exact}, ${own})` : exact;
}

const locate = searching((position, count, isPortable) => {
  const [rest, length] = isPortable
    ? ['substr', 'length']
    : [`${functionPrefix}substring`, `${functionPrefix}character_count`];
  const found = position(`${rest}({1}, {2})`, '{0}');
  if (count === 2) return position('{1}', '{0}');
  return `CASE WHEN ${found} IS NULL THEN NULL WHEN {2} < 1 OR {2} > ${length}({1}) + 1 OR ${found} = 0 THEN 0 ELSE ${found} + {2} - 1 END`;
});

const findInList = searching(() => {
  const position = "instr(',' || {1} || ',', ',' || {0} || ',')";
  const before = `substr(',' || {1}, 1, ${position} - 1)`;
  return `CASE WHEN {1} = '' AND {0} IS NOT NULL OR ${position} = 0 THEN 0 ELSE 1 + length(${before}) - length(replace(${before}, ',', '')) END`;
});

const findInSet: Form = (args, call, printer) => {
  const [wanted, { type }] = call.args;
  const weights = printer.isPortable ? undefined : weightsIn(printer, commonCollation(typesOf(call.args)));
  const find = (list: Fragment): Fragment =>
    weights === undefined
      ? findInList(args.with(1, list) as readonly Fragment[] as Arguments<Fragment>, call, printer)
      : server('find_collated', args[0], list, quoteText(weights));
  if (type.kind !== 'set' || (wanted.kind !== 'string' && !isPlaceholder(wanted))) return find(args[1]);
  // MySQL returns the position of a constant among all members of the SET.
  return sql`((${find(args[1])} > 0) * ${find([quoteText(type.members?.join() ?? '')])})`;
};

/**
 * SQLite trims any of the characters, while MySQL trims the whole string. A stored definition keeps SQLite's
 * function unless that is known to be wrong.
 */
const trimFrom: Form = ([value, removed, side], { args }, printer) => {
  const mayBeLonger =
    args[1].kind === 'string' ? args[1].text.length > 1 : printer.binder.options.shapeOf !== undefined;
  if (mayBeLonger) return server('trim', value, removed, side);
  return called({ leading: 'ltrim', trailing: 'rtrim' }[wordOf(args[2])] ?? 'trim', value, removed);
};

const uuid =
  "lower(hex(randomblob(4)) || '-' || hex(randomblob(2)) || '-4' || substr(hex(randomblob(2)), 2) || '-' || " +
  "substr('89ab', 1 + (abs(random()) & 3), 1) || substr(hex(randomblob(2)), 2) || '-' || hex(randomblob(6)))";

export const strings: Operations = {
  concat: define(
    'text...',
    madeOf(total),
    args => sql`(${joined(args.length === 1 ? [...args, ["''"]] : args, ' || ')})`,
  ),
  'sqlite ||': define('any any', unknown, ([a, b]) => infix(a, '||', b, rank.concatenation)),
  concat_ws: define(
    'text text...',
    madeOf(([separator, ...rest]) => total(rest) + (rest.length - 1) * lengthOf(separator)),
    'concat_ws({*})',
  ),
  ...named(
    'upper ucase',
    define('text', sameLength, 'upper({0})', ([value]) => server('upper', value)),
  ),
  ...named(
    'lower lcase',
    define('text', sameLength, 'lower({0})', ([value]) => server('lower', value)),
  ),
  left: define('text integer', shortened, 'substr({0}, 1, {1})', ([value, count], { args }) =>
    ofWholeText(args[0], value, called('substr', value, '1', count), server('substring', value, '1', count)),
  ),
  // SQLite reads a position or a length below 1 from the other end.
  right: define('text integer', shortened, 'substr({0}, -{1}, {1})', (args, call) =>
    ofWholeText(
      call.args[0],
      args[0],
      filled(
        countOf(call.args[1], 0) > 0 ? 'substr({0}, -{1}, {1})' : 'substr({0}, -{1}, max({1}, 0))',
        args,
      ),
      server('last_characters', ...args),
    ),
  ),
  substr: define('text integer integer?', substringType, 'substr({*})', (args, call) =>
    call.args.slice(1).every(arg => countOf(arg, 0) > 0)
      ? ofWholeText(call.args[0], args[0], called('substr', ...args), server('substring', ...args))
      : server('substring', ...args),
  ),
  substring_index: define('text text integer', sameLength),
  trim: define('text', sameLength, 'trim({0})'),
  ltrim: define('text', sameLength, 'ltrim({0})'),
  rtrim: define('text', sameLength, 'rtrim({0})'),
  'trim from': define('text text word', sameLength, trimFrom),
  replace: define(
    'text text text',
    madeOf(([value, , added]) => lengthOf(value) * Math.max(1, lengthOf(added))),
    'replace({*})',
    '(replace({*}) || substr({2}, 1, 0))',
  ),
  insert: define(
    'text integer integer text',
    madeOf(([value, , , added]) => lengthOf(value) + lengthOf(added), 0, 3),
  ),
  reverse: define('text', sameLength),
  lpad: define(
    'text integer text?',
    madeOf(([, width]) => countOf(width, longest), 0, 2),
    padded(true),
    args => server('pad', '1', ...args),
  ),
  rpad: define(
    'text integer text?',
    madeOf(([, width]) => countOf(width, longest), 0, 2),
    padded(false),
    args => server('pad', '0', ...args),
  ),
  repeat: define(
    'text integer',
    madeOf(
      ([value, count]) => (constantOf(count) === undefined ? longest : lengthOf(value) * countOf(count, 0)),
      0,
    ),
    ([value, count], { args }) => repeated(value, count, args[1]),
  ),
  space: define(
    'integer',
    ([count]) => ascii(countOf(count, longest)),
    ([count], { args }) => repeated(["' '"], count, args[0]),
  ),
  elt: define(
    'integer text...',
    maybe(([, ...choices]) => stringOf(typesOf(choices), Math.max(...choices.map(lengthOf)))),
    ([number, ...choices]) =>
      sql`CASE ${number}${choices.map((choice, at) => sql` WHEN ${at + 1} THEN ${choice}`)} END`,
  ),
  quote: define(
    'text',
    madeOf(([value]) => Math.max(4, 2 * lengthOf(value) + 2)),
    'quote({0})',
    onServer,
  ),
  format: define('exact integer', ([{ type }]) => ascii(type.length + Math.floor(type.length / 3) + 32)),

  ...named('length octet_length', define('text', integer(10), 'octet_length({0})')),
  ...named(
    'char_length character_length',
    define('text', integer(10), 'length({0})', ([value], { args }) =>
      ofWholeText(args[0], value, called('length', value), server('character_count', value)),
    ),
  ),
  bit_length: define('text', integer(10)),
  locate: define('text text integer?', integer(11), locate),
  instr: define(
    'text text',
    integer(11),
    searching(position => position('{0}', '{1}')),
  ),
  find_in_set: define('text text', integer(3), findInSet),
  ascii: define('text', integer(3), 'unicode({0})', onServer),
  ord: define('text', bigint, 'unicode({0})', onServer),
  // The server's function gives text where the bytes are UTF-8.
  char: { ...define('integer...', unknown, 'char({*})', onServer), type: () => unknown },

  hex: custom(
    1,
    1,
    ([value]) => ascii(isNumeric(value.type) ? 16 : 2 * byteLength(value)),
    ({ args: [value] }, printer) => hex(value, printer),
  ),
  unhex: define(
    'text',
    ([value]) => orNull(binary(Math.ceil(byteLength(value) / 2))),
    'unhex({0})',
    ([digits], _, printer) =>
      sql`unhex(iif(length(${digits}) % 2, '0', '') || ${printer.isStoring ? server('hexadecimal', digits) : digits})`,
  ),
  conv: define('text integer integer', ascii(65)),
  ...named('bin oct', define('number', ascii(65))),
  md5: define('text', ascii(32)),
  ...named('sha sha1', define('text', ascii(40))),
  sha2: define('text integer', ([, bits]) => ascii((constantOf(bits) ?? 512) / 4 || 64)),
  crc32: define('text', integer(10, true)),
  to_base64: define('text', ascii(Number.NaN)),
  from_base64: define('text', orNull(binary(Number.NaN))),
  inet_aton: define('text', orNull(integer(21, true))),
  inet_ntoa: define('integer', ascii(31)),
  uuid: define('', ascii(36), uuid),
  is_uuid: define('any', orNull(boolean)),
  uuid_to_bin: define('any truth?', orNull(binary(16))),
  bin_to_uuid: define('any truth?', ascii(36)),

  collate: custom(
    2,
    2,
    strictly(([{ type }, name]) => ({
      ...(type.kind === 'unknown' ? type : text(type.length)),
      collation: chosenCollation(wordOf(name)),
    })),
    ({ args: [value, name] }, printer) => {
      const { isInView, options } = printer.binder;
      const isStored = printer.isPortable || isInView || options.triggerTable !== undefined;
      // Programs name `tolower_ci` in queries of information_schema.
      const { weights, isApproximate } = describeCollation(wordOf(name));
      if (!isStored && weights !== undefined && isApproximate && !wordOf(name).includes('_tolower_'))
        throw notSupported(`the collation ${wordOf(name)}; ${remedies.collation}`);
      return collating(asText(printer, value), collationOf(wordOf(name)));
    },
  ),
  // The value stays text, which SQLite compares by its bytes in this collation.
  binary: custom(
    1,
    1,
    maybe(([{ type }]) =>
      type.kind === 'binary'
        ? type
        : { ...(type.kind === 'unknown' ? type : text(type.length)), collation: chosenCollation('binary') },
    ),
    ({ args: [value] }, printer) =>
      collating(
        isNumeric(value.type) ? sql`CAST(${asText(printer, value)} AS TEXT)` : asText(printer, value),
        'BINARY',
      ),
  ),
  ...named('charset collation', {
    ...define('any', text(64), (_, { args: [{ type }], syntax }) => {
      const name = type.collation?.declared ?? nameOfCollation(type);
      return [quoteText(syntax.name === 'charset' ? describeCollation(name).characterSet : name)];
    }),
    type: () => ascii(64),
  }),
};
