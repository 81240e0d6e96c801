/** Says which characters each of MySQL's character sets has. Text is held as UTF-8, whatever its set. */
import { describeCollation } from './collations.ts';

/** Maps MySQL's name to the WHATWG label and the default collation. MySQL's latin1 is Windows-1252. */
export const singleByteSets: ReadonlyMap<string, readonly [label: string | null, collation: number]> =
  new Map([
    ['ascii', [null, 11]],
    ['latin1', ['windows-1252', 8]],
    ['cp1250', ['windows-1250', 26]],
    ['cp1251', ['windows-1251', 51]],
    ['cp1257', ['windows-1257', 59]],
    ['cp866', ['ibm866', 36]],
    ['koi8r', ['koi8-r', 7]],
    ['latin2', ['iso-8859-2', 9]],
  ]);

const charactersByLabel = new Map<string | null, string>();

/** The character of each byte value. */
export const charactersOf = (label: string | null): string =>
  charactersByLabel.getOrInsertComputed(label, () =>
    new TextDecoder(label ?? 'utf-8').decode(
      Uint8Array.from({ length: label === null ? 128 : 256 }, (_, byte) => byte),
    ),
  );

export const isUtf8Set = (set: string): boolean => set.startsWith('utf8');

/**
 * The characters of a set but NUL, as a class for both GLOB and a regular expression. Undefined if the set
 * has all of Unicode. Only ASCII is known of a set that no client can choose, such as `gbk`.
 */
export function repertoireOf(set: string): string | undefined {
  if (/^(|binary|nocase|utf8mb4|utf16|utf16le|utf32|gb18030)$/.test(set)) return undefined;
  if (isUtf8Set(set) || set === 'ucs2') return '\u0001-\uffff';
  const beyondAscii = charactersOf(singleByteSets.get(set)?.[0] ?? null).slice(128);
  // MySQL's cp866 has two characters that the standard one lacks.
  return `\u0001-\u007f${beyondAscii.replaceAll('\ufffd', '')}${set === 'cp866' ? 'ⁿ²' : ''}`;
}

/** Whether the collation's character set lacks some of Unicode. */
export const isNarrow = (collation = ''): boolean =>
  repertoireOf(describeCollation(collation).characterSet) !== undefined;

const lackedByRepertoire = new Map<string, RegExp>();

export function lacksCharacter(set: string, text: string): boolean {
  const repertoire = set === 'utf8mb4' ? undefined : repertoireOf(set);
  if (repertoire === undefined) return false;
  return lackedByRepertoire
    .getOrInsertComputed(repertoire, () => new RegExp(`[^\\0${repertoire}]`, 'u'))
    .test(text);
}
