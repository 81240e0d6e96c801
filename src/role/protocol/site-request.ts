/**
 * Sends a role change request to a remote site whose leader may change during the request. The remote role
 * row survives a leader change and every handler is idempotent (`control-handlers.ts`), so the new leader
 * continues the work.
 *
 * Must never wait for a site with no reachable server, or back off for longer than an election can take (each
 * request also has its own timeout). Must never report a site as unreachable after it responded: the request
 * may have been executed.
 */
import { isObError, type ObError } from '../../base/errors.ts';
import { isLeaderless, isSilence } from '../../base/silence.ts';
import type { ControlReply, ControlRequest } from './control-ops.ts';
import { leaderAwaitedMs } from '../limits.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';

/** Writes may be blocked meanwhile, and a leader transfer takes milliseconds. Each further pause doubles. */
const firstPauseMs = 25;

/** The errors that a log returns while its leadership is ending. */
const lastWords: readonly string[] = [
  'OBS_LOG_BUSY',
  'OBS_LOG_TRANSFERRING',
  'OBS_LOG_OUTCOME_UNKNOWN',
  'OBS_LOG_CHANGE_UNKNOWN',
];

const isLeaderChange = (error: ObError): boolean =>
  isLeaderless(error) || error.kind === 'not-leader' || lastWords.includes(error.code);

/** Returns the site leader's reply. Throws its refusal, or the cause if none replies in `leaderAwaitedMs`. */
export function* askLeader(
  context: RoleContext,
  address: string,
  request: ControlRequest,
): Procedure<ControlReply> {
  let firstAnswer: ObError | null = null;
  let mayBreakOff = true;
  for (let waitedMs = 0; ;) {
    try {
      return yield* askAnyServer(address, request);
    } catch (error) {
      if (!isObError(error)) throw error;
      if (isSilence(error)) throw firstAnswer ?? error;
      firstAnswer ??= error;
      if (waitedMs >= leaderAwaitedMs) throw error;
      // This is retried only once, because a request that takes too long also breaks off.
      if (mayBreakOff && error.code === 'OBS_PEER_BROKE_OFF') mayBreakOff = false;
      else if (!isLeaderChange(error)) throw error;
    }
    waitedMs += yield* pauseForElection(context, waitedMs);
  }
}

/** The configured address may name only a server that just stopped, but the source also reported others. */
function* askAnyServer(address: string, request: ControlRequest): Procedure<ControlReply> {
  try {
    return yield* call('peers', 'control', address, request);
  } catch (error) {
    if (!isObError(error) || !isSilence(error)) throw error;
    const [named, reported] = yield* call('peers', 'sourceAddresses');
    if (address !== named || reported === undefined) throw error;
    return yield* call('peers', 'control', reported, request);
  }
}

/** Repeats a search while the site that it asks is electing a leader, and once if an exchange broke off. */
export function* searchLeader<S extends { readonly failure: ObError | null }>(
  context: RoleContext,
  search: (context: RoleContext) => Procedure<S>,
): Procedure<S> {
  let brokenOff: S | null = null;
  for (let waitedMs = 0; ;) {
    const result = yield* search(context);
    const { failure } = result;
    if (failure !== null && isSilence(failure)) return brokenOff ?? result;
    if (failure === null || waitedMs >= leaderAwaitedMs) return result;
    if (brokenOff === null && failure.code === 'OBS_PEER_BROKE_OFF') brokenOff = result;
    else if (!isLeaderChange(failure)) return result;
    waitedMs += yield* pauseForElection(context, waitedMs);
  }
}

/** Returns the length of the pause. */
export function* pauseForElection(context: RoleContext, waitedMs: number): Procedure<number> {
  const pauseMs = Math.min(
    firstPauseMs + waitedMs,
    context.settings.fenceRetryMs,
    leaderAwaitedMs - waitedMs,
  );
  yield* call('timer', 'sleep', pauseMs);
  return pauseMs;
}
