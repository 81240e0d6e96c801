/** Recognizes libSQL's additions to SQL in a statement that SQLite has refused, to say what to use. */
import { ObError } from '../base/errors.ts';
import { sqliteTokens } from '../base/sqlite-script.ts';
import { hasSqliteVec } from '../builtins/vectors/sqlite-vec.ts';

const alterColumnTo = /^alter table (\S+ \. )?\S+ alter (column )?\S+ to /;
/** Leaves room for the comments before the statement. */
const headLengthMax = 16_384;

/** `message` is SQLite's. */
export function libsqlAdditionIn(sql: string, message: string): ObError | undefined {
  if (/^no such (module: vec0|function: vec_\w+)$/i.test(message) && !hasSqliteVec())
    return new ObError('OBS_SQL_LIBSQL_VECTOR', {
      what: 'sqlite-vec on this server, where its binary does not load',
      instead:
        "install obstandby with its optional dependencies on a system with glibc, or use libSQL's vectors",
    });
  if (!message.endsWith('syntax error')) return undefined;
  const head = [...sqliteTokens(sql.slice(0, headLengthMax))].map(({ text }) => text).join(' ');
  return alterColumnTo.test(head) ? new ObError('OBS_SQL_LIBSQL_ALTER') : undefined;
}
