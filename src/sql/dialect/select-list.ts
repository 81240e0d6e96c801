/** Rewrites the items of a select list. An item keeps its MySQL name, and the outermost ones get the types that SQLite does not know. */
import { ObError } from '../../base/errors.ts';
import { settleFunction } from '../../builtins/values/decimal-arithmetic.ts';
import { integerFunction, unsignedFunction } from '../../builtins/values/value-functions.ts';
import { isString } from '../../builtins/values/value-type.ts';
import type { ResultType } from '../plan.ts';
import { compounds } from './name-origins.ts';
import type { ColumnScope } from './column-scope.ts';
import { convertedOperand } from './comparisons.ts';
import { computedTypeText } from './expression-types.ts';
import { type Fragment, quoteName, sql, textOf, trimmed } from './print/fragment.ts';
import { isExtraction, jsonText } from './json-values.ts';
import { readOperand } from './operands.ts';
import { expressionEnd, hasAlias, isPlainColumn } from './select-items.ts';
import { isOneOperand } from './token-roles.ts';
import type { Rewriter } from './rewriter.ts';

const viewWord = new Set(['view']);

const notSupported = (what: string): ObError => new ObError('OBS_SQL_NOT_SUPPORTED', { what });

export class SelectList {
  /** where the item begins that is only a column's name, and is passed on as it is stored */
  storedItem = -1;
  readonly #rewriter: Rewriter;
  readonly #scope: ColumnScope | null;
  #compoundAt: number | undefined;

  constructor(rewriter: Rewriter, scope: ColumnScope | null) {
    this.#rewriter = rewriter;
    this.#scope = scope;
  }

  /** The members of a compound query must agree on a column's type, so that none loses digits. */
  noteResultTypes(items: readonly (readonly [number, number])[]): void {
    const { statement, notes } = this.#rewriter;
    const isStar = ([, end]: readonly [number, number]): boolean => statement.symbol(end - 1) === '*';
    const [firstStar, lastStar] = [items.findIndex(isStar), items.findLastIndex(isStar)];
    const types = items.flatMap(([from, end], index) => {
      const type = this.#resultType(from, expressionEnd(statement, from, end));
      if (type === null || (index >= firstStar && index <= lastStar)) return [];
      return [{ column: lastStar >= 0 && index > lastStar ? index - items.length : index, type }];
    });
    if (items.length === 1 && firstStar === 0) types.push(...this.#insertedDecimals(items[0]?.[1] ?? 0));
    const agrees = (one: ResultType): boolean =>
      types.some(({ column, type }) => column === one.column && type === one.type);
    notes.resultTypes = notes.resultTypes?.filter(agrees) ?? types;
  }

  /** For INSERT … SELECT * of one table, whose FROM is at `from`. */
  #insertedDecimals(from: number): readonly ResultType[] {
    const { statement, insertedTypes } = this.#rewriter;
    const isOfTable = insertedTypes !== null && statement.symbol(from + 1) !== '(';
    const [table, other] = isOfTable ? (this.#scope?.tablesIn(from, statement.tokens.length) ?? []) : [];
    if (table === undefined || other !== undefined) return [];
    return table.columns.flatMap(({ mysqlType: type }, column) =>
      type?.startsWith('decimal') === true ? [{ column, type }] : [],
    );
  }

  #resultType(from: number, to: number): string | null {
    const rewriter = this.#rewriter;
    if (!this.#isCompound && isExtraction(rewriter, from, to)) return 'JSON';
    if (rewriter.statement.symbol(to - 2) === '->>' && isPlainColumn(rewriter.statement, from, to - 2))
      return 'LONGTEXT';
    // SQLite knows the type of a column, and a point select should need no table.
    const asks =
      rewriter.notes.resultTypes !== null || rewriter.insertedTypes !== null || this.#isComputed(from, to);
    const scale = asks ? rewriter.scaleOf(from, to) : 0;
    if (scale > 0) return `DECIMAL(65,${scale})`;
    return this.#isComputed(from, to)
      ? (computedTypeText(rewriter.typeOf(from, to))?.toUpperCase() ?? null)
      : null;
  }

  #isComputed(from: number, to: number): boolean {
    return !isPlainColumn(this.#rewriter.statement, from, to) || this.#scope?.isDerived(from, to) === true;
  }

  get #isCompound(): boolean {
    const { length } = this.#rewriter.statement.tokens;
    return (this.#compoundAt ??= this.#rewriter.statement.find(0, length, compounds)) < length;
  }

  /** An item of the outermost query as its client or column gets it: JSON as MySQL writes it, and no digit lost silently. Null: as it is. */
  #sentValue(from: number, to: number, index: number): Fragment | null {
    const rewriter = this.#rewriter;
    const { statement } = rewriter;
    if (this.#scope !== null && (rewriter.depth > 0 || this.#isCompound) && isExtraction(rewriter, from, to))
      statement.warnOnce(
        new ObError('OBS_SQL_DIFFERS', {
          what: 'JSON_EXTRACT in a subquery or a UNION gives a string without its quotes',
        }),
      );
    // SQLite matches the ORDER BY of a compound query to its items by their text.
    if (this.#scope === null || rewriter.depth > 0 || this.#isCompound || !this.#isComputed(from, to))
      return null;
    if (rewriter.insertedTypes !== null) {
      const type = rewriter.insertedTypes[index];
      return type !== undefined && (type.kind === 'json' || isString(type))
        ? jsonText(rewriter, from, to)
        : null;
    }
    const json = jsonText(rewriter, from, to);
    if (json !== null) return json;
    const value = (): Fragment => trimmed(rewriter.range(from, to));
    if (!rewriter.isPortable && this.#isUnsigned(from, to)) return sql`${unsignedFunction}(${value()})`;
    const number = rewriter.exactNumber(from, to);
    if (number?.computed !== true || number.open === true) return null;
    if (number.divided)
      return sql`${rewriter.isPortable ? 'round' : settleFunction}(${value()}, ${String(number.scale)})`;
    if (number.scale > 0 || rewriter.isPortable || isOneOperand(rewriter.statement, from, to)) return null;
    return sql`${integerFunction}(${value()}${number.unsigned === true ? ', 1' : ''})`;
  }

  /** Whether MySQL computes the tokens [from, to) in 64 bits without a sign. */
  #isUnsigned(from: number, to: number): boolean {
    const { statement } = this.#rewriter;
    if (statement.word(from) === 'cast' && statement.partner(from + 1) === to - 1)
      return [to - 2, to - 3].some(at => statement.word(at) === 'unsigned');
    const hasBits = statement.tokens
      .slice(from, to)
      .some(({ kind, text }) => kind === 'symbol' && /^(~|<<|>>)$/.test(text));
    return hasBits && readOperand(statement, from, to)?.kind === 'number';
  }

  /**
   * A number that another query reads is cast, for that one may compare it. `counted`: FROM and the table whose rows it counts, which
   * SQLite does fast where nothing is around the COUNT(*).
   */
  #itemValue(start: number, end: number, index: number, counted: Fragment | null): Fragment {
    const { statement } = this.#rewriter;
    const isRead =
      this.#rewriter.depth > 0 ||
      (statement.word(0) === 'create' && statement.find(0, start, viewWord) < start);
    const valueEnd = expressionEnd(statement, start, end);
    const sent = this.#sentValue(start, valueEnd, index);
    if (sent !== null) {
      // A view's reader may compare the number too.
      const value =
        isRead && this.#rewriter.hasFraction(start, valueEnd) ? sql`CAST(${sent} AS NUMERIC)` : sent;
      if (valueEnd < end) return sql`${value} ${trimmed(this.#rewriter.range(valueEnd, end))}`;
      return isPlainColumn(statement, start, end)
        ? sql`${value} AS ${quoteName(statement.tokens[end - 1]?.text ?? '')}`
        : value;
    }
    const operand = isRead ? readOperand(statement, start, end) : null;
    if (operand?.kind !== 'number' || operand.end === start + 1)
      return trimmed(this.#rewriter.range(start, end));
    const number =
      counted === null
        ? convertedOperand(this.#rewriter, start, { end: operand.end, beside: null })
        : sql`CAST((SELECT COUNT(*) ${trimmed(counted)}) AS NUMERIC)`;
    return operand.end === end ? number : sql`${number} ${trimmed(this.#rewriter.range(operand.end, end))}`;
  }

  /** A TIMESTAMP that keeps its name, or goes to the client, is converted by whatever reads it next. */
  #heedZone(start: number, end: number): void {
    const { statement } = this.#rewriter;
    const isInserted = this.#rewriter.insertedTypes !== null && this.#rewriter.depth === 0;
    if (isInserted && statement.symbol(end - 1) === '*' && this.#scope?.hasTimestamps() === true)
      throw notSupported('INSERT … SELECT * with TIMESTAMP columns in a time zone other than UTC');
    const isScalar =
      statement.symbol(start - 2) === '(' && !/^(from|join|as)$/.test(statement.word(start - 3));
    const named = this.#rewriter.depth === 0 ? expressionEnd(statement, start, end) : end;
    if (!isInserted && !isScalar && isPlainColumn(statement, start, named)) this.storedItem = start;
  }

  rewrite(start: number, end: number, index: number, counted: Fragment | null): Fragment {
    const { statement } = this.#rewriter;
    if (this.#rewriter.zone !== undefined) this.#heedZone(start, end);
    const fragment = this.#itemValue(start, end, index, counted);
    const source = statement.source(start, end);
    const only = end - start === 1 ? statement.tokens[start] : undefined;
    if (only?.kind === 'string') return sql`${fragment} AS ${quoteName(only.text || ' ')}`;
    if (isPlainColumn(statement, start, end) || hasAlias(statement, start, end)) return fragment;
    if (textOf(fragment) === source) return fragment;
    return source.includes('\0') ? fragment : sql`${fragment} AS ${quoteName(source)}`;
  }
}
