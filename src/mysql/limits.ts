/** Limits of the MySQL protocol that the server and the proxy both enforce. */

export const loginBytesMax = 131_072;
export const loginTimeoutMs = 10_000;
/** A login whose tenant is still waking after this long is answered early, if its password can be checked. */
export const earlyLoginMs = 1_000;
/**
 * A request waits at most this much longer for a tenant that is waking. Wakes go in order and have their own
 * time limits, so this one should outlast the queue of a whole site: requests that it ends together return
 * together, and overload the servers.
 */
export const wakeWaitMsMax = 3_600_000;
/** The early logins in one probe. */
export const probedLoginsMax = 512;
export const preparedStatementsMax = 16_384;
/** The total characters in the original and translated prepared texts. A single statement may exceed it. */
export const preparedBytesMax = 67_108_864;
/** COM_STMT_SEND_LONG_DATA bytes that a connection may buffer. */
export const longDataBytesMax = 67_108_864;
/** Overhead charged per chunk of long data. Each chunk is a separate object, even when empty. */
export const longDataPieceBytes = 256;
/** The encoded state of one session. JSON may take six bytes for each character of its variables. */
export const sessionStateBytesMax = 134_217_728;
/** The tenants that one probe connection of a proxy may watch. It is far above what a server can host. */
export const watchedTenantsMax = 262_144;
/** A request that kept its thread this long may be what ended its server, and is not sent to another. */
export const longRequestMs = 5_000;
/** The tenants that a probe between two regular ones compares with their last reports. */
export const comparedTenantsMax = 64;
