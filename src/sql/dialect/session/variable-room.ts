/**
 * Memory budget for the values that a statement builds from session variables: at most what the session could
 * store. A short statement can reference a large variable many times, and each reference is a separate value.
 */
import { ObError } from '../../../base/errors.ts';
import { sessionVariableBytesMax } from '../../limits.ts';

export class VariableRoom {
  #bytesLeft = sessionVariableBytesMax;

  /** Throws OBS_SQL_VARIABLE_BYTES when there is no room for as many more. */
  take(bytes: number): void {
    this.#bytesLeft -= bytes;
    if (this.#bytesLeft < 0) throw new ObError('OBS_SQL_VARIABLE_BYTES', { max: sessionVariableBytesMax });
  }
}
