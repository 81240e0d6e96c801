/**
 * Decodes the parameter values of COM_STMT_EXECUTE. Integers become numbers (bigints beyond 2^53), dates and
 * decimals become text, and byte strings become blobs or text according to their type. Values are copied out
 * of the packet.
 */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import { type ByteReader, textOrBlob } from './byte-reader.ts';
import type { CharacterSet } from './character-sets.ts';
import { decodeDateParameter, decodeTimeParameter } from './temporal.ts';
import { type } from './wire-constants.ts';

/** Type codes and unsigned flags, as the client bound them last: it need not repeat them. */
export type ParameterTypes = readonly number[];

const unsignedFlag = 0x8000;

/** Reads from behind the iteration count. `longData` holds values sent ahead, by position. */
export function decodeParameters(
  reader: ByteReader,
  count: number,
  boundBefore: ParameterTypes,
  longData: ReadonlyMap<number, readonly Uint8Array[]>,
): { readonly values: readonly Cell[]; readonly types: ParameterTypes } {
  if (count === 0) return { values: [], types: [] };
  const nulls = reader.bytes((count + 7) >> 3, 'NULL bitmap');
  const bindsTypes = reader.u8('new parameters flag') === 1;
  let types = boundBefore;
  if (bindsTypes) {
    const read: number[] = [];
    for (let index = 0; index < count; index++) read.push(reader.u16('parameter type'));
    types = read;
  }
  if (types.length !== count) throw new ObError('OBS_SQL_MALFORMED_PACKET', { what: 'parameter types' });
  const values: Cell[] = [];
  for (let index = 0; index < count; index++) {
    const bound = types[index] ?? type.null;
    const ahead = longData.get(index);
    if (ahead !== undefined) values.push(fromLongData(ahead, bound & 0xff));
    else if ((((nulls[index >> 3] ?? 0) >> (index & 7)) & 1) === 1) values.push(null);
    else values.push(decodeValue(reader, bound & 0xff, (bound & unsignedFlag) !== 0));
  }
  return { values, types };
}

/** Marks the values that were sent as FLOAT or DOUBLE: as numbers, whole ones look like integers. */
export function withDoubles(
  values: readonly Cell[],
  types: ParameterTypes,
): readonly Cell[] & { readonly doubles?: ReadonlySet<number> } {
  let doubles: Set<number> | undefined;
  for (const [index, bound] of types.entries())
    if ((bound & 0xff) === type.double || (bound & 0xff) === type.float) (doubles ??= new Set()).add(index);
  return doubles === undefined ? values : Object.assign(values, { doubles });
}

/** Marks the values that were sent as DECIMAL: they are decoded as text, which keeps all their digits. */
export function withDecimals(
  values: readonly Cell[],
  types: ParameterTypes,
): readonly Cell[] & { readonly decimals?: ReadonlySet<number> } {
  if (!types.some(isDecimal)) return values;
  return Object.assign(values, {
    decimals: new Set(types.flatMap((bound, at) => (isDecimal(bound) ? at : []))),
  });
}

const isDecimal = (bound: number): boolean =>
  (bound & 0xff) === type.newDecimal || (bound & 0xff) === type.decimal;

const textTypes = new Set<number>([type.varchar, type.varString, type.string, type.enum, type.set]);
const sentAsText = new Set<number>([type.decimal, type.newDecimal, type.json]);
const blobTypes = new Set<number>([
  type.bit,
  type.tinyBlob,
  type.mediumBlob,
  type.longBlob,
  type.blob,
  type.geometry,
]);

/** Decodes the text parameters again, for a client that does not send UTF-8. */
export const convertParameters = (
  values: readonly Cell[],
  types: ParameterTypes,
  from: CharacterSet,
): readonly Cell[] =>
  values.map((value, index) => {
    if (!textTypes.has((types[index] ?? type.null) & 0xff)) return value;
    if (typeof value === 'string') return from.decode(Buffer.from(value));
    return value instanceof Uint8Array ? from.decode(value) : value;
  });

function decodeValue(reader: ByteReader, code: number, unsigned: boolean): Cell {
  switch (code) {
    case type.null:
      return null;
    case type.tiny:
      return unsigned ? reader.u8('TINY') : reader.i8('TINY');
    case type.short:
    case type.year:
      return unsigned ? reader.u16('SHORT') : reader.i16('SHORT');
    case type.long:
    case type.int24:
      return unsigned ? reader.u32('LONG') : reader.i32('LONG');
    case type.longlong:
      return unsigned ? reader.u64('LONGLONG') : reader.i64('LONGLONG');
    case type.float:
      return reader.float('FLOAT');
    case type.double:
      return reader.double('DOUBLE');
    case type.date:
      return decodeDateParameter(reader, true);
    case type.datetime:
    case type.timestamp:
      return decodeDateParameter(reader, false);
    case type.time:
      return decodeTimeParameter(reader);
    default:
      if (blobTypes.has(code)) return new Uint8Array(reader.lengthEncodedBytes('blob'));
      if (textTypes.has(code) || sentAsText.has(code)) return reader.lengthEncodedTextOrBlob('text');
      throw new ObError('OBS_SQL_MALFORMED_PACKET', { what: `parameter type ${code}` });
  }
}

function fromLongData(parts: readonly Uint8Array[], code: number): Cell {
  const whole = Buffer.concat(parts);
  return blobTypes.has(code) ? new Uint8Array(whole) : textOrBlob(whole);
}
