/**
 * Keeps the indexes of expressions in use. Such an index is defined with SQLite's own functions and without
 * the types of its columns, and SQLite uses it only for the same expression. So a comparison or a sort key is
 * printed as the index has it, if that gives the same result.
 */
import { ObError } from '../../../base/errors.ts';
import { partsOf } from '../../../base/stored-schema.ts';
import { paddedRangesMax } from '../../limits.ts';
import type { TableShape } from '../../plan.ts';
import { isPortableCall } from '../differences/portable-calls.ts';
import { Binder } from '../bind/binder.ts';
import { emptyScope } from '../bind/scope.ts';
import { type Call, contains, isCall, printed, type Value } from '../bind/typed-tree.ts';
import {
  commonCollation,
  holdsText,
  ignoresCase,
  isNumeric,
  unknown,
  unquotedCollation,
} from '../bind/types.ts';
import { server } from '../operations/operation.ts';
import { changesCase } from '../schema/schema-warnings.ts';
import { type Fragment, infix, joined, rank, sql, textOf } from './fragment.ts';
import { Printer } from './printer.ts';
import { sqliteTokens, tokenName } from '../../../base/sqlite-script.ts';

/** Without comments, qualifiers, parentheses, and the quotes and letter case of names. */
function normalised(sql: string): string {
  const tokens = [...sqliteTokens(sql)];
  const isQualifier = (at: number): boolean =>
    tokens[at + 1]?.text === '.' && !/^\d/.test(tokens[at]?.text ?? '');
  return tokens
    .filter(({ text }, at) => text !== '(' && text !== ')' && !isQualifier(at) && !isQualifier(at - 1))
    .map(token => (token.text === "'" ? sql.slice(token.start, token.end) : tokenName(sql, token)))
    .join(' ');
}

const expressionsByShape = new WeakMap<TableShape, ReadonlySet<string>>();

function indexedExpressions(shape: TableShape): ReadonlySet<string> {
  const known = expressionsByShape.get(shape);
  if (known !== undefined) return known;
  const texts = shape.keys
    .filter(key => key.columns.some(({ name }) => name === null))
    .flatMap(key => partsOf(shape.attached.find(({ name }) => name === key.index)?.sql ?? '').parts)
    .map(({ text }) => normalised(text.replace(/(\s+COLLATE\s+\w+)?(\s+(ASC|DESC))?\s*$/i, '')));
  expressionsByShape.set(shape, new Set(texts));
  return indexedExpressions(shape);
}

/** An index on such a value was made in SQLite, and statements keep its meaning. */
export const readsUndeclared = (value: Value): boolean =>
  contains(value, ({ kind, type }) => kind === 'column' && type.kind === 'unknown');

/** A table's `->>` gives MySQL's text, and CAST takes a number from it. */
function isExactInIndex(value: Value): boolean {
  if (isCall(value, '->>')) return value.args[0].kind === 'column' && value.args[1].kind === 'string';
  if (isCall(value, 'json_unquote') && isCall(value.args[0], 'json_extract'))
    return value.args[0].args.every(({ kind }) => kind !== 'call');
  if (value.kind !== 'call') return true;
  const isNumberOfText = isCall(value, 'cast') && isNumeric(value.type) && value.args[0].type.kind === 'text';
  return (isNumberOfText || isPortableCall(value)) && value.args.every(isExactInIndex);
}

export class ExpressionIndexes {
  readonly #printer: Printer;

  constructor(printer: Printer) {
    this.#printer = printer;
  }

  /** The value as an index has it; null if none does. A DECIMAL fraction is computed exactly instead. */
  find(value: Value): Value | null {
    if (value.kind !== 'call' || this.#printer.isPortable || (isNumeric(value.type) && value.type.scale > 0))
      return null;
    if (this.#printer.binder.indexedTables.size === 0) return null;
    const isDeclared = !readsUndeclared(value);
    const sql = isDeclared && !isExactInIndex(value) ? null : this.#indexed(value, isDeclared);
    if (sql === null) return null;
    if (isDeclared) return printed(sql, value.type);
    // SQLite's own extraction gives a string or a number.
    const isExtracted = contains(value, ({ type }) => type.kind === 'json') || value.syntax.name === '->>';
    return printed(
      sql,
      isExtracted && !isNumeric(value.type) ? unknown : { ...value.type, collation: undefined },
    );
  }

  /** Adds a range to `condition`, which equates the two values, if the first is an indexed LOWER or UPPER. */
  withCaseRange(condition: Fragment, value: Value, other: Value): Fragment {
    const isNarrowed =
      !this.#printer.isPortable &&
      value.kind === 'call' &&
      changesCase(value.syntax.name) &&
      value.args[0].kind === 'column' &&
      value.args[0].type.kind === 'text' &&
      (other.type.kind === 'text' || holdsText(other.type)) &&
      !ignoresCase(commonCollation([value.type, other.type])) &&
      !contains(other, ({ kind }) => kind === 'column' || kind === 'query');
    const indexed = isNarrowed ? this.#indexed(value, true) : null;
    if (indexed === null) return condition;
    const bound = (side: string): Fragment => server('case_bound', this.#printer.value(other), side);
    return infix([indexed, ' BETWEEN ', bound('0'), ' AND ', bound('1')], 'AND', condition, rank.and);
  }

  /**
   * Adds ranges to `condition`, which implies that the value is within one pair of bounds, if the value is an
   * indexed `->>`. Its index heeds the trailing spaces that the condition ignores.
   */
  withUnquotedRanges(
    condition: Fragment,
    value: Value,
    bounds: readonly (readonly [low: Value | null, high: Value | null])[],
  ): Fragment {
    if (value.type.collation !== unquotedCollation || bounds.length === 0 || bounds.length > paddedRangesMax)
      return condition;
    const others = bounds.flat().filter(bound => bound !== null);
    const isNarrowed =
      commonCollation([value, ...others].map(({ type }) => type))?.pads === true &&
      others.every(
        other =>
          (other.type.kind === 'text' || holdsText(other.type)) &&
          !contains(other, each => isCall(each, 'rand', 'uuid')),
      );
    const indexed = isNarrowed ? this.find(value) : null;
    if (indexed === null) return condition;
    // Without the hints, SQLite would prefer one scan to many ranges.
    const term = (operator: string, bound: Value | null, end = ''): Fragment[] =>
      bound === null
        ? []
        : [
            sql`likelihood(${this.#printer.value(indexed)} ${operator} rtrim(${this.#printer.value(bound)})${end}, 0.001)`,
          ];
    const ranges = bounds.map(([low, high]) =>
      joined([...term('>=', low), ...term('<', high, " || '!'")], ' AND '),
    );
    return infix(condition, 'AND', sql`(${joined(ranges, ' OR ')})`, rank.and);
  }

  #indexed(call: Call, isDeclared: boolean): Fragment | null {
    const indexes = [...this.#printer.binder.indexedTables].map(indexedExpressions);
    const sql = indexes.length === 0 ? null : this.#asDefined(call, isDeclared);
    return sql !== null && indexes.some(expressions => expressions.has(normalised(textOf(sql)))) ? sql : null;
  }

  #asDefined(call: Call, isDeclared: boolean): Fragment | null {
    const isSpecial = ({ kind, type }: Value): boolean =>
      kind === 'query' ||
      kind === 'item' ||
      kind === 'printed' ||
      (type.kind === 'timestamp' && this.#printer.zone !== undefined);
    if (contains(call, isSpecial)) return null;
    const binder = new Binder(this.#printer.binder.statement, isDeclared ? { definesTable: true } : {});
    try {
      return new Printer(binder, true).value(binder.value(call.syntax, emptyScope));
    } catch (error) {
      if (error instanceof ObError) return null; // Indexes have only storable expressions.
      throw error;
    }
  }
}
