/** Decodes a text file that a person supplies. Must never replace a byte that it cannot decode. */
import { messageOf } from './errors.ts';

export const notUtf8 = 'not UTF-8 text; save it as UTF-8';

/**
 * Returns a function that takes the next bytes, or nothing at the end. A byte order mark is not part of the
 * text. It throws for bytes that are not UTF-8, and for a zero byte, which shows UTF-16 without such a mark.
 */
export function textDecoder(): (bytes?: Uint8Array) => string {
  const decoder = new TextDecoder('utf-8', { fatal: true });
  return bytes => {
    if (bytes?.includes(0) === true) throw new Error(`it is ${notUtf8}`);
    return decoder.decode(bytes, { stream: bytes !== undefined });
  };
}

/** Throws as `textDecoder` does. */
export function decodeTextFile(bytes: Uint8Array): string {
  const decode = textDecoder();
  return decode(bytes) + decode();
}

/** Why a file could not be read or decoded. It omits the path, in case that is the secret itself. */
export function whyUnreadable(error: unknown): string {
  const { code } = error as NodeJS.ErrnoException;
  if (code === 'ERR_ENCODING_INVALID_ENCODED_DATA') return `it is ${notUtf8}`;
  return code ?? messageOf(error);
}
