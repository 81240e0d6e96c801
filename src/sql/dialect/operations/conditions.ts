/** Logical operators, comparisons, and the functions that choose one of their arguments. */
import { hasNumericOffset } from '../../../builtins/values/temporal.ts';
import { toleranceOf } from '../bind/scaled-floats.ts';
import {
  type Call,
  childrenOf,
  isPlaceholder,
  isUntyped,
  printed as printedValue,
  type Query,
  type Value,
  wordOf,
} from '../bind/typed-tree.ts';
import {
  bigint,
  boolean,
  commonType,
  hasDate,
  integer,
  isNumeric,
  isTemporal,
  isTextual,
  orNull,
  someNumber,
  type SqlType,
  text as textType,
  unknown,
} from '../bind/types.ts';
import { extremeText, withPaddedRanges } from '../print/collations.ts';
import {
  asIndexed,
  comparable,
  comparisonClass,
  mayBeNumber,
  type Operands,
  withNumeralRanges,
  withTimeRange,
} from '../print/comparisons.ts';
import { asNumber, asText, asTruth, asType } from '../print/conversions.ts';
import {
  bare,
  called,
  type Fragment,
  grouped,
  infix,
  joined,
  listed,
  quoteText,
  rank,
  sql,
} from '../print/fragment.ts';
import { spellingsOf } from '../print/lenient-columns.ts';
import type { Printer } from '../print/printer.ts';
import { columnsOf, converted, printQuery, reading } from '../print/queries.ts';
import { withEqualityShortcut, withFieldShortcut } from '../print/shortcuts.ts';
import { sqliteField } from './json.ts';
import {
  custom,
  define,
  many,
  named,
  type Operation,
  type Operations,
  server,
  strictly,
  typesOf,
} from './operation.ts';

const condition = strictly(boolean);
const certain = (): SqlType => boolean;

const negated = (value: Fragment): Fragment => grouped(rank.not, sql`NOT ${bare(value, rank.not - 1)}`);
const within = (left: Fragment, values: Fragment, operator = 'IN'): Fragment =>
  grouped(rank.equality, sql`${bare(left, rank.equality)} ${operator} (${values})`);

/** The operator that means the same with its sides swapped. */
const swapped = (operator: string): string =>
  operator.replace(/^<(=?)$|^>(=?)$/, (_, less?: string, more?: string) =>
    less === undefined ? `<${more}` : `>${less}`,
  );

/**
 * A lenient column may hold one datetime in several formats, so a literal becomes the first, the last or all
 * of them.
 */
function compareSpellings(
  printer: Printer,
  column: Value,
  operator: string,
  literal: Value,
): Fragment | null {
  const spellings = spellingsOf(column, literal)?.map(quoteText);
  if (spellings === undefined || operator === '<=>') return null;
  if (operator === '=' || operator === '<>')
    return within(printer.value(column), [spellings.join(', ')], operator === '=' ? 'IN' : 'NOT IN');
  return infix(
    printer.value(column),
    operator,
    [spellings.at(operator === '>=' || operator === '<' ? 0 : -1) ?? ''],
    rank.order,
  );
}

/** Compares two numbers that are equal if they differ by less than `tolerance`. */
function compareWithin(tolerance: string, a: Fragment, operator: string, b: Fragment): Fragment {
  const difference = operator.startsWith('<') ? sql`(${b}) - (${a})` : sql`(${a}) - (${b})`;
  if (operator === '=' || operator === '<>')
    return infix(called('abs', difference), operator === '=' ? '<' : '>=', [tolerance], rank.order);
  return grouped(rank.order, sql`${difference} ${operator.endsWith('=') ? '> -' : '>= '}${tolerance}`);
}

function compare(printer: Printer, first: Value, operator: string, second: Value): Fragment {
  const spelled =
    compareSpellings(printer, first, operator, second) ??
    compareSpellings(printer, second, swapped(operator), first);
  if (spelled !== null) return spelled;
  const [left, right = second] = asIndexed(printer, [first, second]);
  if (operator === '=' && isUntyped(left) && mayBeNumber(right)) {
    // Both forms of the value are looked up, which an index of the expression can do.
    const given = printer.value(right);
    const number = sql`CAST(${given} AS NUMERIC)`;
    return within(
      printer.value(left),
      sql`${given}, CASE WHEN ${number} = ${given} THEN ${number} ELSE ${given} END`,
    );
  }
  const isEquality = swapped(operator) === operator;
  const [a = [], b = []] =
    left.kind === 'row' && right.kind === 'query'
      ? comparableRows(printer, left, right.query, isEquality).map((side, at) =>
          at === 0 ? side : sql`(${side})`,
        )
      : comparable(printer, [left, right], isEquality);
  const tolerance = operator === '<=>' ? undefined : toleranceOf([first, second]);
  if (tolerance !== undefined) return compareWithin(tolerance, a, operator, b);
  // IS TRUE would hold for any number but 0.
  if (operator === '<=>' && (right.kind === 'true' || right.kind === 'false'))
    return infix(a, 'IS', sql`+${b}`, rank.equality);
  const exact = infix(a, operator === '<=>' ? 'IS' : operator, b, isEquality ? rank.equality : rank.order);
  if (operator !== '=' && operator !== '<>') return exact;
  const [column, other] = left.kind === 'column' ? [left, right] : [right, left];
  return withEqualityShortcut(printer, exact, column, [other], operator === '<>');
}

/** Keeps the column's index in use for an equality that SQLite could not look up. */
const withRanges = (printer: Printer, exact: Fragment, column: Value, others: readonly Value[]): Fragment =>
  withPaddedRanges(printer, withNumeralRanges(printer, exact, column, others), column, others);

const comparison = custom(
  2,
  2,
  condition,
  ({ args: [left, right], syntax: { name }, isCondition }, printer) => {
    const bounded = (condition: Fragment, value: Value, operator: string, other: Value): Fragment =>
      operator === '<>' || operator === '<=>'
        ? condition
        : printer.indexes.withUnquotedRanges(condition, value, [
            [operator.startsWith('<') ? null : other, operator.startsWith('>') ? null : other],
          ]);
    const exact = bounded(
      bounded(compare(printer, left, name, right), left, name, right),
      right,
      swapped(name),
      left,
    );
    if (isCondition === true && name === '=') {
      const narrowed = (condition: Fragment, value: Value, other: Value): Fragment =>
        withFieldShortcut(
          printer,
          printer.indexes.withCaseRange(withRanges(printer, condition, value, [other]), value, other),
          value,
          sqliteField(printer, value),
          other,
        );
      return narrowed(narrowed(exact, left, right), right, left);
    }
    if (isCondition !== true || swapped(name) === name) return exact;
    const [low, high] = name.startsWith('<') ? [left, right] : [right, left];
    return withTimeRange(printer, withTimeRange(printer, exact, low, null, high), high, low, null);
  },
);

/**
 * BETWEEN, CASE and FIELD compare a document as a number among numbers, and otherwise as its text. They
 * compare all digits of a FLOAT(M,D).
 */
function asPlainValues(printer: Printer, operands: Operands): Operands {
  if (printer.binder.options.shapeOf === undefined) return operands;
  const areNumbers = operands.some(({ type }) => isNumeric(type) || type.holds === 'decimal');
  if (operands.some(({ type }) => type.name === 'scaled float')) printer.approximates();
  if (areNumbers && printer.isPortable) return operands;
  const convert = (value: Value): Value =>
    areNumbers
      ? printedValue(asNumber(printer, value), someNumber(0))
      : printedValue(asText(printer, value), textType(Number.NaN, { name: 'binary', origin: 'column' }));
  return operands.map(value =>
    value.type.kind === 'json' || value.type.name === 'scaled float' ? convert(value) : value,
  ) as readonly Value[] as Operands;
}

function between({ args: [value, low, high], isCondition }: Call, printer: Printer): Fragment {
  if (spellingsOf(value, low) ?? spellingsOf(value, high))
    return infix(compare(printer, value, '>=', low), 'AND', compare(printer, value, '<=', high), rank.and);
  const [tested, ...bounds] = comparable(
    printer,
    asPlainValues(printer, asIndexed(printer, [value, low, high])),
    false,
  ).map(each => bare(each, rank.order));
  const exact = printer.indexes.withUnquotedRanges(
    grouped(rank.equality, sql`${tested ?? []} BETWEEN ${joined(bounds, ' AND ')}`),
    value,
    [[low, high]],
  );
  return isCondition === true ? withTimeRange(printer, exact, value, low, high) : exact;
}

const oneType = 'CAST both sides to one type';

/** MySQL compares the rows of a longer list in the types of the row on the left. */
function checkRowList(printer: Printer, left: Value, list: readonly Value[]): void {
  if (left.kind !== 'row' || list.length < 2) return;
  const isNumberAt = (row: Value, at: number): boolean => isNumeric(childrenOf(row)[at]?.type ?? unknown);
  if (left.values.some(({ type }, at) => type.kind === 'text' && list.some(row => isNumberAt(row, at))))
    printer.binder.statement.differs('IN compares a text with a number in a row as a number', oneType);
}

/**
 * MySQL reads the dates of a longer list only if all are strings or all are numbers, and without an offset.
 */
function checkDateList({ binder }: Printer, left: Value, list: readonly Value[]): void {
  const strings = hasDate(left.type) && list.length > 1 ? list.filter(({ kind }) => kind === 'string') : [];
  const isOdd = (value: Value): boolean => value.kind === 'number' || hasNumericOffset(wordOf(value));
  if (strings.length > 0 && list.some(isOdd))
    binder.statement.differs(
      'IN reads a date with an offset, or a number among strings, as = does',
      'use = with OR',
    );
}

function inList({ args: [value, ...list], isCondition }: Call, printer: Printer): Fragment {
  const [only] = list;
  if (only !== undefined && list.length === 1 && toleranceOf([value, only]) !== undefined)
    return compare(printer, value, '=', only);
  checkRowList(printer, value, list);
  checkDateList(printer, value, list);
  const spelled = list.flatMap(each => spellingsOf(value, each)?.map(text => ({ ...each, text })) ?? each);
  const classes = Map.groupBy(spelled, each => comparisonClass(value, each));
  const tests = (list.length === 0 ? [[]] : [...classes.values()]).map(members => {
    const [left = [], ...values] = comparable(printer, [value, ...members], true);
    const exact = printer.indexes.withUnquotedRanges(
      withEqualityShortcut(printer, within(left, listed(values)), value, members),
      value,
      members.map(member => [member, member]),
    );
    return isCondition === true ? withRanges(printer, exact, value, members) : exact;
  });
  return tests.reduce((all, next) => infix(all, 'OR', next, rank.or));
}

const queryOf = (value: Value): Query | undefined => (value.kind === 'query' ? value.query : undefined);

/** The left operand and the rows of the query, converted for their comparison. */
function comparableRows(
  printer: Printer,
  left: Value,
  query: Query,
  isEquality: boolean,
): readonly [Fragment, Fragment] {
  const { outputs } = query.body;
  const [rows, columns] = [printQuery(printer, query, 'expression'), columnsOf(outputs)];
  const values = left.kind === 'row' ? left.values : [left];
  if (!outputs.isComplete || columns.length !== values.length) return [printer.value(left), rows];
  const pairs = values.map((value, at) => comparable(printer, [value, columns[at] ?? value], isEquality));
  const side = (at: number): Fragment[] => pairs.map(pair => pair[at] ?? []);
  return [
    left.kind === 'row' ? sql`(${listed(side(0))})` : (side(0)[0] ?? []),
    converted(rows, outputs, side(1)),
  ];
}

/** `left operator ANY (query)`, or ALL. */
function quantified(printer: Printer, left: Value, operator: string, isAll: boolean, query: Query): Fragment {
  const isMembership = operator === (isAll ? '<>' : '=');
  const types = [left.type, query.body.outputs.list[0]?.type ?? unknown];
  if (!isMembership && left.kind !== 'string' && types.some(isNumeric) && types.some(isTextual))
    printer.binder.statement.differs('ALL and ANY compare each text with a number as a number', oneType);
  const [value, rows] = comparableRows(printer, left, query, isMembership);
  if (isMembership) return within(value, rows, isAll ? 'NOT IN' : 'IN');
  const over = (aggregate: string): Fragment => sql`(${reading(rows, 1, [aggregate])})`;
  const beyond = (sign: string): Fragment =>
    sql`${value} ${sign} ${over(sign.startsWith('>') === isAll ? 'max(c0)' : 'min(c0)')}`;
  const test =
    operator === '='
      ? sql`${beyond('>=')} AND ${beyond('<=')}`
      : operator === '<>'
        ? sql`${beyond('>')} OR ${beyond('<')}`
        : beyond(operator);
  // An empty result decides alone, and a NULL in it leaves open what the other rows do not decide.
  const [isEmpty, open] = [over('count(*) = 0'), over(`iif(count(c0) < count(*), NULL, ${Number(isAll)})`)];
  return isAll ? sql`(${isEmpty} OR (${test} AND ${open}))` : sql`(NOT ${isEmpty} AND (${test} OR ${open}))`;
}

const rowsComparison = (isAll: boolean): Operation =>
  custom(
    3,
    3,
    () => orNull(boolean),
    ({ args: [left, operator, rows] }, printer) => {
      const query = queryOf(rows);
      return query === undefined ? [] : quantified(printer, left, wordOf(operator), isAll, query);
    },
  );

const test = (signature: string, keywords: string): Operation => ({
  ...define(signature, boolean, ([value]) =>
    grouped(rank.equality, sql`${bare(value, rank.equality)} ${keywords}`),
  ),
  type: certain,
});

/** The results of a CASE: each THEN and the ELSE. `from` is the position of the first WHEN. */
const resultsOf = (args: readonly Value[], from: number): Value[] =>
  args.filter((_, at) => at === args.length - 1 || (at > from && (at - from) % 2 === 1));

/** The operand of a CASE and its WHEN values, or no operand and a whole comparison for each WHEN. */
function caseTests(printer: Printer, operand: Value, whens: readonly Value[]): readonly (Fragment | null)[] {
  // Unlike a comparison, CASE converts a string for a computed TIME too.
  const isTime = operand.kind === 'call' && operand.type.kind === 'time';
  const tested = isTime ? printedValue(printer.value(operand), operand.type) : operand;
  const compared = (values: readonly Value[]): readonly Fragment[] =>
    comparable(printer, asPlainValues(printer, [tested, ...values]), true);
  if (new Set(whens.map(when => comparisonClass(operand, when))).size === 1) return compared(whens);
  return [null, ...whens.map(when => joined(compared([when]), ' = '))];
}

const caseOf = (from: number): Operation =>
  custom(
    3,
    many,
    args => commonType(typesOf(resultsOf(args, from))),
    ({ args, type }, printer) => {
      const whens = args.filter((_, at) => at >= from && at < args.length - 1 && (at - from) % 2 === 0);
      const [operand, ...tests] =
        from === 0
          ? [null, ...whens.map(when => asTruth(printer, when))]
          : caseTests(printer, args[0], whens);
      const results = resultsOf(args, from).map(result => bare(asType(printer, result, type)));
      const branches = tests.map((when, at) => sql` WHEN ${bare(when ?? [])} THEN ${results[at] ?? []}`);
      const otherwise = args.at(-1)?.kind === 'null' ? [] : sql` ELSE ${results.at(-1) ?? []}`;
      return sql`CASE${operand ? sql` ${bare(operand)}` : []}${branches}${otherwise} END`;
    },
  );

const firstNotNull = (name: string, least: number, most: number): Operation =>
  custom(
    least,
    most,
    args => ({ ...commonType(typesOf(args)), nullable: args.every(({ type }) => type.nullable) }),
    ({ args, type }, printer) => {
      const values = args.map(arg => asType(printer, arg, type));
      return values.length === 1 ? (values[0] ?? []) : called(name, ...values);
    },
  );

/** A client's value is compared as the number or the date beside it. */
function extremeType(args: readonly Value[]): SqlType {
  const known = typesOf(args.filter(arg => !isPlaceholder(arg) && arg.kind !== 'null'));
  const type = commonType(typesOf(args));
  const isOpen = type.kind === 'unknown' && known.length > 0;
  if (isOpen && known.every(isNumeric)) return someNumber(commonType(known).scale);
  return type.kind === 'json' ? unknown : type;
}

/** SQLite's min or max of values of the type. */
export function extreme(
  printer: Printer,
  values: readonly Value[],
  type: SqlType,
  choose: (values: readonly Fragment[]) => Fragment,
): Fragment {
  if (type.kind === 'time' && !printer.isPortable)
    return server('cast_time', choose(values.map(value => asNumber(printer, value))), String(type.scale));
  if (type.kind === 'json' && !printer.isPortable)
    return server('json_untag', choose(values.map(value => server('json_tag', printer.value(value)))));
  const dates = values.filter(value => hasDate(value.type));
  if (
    type.kind === 'text' &&
    dates.length > 0 &&
    !printer.isPortable &&
    !values.some(value => isNumeric(value.type) || value.type.kind === 'time')
  ) {
    const common = commonType(typesOf(dates));
    return choose(
      values.map(value =>
        isTemporal(value.type)
          ? asType(printer, value, common)
          : common.kind === 'date'
            ? called('date', server('datetime', printer.value(value)))
            : server('cast_datetime', printer.value(value), String(common.scale)),
      ),
    );
  }
  const printed = values.map(value =>
    type.kind === 'number' && value.type.kind === 'unknown'
      ? sql`CAST(${printer.value(value)} AS NUMERIC)`
      : asType(printer, value, type),
  );
  return type.kind === 'text' ? extremeText(printer, printed, type.collation, choose) : choose(printed);
}

const extremeOf = (name: string): Operation =>
  custom(2, many, extremeType, ({ args, type }, printer) =>
    extreme(printer, args, type, values => called(name, ...values)),
  );

function nullIf({ args: [value, other] }: Call, printer: Printer): Fragment {
  const isPlain = printer.isPortable || [value, other].every(({ type }) => isNumeric(type));
  if (isPlain) return called('nullif', printer.value(value), printer.value(other));
  return called('iif', compare(printer, value, '=', other), 'NULL', printer.value(value));
}

function field({ args }: Call, printer: Printer): Fragment {
  const [value, ...choices] = comparable(printer, asPlainValues(printer, args), true);
  return sql`CASE ${value ?? []}${choices.map((choice, at) => sql` WHEN ${choice} THEN ${at + 1}`)} ELSE 0 END`;
}

function compareTexts({ args }: Call, printer: Printer): Fragment {
  const texts = args.map(
    (arg): Value =>
      arg.type.kind === 'text' || printer.isPortable
        ? arg
        : {
            kind: 'printed',
            sql: sql`CAST(${asText(printer, arg)} AS TEXT)`,
            type: { ...unknown, kind: 'text' },
          },
  );
  const [a = [], b = []] = comparable(printer, texts as readonly Value[] as Operands, false);
  return sql`CASE WHEN ${a} = ${b} THEN 0 WHEN ${a} < ${b} THEN -1 WHEN ${a} > ${b} THEN 1 END`;
}

export const conditions: Operations = {
  or: define('truth truth', boolean, ([a, b]) => infix(a, 'OR', b, rank.or)),
  and: define('truth truth', boolean, ([a, b]) => infix(a, 'AND', b, rank.and)),
  xor: define('truth truth', boolean, ([a, b]) => infix(negated(a), '<>', negated(b), rank.equality)),
  not: define('truth', boolean, ([value]) => negated(value)),

  ...named('= <> < <= > >=', comparison),
  '<=>': { ...comparison, type: certain },
  'is null': test('any', 'IS NULL'),
  isnull: test('any', 'IS NULL'),
  'is not null': test('any', 'IS NOT NULL'),
  'is true': test('truth', 'IS TRUE'),
  'is not true': test('truth', 'IS NOT TRUE'),
  'is false': test('truth', 'IS FALSE'),
  'is not false': test('truth', 'IS NOT FALSE'),
  between: custom(3, 3, condition, between),
  in: custom(1, many, condition, inList),
  'any row': rowsComparison(false),
  'all rows': rowsComparison(true),
  // SQLite's `x IN table`
  'in table': define('any any', boolean, ([value, table]) => infix(value, 'IN', table, rank.equality)),
  exists: custom(1, 1, certain, ({ args: [rows] }, printer) => {
    const query = queryOf(rows);
    return query === undefined ? [] : sql`EXISTS (${printQuery(printer, query, 'expression')})`;
  }),

  'case when': caseOf(0),
  'case of': caseOf(1),
  if: custom(
    3,
    3,
    ([, a, b]) => commonType([a.type, b.type]),
    ({ args: [when, a, b], type }, printer) =>
      called('iif', asTruth(printer, when), asType(printer, a, type), asType(printer, b, type)),
  ),
  coalesce: firstNotNull('coalesce', 1, many),
  ...named('ifnull nvl', firstNotNull('ifnull', 2, 2)),
  nullif: custom(2, 2, ([value]) => orNull(commonType([value.type])), nullIf),
  greatest: extremeOf('max'),
  least: extremeOf('min'),
  any_value: define(
    'any',
    ([value]) => commonType([value.type]),
    ([value]) => value,
  ),
  field: custom(2, many, () => integer(3), field),
  strcmp: custom(2, 2, strictly(integer(2)), compareTexts),
  interval: {
    ...define(
      'number number...',
      bigint,
      ([value, ...bounds]) =>
        sql`ifnull(${joined(
          bounds.map(bound => sql`(${value} >= ${bound})`),
          ' + ',
        )}, -1)`,
    ),
    type: () => integer(2),
  },
};
