/** The functions whose values the session supplies, and those that an expression may not call. */
import { unsignedFunction } from '../../../builtins/values/value-functions.ts';
import { rememberingFunction } from '../../../tenant/remembered-id.ts';
import { lockFunctions } from '../../plan.ts';
import { bigint, orNull, type SqlType, text, unsignedBigint } from '../bind/types.ts';
import { type SessionValue, sql } from '../print/fragment.ts';
import { custom, define, many, named, type Operation, type Operations } from './operation.ts';
import { notSupported } from '../lex/statement-text.ts';

const supplied = (value: SessionValue, type: SqlType): Operation =>
  define('', type, () => [{ kind: 'session', value }]);

function refused(what: (name: string) => string): Operation {
  const refuse = (name: string): never => {
    throw notSupported(what(name));
  };
  return custom(
    0,
    many,
    () => bigint,
    ({ syntax }) => refuse(syntax.name),
  );
}

export const sessionFunctions: Operations = {
  ...named('database schema', supplied({ kind: 'schema' }, orNull(text(64)))),
  ...named('user current_user session_user system_user', supplied({ kind: 'user' }, orNull(text(288)))),
  version: supplied({ kind: 'system-variable', name: 'version' }, text(Number.NaN)),
  connection_id: supplied({ kind: 'connection-id' }, unsignedBigint),
  row_count: supplied({ kind: 'row-count' }, bigint),
  found_rows: supplied({ kind: 'found-rows' }, bigint),
  // The binder allows an argument only in an assignment. Nowhere else can the value reach the session.
  last_insert_id: define('any?', unsignedBigint, args =>
    args.length === 0
      ? [{ kind: 'session', value: { kind: 'last-insert-id' } }]
      : sql`${rememberingFunction}(${unsignedFunction}(CAST(${args[0]} AS INTEGER)))`,
  ),
  [rememberingFunction]: refused(name => `the function ${name}()`),
  ...named(
    'load_file load_extension sleep benchmark default',
    refused(name => `the function ${name.toUpperCase()}()`),
  ),
  ...named(
    lockFunctions.join(' '),
    refused(name => `${name.toUpperCase()}() except first in each item of a SELECT or DO without tables`),
  ),
};
