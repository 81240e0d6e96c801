/**
 * Compares text by the character weights of MySQL's collations. Indexes store the keys, so they must never
 * depend on the version of Node or ICU: only `weight-tables.ts` is consulted.
 */
import { brotliDecompressSync } from 'node:zlib';
import type { Cell } from '../../base/cell.ts';
import {
  describeCollation,
  allWeights,
  collated,
  type CollatedOperation,
  isSingleByte,
  singleByteCollations,
  type SingleByteWeights,
  type Weights,
} from '../../base/collations.ts';
import { ObError } from '../../base/errors.ts';
import { asBytes, asText, type Value } from '../functions/arguments.ts';
import { type FunctionTable, functionPrefix } from '../functions/definition.ts';
import { likeStepsMax, reusedKeyWeightsMax } from '../limits.ts';
import { singleByteOrders, weightTables } from './weight-tables.ts';

type Level = keyof typeof weightTables;
type AnyWeights = Weights | SingleByteWeights;

const slots = 0x30200;
const slotOf = (code: number): number =>
  code < 0x30000 ? code : code >= 0xe0000 && code < 0xe0200 ? code - 0xb0000 : -1;

/** The weights of slot n are `weights[starts[n]]` up to `weights[starts[n + 1]]`. */
interface Table {
  readonly starts: Uint32Array;
  readonly weights: Uint16Array;
}

const tables: Partial<Record<Level, Table>> = {};

function decode(level: Level): Table {
  const bytes = brotliDecompressSync(Buffer.from(weightTables[level], 'base64'));
  const [starts, weights] = [new Uint32Array(slots + 1), new Uint16Array(bytes.length / 2 - slots)];
  const last = new Uint16Array(32);
  for (let slot = 0, from = 0, to = 0; slot < slots; starts[++slot] = to) {
    const count = bytes.readUInt16LE(2 * from++);
    for (let at = 0; at < count; at++)
      weights[to++] = last[at] = (last[at] ?? 0) + bytes.readUInt16LE(2 * from++);
  }
  return { starts, weights };
}

/** Unicode has assigned few characters beyond the tables. Their weights follow from their code. */
function unlistedWeights(level: Level, code: number): readonly number[] {
  if (level === 'accents') return [0x20];
  if (level === 'general' || level === 'uca400') return [0xfffd];
  return [0xfbc0 + (code >> 15), (code & 0x7fff) | 0x8000];
}

const tableOf = (level: Level): Table => (tables[level] ??= decode(level));

const ranks: Partial<Record<SingleByteWeights, ReadonlyMap<string, number>>> = {};

const ranksOf = (collation: SingleByteWeights): ReadonlyMap<string, number> =>
  (ranks[collation] ??= new Map(
    brotliDecompressSync(Buffer.from(singleByteOrders[collation], 'base64'))
      .toString()
      .split('\uffff')
      .flatMap((equals, rank) => Array.from(equals, character => [character, rank] as const)),
  ));

/** A character that the set lacks sorts last. A variable may hold one, and keeps it in MySQL too. */
function appendRanks(text: string, collation: SingleByteWeights, into: number[]): number[] {
  const known = ranksOf(collation);
  for (const character of text) {
    const rank = known.get(character);
    if (rank !== undefined) into.push(rank);
    else if (describeCollation(collation).weights !== undefined)
      into.push(0x100, ...appendWeights(character, 'general', []));
    else into.push(...unlistedWeights('uca900', character.codePointAt(0) ?? 0));
  }
  return into;
}

function appendWeights(text: string, level: Level | SingleByteWeights, into: number[]): number[] {
  if (isSingleByte(level)) return appendRanks(text, level, into);
  const { starts, weights } = tableOf(level);
  for (let at = 0; at < text.length; at++) {
    const code = text.codePointAt(at) ?? 0;
    if (code > 0xffff) at++;
    const slot = slotOf(code);
    if (slot < 0) into.push(...unlistedWeights(level, code));
    else for (let n = starts[slot] ?? 0; n < (starts[slot + 1] ?? 0); n++) into.push(weights[n] ?? 0);
  }
  return into;
}

const spaces: Partial<Record<AnyWeights, number>> = {};

/** The weights of the letters, excluding accents. Collations before 9.0.0 ignore trailing spaces. */
function letterWeights(text: string, weights: AnyWeights): number[] {
  if (weights === 'uca900' || weights === 'uca900as') return appendWeights(text, 'uca900', []);
  const all = appendWeights(text, weights, []);
  const space = (spaces[weights] ??= appendWeights(' ', weights, [])[0] ?? 0);
  while (all.at(-1) === space) all.pop();
  return all;
}

export function weightsOfText(text: string, weights: AnyWeights): number[] {
  const all = letterWeights(text, weights);
  if (weights !== 'uca900as') return all;
  all.push(0);
  return appendWeights(text, 'accents', all);
}

/**
 * Returns the position of `wanted` in characters from 1, or 0. MySQL compares it with each stretch that has
 * as many bytes, so it finds 'ss' in 'ß', but not 'e' in 'é'.
 */
export function positionIn(text: string, wanted: string, weights: Exclude<AnyWeights, 'uca900as'>): number {
  const sizeOf = (part: string): number => (isSingleByte(weights) ? part.length : Buffer.byteLength(part));
  const size = sizeOf(wanted);
  if (size === 0 || (!isSingleByte(weights) && size === wanted.length && sizeOf(text) === text.length))
    return text.toLowerCase().indexOf(wanted.toLowerCase()) + 1;
  const key = appendWeights(wanted, weights, []);
  let steps = likeStepsMax + 4 * text.length;
  const matchesAt = (start: number): boolean => {
    let [bytes, equal] = [0, 0];
    for (let at = start; bytes < size && at < text.length;) {
      if (--steps < 0) throw new ObError('OBS_SQL_PATTERN_LIMIT');
      const character = String.fromCodePoint(text.codePointAt(at) ?? 0);
      for (const weight of appendWeights(character, weights, [])) if (weight !== key[equal++]) return false;
      bytes += sizeOf(character);
      at += character.length;
    }
    return bytes === size && equal === key.length;
  };
  for (let at = 0, position = 1; at < text.length; position++) {
    if (matchesAt(at)) return position;
    at += (text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1;
  }
  return 0;
}

function bytesOf(weights: readonly number[], bytes: Buffer = Buffer.allocUnsafe(weights.length * 2)): Buffer {
  for (let at = 0; at < weights.length; at++) {
    const weight = weights[at] ?? 0;
    bytes[2 * at] = weight >> 8;
    bytes[2 * at + 1] = weight;
  }
  return bytes;
}

/** A buffer for each number of weights. SQLite copies a function's result, so the next call may reuse it. */
const keyBuffers: Buffer[] = [];

function transientKey(weights: readonly number[]): Buffer {
  const { length } = weights;
  if (length > reusedKeyWeightsMax) return bytesOf(weights);
  return bytesOf(weights, (keyBuffers[length] ??= Buffer.alloc(2 * length)));
}

export const [anyText, anyCharacter] = [-1, -2];

/** The code points of a LIKE pattern, and its wildcards. */
export function parsePattern(pattern: string, escape: Cell | undefined): number[] {
  const [characters, mark] = [Array.from(pattern), asText(escape ?? '')];
  const parts: number[] = [];
  for (let at = 0; at < characters.length; at++) {
    const isEscaped = characters[at] === mark && at + 1 < characters.length;
    const character = characters[isEscaped ? ++at : at] ?? '';
    if (!isEscaped && character === '%') parts.push(anyText);
    else parts.push(!isEscaped && character === '_' ? anyCharacter : (character.codePointAt(0) ?? 0));
  }
  return parts;
}

/** LIKE compares character by character, so 'ß' is not like 'ss'. */
function likeFunction(weights: AnyWeights): (pattern: Value, text: Value, escape?: Cell) => Cell {
  const classes = new Map<string, number>();
  let classOfSlot: Uint32Array | undefined;
  /** The same number for characters that are equal. */
  const classOf = (code: number): number => {
    const slot = slotOf(code);
    if (slot < 0) return weights === 'general' || weights === 'uca400' ? classOf(0x10000) : slots + code;
    classOfSlot ??= new Uint32Array(slots);
    if (classOfSlot[slot] === 0) {
      // The letter after it keeps a space from being ignored.
      const key = weightsOfText(`${String.fromCodePoint(code)}a`, weights).join();
      if (!classes.has(key)) classes.set(key, classes.size + 1);
      classOfSlot[slot] = classes.get(key) ?? 0;
    }
    return classOfSlot[slot] ?? 0;
  };
  let last = { pattern: '', escape: undefined as Cell | undefined, parts: [] as number[] };
  return (given, value, escape) => {
    const [pattern, text] = [asText(given), asText(value)];
    if (last.pattern !== pattern || last.escape !== escape) {
      const parts = parsePattern(pattern, escape).map(part => (part < 0 ? part : classOf(part)));
      last = { pattern, escape, parts };
    }
    const { parts } = last;
    const after = (at: number): number => at + ((text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1);
    let [at, part, resumeAt, resumePart] = [0, 0, 0, -1];
    for (let steps = likeStepsMax + 4 * text.length; at < text.length; steps--) {
      if (steps === 0) throw new ObError('OBS_SQL_PATTERN_LIMIT');
      if (parts[part] === anyText) {
        if (++part === parts.length) return 1n;
        resumeAt = at;
        resumePart = part;
      } else if (parts[part] === anyCharacter || parts[part] === classOf(text.codePointAt(at) ?? 0)) {
        at = after(at);
        part++;
      } else if (resumePart < 0) return 0n;
      else {
        at = resumeAt = after(resumeAt);
        part = resumePart;
      }
    }
    while (parts[part] === anyText) part++;
    return part === parts.length ? 1n : 0n;
  };
}

function prefixWeights(pattern: Value, escape: Cell | undefined, weights: AnyWeights): number[] {
  const parts = parsePattern(asText(pattern), escape);
  const end = parts.findIndex(part => part < 0);
  const prefix = (end < 0 ? parts : parts.slice(0, end)).map(code => String.fromCodePoint(code));
  return letterWeights(prefix.join(''), weights);
}

/** The least weights that sort after everything that begins with `prefix`. */
function successor(prefix: readonly number[]): Buffer {
  const at = prefix.findLastIndex(weight => weight < 0xffff);
  return bytesOf(at < 0 ? Array<number>(1024).fill(0xffff) : [...prefix.slice(0, at), (prefix[at] ?? 0) + 1]);
}

function functionsOf(
  weights: AnyWeights,
): Record<CollatedOperation, (first: Value, ...rest: Cell[]) => Cell> {
  const like = likeFunction(weights);
  return {
    key: text => transientKey(weightsOfText(asText(text), weights)),
    tag: text => {
      const key = weightsOfText(asText(text), weights);
      return Buffer.concat([
        bytesOf([...key, 0]),
        asBytes(text),
        bytesOf([key.length >> 16, key.length & 0xffff]),
      ]);
    },
    untag: value => {
      const tagged = asBytes(value);
      return tagged.length < 6
        ? null
        : tagged.subarray(2 * tagged.readUInt32BE(tagged.length - 4) + 2, -4).toString();
    },
    like: (pattern, text = null, escape) => (text === null ? null : like(pattern, text, escape)),
    from: (pattern, escape) => bytesOf(prefixWeights(pattern, escape, weights)),
    below: (pattern, escape) => successor(prefixWeights(pattern, escape, weights)),
  };
}

const singleByteFunctions = new Map<Cell, ReturnType<typeof functionsOf>>(
  Object.keys(singleByteCollations)
    .filter(isSingleByte)
    .map(name => [name, functionsOf(name)]),
);

const operations: readonly CollatedOperation[] = ['key', 'tag', 'untag', 'like', 'from', 'below'];

export const collationFunctions: FunctionTable = Object.fromEntries([
  ...allWeights.flatMap(weights =>
    Object.entries(functionsOf(weights)).map(
      ([operation, body]) =>
        [
          collated(operation as CollatedOperation, weights).slice(functionPrefix.length),
          { scalar: (first: Cell = null, ...rest: Cell[]) => (first === null ? null : body(first, ...rest)) },
        ] as const,
    ),
  ),
  ...operations.map(
    operation =>
      [
        collated(operation, 'single_byte').slice(functionPrefix.length),
        {
          scalar: (name: Cell = null, first: Cell = null, ...rest: Cell[]): Cell =>
            first === null ? null : (singleByteFunctions.get(name)?.[operation](first, ...rest) ?? null),
        },
      ] as const,
  ),
]);
