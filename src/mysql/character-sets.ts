/**
 * The character sets that a client may choose. Text is stored as UTF-8 and converted at the protocol's edge.
 * Only single-byte sets are converted: they contain ASCII unchanged, so a statement can be split and scanned
 * before it is decoded.
 */
import { listedCollations } from '../base/collations.ts';
import { ObError } from '../base/errors.ts';

/** These need no conversion. */
const unconverted = new Set(['utf8mb4', 'utf8mb3', 'utf8', 'binary']);

/** Maps MySQL's name to the WHATWG label and the default collation. MySQL's latin1 is Windows-1252. */
const singleByteSets = new Map<string, readonly [label: string | null, collation: number]>([
  ['ascii', [null, 11]],
  ['latin1', ['windows-1252', 8]],
  ['cp1250', ['windows-1250', 26]],
  ['cp1251', ['windows-1251', 51]],
  ['cp1257', ['windows-1257', 59]],
  ['cp866', ['ibm866', 36]],
  ['koi8r', ['koi8-r', 7]],
  ['latin2', ['iso-8859-2', 9]],
]);

/** Collations that a login may name, besides the default ones above. */
const otherCollations = new Map([
  [1, 'big5'],
  [12, 'ujis'],
  [13, 'sjis'],
  [19, 'euckr'],
  [24, 'gb2312'],
  [28, 'gbk'],
  [47, 'latin1'],
  [48, 'latin1'],
  [95, 'cp932'],
  [248, 'gb18030'],
]);

/** The character set of a login's collation. Undefined means UTF-8, whose collations overflow that byte. */
export const characterSetName = (collation: number | undefined): string | undefined =>
  [...singleByteSets].find(([, [, number]]) => number === collation)?.[0] ??
  otherCollations.get(collation ?? 0);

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

/** The collations that a login may name for a character set that needs no conversion. */
export const loginCollations: ReadonlyMap<number | undefined, string> = new Map([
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

const questionMark = 0x3f;
export const beyondAscii = /[\u0080-\uffff]/;

/** Binary data has the syntax of text, but control characters, NUL escapes and `_binary` reveal it. */
const looksBinary = /[^\t-\r -\uffff]|(?<!\\)\\0|_binary\s*['"]/i;

export class CharacterSet {
  readonly name: string;
  readonly collation: number;
  /** The character of each byte value. */
  readonly #characters: string;
  readonly #bytes: ReadonlyMap<string, number>;

  constructor(name: string, label: string | null, collation: number) {
    this.name = name;
    this.collation = collation;
    const all = Uint8Array.from({ length: label === null ? 128 : 256 }, (_, byte) => byte);
    this.#characters = new TextDecoder(label ?? 'utf-8').decode(all);
    this.#bytes = new Map(Array.from(all, byte => [this.#characters.charAt(byte), byte]));
  }

  /** Throws OBS_SQL_INVALID_TEXT for bytes that are not text in this set. */
  decode(bytes: Uint8Array): string {
    const raw = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
    if (!beyondAscii.test(raw)) return raw;
    const invalid = () => new ObError('OBS_SQL_INVALID_TEXT', { charset: this.name });
    if (looksBinary.test(raw)) throw invalid();
    return raw.replaceAll(/[\u0080-\u00ff]/g, byte => {
      const character = this.#characters[byte.charCodeAt(0)];
      if (character === undefined || character === '\ufffd') throw invalid();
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
