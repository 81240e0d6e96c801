/**
 * libSQL's vector values: their six types, and their forms as blob and as text. A blob of even length holds
 * 32-bit floats; any other ends with the number of its type. The messages of errors are libSQL's, because
 * applications match them.
 */
import type { Cell } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { parsedTextCachedMax, vectorDimensionsMax } from '../limits.ts';

/** The numbers are those of the blobs. */
export const vectorTypes = {
  float32: 1,
  float64: 2,
  float1bit: 3,
  float8: 4,
  float16: 5,
  floatb16: 6,
} as const;
export type VectorType = (typeof vectorTypes)[keyof typeof vectorTypes];
const { float32, float64, float1bit, float8, float16, floatb16 } = vectorTypes;

export interface VectorShape {
  readonly type: VectorType;
  readonly dimensions: number;
}

export interface Vector extends VectorShape {
  /** The blob without the bytes that describe it. */
  readonly data: Uint8Array;
}

export type Elements = Float32Array | Float64Array;

export const vectorError = (sqliteMessage: string): ObError =>
  new ObError('OBS_SQL_VECTOR', { sqliteCode: 'SQLITE_ERROR', sqliteMessage });

/** In `float8`, a byte for each element is followed by padding, a step and a minimum. */
export function dataBytesOf({ type, dimensions }: VectorShape): number {
  if (type === float1bit) return Math.ceil(dimensions / 8);
  if (type === float8) return 4 * Math.ceil(dimensions / 4) + 8;
  return dimensions * (type === float64 ? 8 : type === float32 ? 4 : 2);
}

const bytesOf = ({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array =>
  new Uint8Array(buffer, byteOffset, byteLength);

/** A text gives `float32`, unless `textType` is `float64`. Throws OBS_SQL_VECTOR. */
export function vectorOf(value: Cell, textType: VectorType = float32): Vector {
  if (value instanceof Uint8Array) return fromBlob(value);
  if (typeof value === 'string') return fromText(value, textType === float64 ? float64 : float32);
  const got = value === null ? 'NULL' : typeof value === 'bigint' ? 'INTEGER' : 'FLOAT';
  throw vectorError(`vector: unexpected value type: got ${got}, expected TEXT or BLOB`);
}

function fromBlob(blob: Uint8Array): Vector {
  const isPlain = blob.length % 2 === 0;
  const bytes = isPlain ? blob.length : blob.length - 1;
  const type = (isPlain ? float32 : blob[bytes]) as VectorType;
  if (type < float32 || type > floatb16) throw vectorError(`vector: unexpected binary type: ${type}`);
  const unused = blob[bytes - 1] ?? 0;
  const dimensions =
    type === float1bit
      ? 8 * bytes - unused
      : type === float8
        ? bytes - 10 - unused
        : Math.floor(bytes / dataBytesOf({ type, dimensions: 1 }));
  if (dimensions > vectorDimensionsMax)
    throw vectorError(`vector: max size exceeded: ${dimensions} > ${vectorDimensionsMax}`);
  const wanted = dataBytesOf({ type, dimensions });
  const found = type === float1bit && bytes > 0 ? wanted : type === float8 ? bytes - 2 : bytes;
  if (dimensions < 0 || found !== wanted || (type === float1bit && bytes === 0))
    throw vectorError(
      `vector: unexpected data part size: type=${type}, dims=${dimensions}, ${found} != ${wanted}`,
    );
  return { type, dimensions, data: wanted === blob.length ? blob : blob.subarray(0, wanted) };
}

/** A scan passes the same text for every row. */
let parsed: { readonly text: string; readonly vector: Vector } | undefined;

function fromText(text: string, type: VectorType): Vector {
  if (parsed?.text === text && parsed.vector.type === type) return parsed.vector;
  const bare = text.replaceAll(/[ \t-\r]+/g, '');
  if (!bare.startsWith('[')) throw vectorError("vector: must start with '['");
  const close = bare.indexOf(']');
  const list = bare.slice(1, close < 0 ? undefined : close);
  const items = list === '' ? [] : list.split(',', vectorDimensionsMax + 1);
  if (close < 0) items.pop();
  const numbers = items.map((item, at) => {
    if (/^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i.test(item)) return Number(item);
    throw vectorError(`vector: invalid float at position ${at}: '${item.slice(0, 1_024)}'`);
  });
  if (numbers.length > vectorDimensionsMax)
    throw vectorError(`vector: max size exceeded ${vectorDimensionsMax}`);
  if (close < 0) throw vectorError("vector: must end with ']'");
  if (close < bare.length - 1) throw vectorError("vector: non-space symbols after closing ']' are forbidden");
  const data = bytesOf(type === float64 ? new Float64Array(numbers) : new Float32Array(numbers));
  const vector = { type, dimensions: numbers.length, data };
  if (text.length <= parsedTextCachedMax) parsed = { text, vector };
  return vector;
}

export function blobOf({ type, dimensions, data }: Vector): Uint8Array {
  if (type === float32) return data;
  let tail: number[] = [];
  if (type === float8) tail = [0, data.length - 8 - dimensions];
  if (type === float1bit) {
    const padding = data.length % 2 === 0 ? [0] : [];
    tail = [...padding, 8 * (data.length + padding.length + 1) - dimensions];
  }
  return Buffer.concat([data, Uint8Array.of(...tail, type)]);
}

/** An element of `float8` is its byte times the step, plus the minimum. */
export function scaleOf({ data }: Vector): readonly [step: number, minimum: number] {
  const view = new DataView(data.buffer, data.byteOffset + data.length - 8);
  return [view.getFloat32(0, true), view.getFloat32(4, true)];
}

/** The result may share the vector's memory. */
export function elementsOf(vector: Vector): Elements {
  const { type, dimensions, data } = vector;
  const { buffer, byteOffset } = data.byteOffset % 8 === 0 ? data : new Uint8Array(data);
  if (type === float32) return new Float32Array(buffer, byteOffset, dimensions);
  if (type === float64) return new Float64Array(buffer, byteOffset, dimensions);
  if (type === float16) return new Float32Array(new Float16Array(buffer, byteOffset, dimensions));
  if (type === floatb16)
    return new Float32Array(
      new Uint32Array(new Uint16Array(buffer, byteOffset, dimensions)).map(bits => bits << 16).buffer,
    );
  const elements = new Float32Array(dimensions);
  if (type === float1bit) return elements.map((_, at) => (((data[at >> 3] ?? 0) >> (at % 8)) & 1) * 2 - 1);
  const [step, minimum] = scaleOf(vector);
  for (let at = 0; at < dimensions; at++) elements[at] = Math.fround(step * (data[at] ?? 0)) + minimum;
  return elements;
}

export function converted(vector: Vector, type: VectorType): Vector {
  if (vector.type === type) return vector;
  const { dimensions } = vector;
  return { type, dimensions, data: bytesOf(encoded(elementsOf(vector), type)) };
}

function encoded(elements: Elements, type: VectorType): ArrayBufferView {
  if (type === float64) return new Float64Array(elements);
  const singles = new Float32Array(elements);
  if (type === float32) return singles;
  if (type === float16) return new Float16Array(singles);
  if (type === floatb16) return new Uint16Array(new Uint32Array(singles.buffer).map(bits => bits >>> 16));
  const data = new Uint8Array(dataBytesOf({ type, dimensions: elements.length }));
  if (type === float1bit) {
    for (const [at, element] of elements.entries())
      if (element > 0) data[at >> 3] = (data[at >> 3] ?? 0) | (1 << (at % 8));
    return data;
  }
  const sorted = singles.toSorted();
  const minimum = sorted[0] ?? 0;
  const step = Math.fround(Math.fround((sorted.at(-1) ?? 0) - minimum) / 255);
  const rounded = elements instanceof Float64Array ? Number : Math.fround;
  for (const [at, element] of elements.entries())
    data[at] = Math.min(255, Math.max(0, Math.fround(rounded(element - minimum) / step))) + 0.5;
  data.set(bytesOf(Float32Array.of(step, minimum)), data.length - 8);
  return data;
}

export const textOf = (vector: Vector): string => `[${Array.from(elementsOf(vector), shortText).join()}]`;

/** Six significant digits, as SQLite's `%g` prints them. */
function shortText(value: number): string {
  if (!Number.isFinite(value)) return String(value).replace('Infinity', 'Inf');
  const [digits, power] = value.toExponential(5).split('e').map(Number) as [number, number];
  if (power >= -4 && power < 6) return String(Number(value.toPrecision(6)));
  return `${digits}e${power < 0 ? '-' : '+'}${String(Math.abs(power)).padStart(2, '0')}`;
}
