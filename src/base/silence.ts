/**
 * Distinguishes an unreachable site from one that responds with an error. A site that rejects a request, is
 * busy or currently has no leader is still alive. Treating it as unreachable could create two primaries.
 */
import type { ObError } from './errors.ts';

const silences: readonly string[] = ['OBS_PEER_UNREACHABLE', 'OBS_PEER_CLOSED', 'OBS_PEER_TIMEOUT'];

/** These errors mean that the tenant currently has no leader at that site. */
const leaderless: readonly string[] = ['OBS_PEER_NOT_LEADER', 'OBS_PEER_NOT_READY', 'OBS_ROLE_STOPPED'];

export const isSilence = ({ code }: { readonly code: string }): boolean => silences.includes(code);

export const isLeaderless = ({ code }: { readonly code: string }): boolean => leaderless.includes(code);

/** The connection was accepted and then closed without a response, as by a process that is dying. */
export const wasReset = ({ code, details }: ObError): boolean =>
  code === 'OBS_PEER_CLOSED' || details['isReset'] === true;

function weightOf(error: ObError): number {
  if (isSilence(error)) return 0;
  return isLeaderless(error) ? 1 : 2;
}

/**
 * Ranks the errors from a site's servers. One from a possible leader outranks one from a non-leader, and any
 * response outranks none.
 */
export const tellsMore = (error: ObError, than: ObError | null): boolean =>
  than === null || weightOf(error) > weightOf(than);
