/**
 * Keeps an operator's role change of many tenants going when the root service moves, which the load of the
 * change itself can cause (W27). It runs at the server that took the command. `role-batch.ts` decides what
 * the next root service does with it.
 */
import type { SiteRoleChange } from '../../api/site/site-types.ts';
import type { Progress } from '../../api/tenant-types.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { acrossLeaderChanges } from '../../rpc/leader-changes.ts';

/** `send` forwards one attempt to the leader of the root service. */
export async function acrossRootChanges<Result>(
  command: SiteRoleChange,
  progress: Progress | undefined,
  send: (attempt: SiteRoleChange, progress: Progress) => Promise<Result>,
): Promise<Result> {
  let hasBegun = false;
  let interruption: ObError | undefined;
  const relay: Progress = report => {
    hasBegun = true;
    progress?.(report);
  };
  const attempt = (): Promise<Result> =>
    send({ ...command, hasBegun }, relay).catch((error: unknown) => {
      if (isObError(error)) interruption ??= error;
      throw error;
    });
  try {
    return await acrossLeaderChanges(attempt);
  } catch (error) {
    if (!isObError(error) || interruption === undefined || error === interruption) throw error;
    // The refusal of a later attempt would tell the operator that nothing has changed.
    throw error.kind === 'unknown' ? error : new ObError(interruption.code, interruption.details, error);
  }
}
