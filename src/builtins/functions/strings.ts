/** MySQL's string, digest and encoding functions that SQLite lacks. */
import { isUtf8 } from 'node:buffer';
import { createHash } from 'node:crypto';
import { isIPv4 } from 'node:net';
import { crc32 } from 'node:zlib';
import { ObError } from '../../base/errors.ts';
import { paddedLengthMax } from '../limits.ts';
import {
  asBytes,
  asInteger,
  asText,
  type ClientFunction,
  type ClientFunctions,
  nullWithWarning,
  strict,
  type Value,
  wrongValue,
} from './arguments.ts';
import type { FunctionTable } from './definition.ts';

const digest = (algorithm: string, value: Value): string =>
  createHash(algorithm).update(asBytes(value)).digest('hex');

/** Positions count characters, or the bytes of a binary string. */
const characters = (value: Value): string[] =>
  Array.from(value instanceof Uint8Array ? asBytes(value).toString('latin1') : asText(value));

const like = (original: Value, text: string): Value =>
  original instanceof Uint8Array ? Buffer.from(text, 'latin1') : text;

const uuidPattern =
  /^(?:[\da-f]{32}|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|\{[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\})$/i;

/** Only the dialect writes calls of these. */
export const stringOperations: FunctionTable = {
  utf8_bytes: strict(value => asBytes(value)),
  utf8_text: strict(value => (value instanceof Uint8Array ? asText(value) : value)),
  character_count: strict(value => BigInt(characters(value).length)),
  last_characters: strict((value, count) =>
    like(value, asInteger(count) > 0 ? characters(value).slice(-asInteger(count)).join('') : ''),
  ),
  // A streaming decoder leaves out a character that the cut has split.
  first_bytes: strict((value, count) =>
    new TextDecoder().decode(asBytes(value).subarray(0, Number(count)), { stream: true }),
  ),
  // MySQL's TRIM removes a whole string, while SQLite's removes any of its characters.
  trim: strict((value, removed, side) => {
    const [text, part] = [characters(value).join(''), characters(removed).join('')];
    if (part === '') return value;
    let [from, to] = [0, text.length];
    if (side !== 'trailing') while (text.startsWith(part, from)) from += part.length;
    if (side !== 'leading') while (to - part.length >= from && text.endsWith(part, to)) to -= part.length;
    return like(value, text.slice(from, to));
  }),
};

/** One character for another, as MySQL maps them: `ß` stays. Binary strings have no case. */
const inCase = (convert: (text: string) => string): ClientFunction =>
  strict(value => {
    if (value instanceof Uint8Array) return value;
    const text = String(value);
    const converted = convert(text);
    if (converted.length === text.length && !text.includes('Σ')) return converted;
    return Array.from(text, letter =>
      convert(letter).length === letter.length ? convert(letter) : letter,
    ).join('');
  });

const escapes: Readonly<Record<string, string>> = { '\0': '\\0', '\x1a': '\\Z', '\\': '\\\\', "'": "\\'" };
const bigEndian = (bytes: Buffer): bigint => BigInt(`0x0${bytes.toString('hex')}`);
const unsigned = (value: Value): bigint =>
  BigInt.asUintN(
    64,
    typeof value === 'bigint' ? value : BigInt(Math.max(-1e19, Math.min(1e19, asInteger(value)))),
  );

/** Digits from the first invalid one on are ignored. */
function inBase(value: Value, from: number, to: number): string | null {
  if ([from, to].some(base => base < 2 || base > 36) || value === '') return null;
  let number = 0n;
  const text = asText(value).trim();
  for (const letter of text.replace(/^-/, '').slice(0, 128)) {
    const digit = Number.parseInt(letter, from);
    if (Number.isNaN(digit)) break;
    number = number * BigInt(from) + BigInt(digit);
  }
  const limited = number >> 64n > 0n ? -1n : text.startsWith('-') ? -number : number;
  return unsigned(limited).toString(to).toUpperCase();
}

export const stringVersions: ClientFunctions = {
  upper: inCase(text => text.toUpperCase()),
  lower: inCase(text => text.toLowerCase()),
  ascii: strict(value => BigInt(asBytes(value)[0] ?? 0)),
  ord: strict(value => bigEndian(asBytes(like(value, characters(value)[0] ?? '')))),
  char: {
    least: 1,
    most: Number.POSITIVE_INFINITY,
    scalar: (...codes) => {
      const hex = codes.map(code => (code === null ? '' : BigInt.asUintN(32, unsigned(code)).toString(16)));
      const bytes = Buffer.from(
        hex.map(digits => (digits.length % 2 === 0 ? digits : `0${digits}`)).join(''),
        'hex',
      );
      return isUtf8(bytes) ? bytes.toString() : bytes;
    },
  },
  quote: {
    least: 1,
    most: 1,
    scalar: (value = null) =>
      value === null
        ? 'NULL'
        : like(
            value,
            `'${characters(value)
              .map(letter => escapes[letter] ?? letter)
              .join('')}'`,
          ),
  },
  pad: strict((isLeft, value, width, fill = ' ') => {
    const [all, filling, count] = [characters(value), characters(fill), asInteger(width)];
    if (count < 0 || count > paddedLengthMax) return null;
    if (count <= all.length) return like(value, all.slice(0, count).join(''));
    if (filling.length === 0) return '';
    const missing = count - all.length;
    const padding =
      filling.join('').repeat(Math.floor(missing / filling.length)) +
      filling.slice(0, missing % filling.length).join('');
    return like(value, isLeft === 1n ? padding + all.join('') : all.join('') + padding);
  }, 4),
  substring: strict((value, position, length = Number.MAX_SAFE_INTEGER) => {
    const [all, at] = [characters(value), asInteger(position)];
    const start = at < 0 ? all.length + at : at - 1;
    return like(value, start < 0 ? '' : all.slice(start, start + Math.max(0, asInteger(length))).join(''));
  }, 3),
};

export const stringFunctions: ClientFunctions = {
  insert: strict((value, position, length, added) => {
    const [all, at, count] = [characters(value), asInteger(position) - 1, asInteger(length)];
    // MySQL compares the position with the bytes, so it appends in some character sets.
    if (at === all.length && typeof value === 'string' && Buffer.byteLength(value) > at)
      throw new ObError('OBS_SQL_NOT_SUPPORTED', {
        what: 'INSERT() just after the end of a text that is not ASCII; use CONCAT',
      });
    if (at < 0 || at >= all.length) return value;
    return like(
      value,
      all.toSpliced(at, count < 0 ? all.length : count, characters(added).join('')).join(''),
    );
  }),
  conv: strict((value, from, to) => inBase(value, asInteger(from), asInteger(to))),
  bin: strict(value => inBase(value, 10, 2)),
  oct: strict(value => inBase(value, 10, 8)),
  bit_count: strict(value => BigInt(unsigned(value).toString(2).replaceAll('0', '').length)),
  md5: strict(value => digest('md5', value)),
  sha: strict(value => digest('sha1', value)),
  sha1: strict(value => digest('sha1', value)),
  sha2: strict((value, length) => {
    const bits = asInteger(length) || 256;
    return [224, 256, 384, 512].includes(bits)
      ? digest(`sha${bits}`, value)
      : nullWithWarning('sha2', 'length', length);
  }),
  crc32: strict(value => BigInt(crc32(asBytes(value)))),
  to_base64: strict(value =>
    asBytes(value)
      .toString('base64')
      .replaceAll(/.{76}(?=.)/g, '$&\n'),
  ),
  from_base64: strict(value => {
    const text = asText(value).replaceAll(/\s/g, '');
    return text.length % 4 === 0 && /^[\w+/]*={0,2}$/.test(text) && !text.includes('_')
      ? Buffer.from(text, 'base64')
      : null;
  }),
  bit_length: strict(value => BigInt(asBytes(value).length * 8)),
  reverse: strict(value => like(value, characters(value).reverse().join(''))),
  substring_index: strict((value, delimiter, count) => {
    const separator = characters(delimiter).join('');
    const wanted = asInteger(count);
    if (separator === '') return '';
    const parts = characters(value).join('').split(separator);
    return like(value, (wanted < 0 ? parts.slice(wanted) : parts.slice(0, wanted)).join(separator));
  }),
  format: strict((value, places) => {
    const digits = Math.min(30, Math.max(0, asInteger(places)));
    const number = /^[+-]?\d+(\.\d*)?(e[+-]?\d{1,2})?/i.exec(asText(value).trim())?.[0] ?? '0';
    const format = {
      minimumFractionDigits: digits,
      maximumFractionDigits: digits,
      signDisplay: 'negative',
    } as const;
    // Given as text, the number is rounded in decimal.
    return new Intl.NumberFormat('en-US', format).format(number as `${number}`);
  }),
  inet_aton: strict(value => {
    const text = asText(value);
    if (!isIPv4(text)) return nullWithWarning('inet_aton', 'string', value);
    return BigInt(Buffer.from(text.split('.').map(Number)).readUInt32BE());
  }),
  inet_ntoa: strict(value => {
    const address = asInteger(value);
    if (address < 0 || address >= 2 ** 32) return nullWithWarning('inet_ntoa', 'integer', value);
    return [24, 16, 8, 0].map(shift => (address >>> shift) & 0xff).join('.');
  }),
  is_uuid: strict(value => BigInt(uuidPattern.test(asText(value)))),
  uuid_to_bin: strict((value, swap = 0n) => {
    if (!uuidPattern.test(asText(value))) throw wrongValue('uuid_to_bin', 'string', value);
    const hex = asText(value).replaceAll(/[{}-]/g, '');
    return Buffer.from(asInteger(swap) === 0 ? hex : hex.replace(/(.{8})(.{4})(.{4})/, '$3$2$1'), 'hex');
  }, 2),
  bin_to_uuid: strict((value, swap = 0n) => {
    const stored = asBytes(value).toString('hex');
    if (stored.length !== 32) throw wrongValue('bin_to_uuid', 'string', stored);
    const hex = asInteger(swap) === 0 ? stored : stored.replace(/(.{4})(.{4})(.{8})/, '$3$2$1');
    return hex.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  }, 2),
};
