/** Makes a restore or an export of one tenant take what is whole, if the end of its archive is lost. */
import { isObError } from '../base/errors.ts';
import { exitCodes } from './exit-codes.ts';

/** Only a request for the end is shortened. A time that the user chose is reached, or the command fails. */
export async function orWholePrefix<Result>(
  untilScn: number | undefined,
  restore: (untilScn: number | undefined) => Promise<Result>,
): Promise<{ result: Result; untilScn: number | undefined; exitCode: number }> {
  try {
    return { result: await restore(untilScn), untilScn, exitCode: exitCodes.done };
  } catch (error) {
    const bound = isObError(error) ? error.details['restorableScn'] : undefined;
    if (untilScn !== undefined || typeof bound !== 'number') throw error;
    return { result: await restore(bound), untilScn: bound, exitCode: exitCodes.incomplete };
  }
}
