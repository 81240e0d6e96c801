/** Decodes a text file that a person supplies. Must never replace a byte that it cannot decode. */
import { messageOf } from './errors.ts';

/** A byte order mark is not part of the text. Throws for bytes that are not UTF-8. */
export const decodeTextFile = (bytes: Uint8Array): string =>
  new TextDecoder('utf-8', { fatal: true }).decode(bytes);

/** Why a file could not be read or decoded. It omits the path, in case that is the secret itself. */
export function whyUnreadable(error: unknown): string {
  const { code } = error as NodeJS.ErrnoException;
  if (code === 'ERR_ENCODING_INVALID_ENCODED_DATA') return 'it is not UTF-8 text; save it as UTF-8';
  return code ?? messageOf(error);
}
