/** Errors of the MySQL front-end: protocol, login, statements. */
import type { CatalogueRow } from '../error-kind.ts';

export const sqlErrors = {
  OBS_SQL_ACCESS_DENIED: {
    message: "Access denied for user '{user}'@'{host}' (using password: {password})",
    hint: 'Check user@tenant and the password.',
    mysql: { number: 1045, sqlState: '28000' },
  },
  OBS_SQL_LOGIN_UNDECIDED: {
    kind: 'unavailable',
    message:
      'the login cannot be checked now: the site has no tenants yet, or they are still arriving, as in a restore or a failover',
    hint: 'Nothing was changed. Try again with the same token or password. An operator can see the cause with obstandby status.',
    mysql: { number: 4038, sqlState: 'HY000' },
  },

  // --- front-end: connections, packets, login ---
  OBS_SQL_MALFORMED_PACKET: {
    message: 'Malformed communication packet: {what}',
    hint: 'Check the client library: its packets do not follow the protocol.',
    mysql: { number: 1835, sqlState: 'HY000' },
  },
  OBS_SQL_PACKETS_OUT_OF_ORDER: {
    message: 'Got packets out of order',
    hint: 'Check the client library: its packet sequence numbers do not follow the protocol.',
    mysql: { number: 1156, sqlState: '08S01' },
  },
  OBS_SQL_PACKET_TOO_LARGE: {
    message: "Got a packet bigger than 'max_allowed_packet' bytes ({bytes} of {max})",
    hint: 'Send smaller statements, or raise sql.statementBytesMax in the server configuration.',
    mysql: { number: 1153, sqlState: '08S01' },
  },
  OBS_SQL_BAD_HANDSHAKE: {
    message: 'Bad handshake: {what}',
    hint: 'Use a MySQL client that supports protocol 4.1 or later and {plugins}.',
    mysql: { number: 1043, sqlState: '08S01' },
  },
  OBS_SQL_TLS_REQUIRED: {
    message: 'Connections using insecure transport are prohibited',
    hint: 'Connect with TLS: --ssl-mode=VERIFY_IDENTITY, or the ssl option of a driver. If something else protects the network, set sql.allowPlaintext.',
    mysql: { number: 3159, sqlState: 'HY000' },
  },
  OBS_SQL_TOO_MANY_CONNECTIONS: {
    kind: 'unavailable',
    message: 'Too many connections',
    hint: 'Close idle connections and try again.',
    mysql: { number: 1040, sqlState: '08004' },
  },
  OBS_SQL_TENANT_CONNECTIONS: {
    kind: 'unavailable',
    message: "Tenant '{tenant}' has exceeded the 'max_connections' resource (current value: {max})",
    hint: 'Close idle connections, or raise sql.connectionsPerTenantMax in the server configuration.',
    mysql: { number: 1226, sqlState: '42000' },
  },
  OBS_SQL_SERVER_SHUTDOWN: {
    kind: 'unavailable',
    message: 'Server shutdown in progress',
    hint: 'Reconnect to another server of the cluster.',
    mysql: { number: 1053, sqlState: '08S01' },
  },
  OBS_SQL_IDLE_TIMEOUT: {
    kind: 'unavailable',
    message: 'The client was disconnected by the server because of inactivity',
    hint: 'Reconnect. Set wait_timeout to change the limit.',
    mysql: { number: 4031, sqlState: 'HY000' },
  },
  OBS_SQL_UNKNOWN_COMMAND: {
    message: 'Unknown command {command}',
    hint: 'This protocol command is not supported. Use an SQL statement instead.',
    mysql: { number: 1047, sqlState: '08S01' },
  },
  OBS_SQL_PRIVILEGE: {
    message: 'Access denied; you need (at least one of) the {privilege} privilege(s) for this operation',
    hint: 'Ask the root user of this tenant to run GRANT {privilege} ON *.* TO your user.',
    mysql: { number: 1227, sqlState: '42000' },
  },
  OBS_SQL_GLOBAL_PRIVILEGE: {
    message: 'Incorrect usage of DB GRANT and GLOBAL PRIVILEGES: {privilege} needs ON *.*',
    hint: 'Grant or revoke it in a statement of its own, with ON *.*.',
    mysql: { number: 1221, sqlState: 'HY000' },
  },
  OBS_SQL_NO_SUCH_CONNECTION: {
    message: 'Unknown thread id: {connection}',
    hint: 'SHOW PROCESSLIST lists the connections.',
    mysql: { number: 1094, sqlState: 'HY000' },
  },
  OBS_SQL_INTERRUPTED: {
    kind: 'unavailable',
    message: 'Query execution was interrupted',
    hint: 'KILL QUERY cancelled the statement. Nothing was changed, and the connection is still usable.',
    mysql: { number: 1317, sqlState: '70100' },
  },

  // --- front-end: statements and results ---
  OBS_SQL_UNKNOWN_PREPARED: {
    message: 'Unknown prepared statement handler ({statement}) given to {command}',
    hint: 'Prepare the statement on this connection first.',
    mysql: { number: 1243, sqlState: 'HY000' },
  },
  OBS_SQL_TOO_MANY_PREPARED: {
    message: "Can't create more than max_prepared_stmt_count statements (current value: {max})",
    hint: 'Close prepared statements that are no longer needed.',
    mysql: { number: 1461, sqlState: '42000' },
  },
  OBS_SQL_PREPARED_BYTES: {
    message: 'the prepared statements of this connection would exceed the limit of {max} bytes',
    hint: 'Close prepared statements that are no longer needed.',
    mysql: { number: 1461, sqlState: '42000' },
  },
  OBS_SQL_MULTIPLE_IN_PREPARE: {
    message: 'This command is not supported in the prepared statement protocol yet: several statements',
    hint: 'Prepare one statement at a time.',
    mysql: { number: 1295, sqlState: 'HY000' },
  },
  OBS_SQL_PARAMETER_COUNT: {
    message: 'Incorrect arguments to {command}: {given} parameters for {wanted} markers',
    hint: 'Bind one value to each question mark.',
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_SQL_LONG_DATA: {
    message:
      'Parameter data of a prepared statement is longer than {max} bytes, or refers to an unknown parameter',
    hint: 'Send smaller values, and check the parameter number.',
    mysql: { number: 1301, sqlState: 'HY000' },
  },
  OBS_SQL_RESULT_BYTES: {
    message: 'the result is larger than {max} bytes',
    hint: 'Select fewer columns, or read fewer rows at a time with LIMIT.',
    mysql: { number: 1301, sqlState: 'HY000' },
  },
  OBS_SQL_VARIABLE: {
    message: "Variable '{name}' can't be set to the value of '{value}'",
    hint: 'Use a value that is valid for this variable. SHOW VARIABLES lists the current values.',
    mysql: { number: 1231, sqlState: '42000' },
  },
  OBS_SQL_TIME_ZONE: {
    message: "Unknown or incorrect time zone: '{value}'",
    hint: "Use an offset such as '+02:00' or a name such as 'Europe/Berlin'. The global time zone is always UTC.",
    mysql: { number: 1298, sqlState: 'HY000' },
  },
  OBS_SQL_TOO_MANY_VARIABLES: {
    message: 'a session may set at most {max} variables',
    hint: 'Open a new connection.',
  },
  OBS_SQL_VARIABLE_BYTES: {
    message: 'the variables of this session would exceed the limit of {max} bytes',
    hint: 'Set variables that are no longer needed to NULL, and store large values in a table.',
    mysql: { number: 1301, sqlState: 'HY000' },
  },
  OBS_SQL_STATEMENT_UNSETTLED: {
    message: 'the definition of a table changed while the statement was being parsed',
    hint: 'Run the statement again.',
  },
  OBS_SQL_USER_EXISTS: {
    message: "Operation CREATE USER failed for '{user}': the user already exists",
    hint: 'Use ALTER USER to change it, or CREATE USER IF NOT EXISTS.',
    mysql: { number: 1396, sqlState: 'HY000' },
  },
  OBS_SQL_NO_SUCH_USER: {
    message: "Operation {operation} failed for '{user}': the user does not exist{other}",
    hint: 'Check the name and the host, or create the user with CREATE USER.',
    mysql: { number: 1396, sqlState: 'HY000' },
  },
  OBS_SQL_USER_INVALID: {
    message: 'cannot create or change this user: {what}',
    hint:
      'User names have 1 to 96 characters and passwords up to 256. A tenant can have ' +
      '10000 users. The root user cannot be dropped or restricted.',
    mysql: { number: 1396, sqlState: 'HY000' },
  },
  OBS_SQL_INTERNAL: {
    kind: 'unavailable',
    message: 'the server failed to run this statement',
    hint: 'See the server log for the cause.',
    mysql: { number: 1815, sqlState: 'HY000' },
  },

  // --- tenant engine: SQLite's errors, with MySQL's numbers ---
  OBS_SQL_SYNTAX: {
    message: 'You have an error in your SQL syntax: {message}',
    hint: 'Correct the statement. Queries and DML are executed by SQLite and must be valid in its dialect.',
    mysql: { number: 1064, sqlState: '42000' },
  },
  OBS_SQL_EMPTY: {
    message: 'Query was empty',
    hint: 'Send a statement.',
    mysql: { number: 1065, sqlState: '42000' },
  },
  OBS_SQL_ONE_STATEMENT: {
    message: 'the query contains more than one statement',
    hint: 'Send one statement at a time.',
    mysql: { number: 1064, sqlState: '42000' },
  },
  OBS_SQL_NAMED_PARAMETERS: {
    message: 'named and numbered parameters are not supported: {message}',
    hint: 'Write each parameter as a plain question mark.',
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_SQL_PARAMETER_VALUE: {
    message: 'cannot bind a parameter: {message}',
    hint: 'Integers must fit in 64 bits, and strings and blobs in 1000000000 bytes.',
    mysql: { number: 1366, sqlState: 'HY000' },
  },
  OBS_SQL_TIMEOUT: {
    kind: 'unavailable',
    message: 'Query execution was interrupted, maximum statement execution time exceeded ({ms} ms)',
    hint: 'Nothing was changed. Raise the timeout with SET ob_query_timeout = MICROSECONDS, or simplify the statement.',
    mysql: { number: 3024, sqlState: 'HY000' },
  },
  OBS_SQL_READ_LOST: {
    kind: 'unavailable',
    message: 'the process running this query was lost: {why}',
    hint: 'Nothing was changed; try again. If the error recurs, the query may need more memory than is available.',
    mysql: { number: 1317, sqlState: '70100' },
  },
  OBS_SQL_ENGINE_ENDED: {
    message: 'the statement was stopped, and its transaction rolled back, because {why}',
    hint: 'Nothing was changed. Do not repeat the statement as it is: simplify it, or divide its work.',
  },
  OBS_SQL_FAILED: {
    message: '{message}',
    hint: 'Correct the statement.',
    mysql: { number: 1105, sqlState: 'HY000' },
  },
  OBS_SQL_DUPLICATE_KEY: {
    message: "Duplicate entry '{value}' for key '{key}'",
    hint: 'Use another value, or update the existing row.',
    mysql: { number: 1062, sqlState: '23000' },
  },
  OBS_SQL_NOT_NULL: {
    message: "Column '{column}' cannot be null",
    hint: 'Give the column a value.',
    mysql: { number: 1048, sqlState: '23000' },
  },
  OBS_SQL_FOREIGN_KEY: {
    message: 'Cannot add or update a child row: a foreign key constraint fails{constraint}',
    hint: 'Insert the parent row first.',
    mysql: { number: 1452, sqlState: '23000' },
  },
  OBS_SQL_FOREIGN_KEY_PARENT: {
    message: 'Cannot delete or update a parent row: a foreign key constraint fails{constraint}',
    hint: 'Delete the child rows first.',
    mysql: { number: 1451, sqlState: '23000' },
  },
  OBS_SQL_TABLE_REFERENCED: {
    message: "Cannot drop table '{table}' referenced by a foreign key constraint on table '{child}'",
    hint: 'Drop the referencing table first or in the same statement, or set foreign_key_checks to 0 to keep its rows.',
    mysql: { number: 3730, sqlState: 'HY000' },
  },
  OBS_SQL_TRUNCATE_REFERENCED: {
    message: "Cannot truncate table '{table}' referenced in a foreign key constraint on table '{child}'",
    hint: 'Use DELETE, which enforces the constraint, or set foreign_key_checks to 0 to keep the referencing rows.',
    mysql: { number: 1701, sqlState: '42000' },
  },
  OBS_SQL_FOREIGN_KEYS_IN_TRANSACTION: {
    message: 'foreign_key_checks cannot be set to 0 inside a transaction that has written',
    hint: 'Set it before BEGIN, or before the first write, lock or savepoint. Set it back to 1 after COMMIT.',
    mysql: { number: 1568, sqlState: '25001' },
  },
  OBS_SQL_CHECK: {
    message: "Check constraint '{constraint}' is violated.",
    hint: 'Use a value the constraint allows.',
    mysql: { number: 3819, sqlState: 'HY000' },
  },
  OBS_SQL_RAISED: {
    message: '{message}',
    hint: 'A trigger rejected the statement.',
    mysql: { number: 1644, sqlState: '45000' },
  },
  OBS_SQL_VALUE_TYPE: {
    message: 'Incorrect value: {message}',
    hint: 'Use a value that matches the column type.',
    mysql: { number: 1366, sqlState: 'HY000' },
  },
  OBS_SQL_NO_SUCH_TABLE: {
    message: "Table '{table}' doesn't exist",
    hint: 'SHOW TABLES lists the tables.',
    mysql: { number: 1146, sqlState: '42S02' },
  },
  OBS_SQL_UNKNOWN_TABLE: {
    message: "Unknown table '{table}'",
    hint: 'A tenant is one database. Leave out the database name, or connect with it.',
    mysql: { number: 1051, sqlState: '42S02' },
  },
  OBS_SQL_UNKNOWN_DATABASE: {
    message: "Unknown database '{database}'",
    hint: "A tenant is one database. Use the tenant's name, or give it the other name with SET GLOBAL ob_database_name.",
    mysql: { number: 1049, sqlState: '42000' },
  },
  OBS_SQL_OTHER_DATABASE: {
    message:
      "Unknown database '{database}': a tenant is one database. To reach another tenant, log in as USER@TENANT. To give this one a second name, run SET GLOBAL ob_database_name = 'NAME'",
    hint: 'An application that changes the database for each customer must change the user too.',
    mysql: { number: 1049, sqlState: '42000' },
  },
  OBS_SQL_NO_DATABASE: {
    message: 'No database selected',
    hint: "A USE statement failed. Run USE with the tenant's name.",
    mysql: { number: 1046, sqlState: '3D000' },
  },
  OBS_SQL_DATABASE_EXISTS: {
    message: "Can't create database '{database}'; database exists",
    hint: 'Add IF NOT EXISTS, or create another tenant.',
    mysql: { number: 1007, sqlState: 'HY000' },
  },
  OBS_SQL_SECOND_DATABASE: {
    message:
      "Can't create database '{database}': tenant {tenant} is one database, and that is in use. Create another tenant, or give this one that name with SET GLOBAL ob_database_name",
    hint: 'CREATE DATABASE names the database of a tenant that has no tables yet.',
    mysql: { number: 1006, sqlState: 'HY000' },
  },
  OBS_SQL_DROP_UNKNOWN_DATABASE: {
    message: "Can't drop database '{database}'; database doesn't exist",
    hint: 'A tenant is one database. To remove a tenant, use obstandby tenant drop.',
    mysql: { number: 1008, sqlState: 'HY000' },
  },
  OBS_SQL_SYSTEM_DATABASE: {
    message: "Access denied to database '{database}', which is read-only",
    hint: "To change the tenant's tables, run USE with the tenant's name.",
    mysql: { number: 1044, sqlState: '42000' },
  },
  OBS_SQL_NO_PASSWORD: {
    message:
      "Access denied for user '{user}@{tenant}': it has no password, so only root and the owner of the data directory may log in. Set one with ALTER USER, in obstandby sql {tenant}",
    hint: 'Set a password, then log in with it.',
    mysql: { number: 1045, sqlState: '28000' },
  },
  OBS_SQL_SYS_NO_PASSWORD: {
    message:
      "Access denied for user 'root@sys': it has no password yet, so only root and the owner of the data directory may log in. As one of them, run ALTER USER root IDENTIFIED BY '...'. If the system cannot identify you, log in with the content of http.token in the data directory as the password",
    hint: "Set the password of root@sys on the server's machine, then log in with it.",
    mysql: { number: 1045, sqlState: '28000' },
  },
  OBS_SQL_NO_SUCH_COLUMN: {
    message: "Unknown column '{column}'",
    hint: 'SHOW COLUMNS lists the columns of a table. Enclose string literals in single quotes.',
    mysql: { number: 1054, sqlState: '42S22' },
  },
  OBS_SQL_AMBIGUOUS_COLUMN: {
    message: "Column '{column}' in statement is ambiguous",
    hint: 'Qualify the column with its table name.',
    mysql: { number: 1052, sqlState: '23000' },
  },
  OBS_SQL_TABLE_EXISTS: {
    message: "Table '{table}' already exists",
    hint: 'Use another name, or CREATE TABLE IF NOT EXISTS.',
    mysql: { number: 1050, sqlState: '42S01' },
  },
  OBS_SQL_INDEX_EXISTS: {
    message: "Duplicate key name '{index}'",
    hint: 'Use another name.',
    mysql: { number: 1061, sqlState: '42000' },
  },
  OBS_SQL_NO_SUCH_INDEX: {
    message: "Can't DROP '{index}'; check that column/key exists",
    hint: 'SHOW INDEX lists the indexes of a table.',
    mysql: { number: 1091, sqlState: '42000' },
  },
  OBS_SQL_COLUMN_EXISTS: {
    message: "Duplicate column name '{column}'",
    hint: 'Use another name.',
    mysql: { number: 1060, sqlState: '42S21' },
  },
  OBS_SQL_COLUMN_COUNT: {
    message: "Column count doesn't match value count: {message}",
    hint: 'Give one value for each column.',
    mysql: { number: 1136, sqlState: '21S01' },
  },
  OBS_SQL_NO_SUCH_FUNCTION: {
    message: 'FUNCTION {name} does not exist',
    hint: 'Check the name, or use an equivalent SQLite function.',
    mysql: { number: 1305, sqlState: '42000' },
  },
  OBS_SQL_NO_SUCH_SAVEPOINT: {
    message: 'SAVEPOINT {name} does not exist',
    hint: 'Create it with SAVEPOINT in the same transaction.',
    mysql: { number: 1305, sqlState: '42000' },
  },
  OBS_SQL_BUSY: {
    kind: 'unavailable',
    message: 'Lock wait timeout exceeded; the database is busy: {message}',
    hint: 'Run the statement again.',
    mysql: { number: 1205, sqlState: 'HY000' },
  },
  OBS_SQL_DISK_FULL: {
    kind: 'unavailable',
    message: 'The database is full: {message}',
    hint: 'Free space on the disk that holds the data directory. The statement was rolled back.',
    mysql: { number: 1114, sqlState: 'HY000' },
  },
  OBS_SQL_IO: {
    kind: 'unavailable',
    message: 'cannot read or write the database: {message}',
    hint: 'Check the disk that holds the data directory, then restart the server. It recovers from its log.',
    mysql: { number: 1030, sqlState: 'HY000' },
  },
  OBS_SQL_CORRUPT: {
    kind: 'corrupt',
    message: 'the database of this tenant is corrupt: {message}',
    hint: 'Rebuild this replica from another replica or from the archive.',
    mysql: { number: 1194, sqlState: 'HY000' },
  },
  OBS_SQL_FULL_TEXT_INDEX: {
    message: 'a full-text index is inconsistent with its table: {message}',
    hint: "Rebuild the index: INSERT INTO t (t) VALUES ('rebuild').",
    mysql: { number: 1712, sqlState: 'HY000' },
  },
  OBS_SQL_TOO_BIG: {
    message: 'a value or the statement is too big: {message}',
    hint: 'Use smaller values.',
    mysql: { number: 1301, sqlState: 'HY000' },
  },
  OBS_SQL_NO_MEMORY: {
    kind: 'unavailable',
    message: 'Out of memory: {message}',
    hint: 'Use a smaller statement, or give the server more memory.',
    mysql: { number: 1037, sqlState: 'HY001' },
  },
  OBS_SQL_FORBIDDEN: {
    message: '{what} is not allowed on a tenant',
    hint: '{instead}',
    mysql: { number: 1235, sqlState: '42000' },
  },
  OBS_SQL_HIDDEN_TABLE: {
    message: 'names that start with __obs_ are reserved for the system: {name}',
    hint: 'Use another name. To manage users, use CREATE USER and GRANT.',
    mysql: { number: 1142, sqlState: '42000' },
  },
  OBS_SQL_RESULT_TOO_LARGE: {
    message: 'the result has more than {max} {unit}',
    hint: 'Read fewer rows at a time with LIMIT. The row limit is sql.resultRowsMax in the server configuration.',
    mysql: { number: 1301, sqlState: 'HY000' },
  },

  // --- dialect, administration statements, views ---
  OBS_SQL_PARSE: {
    message: 'You have an error in your SQL syntax near {near} at line {line}, character {position}',
    hint: 'Correct the statement at that position.',
    mysql: { number: 1064, sqlState: '42000' },
  },
  OBS_SQL_NOT_SUPPORTED: {
    message: "This server doesn't support {what}",
    hint: 'Rewrite the statement without it. Queries and DML may also use SQLite syntax.',
    mysql: { number: 1235, sqlState: '42000' },
  },
  OBS_SQL_NOT_SUPPORTED_YET: {
    message: "This version of obstandby doesn't yet support {what}",
    hint: 'Omit it. Nothing was changed.',
    mysql: { number: 1235, sqlState: '42000' },
  },
  OBS_SQL_TOO_MANY_STATEMENTS: {
    message: 'the query contains more than {max} statements',
    hint: 'Split the statements across several queries.',
    mysql: { number: 1153, sqlState: '08S01' },
  },
  OBS_SQL_UNKNOWN_VARIABLE: {
    message: "Unknown system variable '{name}'",
    hint: 'SHOW VARIABLES lists the system variables. User variables start with @.',
    mysql: { number: 1193, sqlState: 'HY000' },
  },
  OBS_SQL_READ_ONLY_VARIABLE: {
    message: "Variable '{name}' is a read only variable",
    hint: 'Remove the assignment. Only the server sets this variable.',
    mysql: { number: 1238, sqlState: 'HY000' },
  },
  OBS_SQL_TENANTS_FAILED: {
    kind: 'unavailable',
    message: 'the statement failed for {count} tenants: {problems}',
    hint: 'It succeeded for all other tenants. Resolve each error, then run the statement again.',
  },
  OBS_SQL_TENANT_CLAUSE: {
    message: 'Incorrect arguments to {what}',
    hint: 'In the sys tenant, name a user tenant with TENANT = name. In a user tenant, omit the clause.',
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_SQL_SYS_ONLY: {
    message: '{what} is allowed only in the sys tenant',
    hint: 'Connect as root@sys and run the statement again.',
    mysql: { number: 1235, sqlState: '42000' },
  },
  OBS_SQL_ARGUMENT: {
    message: 'Incorrect arguments to {what}',
    hint: 'Correct the value and run the statement again.',
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_SQL_VIEW_TIMEOUT: {
    kind: 'unavailable',
    message: 'a query over the oceanbase views took more than {seconds} s',
    hint: 'Reduce the number of joined rows, for example by joining the views on TENANT_ID.',
    mysql: { number: 3024, sqlState: 'HY000' },
  },
  OBS_SQL_VIEW_BUSY: {
    kind: 'unavailable',
    message: 'the oceanbase views are temporarily unavailable',
    hint: 'Try again. Too many view queries are waiting, or the server cannot start another process.',
    mysql: { number: 1205, sqlState: 'HY000' },
  },
} as const satisfies Record<string, CatalogueRow>;
