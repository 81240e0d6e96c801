/** The HBase-style table API. Every call that writes is atomic, and commits exactly once. */
import { isObError, ObError } from '../../base/errors.ts';
import { batchCellsMax, familiesCacheMs, scanPageRowsDefault, valueBytesMax } from './limits.ts';
import { type CallOptions, callFields, checkFields, wholeNumber } from './options.ts';
import type { Statement } from './statement.ts';
import {
  type Condition,
  type GetOptions,
  predicateOf,
  rangeOf,
  type ScanOptions,
  Selection,
  successor,
  type TableRow,
} from './table-reads.ts';
import {
  type Bytes,
  bytesOf,
  checkName,
  familyQuery,
  keyOf,
  liveUpTo,
  type TableHost,
  TableSchema,
} from './table-schema.ts';
import { checkedMutations, deletesRow, type Mutation, statementsOf } from './table-writes.ts';
import type { Transaction } from './transaction.ts';

export class Table {
  readonly name: string;
  readonly #host: TableHost;
  #cached: { readonly schema: TableSchema; readonly until: number } | undefined;

  constructor(host: TableHost, name: string) {
    this.#host = host;
    this.name = checkName('table', name);
  }

  /** Undefined if the row has none of the columns. */
  async get(key: Bytes, options: GetOptions = {}): Promise<TableRow | undefined> {
    const from = keyOf(key);
    const selection = await this.#select(options);
    const { rows } = await this.#host.run(selection.cellQuery({ from, to: successor(from) }), options);
    return selection.rowsOf(rows)[0];
  }

  /** Reads each page after the last key read. Servers hold no state, so a leader change only delays it. */
  async *scan(options: ScanOptions = {}): AsyncGenerator<TableRow, void> {
    const { reverse = false, limit, pageSize = scanPageRowsDefault } = options;
    let remaining = limit === undefined ? Infinity : wholeNumber('limit', limit, 0);
    wholeNumber('pageSize', pageSize, 1, batchCellsMax);
    let range = rangeOf(options);
    const selection = await this.#select(options);
    while (remaining > 0) {
      const count = options.where === undefined ? Math.min(pageSize, remaining) : pageSize;
      const keys: Buffer[] = [];
      for (const query of selection.keyQueries(range, reverse, count))
        keys.push(...(await this.#host.run(query, options)).rows.map(row => row['K'] as Buffer));
      keys.sort((a, b) => (reverse ? b.compare(a) : a.compare(b)));
      const last = keys.slice(0, count).at(-1);
      if (last === undefined) return;
      const page = reverse ? { ...range, from: last } : { ...range, to: successor(last) };
      const rows = selection.rowsOf((await this.#host.run(selection.cellQuery(page), options)).rows);
      const taken = (reverse ? rows.reverse() : rows).slice(0, remaining);
      yield* taken;
      remaining -= taken.length;
      if (keys.length < count) return;
      range = reverse ? { ...range, to: last } : { ...range, from: page.to };
    }
  }

  /** `values` are by `family:qualifier`. */
  put(
    key: Bytes,
    values: Readonly<Record<string, Bytes>>,
    options: CallOptions & { readonly timestamp?: number } = {},
  ): Promise<void> {
    return this.#mutate([{ put: key, values, timestamp: options.timestamp }], options);
  }

  /** Deletes the row, or its `columns`; with a `timestamp`, only those versions. */
  async delete(
    key: Bytes,
    options: CallOptions & { readonly columns?: readonly string[]; readonly timestamp?: number } = {},
  ): Promise<void> {
    checkFields('the options of a delete', options, ['columns', 'timestamp', ...callFields]);
    const { columns, timestamp, timeoutMs, signal } = options;
    return this.batch([{ delete: key, columns, timestamp }], { timeoutMs, signal });
  }

  /** Applies all mutations in order, or none. They may concern different rows. */
  async batch(mutations: readonly Mutation[], options: CallOptions = {}): Promise<void> {
    return this.#mutate(checkedMutations(mutations, options), options);
  }

  async #mutate(mutations: readonly Mutation[], options: CallOptions): Promise<void> {
    const needsAll = mutations.some(deletesRow);
    const { schema, statements } = await this.#withSchema(
      options,
      each => ({ schema: each, statements: statementsOf(each, mutations, Date.now()) }),
      needsAll,
    );
    const [first, second] = statements;
    if (needsAll)
      await this.#host.transaction(
        'serializable',
        open => this.#apply(open, schema, mutations, Date.now()),
        options,
      );
    else if (second !== undefined)
      await this.#host.transaction('read-write', open => runAll(open, statements), options);
    else if (first !== undefined) await this.#host.run(first, options);
  }

  /**
   * A family may have been added before the transaction took the writer, and a deleted row must lose its
   * cells there too. Repeating the mutations changes nothing in the other families.
   */
  async #apply(
    open: Transaction,
    schema: TableSchema,
    mutations: readonly Mutation[],
    now: number,
  ): Promise<void> {
    await runAll(open, statementsOf(schema, mutations, now));
    if (!mutations.some(deletesRow)) return;
    const { sql, values } = familyQuery(this.name);
    const current = new TableSchema(this.name, await open.query(sql, values));
    if (current.families.length !== schema.families.length)
      await runAll(open, statementsOf(current, mutations, now));
  }

  /** Adds to a counter of 8 bytes, big-endian, which starts at 0. Returns the new value. */
  async increment(
    key: Bytes,
    column: string,
    by: number | bigint = 1,
    options: CallOptions = {},
  ): Promise<bigint> {
    const amount =
      typeof by === 'bigint' ? by : BigInt(wholeNumber('an increment', by, Number.MIN_SAFE_INTEGER));
    const value = await this.#update(key, column, options, (old = Buffer.alloc(8)) => {
      const sum = old.length === 8 ? old.readBigInt64BE() + amount : undefined;
      if (sum === undefined || BigInt.asIntN(64, sum) !== sum)
        throw new ObError('OBS_CLIENT_NOT_A_COUNTER', { column });
      const next = Buffer.alloc(8);
      next.writeBigInt64BE(sum);
      return next;
    });
    return value.readBigInt64BE();
  }

  /** Returns the new value. */
  async append(key: Bytes, column: string, suffix: Bytes, options: CallOptions = {}): Promise<Buffer> {
    const bytes = bytesOf('value', suffix, valueBytesMax);
    return this.#update(key, column, options, (old = Buffer.alloc(0)) => Buffer.concat([old, bytes]));
  }

  /** Applies the mutations if the row satisfies the condition. Returns whether it did. */
  async checkAndMutate(
    key: Bytes,
    condition: Condition,
    mutations: readonly Mutation[],
    options: CallOptions = {},
  ): Promise<boolean> {
    checkFields('a condition', condition, ['column', 'is', 'value']);
    const changes = checkedMutations(mutations, options);
    const holds = predicateOf(condition);
    const schema = await this.#withSchema(
      options,
      checked => {
        checked.cell(condition.column);
        statementsOf(checked, changes, 0);
        return checked;
      },
      changes.some(deletesRow),
    );
    return this.#host.transaction(
      'serializable',
      async open => {
        const { value, now } = await readNewest(open, schema, key, condition.column);
        if (holds(value)) await this.#apply(open, schema, changes, now);
        return holds(value);
      },
      options,
    );
  }

  async #update(
    key: Bytes,
    column: string,
    options: CallOptions,
    change: (old: Buffer | undefined) => Buffer,
  ): Promise<Buffer> {
    const { schema, family, qualifier } = await this.#withSchema(options, each => ({
      schema: each,
      ...each.cell(column),
    }));
    const cell = [keyOf(key), qualifier];
    // A busy counter would otherwise pile up versions until the expiry job runs.
    const trim = `DELETE FROM ${family.sqlName} WHERE K = ? AND Q = ? AND T >=
      (SELECT T FROM (SELECT T FROM ${family.sqlName} WHERE K = ? AND Q = ?
        ORDER BY T LIMIT 1 OFFSET ${family.maxVersions}) AS surplus)`;
    return this.#host.transaction(
      'serializable',
      async open => {
        const { value, now } = await readNewest(open, schema, key, column);
        const next = change(value);
        await runAll(open, statementsOf(schema, [{ put: key, values: { [column]: next } }], now));
        await open.execute(trim, [...cell, ...cell]);
        return next;
      },
      options,
    );
  }

  /** A weak read may miss a new family, because only the leader lists them. */
  #select(options: ScanOptions): Promise<Selection> {
    const needsAll = options.columns === undefined && options.consistency !== 'weak';
    return this.#withSchema(options, schema => new Selection(schema, options), needsAll);
  }

  /** Another client may have added a family, so calls for an unknown one or for all bypass the cache. */
  async #withSchema<Result>(
    { timeoutMs, signal }: CallOptions,
    use: (schema: TableSchema) => Result,
    needsAll = false,
  ): Promise<Result> {
    try {
      if (!needsAll && this.#cached !== undefined && performance.now() < this.#cached.until)
        return use(this.#cached.schema);
    } catch (error) {
      if (!isObError(error, 'OBS_CLIENT_NO_SUCH_FAMILY')) throw error;
    }
    const { rows } = await this.#host.run(familyQuery(this.name), { timeoutMs, signal });
    const schema = new TableSchema(this.name, rows);
    this.#cached = { schema, until: performance.now() + familiesCacheMs };
    return use(schema);
  }
}

async function runAll(transaction: Transaction, statements: readonly Statement[]): Promise<void> {
  for (const { sql, values } of statements) await transaction.execute(sql, values);
}

/** `now` is at least the cell's timestamp, so its next version is the newest even if the local clock lags. */
async function readNewest(
  transaction: Transaction,
  schema: TableSchema,
  key: Bytes,
  column: string,
): Promise<{ readonly value: Buffer | undefined; readonly now: number }> {
  const { family, qualifier } = schema.cell(column);
  const [cell] = await transaction.query<{ T: number; V: Buffer }>(
    `SELECT T, V FROM ${family.sqlName} WHERE K = ? AND Q = ? AND T <= ? ORDER BY T LIMIT 1`,
    [keyOf(key), qualifier, liveUpTo(family)],
  );
  return { value: cell?.V, now: Math.max(Date.now(), -(cell?.T ?? 0)) };
}
