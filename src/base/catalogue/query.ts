/** Query errors and warnings: streamed results, client character sets, settings, named locks, functions. */
import type { CatalogueRow } from '../error-kind.ts';

export const queryErrors = {
  OBS_SQL_STREAMED_TYPE: {
    message: "Column '{column}' has a value that does not fit the type that was sent for it",
    hint: 'Select the column as CAST(… AS CHAR), or correct the value.',
  },
  OBS_SQL_CHARACTER_SET: {
    message: "Unknown character set: '{name}'",
    hint: 'Convert the text to UTF-8 and use SET NAMES utf8mb4.',
    mysql: { number: 1115, sqlState: '42000' },
  },
  OBS_SQL_UNKNOWN_COLLATION: {
    message: "Unknown collation: '{name}'",
    hint: 'Choose one that SHOW COLLATION lists.',
    mysql: { number: 1273, sqlState: 'HY000' },
  },
  OBS_SQL_INVALID_TEXT: {
    message: 'Invalid {charset} character string; send binary data as a hexadecimal literal',
    hint: 'Write a dump with --hex-blob, or use SET NAMES utf8mb4.',
    mysql: { number: 1300, sqlState: 'HY000' },
  },
  OBS_SQL_SETTING_UNUSED: {
    message: '{statement} would not apply to later calls, which run in other sessions. {remedy}',
    hint: 'The statement had no effect.',
    mysql: { number: 1235, sqlState: '42000' },
  },
  OBS_SQL_SETTING_IGNORED: {
    message: "Setting '{name}' has no effect on this server",
    hint: 'Do not rely on the setting.',
    mysql: { number: 1235, sqlState: '42000' },
  },
  OBS_SQL_DIFFERENCE_REFUSED: {
    message: 'ob_refuse_differences is on, and unlike in MySQL, {what}; {remedy}',
    hint: 'To accept the difference, run SET ob_refuse_differences = OFF.',
    mysql: { number: 1235, sqlState: '42000' },
  },
  OBS_SQL_UNSAFE_UPDATE: {
    message: 'sql_safe_updates is on, and this statement has neither a LIMIT nor a condition on a key',
    hint: 'Compare a key column in WHERE, add a LIMIT, or run SET sql_safe_updates = 0.',
    mysql: { number: 1175, sqlState: 'HY000' },
  },
  OBS_SQL_LOCK_NAME: {
    message: "Incorrect user-level lock name '{name}'",
    hint: 'Use a name of 1 to 64 characters.',
    mysql: { number: 3057, sqlState: '42000' },
  },
  OBS_SQL_LOCK_DEADLOCK: {
    message: 'Deadlock found when trying to get user-level lock',
    hint: 'Release the locks and take them again, in the same order in every session.',
    mysql: { number: 3058, sqlState: 'HY000' },
  },
  OBS_SQL_LOCKS_LOST: {
    message:
      'The locks that this session took with GET_LOCK or LOCK TABLES were lost, in a leader change or because a table lock was idle for too long',
    hint: 'The statement did not run. Take the locks again.',
  },
  OBS_SQL_TRANSACTION_SETTING: {
    message: "Transaction characteristics can't be changed while a transaction is in progress",
    hint: 'Send SET TRANSACTION before the transaction begins. With autocommit off, a read begins one.',
    mysql: { number: 1568, sqlState: '25001' },
  },
  OBS_SQL_TRANSACTION_FAILED: {
    message: 'The transaction was rolled back by an earlier error, and takes no more statements: {why}',
    hint: 'Send ROLLBACK, and correct the cause before you run the transaction again.',
    mysql: { number: 6002, sqlState: '25000' },
  },
  OBS_SQL_FUNCTION_ARGUMENTS: {
    message: "Incorrect parameter count in the call to native function '{name}'",
    hint: 'Correct the call.',
    mysql: { number: 1582, sqlState: '42000' },
  },
  OBS_SQL_FUNCTION_VALUE: {
    message: "Incorrect {type} value: '{value}' for function {name}",
    hint: 'Correct the argument.',
    mysql: { number: 1411, sqlState: 'HY000' },
  },
  OBS_SQL_JSON_ARGUMENT: {
    message: 'Invalid JSON text in an argument to function {name}: {why}',
    hint: 'Correct the argument.',
    mysql: { number: 3141, sqlState: '22032' },
  },
  OBS_SQL_TOO_MANY_PARAMETERS: {
    message: 'Prepared statement contains too many placeholders',
    hint: 'Send at most 32,766 parameters in a statement.',
    mysql: { number: 1390, sqlState: 'HY000' },
  },
  OBS_SQL_TRANSLATION_MEMORY: {
    message: 'translating this statement needs more memory than the limit of {max} MiB',
    hint: 'Split it into smaller statements. It did not run.',
    mysql: { number: 3170, sqlState: 'HY000' },
  },
  OBS_SQL_PATTERN_LIMIT: {
    message: 'Timeout exceeded in regular expression match',
    hint: 'Simplify the pattern.',
    mysql: { number: 3699, sqlState: 'HY000' },
  },
} as const satisfies Record<string, CatalogueRow>;
