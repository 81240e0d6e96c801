/**
 * The character sets that a client may choose. Text is stored as UTF-8 and converted at the protocol's edge.
 * Only single-byte sets are converted: they contain ASCII unchanged, so a statement can be split and scanned
 * before it is decoded.
 */
import type { Cell } from '../base/cell.ts';
import { describeCollation, listedCollations, singleByteCollations } from '../base/collations.ts';
import { ObError } from '../base/errors.ts';
import { charactersOf, singleByteSets } from '../base/repertoires.ts';

/** These need no conversion. */
const unconverted = new Set(['utf8mb4', 'utf8mb3', 'utf8', 'binary']);

const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);

/** The numbers of the collations of MySQL's other character sets. */
const refusedSets: Readonly<Record<string, readonly number[]>> = {
  armscii8: [32, 64],
  big5: [1, 84],
  cp1256: [57, 67],
  cp850: [4, 80],
  cp852: [40, 81],
  cp932: [95, 96],
  dec8: [3, 69],
  eucjpms: [97, 98],
  euckr: [19, 85],
  gb18030: [248, 249, 250],
  gb2312: [24, 86],
  gbk: [28, 87],
  geostd8: [92, 93],
  greek: [25, 70],
  hebrew: [16, 71],
  hp8: [6, 72],
  keybcs2: [37, 73],
  koi8u: [22, 75],
  latin5: [30, 78],
  latin7: [20, 41, 42, 79],
  macce: [38, 43],
  macroman: [39, 53],
  sjis: [13, 88],
  swe7: [10, 82],
  tis620: [18, 89],
  ucs2: [35, 90, ...range(128, 151), 159],
  ujis: [12, 91],
  utf16: [54, 55, ...range(101, 124)],
  utf16le: [56, 62],
  utf32: [60, 61, ...range(160, 183)],
};

/** MySQL numbers these from 192 for utf8mb3, and from 224 for utf8mb4. */
const unicodeVariants = `unicode icelandic latvian romanian slovenian polish estonian spanish swedish turkish
  czech danish lithuanian slovak spanish2 roman persian esperanto hungarian sinhala german2 croatian
  unicode_520 vietnamese`.split(/\s+/);

/**
 * MySQL numbers its collations of these languages from 256 if they ignore case, and from 279 if they heed it.
 * A dash is a number that it does not use.
 */
const languages900 = 'de_pb is lv ro sl pl et es sv tr cs da lt sk es_trad la - eo hu hr - vi'.split(' ');
/** From 310, each of these has both kinds in turn. */
const laterLanguages900 = ['nb', 'nn', 'sr_latn', 'bs', 'bg', 'gl', 'mn_cyrl'];

const languageCollations = (
  language: string,
  ignoringCase: number,
  heedingCase: number,
): [number, string][] =>
  language === '-'
    ? []
    : [
        [ignoringCase, `utf8mb4_${language}_0900_ai_ci`],
        [heedingCase, `utf8mb4_${language}_0900_as_cs`],
      ];

/** The collations of the character sets that a client may choose. */
const collations: ReadonlyMap<number, string> = new Map([
  ...Object.entries(singleByteCollations).map(([name, id]) => [id, name] as const),
  [2, 'latin2_czech_cs'],
  [11, 'ascii_general_ci'],
  [31, 'latin1_german2_ci'],
  [34, 'cp1250_czech_cs'],
  [65, 'ascii_bin'],
  ...listedCollations.map(([name, id]) => [id, name] as const),
  ...unicodeVariants.map((name, at) => [192 + at, `utf8mb3_${name}_ci`] as const),
  ...unicodeVariants.map((name, at) => [224 + at, `utf8mb4_${name}_ci`] as const),
  [33, 'utf8mb3_general_ci'],
  [63, 'binary'],
  [76, 'utf8mb3_tolower_ci'],
  [83, 'utf8mb3_bin'],
  [223, 'utf8mb3_general_mysql500_ci'],
  // Only COM_CHANGE_USER has room for these numbers.
  ...languages900.flatMap((name, at) => languageCollations(name, 256 + at, 279 + at)),
  ...languageCollations('ru', 306, 307),
  ...laterLanguages900.flatMap((name, at) => languageCollations(name, 310 + 2 * at, 311 + 2 * at)),
  [278, 'utf8mb4_0900_as_cs'],
  [303, 'utf8mb4_ja_0900_as_cs'],
  [304, 'utf8mb4_ja_0900_as_cs_ks'],
  [308, 'utf8mb4_zh_0900_as_cs'],
  [309, 'utf8mb4_0900_bin'],
]);

/** Undefined for a number that MySQL does not use. Throws OBS_SQL_CHARACTER_SET. */
export function numberedCollation(id: number): string | undefined {
  const name = Object.keys(refusedSets).find(set => refusedSets[set]?.includes(id));
  if (name !== undefined) throw new ObError('OBS_SQL_CHARACTER_SET', { name });
  return collations.get(id);
}

/** The name of a collation begins with that of its character set. */
export const characterSetOf = (collation: string): string => describeCollation(collation).characterSet;

/** Undefined for `utf8mb4`, whose default depends on the tenant. */
export function defaultCollationOf(set: string): string | undefined {
  if (set === 'utf8mb4') return undefined;
  return set === 'binary' ? set : (collations.get(singleByteSets.get(set)?.[1] ?? 0) ?? `${set}_general_ci`);
}

/** MySQL's name for a character set, a collation or a collation's number. Throws OBS_SQL_CHARACTER_SET. */
export function supportedName(given: Exclude<Cell, null>): string {
  const written = (typeof given === 'number' ? numberedCollation(given) : undefined) ?? String(given);
  const name = written.toLowerCase().replace(/^utf8(?=_|$)/, 'utf8mb3');
  characterSet(characterSetOf(name));
  return name;
}

/**
 * A dump may name a collation that only MariaDB has, so this accepts any name that says how it treats case.
 * Throws OBS_SQL_CHARACTER_SET and OBS_SQL_UNKNOWN_COLLATION.
 */
export function supportedCollation(given: Exclude<Cell, null>): string {
  const name = supportedName(given);
  if (describeCollation(name).compares !== undefined) return name;
  throw new ObError('OBS_SQL_UNKNOWN_COLLATION', { name: name.slice(0, 64) });
}

const questionMark = 0x3f;
export const beyondAscii = /[\u0080-\uffff]/;

export class CharacterSet {
  readonly name: string;
  readonly collation: number;
  /** The character of each byte value. */
  readonly #characters: string;
  readonly #bytes: ReadonlyMap<string, number>;

  constructor(name: string, label: string | null, collation: number) {
    this.name = name;
    this.collation = collation;
    this.#characters = charactersOf(label);
    this.#bytes = new Map(Array.from(this.#characters, (character, byte) => [character, byte]));
  }

  /** Throws OBS_SQL_INVALID_TEXT for bytes that are not text in this set. */
  decode(bytes: Uint8Array): string {
    const raw = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
    if (!beyondAscii.test(raw)) return raw;
    return raw.replaceAll(/[\u0080-\u00ff]/g, byte => {
      const character = this.#characters[byte.charCodeAt(0)];
      if (character === undefined || character === '\ufffd')
        throw new ObError('OBS_SQL_INVALID_TEXT', { charset: this.name });
      return character;
    });
  }

  /** ASCII text is returned unchanged. A character that the set lacks becomes `?`, as in MySQL. */
  encode(text: string): string | Uint8Array {
    if (!beyondAscii.test(text)) return text;
    return Uint8Array.from(text, character => this.#bytes.get(character) ?? questionMark);
  }
}

const loaded = new Map<string, CharacterSet>();

/** Undefined: text passes unchanged. Throws OBS_SQL_CHARACTER_SET. */
export function characterSet(given: string): CharacterSet | undefined {
  const name = given.toLowerCase();
  if (unconverted.has(name)) return undefined;
  const known = singleByteSets.get(name);
  if (known === undefined) throw new ObError('OBS_SQL_CHARACTER_SET', { name: given.slice(0, 64) });
  if (!loaded.has(name)) loaded.set(name, new CharacterSet(name, ...known));
  return loaded.get(name);
}
