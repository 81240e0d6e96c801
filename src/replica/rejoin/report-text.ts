/**
 * Writes stored values and comments for a script in the SQLite dialect. Must never write a raw control
 * character or a backslash before a quote, which editors and clients may change.
 */
import { singleQuoted } from '../../base/sqlite-script.ts';

/** A stored value. A string is the bytes of a text in hexadecimal, because they may be no valid text. */
export type StoredValue = string | number | bigint | Buffer | null;

/** The expression that reads a `StoredValue`. */
export const storedValueOf = (column: string): string =>
  `iif(typeof(${column}) = 'text', hex(${column}), ${column})`;

const escaped = (character: string): string =>
  String.raw`\u` + character.charCodeAt(0).toString(16).padStart(4, '0');

/** The statement guard takes a string that starts like the last two for a name that it forbids. */
const needsEscape = /[\p{Cc}\\\u2028\u2029]|^_(?=_obs_)|^p(?=ragma_optimize$)/giu;

export function textLiteral(text: string): string {
  const plain = text.replace(needsEscape, escaped);
  const quoted = singleQuoted(plain);
  return plain === text ? quoted : `unistr(${quoted})`;
}

/** `encoding` is that of the database. */
export function literal(value: StoredValue, encoding: string): string {
  if (value === null) return 'NULL';
  if (typeof value === 'bigint') return String(value);
  if (typeof value === 'number') return realLiteral(value);
  if (typeof value !== 'string') return `X'${value.toString('hex')}'`;
  const text = decoded(value, encoding);
  // Bytes that are no text become U+FFFD. SQLite does that to the two other characters when it converts them.
  return /[\ufffd-\uffff]/.test(text) ? `CAST(X'${value}' AS TEXT)` : textLiteral(text);
}

export const decoded = (hex: string, encoding: string): string =>
  new TextDecoder(encoding, { ignoreBOM: true }).decode(Buffer.from(hex, 'hex'));

function realLiteral(value: number): string {
  if (Object.is(value, -0)) return '-0.0';
  const text = String(value).replace('Infinity', '9e999');
  return /[.e]/.test(text) ? text : `${text}.0`;
}

export const comment = (text: string): string =>
  text
    .split(/\r?\n/)
    .map(line => `-- ${line.replace(/(?!\t)[\p{Cc}\u2028\u2029]/gu, escaped)}`)
    .join('\n');

/** A query that fails with `message` if `condition` is true. SQLite has RAISE only in triggers. */
export const failIf = (condition: string, message: string): string =>
  `SELECT json_extract('{}', ${textLiteral(message)}) AS problem WHERE ${condition};`;
