/**
 * The rule by which a failover or a takeover may treat a primary as stopped. Pure.
 *
 * Must never take a failed probe or a silent archive for proof (W42). A running primary whose uplink has
 * failed gives both, and its closed tunnel refuses connections as a dead process does.
 */
import { ObError } from '../../base/errors.ts';

export interface StopEvidence {
  /** The operator has said that the primary is down. */
  readonly isDeclaredDown?: boolean;
  /** The lease of the primary's site has ended, or the failover waits until it has. */
  readonly isLeased?: boolean;
  /** The target of a switchover did not respond. It may be primary, and that lease does not bind it. */
  readonly hasSilentTarget?: boolean;
  /** The primary itself has responded that it has stopped for this site's claim. */
  readonly hasYielded?: boolean;
}

export const isStopProved = ({
  isDeclaredDown,
  isLeased,
  hasSilentTarget,
  hasYielded,
}: StopEvidence): boolean =>
  isDeclaredDown === true || (isLeased === true && hasSilentTarget !== true) || hasYielded === true;

export const stopUnproven = (tenant: string): ObError => new ObError('OBS_ROLE_STOP_UNPROVEN', { tenant });
