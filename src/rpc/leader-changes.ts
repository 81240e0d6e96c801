/** Repeats an idempotent command whose leader has changed while it ran. */
import { isObError, isRetried, type ObError } from '../base/errors.ts';

/** Leader changes that one command survives. */
export const leaderChangesMax = 3;

/** If no later leader takes the command, throws the earlier error: the command may be half done. */
export async function acrossLeaderChanges<T>(run: () => Promise<T>): Promise<T> {
  let interruption: ObError | null = null;
  for (let changes = 0; ; changes += 1) {
    try {
      return await run();
    } catch (error) {
      if (!isObError(error)) throw error;
      if (!isRetried(error, 'next-leader')) {
        throw interruption !== null && isRetried(error, 'unsettled') ? interruption : error;
      }
      if (changes === leaderChangesMax) throw error;
      interruption = error;
    }
  }
}
