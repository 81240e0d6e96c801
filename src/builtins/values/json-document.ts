/** Parses JSON without losing digits, writes it in MySQL's normal form, and searches it by path. Pure. */
import { doubleText } from '../../base/decimal.ts';
import { jsonDepthMax } from '../limits.ts';

/** A scalar is its JSON text. */
export type Json = string | Json[] | Map<string, Json>;

const tokenPattern = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}]|[^\s,:[\]{}]+/g;

const stringOf = (token: string): string =>
  token.includes('\\') ? (JSON.parse(token) as string) : token.slice(1, -1);

function scalarOf(token: string): string {
  if (token.startsWith('"')) return token.includes('\\') ? JSON.stringify(stringOf(token)) : token;
  if (!/^-?\d+[.e]/i.test(token) || !Number.isFinite(Number(token))) return token;
  const text = doubleText(Number(token));
  return /[.e]/.test(text) ? text : `${text}.0`;
}

/**
 * With `keepsZeros`, a number with trailing zeros is a DECIMAL, and stays as it is. Throws a SyntaxError,
 * and a RangeError for a document that is too deep.
 */
export function parseJson(text: string, keepsZeros = false): Json {
  JSON.parse(text);
  const tokens = text.match(tokenPattern) ?? [];
  let at = 0;
  const read = (depth: number): Json => {
    if (depth > jsonDepthMax) throw new RangeError('it is too deep');
    const token = tokens[at++] ?? '';
    if (keepsZeros && /^-?\d+\.\d*0$/.test(token)) return token;
    if (token !== '[' && token !== '{') return scalarOf(token);
    const value = token === '[' ? ([] as Json[]) : new Map<string, Json>();
    while (tokens[at] !== ']' && tokens[at] !== '}') {
      if (Array.isArray(value)) value.push(read(depth + 1));
      else value.set(stringOf(tokens[at++] ?? ''), read(depth + 1));
    }
    at++;
    return value;
  };
  return read(1);
}

/** MySQL keeps keys by length, then by their bytes. */
export const membersOf = (object: Map<string, Json>): [string, Json][] =>
  [...object].sort(([a], [b]) => Buffer.byteLength(a) - Buffer.byteLength(b) || (a < b ? -1 : 1));

export function formatJson(value: Json): string {
  if (typeof value === 'string') return value;
  if (Array.isArray(value)) return `[${value.map(formatJson).join(', ')}]`;
  const members = membersOf(value).map(([key, member]) => `${JSON.stringify(key)}: ${formatJson(member)}`);
  return `{${members.join(', ')}}`;
}

export function childrenOf(value: Json): Json[] {
  if (typeof value === 'string') return [];
  return Array.isArray(value) ? value : membersOf(value).map(([, member]) => member);
}

/** A key, a position (a negative one counts from the end), or every member or element. */
export type PathStep = string | number | { readonly every: 'member' | 'element' };

const stepPattern =
  /\.(?:([\p{L}_$][\p{L}\d_$]*)|("(?:[^"\\]|\\["\\])*")|\*)|\[\s*(?:(\d+)|(last)(?:\s*-\s*(\d+))?|\*)\s*\]/guy;

/** Null for an invalid path, and for one with `**` or a range. */
export function parsePath(path: string): PathStep[] | null {
  const steps = [...path.trim().slice(1).matchAll(stepPattern)];
  if (`$${steps.map(([step]) => step).join('')}` !== path.trim()) return null;
  return steps.map(([step, word, quoted, position, last, before = 0]) => {
    if (quoted !== undefined) return quoted.slice(1, -1).replaceAll(/\\(.)/g, '$1');
    if (position !== undefined) return Number(position);
    if (last !== undefined) return -1 - Number(before);
    return word ?? { every: step === '.*' ? 'member' : 'element' };
  });
}

function step(value: Json, next: PathStep): Json[] {
  if (typeof next === 'object')
    return Array.isArray(value) === (next.every === 'element') ? childrenOf(value) : [];
  // A value that is no array is its own only element.
  const found =
    typeof next === 'number' ? [value].flat().at(next) : value instanceof Map ? value.get(next) : undefined;
  return found === undefined ? [] : [found];
}

export const valuesAt = (document: Json, path: readonly PathStep[]): Json[] =>
  path.reduce((values: Json[], next) => values.flatMap(value => step(value, next)), [document]);
