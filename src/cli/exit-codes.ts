/** Exit codes. They are the same for every command, so that scripts need not parse text. */
import { isObError, ObError } from '../base/errors.ts';

export const exitCodes = {
  done: 0,
  /** The command failed and changed nothing. */
  failed: 1,
  usage: 2,
  /** A safety check refused: the primary is reachable, the lag is too large, or the role is wrong. */
  refused: 3,
  /** The main work is done, and the output says what remains. */
  incomplete: 4,
  /** The outcome is unknown. Run `obstandby resume`. */
  unknown: 5,
} as const;

const guards: ReadonlySet<string> = new Set([
  'OBS_CLI_UNCONFIRMED',
  'OBS_SITE_BUSY',
  'OBS_SITE_RESTORE_REFUSED',
  'OBS_SITE_ARCHIVE_IN_USE',
  'OBS_GROUP_MEMBER',
  'OBS_GROUP_REFUSED',
  'OBS_FAILOVER_NO_CONSENT',
  'OBS_FAILOVER_REPLACED',
  'OBS_SERVER_FOLLOWER_CONNECTED',
  'OBS_SERVER_TENANT_HAS_STANDBYS',
  'OBS_SERVER_TENANT_STANDBYS_UNKNOWN',
  'OBS_CLUSTER_BOOTSTRAPPED',
  'OBS_CLUSTER_RECOVERY_REFUSED',
  'OBS_CLUSTER_SERVER_NEEDED',
  'OBS_CLUSTER_STOPS_ELSEWHERE',
  'OBS_FLEET_BUSY',
  'OBS_FLEET_IN_SERVICE',
  'OBS_FLEET_LAST_CLUSTER',
  'OBS_FLEET_OTHER_CLUSTERS',
  'OBS_LOCALITY_BUSY',
  'OBS_ARBITRATION_BUSY',
  'OBS_ARBITRATION_EXISTS',
  'OBS_ARBITRATION_IN_USE',
  'OBS_ARBITRATION_LOCALITY',
  'OBS_ARBITRATION_REPLICA_COUNT',
]);
/** The operation has started and continues in the background. */
const inProgress: ReadonlySet<string> = new Set([
  'OBS_LOCALITY_PENDING',
  'OBS_ARBITRATION_PENDING',
  'OBS_CLUSTER_REMOVAL_PENDING',
  'OBS_CLUSTER_SERVER_UNHEARD',
  'OBS_CLUSTER_LEADERS_LEFT',
]);
const usageErrors: ReadonlySet<string> = new Set([
  'OBS_CLI_USAGE',
  'OBS_CLI_NO_PASSWORD',
  'OBS_CLI_NO_SERVER',
  'OBS_API_ARGUMENTS',
  'OBS_JOB_SCHEDULE_INVALID',
  'OBS_FLEET_PARAMETER',
]);

export const usageError = (what: string, cause?: unknown): ObError =>
  new ObError('OBS_CLI_USAGE', { what }, cause);

export function exitCodeOf(error: unknown): number {
  if (!isObError(error)) return exitCodes.failed;
  // OBS_ROLE_STOPPED means that the server stopped mid-operation. To an operator, that is an unknown outcome.
  if (error.kind === 'unknown' || error.code === 'OBS_ROLE_STOPPED') return exitCodes.unknown;
  if (inProgress.has(error.code)) return exitCodes.incomplete;
  if (error.kind === 'fenced' || error.kind === 'diverged') return exitCodes.refused;
  if (error.code.startsWith('OBS_ROLE_') || guards.has(error.code)) return exitCodes.refused;
  if (usageErrors.has(error.code)) return exitCodes.usage;
  if (error.code.startsWith('OBS_CONFIG_')) return exitCodes.usage;
  return exitCodes.failed;
}
