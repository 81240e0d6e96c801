/** Prints typed values as SQLite text. The operation table prints calls, and `queries.ts` prints queries. */
import { losesDigits } from '../../../base/decimal.ts';
import type { ObError } from '../../../base/errors.ts';
import { localFunction } from '../../../builtins/values/value-functions.ts';
import { shortcutsMax, translationStepsMax } from '../../limits.ts';
import type { Binder } from '../bind/binder.ts';
import type { Value } from '../bind/typed-tree.ts';
import type { CallClauses, Window } from '../parse/tree.ts';
import { zoned } from './column-values.ts';
import { settled } from './conversions.ts';
import {
  bare,
  type Fragment,
  joined,
  listed,
  nameSql,
  nestedTooDeeply,
  quoteBytes,
  quoteText,
  sql,
  numberSql,
} from './fragment.ts';
import { ExpressionIndexes } from './indexes.ts';
import { groupKey, sortKeys } from './keys.ts';
import { printScalarQuery } from './queries.ts';

export class Printer {
  readonly binder: Binder;
  readonly indexes: ExpressionIndexes;
  /** True if only SQLite's own functions should be used, as in a stored definition. */
  isPortable: boolean;
  /** The value goes into a strict column, so a zero divisor or non-numeric text must be reported. */
  checksOperands = false;
  /** Counts the printed operands that `checksOperands` applies to, whether or not it was set. */
  checkable = 0;
  /** The value decides which rows are read or written. */
  isInCondition = false;
  isStrictWrite = false;
  /** The comparisons that may still get a shortcut (`shortcuts.ts`). */
  shortcutsLeft: number = shortcutsMax;
  #stepsLeft: number;

  constructor(binder: Binder, isPortable: boolean) {
    this.binder = binder;
    this.isPortable = isPortable;
    this.indexes = new ExpressionIndexes(this);
    this.#stepsLeft = translationStepsMax(binder.statement.tokens.length);
  }

  /** The session's time zone; undefined for UTC, and in a view or a table. */
  get zone(): string | undefined {
    return this.binder.options.zone;
  }

  /** The argument that tells a server's function whether to warn of a difference, or to fail. */
  get acceptance(): string {
    return this.binder.statement.refusesDifferences ? '0' : '1';
  }

  /** Whether the value goes into a strict column, and is not part of a condition. */
  get isStoring(): boolean {
    return this.checksOperands && !this.isInCondition && !this.isPortable;
  }

  /** Prints with other settings. */
  with<Result>(
    settings: Partial<Pick<Printer, 'isPortable' | 'checksOperands' | 'isInCondition'>>,
    print: () => Result,
  ): Result {
    const { isPortable, checksOperands, isInCondition } = this;
    Object.assign(this, settings);
    try {
      return print();
    } finally {
      Object.assign(this, { isPortable, checksOperands, isInCondition });
    }
  }

  /** Call for an operand that may be invalid. Returns whether to print its check. */
  checks(): boolean {
    this.checkable++;
    return this.checksOperands;
  }

  warn(...warning: ConstructorParameters<typeof ObError>): void {
    this.binder.statement.warnOnce(...warning);
  }

  /** Call where SQLite's own functions may give another result than MySQL. */
  approximates(): void {
    if (this.isPortable) this.binder.isApproximate = true;
  }

  /** A value as the session sees it. */
  value(value: Value): Fragment {
    const stored = this.stored(value);
    const isUtc = value.type.kind === 'timestamp' && value.kind !== 'item';
    return isUtc ? zoned(localFunction, stored, this.zone) : stored;
  }

  /** The same, except that a TIMESTAMP column stays in UTC. */
  stored(value: Value): Fragment {
    if (--this.#stepsLeft < 0) throw nestedTooDeeply();
    switch (value.kind) {
      case 'number':
        if (value.type.kind === 'decimal' && !this.isPortable && losesDigits(value.text))
          this.binder.statement.differs(
            'a number with more than 15 significant digits is rounded',
            'write fewer digits, or a DOUBLE such as 0.1e0',
          );
        return numberSql(value.text);
      case 'string':
        return [quoteText(value.text)];
      case 'bytes':
        return [quoteBytes(value.bytes)];
      case 'null':
      case 'true':
      case 'false':
        return [value.kind.toUpperCase()];
      case 'word':
        return [value.text];
      case 'parameter':
        return [{ kind: 'client', index: value.index }];
      case 'variable':
        return [{ kind: 'session', value: value.value }];
      case 'column':
        return [value.sql];
      case 'item':
        return settled(this, value.value);
      case 'printed':
        return value.sql;
      case 'row':
        return sql`(${listed(value.values.map(each => this.value(each)))})`;
      case 'query':
        return printScalarQuery(this, value.query);
      case 'call':
        return value.operation.print(value, this);
    }
  }

  /** A call of a function of SQLite, with the clauses of an aggregate or a window function. */
  call(name: string, args: readonly Fragment[], clauses: CallClauses<Value> | undefined): Fragment {
    if (clauses === undefined) return [`${name}(`, listed(args), ')'];
    const { distinct, order, filter, over } = clauses;
    return [
      `${name}(${distinct ? 'DISTINCT ' : ''}`,
      listed(args),
      order.length === 0 ? '' : sql` ORDER BY ${sortKeys(this, order)}`,
      ')',
      filter === null ? '' : sql` FILTER (WHERE ${bare(this.value(filter))})`,
      over === null ? '' : sql` OVER ${'partition' in over ? this.window(over) : nameSql(over)}`,
    ];
  }

  window({ base, partition, order, frame }: Window<Value>): Fragment {
    const parts: Fragment[] = base === null ? [] : [[nameSql(base)]];
    if (partition.length > 0)
      parts.push(sql`PARTITION BY ${listed(partition.map(value => groupKey(this, value)))}`);
    if (order.length > 0) parts.push(sql`ORDER BY ${sortKeys(this, order)}`);
    for (const part of frame) parts.push(typeof part === 'string' ? [part] : this.value(part));
    return sql`(${joined(parts, ' ')})`;
  }
}
