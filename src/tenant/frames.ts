/**
 * The bytes of the messages between the server and a worker. A frame is its length, followed by one tagged
 * value. `v8.serialize` costs microseconds for each call, so it gets only the values that have no tag here.
 *
 * Decoding returns what a structured clone would, except that no two parts of it are the same object. It
 * validates nothing, because both ends are the same program.
 */
import { deserialize, serialize } from 'node:v8';

const tag = {
  undefined: 0,
  null: 1,
  false: 2,
  true: 3,
  int32: 4,
  double: 5,
  int64: 6,
  latin1: 7,
  utf16: 8,
  bytes: 9,
  array: 10,
  record: 11,
  serialized: 12,
} as const;

const lengthBytes = 4;
/** A tag and a 64-bit value, which is the most that any value needs before its contents. */
const headBytesMax = 9;
const slabBytes = 65_536;
/** A loop copies a string of up to this length faster than a call into Node does. */
const shortTextMax = 24;
const wideCharacter = /[^\0-\xff]/;

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Frames follow each other in a slab that is never reused, so a socket may write them later. */
class FrameWriter {
  #slab = Buffer.allocUnsafeSlow(slabBytes);
  #view = viewOf(this.#slab);
  #start = 0;
  #at = 0;

  frame(message: unknown): Buffer {
    this.#start = this.#at;
    this.#reserve(lengthBytes);
    this.#at += lengthBytes;
    this.#value(message);
    this.#view.setUint32(this.#start, this.#at - this.#start, true);
    const frame = this.#slab.subarray(this.#start, this.#at);
    this.#start = this.#at;
    if (this.#slab.length > slabBytes) this.#moveTo(slabBytes);
    return frame;
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes > this.#slab.length)
      this.#moveTo(Math.max(slabBytes, 2 * (this.#at - this.#start) + bytes));
  }

  #moveTo(bytes: number): void {
    const slab = Buffer.allocUnsafeSlow(bytes);
    this.#at = this.#slab.copy(slab, 0, this.#start, this.#at);
    this.#start = 0;
    this.#slab = slab;
    this.#view = viewOf(slab);
  }

  #value(value: unknown): void {
    this.#reserve(headBytesMax);
    if (typeof value === 'number') this.#number(value);
    else if (typeof value === 'string') this.#text(value);
    else if (value === undefined) this.#slab[this.#at++] = tag.undefined;
    else if (value === null) this.#slab[this.#at++] = tag.null;
    else if (typeof value === 'boolean') this.#slab[this.#at++] = value ? tag.true : tag.false;
    else if (Array.isArray(value)) {
      this.#head(tag.array, value.length);
      for (const item of value) this.#value(item);
    } else if (typeof value === 'bigint' && BigInt.asIntN(64, value) === value) {
      this.#slab[this.#at] = tag.int64;
      this.#view.setBigInt64(this.#at + 1, value, true);
      this.#at += headBytesMax;
    } else if (value instanceof Uint8Array) this.#bytes(tag.bytes, value);
    else if (Object.getPrototypeOf(value) === Object.prototype) {
      const names = Object.keys(value);
      this.#head(tag.record, names.length);
      for (const name of names) {
        this.#value(name);
        this.#value((value as Record<string, unknown>)[name]);
      }
    } else this.#bytes(tag.serialized, serialize(value));
  }

  #head(kind: number, count: number): void {
    this.#slab[this.#at] = kind;
    this.#view.setInt32(this.#at + 1, count, true);
    this.#at += 1 + lengthBytes;
  }

  #number(value: number): void {
    if (Object.is(value | 0, value)) return this.#head(tag.int32, value);
    this.#slab[this.#at] = tag.double;
    this.#view.setFloat64(this.#at + 1, value, true);
    this.#at += headBytesMax;
  }

  /** UTF-8 would lose a lone surrogate, and takes longer to convert. */
  #text(text: string): void {
    const isWide = wideCharacter.test(text);
    const bytes = isWide ? 2 * text.length : text.length;
    this.#head(isWide ? tag.utf16 : tag.latin1, bytes);
    this.#reserve(bytes);
    const [slab, at] = [this.#slab, this.#at];
    if (isWide || bytes > shortTextMax) slab.write(text, at, bytes, isWide ? 'utf16le' : 'latin1');
    else for (let index = 0; index < bytes; index++) slab[at + index] = text.charCodeAt(index);
    this.#at += bytes;
  }

  #bytes(kind: number, bytes: Uint8Array): void {
    this.#head(kind, bytes.length);
    this.#reserve(bytes.length);
    this.#slab.set(bytes, this.#at);
    this.#at += bytes.length;
  }
}

const writer = new FrameWriter();

export const encodeFrame = (message: unknown): Buffer => writer.frame(message);

/** Turns a stream's chunks into messages. A frame whose end never arrives gives none. */
export class FrameReader {
  /** The chunks of an incomplete frame. */
  #parts: Buffer[] = [];
  #partsBytes = 0;
  #neededBytes = 0;
  #source: Buffer = Buffer.alloc(0);
  #at = 0;

  /** Adds the complete messages to `messages`. The caller may reuse `chunk` afterwards. */
  read(chunk: Buffer, messages: unknown[] = []): unknown[] {
    if (this.#partsBytes + chunk.length < this.#neededBytes) {
      this.#keep(chunk);
      return messages;
    }
    const source = this.#partsBytes === 0 ? chunk : Buffer.concat([...this.#parts.splice(0), chunk]);
    this.#partsBytes = 0;
    this.#neededBytes = 0;
    this.#source = source;
    for (let start = 0; start < source.length; start = this.#at) {
      const left = source.length - start;
      const bytes = left < lengthBytes ? lengthBytes : source.readUInt32LE(start);
      if (left < bytes) {
        this.#neededBytes = bytes;
        this.#keep(source.subarray(start));
        break;
      }
      this.#at = start + lengthBytes;
      messages.push(this.#value());
    }
    // A large frame must not stay in memory until the next one.
    this.#source = chunk;
    return messages;
  }

  #keep(part: Buffer): void {
    this.#parts.push(Buffer.from(part));
    this.#partsBytes += part.length;
  }

  #value(): unknown {
    const source = this.#source;
    const kind = source[this.#at++] as number;
    if (kind <= tag.null) return kind === tag.null ? null : undefined;
    if (kind <= tag.true) return kind === tag.true;
    const at = this.#at;
    if (kind === tag.double || kind === tag.int64) {
      this.#at += 8;
      return kind === tag.double ? source.readDoubleLE(at) : source.readBigInt64LE(at);
    }
    const count = source.readInt32LE(at);
    this.#at += lengthBytes;
    if (kind === tag.int32) return count;
    if (kind === tag.array) return this.#array(count);
    if (kind === tag.record) return this.#record(count);
    const from = this.#at;
    this.#at += count;
    if (kind === tag.latin1) return source.toString('latin1', from, this.#at);
    if (kind === tag.utf16) return source.toString('utf16le', from, this.#at);
    const bytes = new Uint8Array(source.subarray(from, this.#at));
    return kind === tag.bytes ? bytes : deserialize(bytes);
  }

  #array(length: number): unknown[] {
    const items: unknown[] = [];
    while (items.length < length) items.push(this.#value());
    return items;
  }

  #record(fields: number): object {
    const record: Record<string, unknown> = {};
    for (let index = 0; index < fields; index++) record[this.#value() as string] = this.#value();
    return record;
  }
}
