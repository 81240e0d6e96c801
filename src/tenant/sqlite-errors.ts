/**
 * Maps errors of SQLite and its binding to catalogued errors with MySQL error numbers. It matches on SQLite's
 * messages, which have been stable for many years. An unrecognised message is kept under OBS_SQL_FAILED.
 * Errors that do not come from SQLite pass through unchanged.
 */
import { ObError } from '../base/errors.ts';
import { type TypeViolation, typeViolationIn } from '../base/stored-schema.ts';
import { isOutOfDescriptors } from '../platform/resource-gauge.ts';
import { libsqlAdditionIn } from './libsql-additions.ts';
import { firstWord } from './statement-guard.ts';

interface SqliteError extends Error {
  readonly code: string;
}

/** True for an error from SQLite itself, with the given primary code if there is one. */
export const isSqliteError = (error: unknown, code?: string): error is SqliteError =>
  error instanceof Error &&
  error.name === 'SqliteError' &&
  typeof (error as { code?: unknown }).code === 'string' &&
  (code === undefined || (error as SqliteError).code.startsWith(code));

/** Returns the error for the client. An error that is not about the statement is returned unchanged. */
export function statementError(error: unknown, sql: string): unknown {
  if (isSqliteError(error)) {
    const addition = libsqlAdditionIn(sql, error.message);
    const { code, details } = addition ?? fromSqlite(error, sql);
    const sqliteMessage = addition === undefined ? error.message : `${error.message}: ${addition.message}`;
    return new ObError(code, { ...details, sqliteCode: error.code, sqliteMessage }, error);
  }
  if (error instanceof RangeError || error instanceof TypeError) return fromBinding(error);
  return error;
}

function fromBinding(error: RangeError | TypeError): unknown {
  const { message } = error;
  if (message.includes('more than one statement')) return new ObError('OBS_SQL_ONE_STATEMENT');
  if (message.includes('contains no statements')) return new ObError('OBS_SQL_EMPTY');
  if (/^Too (few|many) parameter values/.test(message)) {
    return new ObError('OBS_SQL_PARAMETER_COUNT', {
      command: 'the statement',
      given: message.startsWith('Too few') ? 'too few' : 'too many',
      wanted: 'its',
    });
  }
  if (/named param/i.test(message)) return new ObError('OBS_SQL_NAMED_PARAMETERS', { message });
  if (/bind|too big/i.test(message)) return new ObError('OBS_SQL_PARAMETER_VALUE', { message });
  return error;
}

function fromSqlite(error: SqliteError, sql: string): ObError {
  const { code, message } = error;
  if (code.startsWith('SQLITE_CONSTRAINT')) return fromConstraint(error, sql);
  if (code === 'SQLITE_ERROR') return fromText(error);
  if (code === 'SQLITE_CANTOPEN' && isOutOfDescriptors())
    return new ObError('OBS_SERVER_EXHAUSTED', { lack: 'file descriptors' }, error);
  if (code.startsWith('SQLITE_IOERR') || code.startsWith('SQLITE_CANTOPEN')) {
    return new ObError('OBS_SQL_IO', { message: `${code}: ${message}` }, error);
  }
  // The pages are intact, and the index can be rebuilt.
  if (code === 'SQLITE_CORRUPT_VTAB') return new ObError('OBS_SQL_FULL_TEXT_INDEX', { message }, error);
  if (code.startsWith('SQLITE_CORRUPT') || code === 'SQLITE_NOTADB') {
    return new ObError('OBS_SQL_CORRUPT', { message }, error);
  }
  if (code.startsWith('SQLITE_BUSY') || code.startsWith('SQLITE_LOCKED')) {
    return new ObError('OBS_SQL_BUSY', { message }, error);
  }
  switch (code) {
    case 'SQLITE_MISMATCH':
      return new ObError('OBS_SQL_VALUE_TYPE', { message }, error);
    case 'SQLITE_FULL':
      return new ObError('OBS_SQL_DISK_FULL', { message }, error);
    case 'SQLITE_TOOBIG':
      return new ObError('OBS_SQL_TOO_BIG', { message }, error);
    case 'SQLITE_NOMEM':
      return new ObError('OBS_SQL_NO_MEMORY', { message }, error);
    default:
      return new ObError('OBS_SQL_FAILED', { message }, error);
  }
}

const typeErrors: Readonly<Record<TypeViolation, (column: string) => ObError>> = {
  'Out of range value': column => new ObError('OBS_SQL_OUT_OF_RANGE', { column }),
  'Data too long': column => new ObError('OBS_SQL_DATA_TOO_LONG', { column }),
  'Data truncated': column => new ObError('OBS_SQL_DATA_TRUNCATED', { column }),
  'Invalid date': column =>
    new ObError('OBS_SQL_INCORRECT_TEMPORAL', { type: 'datetime', value: '…', column }),
  'Invalid JSON text': column => new ObError('OBS_SQL_INVALID_JSON_VALUE', { column }),
  NULL: column => new ObError('OBS_SQL_NOT_NULL', { column }),
};

/** The error of a check or a trigger that enforces a column's type; undefined for one of the client's. */
function fromTypeCheck(text: string): ObError | undefined {
  const found = typeViolationIn(text);
  return found && typeErrors[found.violation](found.column);
}

function fromConstraint(error: SqliteError, sql: string): ObError {
  const { code, message } = error;
  const about = message.slice(message.indexOf(': ') + 2);
  // SQLite implements RESTRICT as a trigger.
  switch (message === 'FOREIGN KEY constraint failed' ? 'SQLITE_CONSTRAINT_FOREIGNKEY' : code) {
    case 'SQLITE_CONSTRAINT_PRIMARYKEY':
    case 'SQLITE_CONSTRAINT_UNIQUE':
    case 'SQLITE_CONSTRAINT_ROWID':
      return new ObError('OBS_SQL_DUPLICATE_KEY', { value: '…', key: about }, error);
    case 'SQLITE_CONSTRAINT_NOTNULL':
      return new ObError('OBS_SQL_NOT_NULL', { column: about.slice(about.indexOf('.') + 1) }, error);
    case 'SQLITE_CONSTRAINT_FOREIGNKEY':
      // SQLite does not say which side failed, but the kind of statement usually implies it.
      return firstWord(sql) === 'DELETE'
        ? new ObError('OBS_SQL_FOREIGN_KEY_PARENT', { constraint: '' }, error)
        : new ObError('OBS_SQL_FOREIGN_KEY', { constraint: '' }, error);
    case 'SQLITE_CONSTRAINT_CHECK':
      return fromTypeCheck(about) ?? new ObError('OBS_SQL_CHECK', { constraint: about }, error);
    case 'SQLITE_CONSTRAINT_TRIGGER':
      return fromTypeCheck(message) ?? new ObError('OBS_SQL_RAISED', { message }, error);
    case 'SQLITE_CONSTRAINT_DATATYPE':
      return new ObError('OBS_SQL_VALUE_TYPE', { message }, error);
    default:
      return new ObError('OBS_SQL_FAILED', { message }, error);
  }
}

type TextRule = readonly [RegExp, (message: string, found: string) => ObError];

const textRules: readonly TextRule[] = [
  [/^no such table: (.*)$/, (_, table) => new ObError('OBS_SQL_NO_SUCH_TABLE', { table })],
  [/^no such view: (.*)$/, (_, table) => new ObError('OBS_SQL_NO_SUCH_TABLE', { table })],
  [/^no such column: (.*)$/, (_, column) => new ObError('OBS_SQL_NO_SUCH_COLUMN', { column })],
  [/^table .* has no column named (.*)$/, (_, column) => new ObError('OBS_SQL_NO_SUCH_COLUMN', { column })],
  [/^ambiguous column name: (.*)$/, (_, column) => new ObError('OBS_SQL_AMBIGUOUS_COLUMN', { column })],
  [/^(?:table|view) (.*) already exists$/, (_, table) => new ObError('OBS_SQL_TABLE_EXISTS', { table })],
  [/^there is already .* named (.*)$/, (_, table) => new ObError('OBS_SQL_TABLE_EXISTS', { table })],
  [/^index (.*) already exists$/, (_, index) => new ObError('OBS_SQL_INDEX_EXISTS', { index })],
  [/^no such index: (.*)$/, (_, index) => new ObError('OBS_SQL_NO_SUCH_INDEX', { index })],
  [/^duplicate column name: (.*)$/, (_, column) => new ObError('OBS_SQL_COLUMN_EXISTS', { column })],
  [/^no such function: (.*)$/, (_, name) => new ObError('OBS_SQL_NO_SUCH_FUNCTION', { name })],
  [/^too many SQL variables/, () => new ObError('OBS_SQL_TOO_MANY_PARAMETERS')],
  [/^no such savepoint: (.*)$/, (_, name) => new ObError('OBS_SQL_NO_SUCH_SAVEPOINT', { name })],
  [
    /(columns? but .* values? (?:was|were) supplied|values for .* columns|term should be)/,
    message => new ObError('OBS_SQL_COLUMN_COUNT', { message }),
  ],
  [
    /(syntax error|^incomplete input$|^unrecognized token|parser stack overflow)/,
    message => new ObError('OBS_SQL_SYNTAX', { message }),
  ],
];

function fromText(error: SqliteError): ObError {
  for (const [pattern, make] of textRules) {
    const found = pattern.exec(error.message);
    if (found !== null) return make(error.message, found[1] ?? '');
  }
  return new ObError('OBS_SQL_FAILED', { message: error.message }, error);
}
