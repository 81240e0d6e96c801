/** The errors with which `statement-runner.ts` answers a statement. */
import { ObError } from '../../base/errors.ts';
import { statementError } from '../sqlite-errors.ts';

export const undoneTransaction = (): ObError =>
  new ObError('OBS_TENANT_TRANSACTION_ENDED', { why: 'the tenant undid its most recent changes' });

/** The error for an unrecognised statement that SQLite nevertheless prepared. Such a statement never runs. */
export const unknownStatement = (): ObError =>
  new ObError('OBS_SQL_FORBIDDEN', {
    what: 'this statement',
    instead: 'Use the data, schema and transaction statements of SQLite.',
  });

export function translated<Result>(sql: string, work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    throw statementError(error, sql);
  }
}
