/**
 * Plausibility check for a role epoch reported by a remote site. A role change advances the epoch by one or
 * two, so a real site is only slightly ahead. Accepting a much larger value would fence this site and leave
 * no epochs for future role changes.
 */
import { ObError } from './errors.ts';
import { roleEpochLeapMax } from './limits.ts';
import type { RoleEpoch } from './scalars.ts';

/** Throws OBS_PEER_BAD_REQUEST for an epoch that no peer can have seen. */
export function refuseEpochLeap(theirs: RoleEpoch, ours: RoleEpoch): void {
  if (theirs <= ours + roleEpochLeapMax) return;
  throw new ObError('OBS_PEER_BAD_REQUEST', {
    what: `role epoch ${theirs} is implausibly far ahead of the local epoch ${ours}`,
  });
}
