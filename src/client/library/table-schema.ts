/** The OBKV-HBase model: each column family is a SQL table `table$family`, with one row per cell version. */
import { procedureCall } from '../../api/client-protocol.ts';
import { ObError } from '../../base/errors.ts';
import { familiesMax, qualifierBytesMax, rowKeyBytesMax } from './limits.ts';
import type { Outcome, Row } from './link.ts';
import { type CallOptions, checkFields, invalidArgument, type ReadOptions, wholeNumber } from './options.ts';
import type { Statement } from './statement.ts';
import type { TransactionMode, TransactionWork } from './transaction.ts';

/** A string stands for its UTF-8 bytes. */
export type Bytes = string | Uint8Array;

export interface FamilyOptions {
  /** How many versions of a cell are kept. Default: 1. */
  readonly maxVersions?: number;
  /** A version expires this long after its timestamp. Default: never. */
  readonly ttlSeconds?: number;
}

export interface TableHost {
  run(statement: Statement, options: ReadOptions): Promise<Outcome>;
  transaction<Result>(
    mode: TransactionMode,
    work: TransactionWork<Result>,
    options: CallOptions,
  ): Promise<Result>;
}

export interface Family {
  readonly name: string;
  /** The quoted name of the SQL table. */
  readonly sqlName: string;
  readonly maxVersions: number;
  /** With 0, rows do not expire. */
  readonly ttlSeconds: number;
}

export interface Column {
  readonly family: Family;
  /** If undefined, the whole family is selected. */
  readonly qualifier: Buffer | undefined;
}

/** Names become part of SQL text. */
export function checkName(what: string, name: string): string {
  if (typeof name === 'string' && /^[a-z]\w{0,30}$/i.test(name)) return name;
  throw invalidArgument(`a ${what} name is a letter and up to 30 more letters, digits or underscores`);
}

const sqlNameOf = (table: string, family: string): string =>
  `\`${checkName('table', table)}$${checkName('family', family)}\``;

export function checkSize(what: string, size: number, max: number): void {
  if (size > max) throw new ObError('OBS_CLIENT_TOO_LARGE', { what, size, max });
}

export function bytesOf(what: string, value: Bytes, max: number): Buffer {
  if (typeof value !== 'string' && !(value instanceof Uint8Array))
    throw invalidArgument(`a ${what} must be a string or a Buffer`);
  const bytes = Buffer.from(value);
  checkSize(`bytes in a ${what}`, bytes.length, max);
  return bytes;
}

export function keyOf(key: Bytes): Buffer {
  const bytes = bytesOf('row key', key, rowKeyBytesMax);
  if (bytes.length === 0) throw invalidArgument('a row key must not be empty');
  return bytes;
}

/** T is the negated timestamp, so the newest version sorts first. Versions with a greater T have expired. */
export const liveUpTo = ({ ttlSeconds }: Family): number =>
  ttlSeconds === 0 ? 0 : ttlSeconds * 1_000 - Date.now();

export function tableDefinition(
  table: string,
  families: Readonly<Record<string, FamilyOptions>>,
): Statement[] {
  const entries = Object.entries(families);
  if (entries.length === 0) throw invalidArgument('a table needs a column family');
  checkSize('families in a table', entries.length, familiesMax);
  return entries.flatMap(([family, options]) => {
    checkFields("a family's options", options, ['maxVersions', 'ttlSeconds']);
    const { maxVersions = 1, ttlSeconds } = options;
    const create = `CREATE TABLE IF NOT EXISTS ${sqlNameOf(table, family)} (K VARBINARY(${rowKeyBytesMax}) NOT NULL,
      Q VARBINARY(${qualifierBytesMax}) NOT NULL, T BIGINT NOT NULL, V LONGBLOB NOT NULL, PRIMARY KEY (K, Q, T))`;
    const values = [
      table,
      family,
      wholeNumber('maxVersions', maxVersions, 1, 2 ** 31 - 1),
      ttlSeconds === undefined ? 0 : wholeNumber('ttlSeconds', ttlSeconds, 1, 2 ** 31 - 1),
    ];
    return [
      { sql: create, values: [], kind: 'repeatable' },
      { sql: procedureCall('define_family', values.length), values, kind: 'repeatable' },
    ];
  });
}

export const familyQuery = (table: string): Statement => ({
  sql: procedureCall('list_families', 1),
  values: [table],
  kind: 'read',
});

/**
 * SQL names ignore case, so a name that differs only in case would redefine an existing table or family.
 * `existing` is the result of `familyQuery`, in which a stored family may lack the table's name.
 */
export function checkSpelling(table: string, families: readonly string[], existing: readonly Row[]): void {
  const check = (what: string, name: string, known: readonly unknown[]): void => {
    const other = known.find(each => typeof each === 'string' && each.toLowerCase() === name.toLowerCase());
    if (typeof other === 'string' && !known.includes(name))
      throw invalidArgument(
        `${what} '${name}' differs only in case from '${other}'; use that name or a new one`,
      );
  };
  check(
    'table',
    table,
    existing.map(row => row['table']),
  );
  const names = existing.map(row => row['name']);
  for (const [at, family] of families.entries())
    check('family', family, [...names, ...families.slice(0, at)]);
}

export class TableSchema {
  readonly families: readonly Family[];
  readonly #table: string;

  /** `rows` is the result of `familyQuery`. */
  constructor(table: string, rows: readonly Row[]) {
    if (rows.length === 0) throw new ObError('OBS_CLIENT_NO_SUCH_TABLE', { table });
    const families = rows as unknown as Omit<Family, 'sqlName'>[];
    this.#table = table;
    this.families = families.map(family => ({ ...family, sqlName: sqlNameOf(table, family.name) }));
  }

  /** `family`, or `family:qualifier`. */
  column(text: string): Column {
    if (typeof text !== 'string') throw invalidArgument('a column must be a string');
    const colon = text.indexOf(':');
    const name = colon < 0 ? text : text.slice(0, colon);
    const family = this.families.find(each => each.name === name);
    if (family === undefined) {
      const known = this.families.map(each => each.name).join(', ');
      throw new ObError('OBS_CLIENT_NO_SUCH_FAMILY', {
        table: this.#table,
        family: name.slice(0, 64),
        known,
      });
    }
    const qualifier = colon < 0 ? undefined : bytesOf('qualifier', text.slice(colon + 1), qualifierBytesMax);
    return { family, qualifier };
  }

  /** `family:qualifier`. */
  cell(text: string): { readonly family: Family; readonly qualifier: Buffer } {
    const { family, qualifier } = this.column(text);
    if (qualifier === undefined) throw invalidArgument(`expected family:qualifier, not '${text}'`);
    return { family, qualifier };
  }
}
