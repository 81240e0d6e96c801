/** Translates the mutations of the table API into SQL, and enforces their limits before anything is sent. */
import { batchBytesMax, batchCellsMax, cellsPerStatementMax, valueBytesMax } from './limits.ts';
import type { Value } from './link.ts';
import { type CallOptions, callFields, checkFields, invalidArgument, wholeNumber } from './options.ts';
import type { Statement } from './statement.ts';
import { type Bytes, bytesOf, checkSize, type Family, keyOf, type TableSchema } from './table-schema.ts';

export type Mutation =
  | {
      readonly put: Bytes;
      /** By `family:qualifier`. */
      readonly values: Readonly<Record<string, Bytes>>;
      /** Milliseconds since 1970. Default: now. */
      readonly timestamp?: number | undefined;
    }
  | {
      readonly delete: Bytes;
      /** Each is `family` or `family:qualifier`. Default: the whole row. */
      readonly columns?: readonly string[] | undefined;
      /** Deletes only the versions with this timestamp. */
      readonly timestamp?: number | undefined;
    };

export const deletesRow = (mutation: Mutation): boolean =>
  !('put' in mutation) && mutation.columns === undefined;

const isList = (value: unknown): boolean =>
  typeof value === 'object' && value !== null && Symbol.iterator in value;

/** Returns a copy, because a call reads its mutations more than once. Throws OBS_CLIENT_ARGUMENT. */
export function checkedMutations(mutations: readonly Mutation[], options: CallOptions): Mutation[] {
  if (!isList(mutations)) throw invalidArgument('mutations must be an array');
  return Array.from(mutations, mutation => {
    if (typeof mutation !== 'object' || mutation === null)
      throw invalidArgument('a mutation must be an object');
    if ('put' in mutation) return mutation;
    checkFields('the options of a call with mutations', options, callFields);
    checkFields('a delete', mutation, ['delete', 'columns', 'timestamp']);
    const { columns, timestamp } = mutation;
    if (columns !== undefined && !isList(columns)) throw invalidArgument('columns must be an array');
    if (timestamp !== undefined) wholeNumber('timestamp', timestamp, 0);
    return { delete: mutation.delete, columns: columns && [...columns], timestamp };
  });
}

/** `now`: the timestamp of puts that have none. */
export function statementsOf(schema: TableSchema, mutations: readonly Mutation[], now: number): Statement[] {
  const statements: { family: Family; isPut: boolean; where: string; values: Value[] }[] = [];
  let [cells, bytes] = [0, 0];
  for (const mutation of mutations) {
    const t = -wholeNumber('timestamp', mutation.timestamp ?? now, 0);
    if ('put' in mutation) {
      const key = keyOf(mutation.put);
      const entries = Object.entries(mutation.values ?? {});
      if (entries.length === 0) throw invalidArgument('a put needs a value');
      for (const [column, given] of entries) {
        const { family, qualifier } = schema.cell(column);
        const value = bytesOf('value', given, valueBytesMax);
        checkSize('cells in a batch', ++cells, batchCellsMax);
        bytes += key.length + qualifier.length + value.length;
        // Families are independent, so a put may join the last statement of its own.
        const last = statements.findLast(each => each.family === family);
        if (last?.isPut === true && last.values.length < cellsPerStatementMax * 4)
          last.values.push(key, qualifier, t, value);
        else statements.push({ family, isPut: true, where: '', values: [key, qualifier, t, value] });
      }
      continue;
    }
    const key = keyOf(mutation.delete);
    for (const column of mutation.columns ?? schema.families.map(({ name }) => name)) {
      const { family, qualifier } = schema.column(column);
      checkSize('cells in a batch', ++cells, batchCellsMax);
      const terms = Object.entries({
        K: key,
        Q: qualifier,
        T: mutation.timestamp === undefined ? undefined : t,
      });
      const given = terms.flatMap(([name, value]) => (value === undefined ? [] : [{ name, value }]));
      const where = given.map(({ name }) => `${name} = ?`).join(' AND ');
      statements.push({ family, isPut: false, where, values: given.map(({ value }) => value) });
    }
  }
  checkSize('bytes in a batch', bytes, batchBytesMax);
  return statements.map(({ family, isPut, where, values }) => {
    const rows = (): string => ', (?, ?, ?, ?)'.repeat(values.length / 4).slice(2);
    // Unlike REPLACE, this does not look for the rows that it replaces in order to count them.
    const sql = isPut
      ? `INSERT OR REPLACE INTO ${family.sqlName} (K, Q, T, V) VALUES ${rows()}`
      : `DELETE FROM ${family.sqlName} WHERE ${where}`;
    return { sql, values, kind: 'write' };
  });
}
