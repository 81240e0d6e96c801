/**
 * The leader address in a MySQL error. A server that does not lead a tenant rejects its writes and strong
 * reads without executing them, and reports the address at which the leader serves clients.
 */

/** "No leader here": the statement certainly did nothing. */
const notLeader = 4038;
/** "Read only": a standby, or a primary that takes no writes now; the statement certainly did nothing. */
const readOnly = 4688;

interface SqlError {
  readonly errno?: number;
  readonly message?: string;
}

/** Whether the server certainly did nothing, because the request belongs on another server. */
export function isElsewhere(error: unknown): boolean {
  const { errno } = error as SqlError;
  return errno === notLeader || errno === readOnly;
}

export function leaderPortOf(error: unknown): number | undefined {
  const { errno, message } = error as SqlError;
  if (errno !== notLeader) return undefined;
  const port = /serves clients at \S+:(\d{1,5})(?!\S*\d)/.exec(message ?? '')?.[1];
  return port === undefined ? undefined : Number(port);
}
