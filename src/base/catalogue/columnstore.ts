/** Errors of columnstores and their queries. They have no MySQL number, so that clients see their hints. */
import type { CatalogueRow } from '../error-kind.ts';

export const columnstoreErrors = {
  OBS_COLUMNSTORE_NOT_INSTALLED: {
    message: 'a columnstore replica needs DuckDB, and server {server} does not have the supported version',
    hint: 'Run this on that server, which needs no restart: {command}',
  },
  OBS_COLUMNSTORE_NONE: {
    message: "tenant '{tenant}' has no columnstore replica at this site",
    hint: "Add C@ZONE to its locality with obstandby tenant alter, or return to the rows with SET ob_sql_dialect = 'mysql'.",
  },
  OBS_COLUMNSTORE_NOT_READY: {
    kind: 'unavailable',
    message: "the columnstore of tenant '{tenant}' on server {server} is not ready ({state})",
    hint: 'Try again when obstandby status shows its lag, or follow the next step there.',
  },
  OBS_COLUMNSTORE_FAILED: {
    kind: 'unavailable',
    message: 'the columnstore stopped: {why}',
    hint: 'It restarts by itself. If this repeats, check the free disk space and columnstore.memoryBytes on its server.',
  },
  OBS_COLUMNSTORE_BUSY: {
    kind: 'unavailable',
    message: 'server {server} already has {limit} columnstore queries',
    hint: 'Try again when some have finished, or add another columnstore replica.',
  },
  OBS_COLUMNSTORE_REFUSED: {
    message: 'the columnstore does not allow {what}',
    hint: "It runs single read-only queries, outside transactions. For other statements, run SET ob_sql_dialect = 'mysql'.",
  },
  OBS_COLUMNSTORE_PREPARED: {
    message: "the statement was prepared before the session's dialect became '{dialect}'",
    hint: 'Set the earlier dialect, or prepare it again. Drivers such as mysql2 keep statements by their text, so use one connection for the columnstore and another for the rows.',
  },
  OBS_COLUMNSTORE_QUERY: {
    message: 'DuckDB: {message}',
    hint: "Write the query in DuckDB's dialect. The columnstore has tables only, and a new one appears after its lag.",
  },
  OBS_COLUMNSTORE_TABLE_UNAVAILABLE: {
    message: "table '{table}' is unavailable in the columnstore: {why}",
    hint: 'Correct the value or the definition on the primary. The table is then loaded again.',
  },
  OBS_COLUMNSTORE_MEMORY: {
    message: "the query needs more than the columnstore's {bytes} bytes of memory",
    hint: 'Simplify the query, or raise columnstore.memoryBytes on the server of the columnstore.',
  },
} as const satisfies Record<string, CatalogueRow>;
