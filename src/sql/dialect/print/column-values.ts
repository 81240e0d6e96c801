/**
 * Applies a column's MySQL type to the values that a statement stores in it. A literal is converted and
 * checked during translation. Any other value is wrapped in a function that does the same when SQLite has
 * computed it.
 */
import { ObError } from '../../../base/errors.ts';
import { isNarrow } from '../../../base/repertoires.ts';
import { sqliteTokens, tokenName, triggerHead } from '../../../base/sqlite-script.ts';
import { type Declaration, storedTable } from '../../../base/stored-schema.ts';
import { storedValue } from '../../../builtins/values/coercion.ts';
import {
  adjustFunction,
  localFunction,
  storeFunction,
  utcFunction,
  zonedFunction,
} from '../../../builtins/values/value-functions.ts';
import { isSingle, type ValueType, valueType } from '../../../builtins/values/value-type.ts';
import type { TableColumn, TableShape } from '../../plan.ts';
import { called, type Fragment, isParameter, quoteCell, quoteText, sql, textOf } from './fragment.ts';
import { checkedInTrigger } from './type-checks.ts';

/** The collation finds the members of an ENUM or a SET, and its character set may limit a text. */
export function withCollationOf(
  { collation, keepsSet }: Pick<Declaration, 'collation' | 'keepsSet'>,
  type: string,
): string {
  const matters = /^(enum|set)\(/.test(type) || (keepsSet === true && isNarrow(collation));
  return collation !== undefined && matters ? `${type} collate ${collation}` : type;
}

export interface TypedColumn {
  readonly column: TableColumn;
  readonly type: ValueType;
  readonly typeText: string;
  /** All stored values have the canonical form of `type`. A lenient column may hold anything. */
  readonly strict: boolean;
  readonly portable: boolean;
  /** SQLite ignores the column's trailing spaces. A stored `_bin` column may heed them. */
  readonly pads: boolean;
  /** The MySQL text of a default that is no literal. */
  readonly defaultExpression: string | undefined;
  /** After DROP DEFAULT, even a column that takes NULL needs a value. */
  readonly lacksDefault: boolean;
  /** Under IGNORE, an invalid value is replaced by the nearest valid one, with a warning. */
  readonly adjusts?: boolean;
  /** The session's time zone, for a column whose values depend on it. */
  readonly zone?: string | undefined;
}

const typedByShape = new WeakMap<TableShape, ReadonlyMap<string, TypedColumn>>();

export function typedColumns(shape: TableShape): ReadonlyMap<string, TypedColumn> {
  const known = typedByShape.get(shape);
  if (known !== undefined) return known;
  const stored = shape.view ? {} : storedTable(shape.name, shape.sql).columns;
  const columns = new Map(
    shape.columns.map(column => {
      const strict = column.mysqlType !== undefined;
      // Of a lenient column's type, only an ENUM's members are known, from its CHECK.
      const text = column.mysqlType ?? stored[column.name]?.type ?? '';
      return [
        column.name.toLowerCase(),
        {
          column,
          type: valueType(withCollationOf(column, text)),
          typeText: text,
          strict,
          portable: shape.portable === true,
          pads: stored[column.name]?.pads === true,
          lacksDefault: stored[column.name]?.noDefault === true,
          defaultExpression: stored[column.name]?.defaultExpression,
        },
      ];
    }),
  );
  typedByShape.set(shape, columns);
  return columns;
}

/** Whether every column has a MySQL type. */
export const isDeclaredTable = ({ view, columns }: TableShape): boolean =>
  !view && columns.every(({ mysqlType }) => mysqlType !== undefined);

/** Undefined for a column that the table lacks, or whose values are stored as they come. */
export function strictColumn(
  shape: TableShape | null,
  name: string | undefined,
  adjusts = false,
): TypedColumn | undefined {
  const typed =
    shape === null || name === undefined ? undefined : typedColumns(shape).get(name.toLowerCase());
  if (typed?.strict !== true || typed.type.kind === 'any') return undefined;
  return adjusts ? { ...typed, adjusts } : typed;
}

/** In a trigger, this stands for the time zone of whichever session fires it. */
export const firingZone = 'the zone of the write';

/** Converts a datetime with `localFunction` or `utcFunction`. `zone` is undefined for UTC. */
export function zoned(convert: string, value: Fragment, zone: string | undefined): Fragment {
  if (zone === undefined) return value;
  if (zone !== firingZone) return called(convert, value, quoteText(zone));
  // The way back is ambiguous in the hour that daylight saving time repeats.
  const [head, inner] = value;
  return convert === utcFunction && head === `${localFunction}(` && value.length === 3
    ? ['(', inner ?? '', ')']
    : called(convert, value);
}

const readsClock = (sql: string): boolean =>
  sqliteTokens(sql).some(token => token.text === 'current_timestamp' || tokenName(sql, token) === 'now');

export const firesBeforeInsert = ({ attached }: TableShape): boolean =>
  attached.some(({ kind, sql }) => {
    const head = kind === 'trigger' ? triggerHead(sql) : undefined;
    return head?.timing === 'BEFORE' && head.event === 'INSERT';
  });

export const inZone = (typed: TypedColumn, zone: string | undefined): TypedColumn =>
  zone !== undefined && /^(datetime|timestamp)$/.test(typed.type.kind) ? { ...typed, zone } : typed;

export function storingAs(
  value: Fragment,
  type: string,
  column: string,
  adjusts = false,
  roundsToEven = false,
): Fragment {
  // SQLite's string functions return binary data as text, which JavaScript would decode as UTF-8.
  const isComputed = !isParameter(value);
  const given = isComputed && valueType(type).kind === 'blob' ? sql`CAST(${value} AS BLOB)` : value;
  return called(
    adjusts ? adjustFunction : storeFunction,
    given,
    quoteText(type),
    quoteText(column),
    ...(roundsToEven ? ['1'] : []),
  );
}

/**
 * The SQLite text of a default as a column of the type stores it; the same text unless it is a literal that
 * the type changes. Throws OBS_SQL_INVALID_DEFAULT.
 */
export function storedConstant(text: string, type: string | undefined, column: string): string {
  const isQuoted = /^'(?:[^']|'')*'$/.test(text);
  if (type === undefined || !(isQuoted || /^-?[\d.]+$/.test(text))) return text;
  const given = isQuoted ? text.slice(1, -1).replaceAll("''", "'") : text;
  try {
    const stored = storedValue(/^-?\d+$/.test(text) ? BigInt(text) : given, valueType(type), column);
    const isNumber = typeof stored === 'number' || typeof stored === 'bigint';
    return stored === given || (isNumber && Number(stored) === Number(given)) ? text : quoteCell(stored);
  } catch (error) {
    throw new ObError('OBS_SQL_INVALID_DEFAULT', { column }, error);
  }
}

/** The conversions that SQLite's own functions can do. */
function portableStoring(value: Fragment, type: ValueType): Fragment {
  if (type.kind === 'decimal' && type.scale > 0) return sql`round(${value}, ${String(type.scale)})`;
  if (type.kind === 'integer') return sql`iif(typeof(${value}) = 'integer', ${value}, round(${value}))`;
  if (type.kind === 'blob') return sql`CAST(${value} AS BLOB)`;
  if (!('digits' in type) || type.kind === 'time') return value;
  if (type.digits === 0)
    return sql`ifnull(${type.kind === 'date' ? 'date' : 'datetime'}(${value}), ${value})`;
  const padded = sql`iif(length(${value}) > 19, ${value}, datetime(${value}) || '.') || '000000'`;
  return sql`ifnull(substr(${padded}, 1, ${String(20 + type.digits)}), ${value})`;
}

/** SQLite holds a DOUBLE and a DECIMAL alike, but an integer column rounds their halves differently. */
export function storing(value: Fragment, typed: TypedColumn, isDouble = false): Fragment {
  const { column, type, typeText, adjusts, zone } = typed;
  if (zone === firingZone) {
    const stored = type.kind === 'timestamp' ? zoned(utcFunction, value, zone) : value;
    return storing(stored, { ...typed, zone: undefined }, isDouble);
  }
  if (typed.portable) {
    const convert = (given: Fragment) => portableStoring(given, type);
    return adjusts === true ? convert(value) : checkedInTrigger(value, type, column.name, convert);
  }
  const storesUtc = type.kind === 'timestamp' ? '1' : '0';
  const given =
    zone === undefined ? value : sql`${zonedFunction}(${value}, ${quoteText(zone)}, ${storesUtc})`;
  return storingAs(
    given,
    withCollationOf(column, typeText),
    column.name,
    adjusts,
    isDouble && type.kind === 'integer',
  );
}

const needsValue = ({ column, lacksDefault, adjusts }: TypedColumn): boolean =>
  column.notNull || (lacksDefault && adjusts !== true);

/** A column's default in strict mode. Both SQLite's current time and a declared literal are in UTC. */
export function storedDefault(typed: TypedColumn): Fragment {
  const { column, zone, type } = typed;
  if (needsValue(typed) && !column.notNull) throw new ObError('OBS_SQL_NO_DEFAULT', { column: column.name });
  // A TIMESTAMP's literal needs its time of day to take a zone.
  const zonedType = type.kind === 'timestamp' && zone !== undefined ? typed.typeText : undefined;
  const declared = storedConstant(column.defaultSql ?? 'NULL', zonedType, column.name);
  const value = column.autoIncrement ? 'NULL' : `(${declared})`;
  const isUtc = type.kind === 'timestamp' || readsClock(value);
  if (zone === firingZone) return storing(isUtc ? zoned(localFunction, [value], zone) : [value], typed);
  return storing([zone !== undefined && isUtc ? `${value} || 'Z'` : value], typed);
}

/** SQLite keeps a default as it was written, which need not be the form that the type stores. */
function isCanonical(text: string, { column, type, typeText }: TypedColumn): boolean {
  if ('digits' in type || type.kind === 'blob' || isSingle(type)) return /^null$/i.test(text);
  return storedConstant(text, typeText, column.name) === text;
}

/**
 * The SQL text of the value for a column that an INSERT omits; undefined where SQLite's default is right.
 * Throws OBS_SQL_NO_DEFAULT.
 */
export function omittedValue(shape: TableShape, typed: TypedColumn): string | undefined {
  const { column, type, strict } = typed;
  if (!strict || column.generated || column.autoIncrement || column.fillsKey === true) return undefined;
  if (column.defaultSql !== null)
    return isCanonical(column.defaultSql, typed) ? undefined : textOf(storedDefault(typed));
  if (!needsValue(typed) || firesBeforeInsert(shape)) return undefined;
  if (type.kind === 'enum' && column.notNull) return quoteText(type.members[0] ?? '');
  throw new ObError('OBS_SQL_NO_DEFAULT', { column: column.name });
}
