/** Errors of the tenant engine: SQL on SQLite, capture, apply, checkpoint. */
import type { CatalogueRow } from '../error-kind.ts';

export const tenantErrors = {
  OBS_TENANT_READ_ONLY: {
    kind: 'not-leader',
    message: 'tenant {tenant} is a standby and does not accept writes',
    hint: 'Send writes to the primary; obstandby status shows it.',
    mysql: { number: 4688, sqlState: 'HY000' },
  },
  OBS_TENANT_NOT_LEADER: {
    kind: 'not-leader',
    retry: ['resume'],
    message: 'tenant {tenant} is not led by this server; its leader serves clients at {leader}',
    hint: "Connect to the leader. To read possibly stale data on this server: SET ob_read_consistency = 'WEAK'.",
    mysql: { number: 4038, sqlState: 'HY000' },
  },

  // --- pages: capture, redo, checkpoint ---
  OBS_TENANT_CAPTURE_LOST: {
    kind: 'bug',
    message: 'a commit on {path} was not captured in the log: {detail}',
    hint: 'This replica steps down automatically. Check whether another program writes to or checkpoints this file, then restart the server.',
  },
  OBS_TENANT_WAL_INDEX: {
    kind: 'corrupt',
    message: 'the -shm file of {path} has unexpected contents: {detail}',
    hint: 'Stop all other programs that have the database open, then restart the server. It rebuilds the file from the log.',
  },
  OBS_TENANT_PLATFORM: {
    message: 'this machine failed the page self-test in {directory}: {detail}',
    hint: 'Use little-endian Linux, a data directory on a local file system (ext4, xfs), and the better-sqlite3 version installed with this release.',
  },
  OBS_TENANT_REDO_CORRUPT: {
    kind: 'corrupt',
    message: 'a redo record for {path} cannot be applied: {detail}',
    hint: 'The log of this replica is damaged or belongs to another database. Rebuild the replica from another replica or from the archive.',
  },
  OBS_TENANT_FILE_IN_USE: {
    message: 'other processes have {path} open: {pids}',
    hint: 'Stop the processes {pids}. Recovery requires that no other process has the database open.',
  },
  OBS_TENANT_FILE_FAILED: {
    kind: 'disk',
    message: '{operation} on {path} failed: {detail}',
    hint: 'The server has stopped. Check the disk and its free space, then restart the server; it recovers from its log.',
  },
  OBS_TENANT_PAGE_DAMAGED: {
    kind: 'corrupt',
    message: 'page {page} of {path} is damaged: {detail}',
    hint: 'Check the disk. A replica is rebuilt from an intact one automatically. If there is none, obstandby status shows the next step.',
  },
  OBS_TENANT_CHECKPOINT_CORRUPT: {
    kind: 'corrupt',
    message: 'the checkpoint record {path} is damaged: {detail}',
    hint: 'Rebuild this replica from another replica or from the archive.',
  },

  // --- engine: sessions, writer, log ---
  OBS_TENANT_NOT_OPEN: {
    kind: 'unavailable',
    message: 'the engine of tenant {tenant} is {state}',
    hint: 'Try again when obstandby status shows that the tenant is open.',
    mysql: { number: 1053, sqlState: '08S01' },
  },
  OBS_TENANT_ENGINE_LOST: {
    kind: 'unavailable',
    message: 'the worker of tenant {tenant} ended before it could finish this request',
    hint: 'The request had no effect. Try again. If this repeats, the server log says why workers end.',
    mysql: { number: 1317, sqlState: '70100' },
  },
  OBS_TENANT_SESSION_CLOSED: {
    message: 'this session of tenant {tenant} is closed',
    hint: 'Open a new session.',
  },
  OBS_TENANT_WRITES_REFUSED: {
    kind: 'unavailable',
    message: 'tenant {tenant} is not accepting writes: {why}',
    hint: 'Try again in a moment; obstandby status shows the current primary.',
    mysql: { number: 4688, sqlState: 'HY000' },
  },
  OBS_TENANT_DATA_OUTDATED: {
    kind: 'unavailable',
    message: 'strong reads and writes are refused: {why}',
    hint: "obstandby status shows the next step. To read the outdated data: SET ob_read_consistency = 'WEAK'.",
    mysql: { number: 4688, sqlState: 'HY000' },
  },
  OBS_TENANT_LOCK_WAIT: {
    kind: 'unavailable',
    message: 'Lock wait timeout exceeded; the writer of tenant {tenant} was held by another transaction',
    hint: 'Try again. Keep write transactions short: a tenant has one writer.',
    mysql: { number: 1205, sqlState: 'HY000' },
  },
  OBS_SERVER_EXHAUSTED: {
    kind: 'unavailable',
    retry: ['unsettled'],
    message: 'the server is short of {lack}',
    hint:
      'Close idle connections and try again, or raise the limit of the server: LimitNOFILE or ulimit -n for ' +
      'descriptors, MemoryMax or that of its container for memory. To see the limits, run obstandby doctor.',
    mysql: { number: 1040, sqlState: '08004' },
  },
  OBS_SQL_LOGIN_OUTDATED: {
    kind: 'unavailable',
    message: "the tenant's dialect changed while the login waited for it to wake, so no statement was run",
    hint: 'Connect again.',
    mysql: { number: 1053, sqlState: '08S01' },
  },
  OBS_SQL_LOGIN_TIMEOUT: {
    kind: 'unavailable',
    message:
      'the tenant did not open in time for the login: a statement keeps its worker, or the server is busy, or short of file descriptors or memory',
    hint: 'Try again. If this continues, run obstandby status and obstandby doctor on the server.',
    mysql: { number: 1040, sqlState: '08004' },
  },
  OBS_TENANT_OVERLOADED: {
    kind: 'unavailable',
    message: 'tenant {tenant} is overloaded: it already has {count} {what}',
    hint: 'Reduce the number of concurrent requests, then try again.',
    mysql: { number: 1203, sqlState: '42000' },
  },
  OBS_TENANT_TRANSACTION_IDLE: {
    kind: 'unavailable',
    message: 'the transaction was idle for {ms} ms and was rolled back',
    hint: 'Retry the transaction. Keep transactions short: a tenant has one writer.',
    mysql: { number: 4012, sqlState: '25000' },
  },
  OBS_TENANT_TRANSACTION_ENDED: {
    kind: 'unavailable',
    message: 'the transaction was rolled back: {why}',
    hint: 'Retry the transaction.',
    mysql: { number: 4012, sqlState: '25000' },
  },
  OBS_TENANT_SERIALIZATION: {
    kind: 'unavailable',
    message: 'The transaction was rolled back because {why}; try restarting transaction',
    hint: 'Retry the transaction. Read with FOR UPDATE what it will change, and start long reports with READ ONLY.',
    mysql: { number: 1213, sqlState: '40001' },
  },
  OBS_TENANT_SCHEMA_CHANGED: {
    kind: 'unavailable',
    message: 'Table definition has changed, please retry transaction',
    hint: 'Other sessions kept changing a table of this statement, which had no effect. Run it again.',
    mysql: { number: 1412, sqlState: 'HY000' },
  },
  OBS_TENANT_TRANSACTION_STATE: {
    message: 'this operation requires {wanted}',
    hint: 'Check the order of BEGIN, COMMIT and ROLLBACK.',
    mysql: { number: 1568, sqlState: '25001' },
  },
  OBS_TENANT_READ_TRANSACTION: {
    message: 'Cannot execute statement in a READ ONLY transaction.',
    hint: 'End this transaction and run START TRANSACTION READ WRITE. If the session is read-only, run SET SESSION TRANSACTION READ WRITE or PRAGMA query_only = OFF.',
    mysql: { number: 1792, sqlState: '25006' },
  },
  OBS_TENANT_OUTCOME_UNKNOWN: {
    kind: 'unknown',
    message:
      'tenant {tenant} lost its leader before this commit was confirmed: it may or may not have been committed',
    hint: 'Connect to the new primary and check whether the transaction took effect before you retry it.',
    mysql: { number: 4012, sqlState: 'HY000' },
  },
  OBS_TENANT_UNDONE: {
    kind: 'unavailable',
    message: 'tenant {tenant} rolled back changes that could not be written to its log: {why}',
    hint: 'This request had no effect. Try again.',
    mysql: { number: 1205, sqlState: 'HY000' },
  },
  OBS_TENANT_LOG_SHORT: {
    kind: 'corrupt',
    message: 'the log of tenant {tenant} ends at LSN {end}, but its database is already at LSN {checkpoint}',
    hint: 'Part of the log was lost. Rebuild this replica from another replica or from the archive.',
  },
  OBS_TENANT_CHECKPOINT_HELD: {
    kind: 'unavailable',
    message: 'open readers are blocking the checkpoint of tenant {tenant}',
    hint: 'End long-running read transactions, then try again.',
  },
  OBS_TENANT_NO_ROOM: {
    message: 'the disk of the server has no room for this transaction: {why}',
    hint: 'The transaction had no effect. Free space on the disk that holds the data directory, or change fewer rows in each transaction.',
    mysql: { number: 1114, sqlState: 'HY000' },
  },
  OBS_TENANT_APPLY_ORDER: {
    message: 'the log to apply starts at LSN {start}, but the applied log ends at {applied}',
    hint: 'The caller must continue from the end of the applied log. This is a bug; report it.',
  },
  OBS_TENANT_STATEMENT_LONG: {
    kind: 'unavailable',
    message: 'the statement takes too long for a worker that serves other tenants',
    hint: 'Nothing was changed. The server runs the statement again on a dedicated worker.',
  },
  OBS_TENANT_WORKER_STUCK: {
    kind: 'unavailable',
    message:
      'a worker that serves {tenants} tenants has been stuck on one request for {ms} ms, and cannot be ended: the server exits so that other replicas can take over',
    hint: 'Check the disk of the data directory, and whether a statement at the sys tenant never finishes. Then restart the server. The limit is tenant.stuckMs.',
  },
  OBS_TENANT_WORKER_LOST: {
    kind: 'bug',
    message: 'a worker failed: {why}',
    hint: 'The server has stopped. Restart it; it recovers from its log. Report this error with the server log.',
  },
} as const satisfies Record<string, CatalogueRow>;
