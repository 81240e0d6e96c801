/**
 * MySQL's order of JSON values: null, numbers, strings, objects, arrays, booleans. A value's key is an SQLite
 * value in that order, since SQLite sorts numbers before texts and texts before blobs. Pure.
 */
import type { Cell } from '../../base/cell.ts';
import { type Json, membersOf } from './json-document.ts';

const [end, nullTag, numberTag, stringTag, objectTag, arrayTag, booleanTag] = [0, 1, 2, 3, 4, 5, 6];

export const booleanKey = (value: boolean): Buffer => Buffer.of(booleanTag, Number(value));

/** Bytes that sort as the number does. Integers that are one double are told apart by their digits. */
function numberBytes(text: string): Buffer {
  const bytes = Buffer.alloc(8);
  const number = Number(text) || 0;
  bytes.writeDoubleBE(number);
  const ordered = bytes.map((byte, at) => (number < 0 ? ~byte : at === 0 ? byte | 0x80 : byte));
  const digits = Math.abs(number) >= 2 ** 53 && /^-?\d+$/.test(text) ? text : '';
  return Buffer.concat([Buffer.of(numberTag), ordered, Buffer.from(digits), Buffer.of(end)]);
}

const stringBytes = (text: string): Buffer =>
  Buffer.concat([Buffer.of(stringTag), Buffer.from(text).map(byte => byte + 1), Buffer.of(end)]);

export function orderedBytes(value: Json): Buffer {
  if (Array.isArray(value))
    return Buffer.concat([Buffer.of(arrayTag), ...value.map(orderedBytes), Buffer.of(end)]);
  if (value instanceof Map) {
    const members = membersOf(value).flatMap(([key, member]) => [stringBytes(key), orderedBytes(member)]);
    return Buffer.concat([Buffer.of(objectTag), numberBytes(String(value.size)), ...members]);
  }
  if (value === 'null') return Buffer.of(nullTag);
  if (value === 'true' || value === 'false') return booleanKey(value === 'true');
  return value.startsWith('"') ? stringBytes(JSON.parse(value) as string) : numberBytes(value);
}

/** The key of a number or a string is that number or text, so it compares with SQL values too. */
export function jsonKey(value: Json): Cell {
  if (typeof value !== 'string' || value === 'true' || value === 'false') return orderedBytes(value);
  if (value === 'null') return Number.NEGATIVE_INFINITY;
  if (value.startsWith('"')) return JSON.parse(value) as string;
  return /^-?\d+$/.test(value) && BigInt.asIntN(64, BigInt(value)) === BigInt(value)
    ? BigInt(value)
    : Number(value);
}

/** ORDER BY tells arrays and objects apart only by their lengths. */
export function jsonSortKey(value: Json): Cell {
  if (typeof value === 'string') return jsonKey(value);
  const [tag, length] = Array.isArray(value) ? [arrayTag, value.length] : [objectTag, value.size];
  return Buffer.concat([Buffer.of(tag), numberBytes(String(length))]);
}
