/** Recognizes libSQL's additions to SQL in a statement that SQLite has refused, to say what to use. */
import { ObError } from '../base/errors.ts';
import { sqliteTokens } from '../base/sqlite-script.ts';

const missingVector =
  /^no such (?:function|table): (?:main\.)?(vector(?:64|32|16|b16|8|1bit|_extract|_distance_\w+|_top_k)?(?<!table: (?:main\.)?vector)|libsql_vector_idx)$/i;
const alterColumnTo = /^alter table (\S+ \. )?\S+ alter (column )?\S+ to /;
/** Leaves room for the comments before the statement. */
const headLengthMax = 16_384;

/** `message` is SQLite's. */
export function libsqlAdditionIn(sql: string, message: string): ObError | undefined {
  const name = missingVector.exec(message)?.[1];
  if (name !== undefined) return new ObError('OBS_SQL_LIBSQL_VECTOR', { name });
  if (!message.endsWith('syntax error')) return undefined;
  const head = [...sqliteTokens(sql.slice(0, headLengthMax))].map(({ text }) => text).join(' ');
  return alterColumnTo.test(head) ? new ObError('OBS_SQL_LIBSQL_ALTER') : undefined;
}
