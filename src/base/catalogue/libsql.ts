/** Errors of the libSQL protocol and of tenant tokens. */
import type { CatalogueRow } from '../error-kind.ts';

export const libsqlErrors = {
  OBS_LIBSQL_TOKEN: {
    message: 'the token is missing, has expired, was revoked, or is not valid for this tenant',
    hint: 'Create one with obstandby token create NAME --tenant TENANT, and send it as Authorization: Bearer TOKEN.',
    mysql: { number: 1045, sqlState: '28000' },
  },
  OBS_LIBSQL_TOKEN_EXISTS: {
    message: "tenant '{tenant}' already has a token named '{name}'",
    hint: 'Choose another name, or revoke it with obstandby token revoke {name} --tenant {tenant}.',
  },
  OBS_LIBSQL_NO_SUCH_TOKEN: {
    message: "tenant '{tenant}' has no token named '{name}'",
    hint: 'List its tokens with obstandby token list --tenant {tenant}.',
  },
  OBS_LIBSQL_NO_ROUTE: {
    message: 'this port serves only versions 1 to 3 of the libSQL protocol, over HTTP with JSON',
    hint: 'Use an http:// or https:// URL in the client, or POST to /v2/pipeline.',
  },
  OBS_LIBSQL_WEBSOCKET: {
    message: 'WebSockets (ws:// and wss://) are not supported',
    hint: 'Use an http:// or https:// URL with the same host and port.',
  },
  OBS_LIBSQL_REPLICA: {
    message: 'embedded replicas (syncUrl) are not supported',
    hint: 'Remove syncUrl, and give this http:// or https:// address as the url. For a local copy, run obstandby tenant export.',
  },
  OBS_SQL_LIBSQL_VECTOR: {
    message: 'vector search does not support {what}; {instead}',
    hint: 'docs/reference/sqlite.md lists the limits of vector search.',
    mysql: { number: 1305, sqlState: '42000' },
  },
  OBS_SQL_VECTOR: {
    message: '{sqliteMessage}',
    hint: "A vector is a text such as '[1, 2]', or a blob from vector32() or its relatives. An indexed one needs the type and length of its column, such as F32_BLOB(2).",
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_SQL_VECTOR_NULL_FILTER: {
    message: 'a filter of a search in a vec0 table has the value NULL',
    hint: 'sqlite-vec cannot compare a column with NULL. Leave the filter out, or give it a value.',
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_SQL_LIBSQL_ALTER: {
    message:
      "libSQL's ALTER COLUMN ... TO is not supported; rebuild the table in a migration, as drizzle-kit generate writes it with the dialect 'sqlite'. Do not use drizzle-kit push, which can delete the rows that refer to the table",
    hint: 'Apply the file with obstandby sql --migration or drizzle-kit migrate, which keep those rows. Create the triggers and indexes of the table again in it.',
    mysql: { number: 1064, sqlState: '42000' },
  },
  OBS_LIBSQL_REQUEST: {
    message: 'invalid request: {what}',
    hint: 'Send a request of the Hrana protocol, version 1, 2 or 3.',
  },
  OBS_LIBSQL_ARGUMENTS: {
    message: 'the arguments do not match the statement: {what}',
    hint: 'Give one value for each parameter, by position or by name.',
  },
  OBS_LIBSQL_BODY_TOO_LARGE: {
    message: 'the request is larger than {max} bytes',
    hint: 'Send smaller batches, or raise libsql.bodyBytesMax.',
  },
  OBS_LIBSQL_RESPONSE_TOO_LARGE: {
    message:
      'the response exceeds libsql.responseBytesMax, or the memory that other large responses have left',
    hint: 'The statement has run. A write with RETURNING has taken effect, unless its transaction is rolled back, as that of a failed batch() is. Read fewer rows at a time, or raise the limit.',
  },
  OBS_LIBSQL_FULL: {
    kind: 'unavailable',
    message: 'the libSQL port has no room for {what}',
    hint: 'The request had no effect. Close unused transactions, and try again.',
  },
  OBS_LIBSQL_STREAM_EXPIRED: {
    message: 'the stream has expired, or its baton was already used or belongs to another server',
    hint: 'Its open transaction was rolled back. Send ROLLBACK, start it again, and pause for less than libsql.streamIdleMs between statements.',
  },
  OBS_LIBSQL_SESSION_ENDED: {
    kind: 'unavailable',
    message: 'the session has ended: {why}',
    hint: 'The statement had no effect, and an open transaction was rolled back. Try again.',
    mysql: { number: 1213, sqlState: '40001' },
  },
  OBS_LIBSQL_OUTCOME_UNKNOWN: {
    kind: 'unknown',
    message: 'the session ended while the statement ran: {why}',
    hint: 'A write or COMMIT may have taken effect. Check before you retry it.',
  },
} as const satisfies Record<string, CatalogueRow>;
