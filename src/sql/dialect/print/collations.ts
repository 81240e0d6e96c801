/**
 * Applies collations. SQLite knows that of a column, and ignores the case of ASCII letters with NOCASE. A
 * collation with weights is the server's: its texts are compared by their keys, of which the column's keys
 * have indexes.
 */
import {
  describeCollation,
  collated,
  type CollatedOperation,
  isSingleByte,
  type SingleByteWeights,
  tenantCollations,
  type Weights,
} from '../../../base/collations.ts';
import { paddedRangesMax } from '../../limits.ts';
import { keyPositions, type Value } from '../bind/typed-tree.ts';
import {
  type Collation,
  commonCollation,
  holdsText,
  ignoresCase,
  type SqlType,
  unquotedCollation,
} from '../bind/types.ts';
import { bare, called, type Fragment, grouped, infix, joined, quoteText, rank, sql } from './fragment.ts';
import type { Printer } from './printer.ts';
import { remedies } from '../differences/refusal.ts';
import { differenceOf } from '../schema/collation-warnings.ts';
import { isOff } from '../writes/fired-triggers.ts';
import { changesCase } from '../schema/schema-warnings.ts';

type SqliteCollation = 'BINARY' | 'NOCASE' | 'RTRIM';

/** Maps a MySQL collation to SQLite's: `_bin` compares bytes, and `_ci` ignores ASCII case. */
export const collationOf = (name: string): SqliteCollation =>
  name.toLowerCase() === 'nocase' || describeCollation(name).weights !== undefined
    ? 'NOCASE'
    : describeCollation(name).padsBytes
      ? 'RTRIM'
      : 'BINARY';

/** The collation that `COLLATE name` chooses. */
export function chosenCollation(given: string): Collation {
  const [{ weights, padsBytes }, declared] = [describeCollation(given), given.toLowerCase()];
  const name = weights ?? (declared === 'nocase' ? 'nocase' : 'binary');
  return { name, origin: 'clause', declared, pads: padsBytes };
}

/** The collation of literals in a connection that has this one, or in a definition that it has created. */
export const literalCollation = (name: string | undefined): Collation | undefined =>
  name === undefined
    ? undefined
    : { ...(isSingleByte(name) ? { name, declared: name } : chosenCollation(name)), origin: 'connection' };

/** MySQL's name of the collation that compares values of the type, or the nearest that a column can have. */
export function nameOfCollation({ kind, collation }: SqlType): string {
  if (!/^(text|enum|set|json|unknown)$/.test(kind)) return 'binary';
  const name = collation?.name ?? '';
  const weights =
    name === 'nocase' || describeCollation(name).weights !== undefined ? 'general' : collation?.name;
  return tenantCollations.find(each => describeCollation(each).weights === weights) ?? 'utf8mb4_bin';
}

/** Refuses a collation that the server lacks. A column may have one from a dump, which must load. */
export function checkOrder({ binder }: Printer, collation: Collation | undefined): void {
  const what = differenceOf(collation?.declared ?? '');
  if (what === undefined || isSingleByte(collation?.name ?? '')) return;
  if (collation?.origin !== 'column') binder.statement.differs(what, remedies.collation);
  else if (!isOff(binder, 'unique_checks')) binder.statement.differs(what, remedies.convert);
}

/** Undefined where SQLite's own collations apply. A check, a generated column or an index has no others. */
export function weightsIn(
  printer: Printer,
  collation: Collation | undefined,
): Weights | SingleByteWeights | undefined {
  // Bytes are equal where the texts of a `_cs` collation are.
  if (ignoresCase(collation)) checkOrder(printer, collation);
  const name = collation?.name;
  const isSqlites = name === undefined || name === 'binary' || name === 'default' || name === 'nocase';
  return isSqlites || printer.binder.options.shapeOf === undefined ? undefined : name;
}

export const weighed = (
  operation: CollatedOperation,
  weights: Weights | SingleByteWeights,
  ...args: readonly Fragment[]
): Fragment =>
  isSingleByte(weights)
    ? called(collated(operation, 'single_byte'), quoteText(weights), ...args)
    : called(collated(operation, weights), ...args);

export const collating = (value: Fragment, name: SqliteCollation): Fragment =>
  grouped(rank.collation, sql`${bare(value, rank.collation - 1)} COLLATE ${name}`);

/** SQLite knows the collation of a column and of a COLLATE clause, but passes none through a function. */
const carriesCollation = (value: Value): boolean =>
  (value.kind === 'column' && value.type.collation?.isStoredUnpadded !== true) ||
  (value.kind === 'call' && value.syntax.name === 'collate');

/** `sql`, which is the text of `value`, with its collation as far as SQLite has it. */
export function withCollation(sql: Fragment, value: Value): Fragment {
  const { kind, collation } = value.type;
  const isOfLiteral = collation?.origin === 'connection' && collation !== unquotedCollation;
  if (kind !== 'text' || isOfLiteral || carriesCollation(value)) return sql;
  if (collation?.pads === true) return collating(sql, 'RTRIM');
  return ignoresCase(collation) ? collating(sql, 'NOCASE') : sql;
}

/** What the text of `value` is sorted and grouped by. */
export function collationKey(printer: Printer, sql: Fragment, value: Value): Fragment {
  const weights = value.type.kind === 'text' ? weightsIn(printer, value.type.collation) : undefined;
  return weights === undefined ? withCollation(sql, value) : weighed('key', weights, sql);
}

/** If case is ignored, `LOWER(column)` compares as the column does, whose keys have indexes. */
function withoutCaseChange(printer: Printer, value: Value | undefined): Fragment | undefined {
  const column = value?.kind === 'call' && changesCase(value.syntax.name) ? value.args.at(0) : undefined;
  return column?.kind === 'column' && column.type.kind === 'text' ? printer.value(column) : undefined;
}

const isChar = (value: Value | undefined): boolean => value?.kind === 'column' && value.type.name === 'char';

/**
 * Adds ranges to a condition that equates a column with the `others`, if the column's index heeds the
 * trailing spaces that its collation ignores.
 */
export function withPaddedRanges(
  printer: Printer,
  condition: Fragment,
  column: Value,
  others: readonly Value[],
): Fragment {
  const isNarrowed =
    column.kind === 'column' &&
    !isChar(column) &&
    keyPositions(column).length > 0 &&
    column.type.collation?.isStoredUnpadded === true &&
    commonCollation([column, ...others].map(({ type }) => type))?.pads === true &&
    others.length > 0 &&
    others.length <= paddedRangesMax &&
    others.every(({ kind, type }) => kind !== 'call' && (type.kind === 'text' || holdsText(type)));
  if (!isNarrowed) return condition;
  const name = printer.value(column);
  const ranges = others.map(other => {
    const text = called('rtrim', printer.value(other));
    // Without the hints, SQLite would prefer one scan to many ranges.
    return sql`likelihood(${name} >= ${text}, 0.001) AND likelihood(${name} < ${text} || '!', 0.001)`;
  });
  return infix(condition, 'AND', sql`(${joined(ranges, ' OR ')})`, rank.and);
}

/** The texts of `values`, so that SQLite compares the first with the others in `collation`. */
export function comparableTexts(
  printer: Printer,
  texts: readonly Fragment[],
  values: readonly Value[],
  collation: Collation | undefined,
): readonly Fragment[] {
  const weights = weightsIn(printer, collation);
  if (weights !== undefined)
    return texts.map((text, at) =>
      weighed(
        'key',
        weights,
        (ignoresCase(collation) ? withoutCaseChange(printer, values[at]) : undefined) ?? text,
      ),
    );
  const [first] = values;
  if (first === undefined || collation === undefined || collation.origin === 'clause') return texts;
  // SQLite uses no indexes for an OR that contains a COLLATE.
  if (collation === unquotedCollation) return texts.map(text => called('rtrim', text));
  // A CHAR column holds no trailing spaces, so it keeps its index.
  if (collation.isStoredUnpadded === true && values.some(isChar))
    return texts.map((text, at) => (isChar(values[at]) ? text : called('rtrim', text)));
  if (collation.pads === true)
    return first.kind === 'column' && carriesCollation(first) && first.type.collation?.pads === true
      ? texts
      : texts.with(0, collating(texts[0] ?? [], 'RTRIM'));
  const isCaseless = ignoresCase(collation);
  const isKnown = isCaseless
    ? first.kind === 'column' && ignoresCase(first.type.collation)
    : !values.some(({ type }) => ignoresCase(type.collation));
  return isKnown ? texts : texts.with(0, collating(texts[0] ?? [], isCaseless ? 'NOCASE' : 'BINARY'));
}

/** The least or the greatest of texts in a collation. `choose` prints SQLite's min or max. */
export function extremeText(
  printer: Printer,
  texts: readonly Fragment[],
  collation: Collation | undefined,
  choose: (texts: readonly Fragment[]) => Fragment,
): Fragment {
  checkOrder(printer, collation);
  const weights = weightsIn(printer, collation);
  if (weights === undefined)
    return choose(ignoresCase(collation) ? texts.map(text => collating(text, 'NOCASE')) : texts);
  return weighed('untag', weights, choose(texts.map(text => weighed('tag', weights, text))));
}
