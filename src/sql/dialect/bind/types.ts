/** The MySQL type of an expression, and the rules by which types combine. Pure. */
import {
  describeCollation,
  isSingleByte,
  type SingleByteWeights,
  type Weights,
} from '../../../base/collations.ts';
import { isSingle, longestMember, type ValueType } from '../../../builtins/values/value-type.ts';
import type { TypedColumn } from '../print/column-values.ts';

/**
 * `unknown`: a bound string, a lenient column, or the result of a function of SQLite; it may be any value.
 * `number`: the result of arithmetic on such a value.
 */
type Kind =
  | 'null'
  | 'integer'
  | 'decimal'
  | 'double'
  | 'number'
  | 'text'
  | 'binary'
  | 'enum'
  | 'set'
  | 'json'
  | 'date'
  | 'datetime'
  | 'timestamp'
  | 'time'
  | 'unknown';

export interface Collation {
  /** `default` compares bytes too, but LIKE ignores the case of ASCII letters. `nocase` is SQLite's. */
  readonly name: 'default' | 'binary' | 'nocase' | Weights | SingleByteWeights;
  /** The collation's origin, strongest first. That of text in JSON is as weak as the connection's. */
  readonly origin: 'clause' | 'column' | 'connection';
  /** MySQL's name, if it is the collation of a text column, a COLLATE clause or the connection. */
  readonly declared?: string;
  /** The column that has it takes only the characters of its set. */
  readonly keepsSet?: boolean;
  /** A `binary` collation that ignores trailing spaces: SQLite's `RTRIM`. */
  readonly pads?: boolean;
  /** It pads, but its column and indexes are stored with SQLite's `BINARY`. */
  readonly isStoredUnpadded?: boolean;
}

export interface SqlType {
  readonly kind: Kind;
  /** The maximum number of characters in a value's text, or NaN if unknown. */
  readonly length: number;
  /** The fractional digits of a number or a time. A `number` has those of its DECIMAL operands. */
  readonly scale: number;
  readonly nullable: boolean;
  readonly unsigned?: boolean;
  /** MySQL's name, where it is not the usual one of the kind: `int`, `year`, `char`, `mediumtext` */
  readonly name?: string | undefined;
  readonly members?: readonly string[];
  /** Absent if only SQLite knows the collation. */
  readonly collation?: Collation | undefined;
  /** True for a DECIMAL with digits beyond its scale, such as a quotient before it is displayed. */
  readonly unrounded?: boolean;
  /** True for a choice among numbers of several scales, whose value keeps its own scale in MySQL. */
  readonly hasMixedScales?: boolean;
  /**
   * The type of a column whose text is not that of its number: a BIT, or a FLOAT or a DOUBLE with a scale.
   */
  readonly ofColumn?: ValueType | undefined;
  /** Set for a DOUBLE that is computed from a FLOAT(M,D) or a DOUBLE(M,D), and has a scale. */
  readonly comparedScale?: number;
  /** True for the relevance of MATCH, and what is computed from it. */
  readonly isRelevance?: true;
  /** True for the result of a condition, which JSON treats as `true` or `false`. */
  readonly isBoolean?: boolean;
  /** A hint for an `unknown` value: the kind of a bound string, or that it is a date in any format. */
  readonly holds?: 'decimal' | 'numeral' | 'text' | 'bytes' | 'date' | undefined;
  /** True for a bound number with a fraction that no double holds. */
  readonly isLong?: true;
  /**
   * For a value of an adopted column, SQLite's declaration in upper case. It guarantees nothing about the
   * value, so it only chooses the type that a client is sent.
   */
  readonly sentAs?: string | undefined;
}

export const precisionMax = 65;
const scaleMax = 30;

export const unknown: SqlType = { kind: 'unknown', length: Number.NaN, scale: 0, nullable: true };
export const someDate: SqlType = { ...unknown, holds: 'date' };
export const nullType: SqlType = { kind: 'null', length: 0, scale: 0, nullable: true };
export const double: SqlType = { kind: 'double', length: 23, scale: 0, nullable: false };
export const json: SqlType = { kind: 'json', length: 2 ** 30 - 1, scale: 0, nullable: true };
export const date: SqlType = { kind: 'date', length: 10, scale: 0, nullable: false };

export const integer = (length: number, unsigned = false): SqlType => ({
  kind: 'integer',
  length,
  scale: 0,
  nullable: false,
  unsigned,
});
export const boolean: SqlType = { ...integer(1), isBoolean: true };
export const bigint = integer(21);
export const unsignedBigint = integer(21, true);
export const someNumber = (scale: number): SqlType => ({ ...unknown, kind: 'number', scale });

export function decimal(digits: number, fraction: number, unsigned = false): SqlType {
  const [precision, scale] = [Math.min(digits, precisionMax), Math.min(fraction, scaleMax)];
  return {
    kind: 'decimal',
    length: precision + Math.sign(scale) + Number(!unsigned),
    scale,
    nullable: false,
    unsigned,
  };
}

export const text = (length: number, collation?: Collation): SqlType => ({
  kind: 'text',
  length,
  scale: 0,
  nullable: false,
  collation,
});
export const binary = (length: number): SqlType => ({ kind: 'binary', length, scale: 0, nullable: false });

const withFraction =
  (kind: Kind, length: number) =>
  (digits: number): SqlType => {
    const scale = Math.min(digits, 6);
    return { kind, length: length + scale + Math.sign(scale), scale, nullable: false };
  };
export const datetime = withFraction('datetime', 19);
export const time = withFraction('time', 10);

export const orNull = (type: SqlType, nullable = true): SqlType =>
  type.nullable || !nullable ? type : { ...type, nullable };

export const isExact = ({ kind }: SqlType): boolean => kind === 'integer' || kind === 'decimal';
export const isNumeric = (type: SqlType): boolean =>
  isExact(type) || type.kind === 'double' || type.kind === 'number';
export const isTextual = ({ kind }: SqlType): boolean => kind === 'text' || kind === 'enum' || kind === 'set';
export const hasDate = ({ kind }: SqlType): boolean =>
  kind === 'date' || kind === 'datetime' || kind === 'timestamp';
export const isTemporal = (type: SqlType): boolean => hasDate(type) || type.kind === 'time';

export const holdsNumber = ({ holds }: SqlType): boolean => holds === 'decimal' || holds === 'numeral';
export const holdsText = ({ holds }: SqlType): boolean => holds === 'text' || holds === 'numeral';

/** The digits of an integer or a DECIMAL. */
export const precisionOf = ({ length, scale, unsigned }: SqlType): number =>
  Math.max(1, length - Math.sign(scale) - Number(unsigned !== true));

export const wholeDigits = (type: SqlType): number => precisionOf(type) - type.scale;

/** The type that a value has in arithmetic. A date or time counts as its digits. */
export function asNumeric(type: SqlType): SqlType {
  if (isNumeric(type)) return type;
  if (type.kind === 'unknown') return someNumber(0);
  if (!isTemporal(type)) return orNull(double, type.nullable);
  const digits = type.kind === 'date' ? 8 : type.kind === 'time' ? 7 : 14;
  return orNull(
    type.scale === 0 ? integer(digits + 1) : decimal(digits + type.scale, type.scale),
    type.nullable,
  );
}

export const ignoresCase = (collation: Collation | undefined): boolean =>
  collation !== undefined &&
  (isSingleByte(collation.name)
    ? describeCollation(collation.name).weights !== undefined
    : collation.name !== 'binary' && collation.name !== 'default');

const origins = ['clause', 'column', 'connection'];
const strengthOf = ({ name, origin }: Collation): number =>
  4 * origins.indexOf(origin) + (name === 'binary' ? 0 : name === 'nocase' ? 2 : name === 'default' ? 3 : 1);

/** A JSON document that is used as text has `utf8mb4_bin`, as strongly as a column does. */
const documentCollation: Collation = { name: 'binary', origin: 'column' };

/** That of `->>`: `utf8mb4_bin`, which yields to a column's. */
export const unquotedCollation: Collation = { name: 'binary', origin: 'connection', pads: true };

/** The collation in which values of these types are compared or joined. */
export function commonCollation(types: readonly SqlType[]): Collation | undefined {
  let strongest: Collation | undefined;
  for (const { kind, collation = kind === 'json' ? documentCollation : undefined } of types)
    if (collation !== undefined && (strongest === undefined || strengthOf(collation) < strengthOf(strongest)))
      strongest = collation;
  // That of the connection yields to one that only SQLite knows.
  if (strongest?.origin !== 'connection') return strongest;
  if (!types.some(type => type.collation === undefined && (type.kind === 'unknown' || isTextual(type))))
    return strongest;
  return strongest.name === 'binary' && strongest.declared === undefined
    ? { ...strongest, pads: false }
    : undefined;
}

/** A string that is made of values of these types: binary if one of them is. */
export const stringOf = (types: readonly SqlType[], length: number): SqlType =>
  types.some(({ kind }) => kind === 'binary') ? binary(length) : text(length, commonCollation(types));

const largest = (types: readonly SqlType[], measure: (type: SqlType) => number): number =>
  types.reduce((most, type) => Math.max(most, measure(type)), 0);

/** Infinity for a value without a scale, such as a text, a parameter or a plain DOUBLE. */
export function fixedScaleOf(type: SqlType): number {
  if (isExact(type) || type.kind === 'null') return type.scale;
  return (
    type.comparedScale ?? (type.ofColumn?.kind === 'float' ? type.ofColumn.scale : undefined) ?? Infinity
  );
}

const integerNames = ['tinyint', 'smallint', 'mediumint', 'int', undefined];

function commonNumber(types: readonly SqlType[]): SqlType {
  const scale = largest(types, type => type.scale);
  const scaled = types.find(({ ofColumn }) => ofColumn?.kind === 'float');
  if (scaled && types.every(({ kind, ofColumn }) => kind === 'integer' || ofColumn === scaled.ofColumn))
    return scaled;
  if (types.some(({ kind }) => kind === 'double')) {
    const comparedScale = largest(types, fixedScaleOf);
    if (comparedScale < Infinity) return { ...double, comparedScale };
    const isFloat = types.every(({ kind, name }) => name === 'float' || kind === 'integer');
    return isFloat ? { ...double, name: 'float' } : double;
  }
  if (!types.every(isExact)) return someNumber(scale);
  const unsigned = types.every(type => type.unsigned);
  const digits = largest(types, wholeDigits);
  if (types.some(({ kind }) => kind === 'decimal'))
    return {
      ...decimal(digits + scale, scale, unsigned),
      unrounded: types.some(type => type.unrounded),
      hasMixedScales: types.some(type => type.scale < scale || type.hasMixedScales),
    };
  // An unsigned value needs the next wider type among signed ones.
  const width = largest(
    types,
    type => integerNames.indexOf(type.name) + Number(type.unsigned === true && !unsigned),
  );
  if (width >= integerNames.length) return decimal(digits, 0);
  const name = types.every(type => type.name === types[0]?.name && type.unsigned === types[0]?.unsigned)
    ? types[0]?.name
    : integerNames[width];
  return {
    ...integer(
      largest(types, type => type.length + Number(type.unsigned === true && !unsigned)),
      unsigned,
    ),
    name,
  };
}

function commonOf(types: readonly SqlType[]): SqlType {
  const [first = nullType] = types;
  const all = (kind: Kind): boolean => types.every(type => type.kind === kind);
  if (types.length === 0 || all('json') || all('date')) return first;
  const isNumber = (type: SqlType): boolean => isNumeric(type) || type.holds === 'decimal';
  if (types.some(isNumber) && types.every(type => isNumeric(type) || holdsNumber(type)))
    return types.some(isNumeric) ? commonNumber(types) : { ...unknown, holds: 'decimal' };
  const scale = largest(types, type => type.scale);
  if (all('time')) return time(scale);
  if (types.every(hasDate)) return { ...datetime(scale), kind: all('timestamp') ? 'timestamp' : 'datetime' };
  const isDate = (type: SqlType): boolean => hasDate(type) || type.holds === 'date';
  if (types.some(isDate) && types.every(type => isDate(type) || holdsText(type))) return someDate;
  const collation = commonCollation(types);
  if (types.every(holdsText))
    return { ...unknown, collation, holds: types.every(holdsNumber) ? 'numeral' : 'text' };
  // A parameter beside a column that ignores case is a text of its collation.
  const isCollated = ignoresCase(collation) && collation?.origin === 'column';
  if (
    !isCollated &&
    types.some(({ kind, holds }) => kind === 'unknown' && (holds === undefined || holds === 'bytes'))
  )
    return { ...unknown, collation };
  const name =
    types.find(type => /text|blob/.test(type.name ?? ''))?.name ??
    (types.every(type => type.name === first.name) ? first.name : undefined);
  return {
    ...stringOf(
      types,
      largest(types, type => type.length),
    ),
    name,
  };
}

/** The type of a value that may be any of these, as in CASE, COALESCE and UNION. */
export function commonType(types: readonly SqlType[]): SqlType {
  const given = types.filter(({ kind }) => kind !== 'null');
  const common = { ...commonOf(given), nullable: types.some(({ nullable }) => nullable) };
  if (given.some(type => type.isRelevance)) return { ...common, isRelevance: true };
  const declared = given.find(type => type.sentAs !== undefined);
  if (declared === undefined) return common;
  const { sentAs } = declared;
  const agrees = (type: SqlType): boolean =>
    type.sentAs === sentAs || (isExact(type) && isSentAsDecimal(declared));
  return given.every(agrees) ? { ...common, sentAs } : common;
}

export const isSentAsDecimal = ({ sentAs = '' }: SqlType): boolean => /^(DECIMAL|NUMERIC|DEC)\b/.test(sentAs);

const integerNamesByLength: Readonly<Record<number, string>> = {
  3: 'tinyint',
  5: 'smallint',
  7: 'mediumint',
  8: 'mediumint',
  10: 'int',
};

function declaredInteger({ min, max }: { min: bigint; max: bigint }): SqlType {
  const digits = String(max).length;
  const length = digits >= 19 ? 20 : digits === 7 ? 9 : digits + Number(min < 0n);
  return { ...integer(length, min === 0n), name: integerNamesByLength[digits] };
}

/** The type of the values of a declaration such as `decimal(10,2)`, which `type` describes. */
function declaredType(type: ValueType, declaration: string): SqlType {
  const name = /^\w*/.exec(declaration)?.[0];
  switch (type.kind) {
    case 'integer':
      return /^(tinyint\(1\)|bool)/.test(declaration)
        ? { ...integer(1), name: 'tinyint' }
        : declaredInteger(type);
    case 'bit':
      return { ...integer(String(type.max).length, true), ofColumn: type };
    case 'year':
      return { ...integer(4, true), name };
    case 'decimal':
      return decimal(type.precision, type.scale, type.unsigned);
    case 'float':
      return {
        ...double,
        length: 22,
        ofColumn: type.scale === undefined ? undefined : type,
        name: type.isSingle ? (isSingle(type) ? 'float' : 'scaled float') : undefined,
      };
    case 'chars':
      return { ...text(type.length), name: type.trims ? 'char' : undefined };
    case 'text':
      return { ...text(type.length), name };
    case 'blob':
      return { ...binary(type.length), name: name === 'varbinary' ? undefined : name };
    case 'enum':
    case 'set':
      return { ...text(longestMember(type)), kind: type.kind, members: type.members };
    case 'date':
      return date;
    case 'datetime':
    case 'timestamp':
      return { ...datetime(type.digits), kind: type.kind };
    case 'time':
      return time(type.digits);
    case 'json':
      return json;
    case 'any':
      return unknown;
  }
}

/** A lenient column may hold anything, unless it is an ENUM. A view does not record collations. */
export function columnType(
  { column, type, typeText, strict, pads }: TypedColumn,
  isOfView: boolean,
): SqlType {
  const declared = strict || type.kind === 'enum' ? declaredType(type, typeText) : unknown;
  // ENUM and SET columns store no weights, and neither do the `_ci` columns of early releases.
  const weights =
    column.weights ??
    (column.caseless === true ? describeCollation(column.collation ?? '').weights : undefined);
  const name =
    weights ?? (column.caseless === true ? 'nocase' : column.bytewise === true ? 'binary' : 'default');
  const isStoredUnpadded =
    !pads && declared.kind === 'text' && describeCollation(column.collation ?? '').padsBytes;
  const padding = isStoredUnpadded ? { pads: true, isStoredUnpadded } : pads && { pads };
  const hasCollation = isTextual(declared) && strict && (!isOfView || column.weights !== undefined);
  const named =
    isTextual(declared) && !isOfView
      ? { declared: column.collation ?? 'utf8mb4_bin', ...(column.keepsSet === true && { keepsSet: true }) }
      : {};
  return {
    ...declared,
    nullable: !column.notNull && !column.autoIncrement,
    collation: hasCollation ? { name, origin: 'column', ...named, ...padding } : undefined,
    ...(declared === unknown &&
      !strict &&
      column.declaredType !== '' && { sentAs: column.declaredType.toUpperCase() }),
  };
}

/** The longest VARCHAR, in characters. */
const varcharMax = 16_383;
/** The whole digits of a computed DOUBLE that has a scale. */
const doubleDigits = 17;

/** The declaration of a column that holds every value of the type; undefined if there is none. */
export function declarationOfType(type: SqlType): string | undefined {
  const { kind, length, scale, name } = type;
  const sign = type.unsigned === true ? ' unsigned' : '';
  switch (kind) {
    case 'integer':
      return name === 'year' ? name : `${name ?? 'bigint'}${sign}`;
    case 'decimal':
      return `decimal(${Math.max(precisionOf(type), scale)},${scale})${sign}`;
    case 'double': {
      const fixed = fixedScaleOf(type);
      return name === 'float' ? name : fixed > scaleMax ? kind : `double(${doubleDigits + fixed},${fixed})`;
    }
    case 'json':
    case 'date':
      return kind;
    case 'datetime':
    case 'timestamp':
    case 'time':
      return scale === 0 ? kind : `${kind}(${scale})`;
    case 'text':
    case 'enum':
    case 'set':
    case 'binary': {
      const [sized, large] = kind === 'binary' ? ['binary', 'blob'] : ['char', 'text'];
      if (name?.endsWith(large) === true) return name;
      if (length <= varcharMax) return `${name ?? `var${sized}`}(${length})`;
      return Number.isNaN(length) ? undefined : `${length < 2 ** 22 ? 'medium' : 'long'}${large}`;
    }
    default:
      return undefined;
  }
}
