/**
 * Runs statements for a short time in their worker. One that fails or takes longer is left to another way.
 * A process for long reads must first open the database, which takes far longer than a small read.
 */
import { isObError } from '../../base/errors.ts';
import type { StatementResult } from '../engine.ts';
import { withDeadline } from '../isolation/interrupt-check.ts';
import { attemptedReadMs } from '../isolation/limits.ts';
import { statementError } from '../sqlite-errors.ts';
import type { Statement } from '../worker-messages.ts';
import type { PreparedStatement } from './statement-cache.ts';

export function unlessFailing<Result>(deadlineMs: number, work: () => Result): Result | undefined {
  try {
    return withDeadline(deadlineMs, work);
  } catch (error) {
    if (isObError(statementError(error, ''))) return undefined;
    throw error;
  }
}

/**
 * Most reads that may run long by their plan do not, and end sooner than a process could open the database.
 */
export function attemptRead(
  prepared: PreparedStatement,
  bound: readonly unknown[],
  { rowsMax, bytesMax }: Statement,
): StatementResult | undefined {
  if (unlessFailing(attemptedReadMs, () => prepared.mayBeAttempted(bound)) !== true) return undefined;
  return unlessFailing(attemptedReadMs, () => prepared.run(bound, rowsMax, bytesMax));
}
