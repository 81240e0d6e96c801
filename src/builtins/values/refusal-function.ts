/** Lets a write check each of its rows, and fail over one that MySQL would have stored differently. */
import { isUtf8 } from 'node:buffer';
import { ObError } from '../../base/errors.ts';
import { lacksCharacter } from '../../base/repertoires.ts';
import { differ, functionPrefix, type FunctionTable } from '../functions/definition.ts';

/** `(what, remedy)`. A RETURNING column of this name only checks rows, so its write returns none. */
export const refusingFunction = `${functionPrefix}refuse_row`;

export const refusalFunctions: FunctionTable = {
  // Text is held as UTF-8, whose bytes are those of another character set only for ASCII.
  ascii_only: {
    scalar(value = null) {
      if (typeof value !== 'string' || Buffer.byteLength(value) === value.length) return value;
      throw new ObError('OBS_SQL_NOT_SUPPORTED', {
        what: 'the bytes of text in a character set such as latin1, beyond ASCII; use utf8mb4, and send binary data as a hexadecimal literal or a BLOB parameter',
      });
    },
  },
  /** `(value, character set, isAccepted)`: the same value, which is compared with a column of that set. */
  within_set: {
    scalar(value = null, set, isAccepted = null) {
      if (typeof value === 'string' && lacksCharacter(String(set), value))
        differ(
          isAccepted,
          `a value keeps a character that ${String(set)} lacks`,
          'convert the column to utf8mb4',
        );
      return value;
    },
  },
  /** `(bytes, isAccepted)`: the same bytes, which are compared with a text column. */
  valid_text: {
    scalar(value = null, isAccepted = null) {
      if (value instanceof Uint8Array && !isUtf8(value))
        differ(isAccepted, 'a text column is compared with invalid UTF-8', 'CAST the column AS BINARY');
      return value;
    },
  },
  refuse_row: {
    volatile: true,
    scalar(what, remedy) {
      throw new ObError('OBS_SQL_DIFFERENCE_REFUSED', { what: String(what), remedy: String(remedy) });
    },
  },
};
