/** Decodes a text file that a person wrote, in any encoding that common editors and shells save. */

/** UTF-8, unless the bytes start with a byte order mark of UTF-16. */
export function encodingOf([first, second]: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (first === 0xff && second === 0xfe) return 'utf-16le';
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8';
}

/** A byte order mark is not part of the text. */
export const decodeTextFile = (bytes: Uint8Array): string => new TextDecoder(encodingOf(bytes)).decode(bytes);
