/** LIKE, regular expressions and full-text search. */
import { ObError } from '../../../base/errors.ts';
import { type Call, type Value, wordOf } from '../bind/typed-tree.ts';
import { boolean, commonCollation, ignoresCase, double, orNull, text, unknown } from '../bind/types.ts';
import { chosenCollation, weighed, weightsIn } from '../print/collations.ts';
import { asText } from '../print/conversions.ts';
import {
  bare,
  called,
  type Fragment,
  grouped,
  infix,
  quoteName,
  quoteText,
  rank,
  sql,
} from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import { withLikeShortcut } from '../print/shortcuts.ts';
import { matchSql } from '../schema/full-text-keys.ts';
import {
  custom,
  define,
  type Form,
  many,
  maybe,
  type Operations,
  server,
  strictly,
  typesOf,
} from './operation.ts';
import { notSupported } from '../lex/statement-text.ts';

/** A match is case-sensitive only for a binary string, BINARY, or a binary collation. */
function heedsCase(values: readonly Value[]): boolean {
  const collation = commonCollation(typesOf(values));
  const isSensitive = collation !== undefined && collation.name !== 'default' && !ignoresCase(collation);
  return isSensitive || values.some(({ type }) => type.kind === 'binary');
}

/** SQLite's LIKE ignores case, and its GLOB has other wildcards. */
function globOf(pattern: string, escape: string): string {
  let [glob, isEscaped] = ['', false];
  for (const [at, character] of Array.from(pattern).entries()) {
    const isWild = !isEscaped && (character === '%' || character === '_');
    isEscaped = !isEscaped && character === escape && at < pattern.length - 1;
    if (isEscaped) continue;
    glob += isWild ? (character === '%' ? '*' : '?') : /[*?[]/.test(character) ? `[${character}]` : character;
  }
  return glob;
}

/** The same for a pattern that SQLite computes. Private-use characters temporarily replace escaped ones. */
function globOfValue(pattern: Fragment, escape: string): Fragment {
  const escaped =
    escape === ''
      ? []
      : [escape, '%', '_'].map((character, at) => [character, String.fromCodePoint(0x10_fff0 + at)] as const);
  const steps = [
    ...escaped.map(([character, mark]) => [escape + character, mark]),
    ...(escape === '' ? [] : [[escape, '']]),
    ['[', '[[]'],
    ['*', '[*]'],
    ['?', '[?]'],
    ['%', '*'],
    ['_', '?'],
    ...escaped.map(([character, mark]) => [mark, globOf(escape + character, escape)]),
  ];
  return steps.reduce(
    (text, [from = '', to = '']) => called('replace', text, quoteText(from), quoteText(to)),
    pattern,
  );
}

/** SQLite's patterns match no blob. */
const matched = (printer: Printer, value: Value): Fragment =>
  value.type.kind === 'binary' ? sql`CAST(${printer.value(value)} AS TEXT)` : asText(printer, value);

/** SQLite's patterns end at a zero byte. `given` is the text of `value`. */
function withoutZeros(value: Value, given: Fragment): Fragment {
  const mayHaveZero =
    value.kind === 'string'
      ? value.text.includes('\0')
      : /^(text|binary|bytes)$/.test(value.type.holds ?? value.type.kind);
  if (!mayHaveZero) return given;
  const replaced = server('without_zeros', given);
  return value.kind === 'column' ? sql`iif(instr(${given}, char(0)), ${replaced}, ${given})` : replaced;
}

function like({ args: [value, pattern, escape], isCondition }: Call, printer: Printer): Fragment {
  const [subject, given, mark] = [matched(printer, value), matched(printer, pattern), printer.value(escape)];
  // SQLite uses the index of an undeclared or NOCASE column only if the pattern is applied to it directly.
  const isDirect =
    printer.isPortable ||
    (value.kind === 'column' && (value.type.kind === 'unknown' || value.type.collation?.name === 'nocase'));
  const [whole, wholePattern] = isDirect
    ? [subject, given]
    : [withoutZeros(value, subject), withoutZeros(pattern, given)];
  if (heedsCase([value, pattern])) {
    if (escape.kind !== 'string') throw notSupported('a case-sensitive LIKE whose ESCAPE is not a literal');
    const glob =
      pattern.kind === 'string' && wholePattern === given
        ? [quoteText(globOf(pattern.text, escape.text))]
        : globOfValue(wholePattern, escape.text);
    const match = infix(whole, 'GLOB', glob, rank.equality);
    const [prefix = ''] = globOf(wordOf(pattern), escape.text).split(/[*?[\0]/);
    if (whole === subject || prefix === '' || pattern.kind !== 'string' || value.kind !== 'column')
      return match;
    // The prefix keeps the column's index in use. GLOB uses only one that heeds trailing spaces.
    const narrowed =
      value.type.collation?.pads === true
        ? sql`${subject} BETWEEN ${quoteText(prefix)} AND ${quoteText(prefix + '\u{10ffff}'.repeat(2))}`
        : infix(subject, 'GLOB', [quoteText(`${prefix}*`)], rank.equality);
    return infix(narrowed, 'AND', match, rank.and);
  }
  const weights = weightsIn(printer, commonCollation([value.type, pattern.type]));
  if (weights !== undefined) {
    const exact = weighed('like', weights, given, subject, mark);
    const match = withLikeShortcut(printer, exact, value, pattern, escape);
    const hasPrefix =
      pattern.kind === 'parameter' || (pattern.kind === 'string' && /^[^%_]/.test(pattern.text));
    if (isCondition !== true || !hasPrefix || value.kind !== 'column' || printer.isPortable) return match;
    // The range of the pattern's prefix lets SQLite use the index of the column's keys.
    const [key, bound] = [
      weighed('key', weights, subject),
      (side: 'from' | 'below') => weighed(side, weights, given, mark),
    ];
    return grouped(rank.and, sql`${match} AND ${key} >= ${bound('from')} AND ${key} < ${bound('below')}`);
  }
  // In SQLite no character escapes unless the statement names it.
  const needsEscape =
    escape.kind !== 'string' ||
    (escape.text !== '' && (pattern.kind !== 'string' || pattern.text.includes(escape.text)));
  return grouped(rank.equality, [
    bare(infix(whole, 'LIKE', wholePattern, rank.equality)),
    needsEscape ? sql` ESCAPE ${mark}` : '',
  ]);
}

/** A write must not choose a row that the collation which its table is shown with would keep. */
function checkedLike(call: Call, printer: Printer): Fragment {
  const [value, pattern, escape] = call.args;
  const match = like(call, printer);
  const { statement, options } = printer.binder;
  const isWrite = options.isWrite === true && /^(update|delete|with)$/.test(statement.word(0));
  const collation = commonCollation([value.type, pattern.type]);
  if (!isWrite || collation?.name !== 'default' || escape.kind !== 'string') return match;
  const binary: Value = { ...value, type: { ...value.type, collation: chosenCollation('binary') } };
  const exact = like({ ...call, args: [binary, pattern, escape, escape] }, printer);
  return called('iif', match, server('matched_case', exact, printer.acceptance), match);
}

/** A leading `c` or `i` of the match type gives the default, which a later one overrides. */
const regexpLike = define('text text text?', orNull(boolean), ([value, pattern, ...type], { args }) => {
  const usual = [heedsCase(args.slice(0, 2)) ? "'c'" : "'i'"];
  return server(
    'regexp_like',
    value,
    pattern,
    type.reduce((first, second) => infix(first, '||', second, rank.concatenation), usual),
  );
});

const withCase: Form = (texts, { args, syntax }) =>
  server(syntax.name, ...texts, heedsCase(args.slice(0, 2)) ? "'c'" : "'i'");

function search({ args: [query, mode, ...columns], isCondition }: Call, printer: Printer): Fragment {
  if (wordOf(mode) === 'expansion') throw notSupported('WITH QUERY EXPANSION');
  const fields = columns.flatMap(column => (column.kind === 'column' ? (column.field ?? []) : []));
  const source = fields[0]?.source;
  const isOfOneTable = fields.length === columns.length && fields.every(field => field.source === source);
  if (!isOfOneTable || !source?.shape || source.name === null) throw new ObError('OBS_SQL_NO_FULL_TEXT_KEY');
  if (columns.some(({ type }) => type.collation?.name === 'binary' || type.collation?.name === 'uca900as'))
    printer.binder.statement.differs(
      'a full-text search ignores case and accents in every collation',
      'give the column the collation utf8mb4_0900_ai_ci',
    );
  if (printer.binder.options.isWrite === true)
    printer.binder.statement.differs(
      "MATCH has another relevance than MySQL's, and finds uncommitted rows",
      'search in a query, and write the rows by their keys',
    );
  const names = fields.map(({ output }) => output.name);
  return matchSql(
    source.shape,
    quoteName(source.name.text),
    names,
    asText(printer, query),
    wordOf(mode) === 'boolean',
    isCondition === true,
    printer.isPortable,
  );
}

export const patterns: Operations = {
  like: custom(3, 3, strictly(boolean), checkedLike),
  regexp: regexpLike,
  regexp_like: regexpLike,
  regexp_substr: define(
    'text text',
    maybe(([{ type }]) => text(type.length, type.collation)),
    withCase,
  ),
  regexp_replace: define(
    'text text text',
    maybe(([{ type }]) => text(2 ** 24, type.collation)),
    withCase,
  ),
  'match against': custom(3, many, () => ({ ...double, isRelevance: true }), search),
  'sqlite glob': define('any any', boolean, ([value, pattern]) =>
    infix(value, 'GLOB', pattern, rank.equality),
  ),
  'sqlite match': define('any any', unknown, ([table, query]) => infix(table, 'MATCH', query, rank.equality)),
};
