/** Errors of the client library, and of the server's statements for it. */
import type { CatalogueRow } from '../error-kind.ts';

export const clientErrors = {
  OBS_CLIENT_ARGUMENT: {
    message: 'invalid argument: {what}',
    hint: 'Correct the call. docs/applications/clients.md describes the options.',
  },
  OBS_CLIENT_NO_ROUTE: {
    kind: 'unavailable',
    message: "found no route to tenant '{tenant}': {why}",
    hint: 'Check the name of the tenant, and the URLs and token of each site. With cacheFile, the client can start without a config server.',
  },
  OBS_CLIENT_SQL: {
    message: '{message} (error {errno})',
    hint: 'Correct the statement or the login. details.errno and details.sqlState are those of MySQL.',
  },
  OBS_CLIENT_DEADLINE: {
    kind: 'unavailable',
    message: 'the call did not finish within {ms} ms: {why}',
    hint: 'Its write was not committed. Check obstandby status, then try again.',
  },
  OBS_CLIENT_ABORTED: {
    kind: 'unavailable',
    message: 'the call was aborted',
    hint: 'Its write was not committed. Repeat the call if you still need it.',
  },
  OBS_CLIENT_OUTCOME_UNKNOWN: {
    kind: 'unknown',
    message: 'the write may or may not have been committed: {why}',
    hint: 'Check whether it took effect before you repeat it.',
  },
  OBS_CLIENT_ROWS_LOST: {
    message: 'the write was committed, but the rows of its RETURNING clause were lost with the connection',
    hint: 'Do not repeat it. Inside transaction(), such a statement never loses its rows.',
  },
  OBS_CLIENT_QUEUE_FULL: {
    kind: 'unavailable',
    message: '{max} calls are already waiting for a connection',
    hint: 'The call had no effect. Start fewer calls at once, or raise poolSize.',
  },
  OBS_CLIENT_CLOSED: {
    message: 'the client is closed',
    hint: 'Call connect() for a new client.',
  },
  OBS_CLIENT_NO_SUCH_TABLE: {
    message: "table '{table}' has no column families",
    hint: 'Create it with createTable(). That also adopts existing table$family tables.',
  },
  OBS_CLIENT_NO_SUCH_FAMILY: {
    message: "table '{table}' has no column family '{family}'",
    hint: 'Use one of {known}, or add the family with createTable().',
  },
  OBS_CLIENT_TOO_LARGE: {
    message: 'too many {what}: {size}, and the limit is {max}',
    hint: 'Nothing was written. Shorten or split the data.',
  },
  OBS_CLIENT_NOT_A_COUNTER: {
    message: "cannot increment '{column}': its value is not 8 bytes long, or the sum does not fit in 64 bits",
    hint: 'Write a counter only with increment(), or as a signed big-endian integer of 8 bytes.',
  },
  OBS_REQUEST_MALFORMED: {
    message: 'the request id, read bound or family option is malformed',
    hint: 'Check that the statement has one value for each ?.',
  },
  OBS_REQUEST_SLOT_EXPIRED: {
    kind: 'unavailable',
    message: 'the slot of this request id has expired',
    hint: 'The statement had no effect. Allocate a new slot and send it again, as the client library does.',
  },
  OBS_REQUEST_DECIDED: {
    message: 'this request id has already been used or resolved',
    hint: 'The statement did not run. Send a new write with a higher sequence number.',
  },
  OBS_REQUEST_REPLICA_BEHIND: {
    kind: 'unavailable',
    message: 'this replica is too far behind for the read',
    hint: 'Read from the leader, as the client library does.',
  },
} as const satisfies Record<string, CatalogueRow>;
