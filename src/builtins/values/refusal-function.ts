/** Lets a write check each of its rows, and fail over one that MySQL would have stored differently. */
import { ObError } from '../../base/errors.ts';
import { functionPrefix, type FunctionTable } from '../functions/definition.ts';

/** `(what, remedy)`. A RETURNING column of this name only checks rows, so its write returns none. */
export const refusingFunction = `${functionPrefix}refuse_row`;

export const refusalFunctions: FunctionTable = {
  refuse_row: {
    volatile: true,
    scalar(what, remedy) {
      throw new ObError('OBS_SQL_DIFFERENCE_REFUSED', { what: String(what), remedy: String(remedy) });
    },
  },
};
