/**
 * Tells the unexpected errors of a tenant's SQL from those of the storage code. The first end only the
 * process that ran the SQL, and the second end the server. The mark is a property, which stays on an error
 * that leaves its thread. `endOfError` reads it.
 */
import { ObError } from '../../base/errors.ts';
import { isSqliteError } from '../sqlite-errors.ts';

/** For an error that a tenant's SQL has thrown. One of a system call may mean that a disk has failed. */
export function markFault(error: unknown): unknown {
  const isExpected = error instanceof ObError || isSqliteError(error);
  if (!(error instanceof Error) || isExpected || 'syscall' in error) return error;
  return Object.assign(error, { isStatementFault: true });
}

/** `work` parses or runs a tenant's SQL, and does not touch the log or the pages except through SQLite. */
export function asStatement<Result>(work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    throw markFault(error);
  }
}
