/**
 * Continues a role change at the tenant's next leader. This is safe because the role row survives a leader
 * change, and a repeated command continues the recorded operation or returns its result (W7).
 */
import type { LeaderOperations, RootOperations } from '../api/operations.ts';
import { isObError, isRetried, type ObError } from '../base/errors.ts';
import { roleLeaderChangesMax } from './limits.ts';

export const roleChanges: ReadonlySet<string> = new Set<keyof LeaderOperations | keyof RootOperations>([
  'switchover',
  'switchoverToStandby',
  'switchoverToPrimary',
  'activateStandby',
  'resume',
  'rollback',
  'memberCommand',
  'changeGroupRole',
]);

/** If no later leader takes the command, throws the earlier error: the role change may be half done. */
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
      if (changes === roleLeaderChangesMax) throw error;
      interruption = error;
    }
  }
}
