/**
 * Connects to a tenant's leader at a remote site: tries each address in turn and follows redirects. Makes one
 * attempt within a time limit; a caller that wants to wait for an election retries. Only a dormant tenant,
 * which the attempt itself wakes, is waited for. An error that every node of the site would return (access,
 * version, incarnation) ends the attempt immediately.
 */
import type { NetAddress } from '../../base/address.ts';
import { must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { isLeaderless, isSilence, tellsMore } from '../../base/silence.ts';
import { sleep } from '../../platform/clock.ts';
import { leaderHopsMax, peerHandshakeTimeoutMs, wakingRetryMs } from '../limits.ts';
import { isAmong, parseSiteAddress } from '../site-address.ts';
import { connectPeer, type PeerConnectOptions } from './log-client.ts';
import type { PeerConnection } from './peer-connection.ts';

export interface LeaderConnectOptions extends Omit<PeerConnectOptions, 'address'> {
  /** The addresses are tried in this order. */
  readonly addresses: readonly NetAddress[];
  /** Queues a login. The wait does not count towards the time limit. */
  readonly inTurn?:
    | ((address: NetAddress, login: () => Promise<PeerConnection>) => Promise<PeerConnection>)
    | undefined;
  /** A dormant tenant is woken but not waited for, because its leader will call. */
  readonly isCalledBack?: boolean;
  /** Called when the site reports that it cannot keep up with the tenants that it is waking. */
  readonly onBehind?: () => void;
}

/** If no node leads, throws the most useful error of `connectPeer`: OBS_PEER_NOT_LEADER in an election. */
export async function connectLeader(options: LeaderConnectOptions): Promise<PeerConnection> {
  const { clock, mayWait, isCalledBack, timeoutMs = peerHandshakeTimeoutMs } = options;
  const deadline = clock.now() + timeoutMs;
  let waking: ObError | null = null;
  for (let pauseMs = wakingRetryMs, leftMs = timeoutMs; ; pauseMs *= 2) {
    try {
      return await tryEach(options, leftMs);
    } catch (error) {
      if (!isObError(error)) throw error;
      if (isWaking(error) && mayWait?.() !== true && isCalledBack !== true) waking = error;
      // A later round has less time, and must not make a site that has responded look dead.
      if (waking !== null && isSilence(error)) throw waking;
      leftMs = deadline - clock.now() - pauseMs;
      if (waking === null || !isLeaderless(error) || leftMs < pauseMs) throw error;
    }
    await sleep(clock, pauseMs);
  }
}

export const isWaking = ({ details }: ObError): boolean => details['isWaking'] === true;

async function tryEach(options: LeaderConnectOptions, timeoutMs: number): Promise<PeerConnection> {
  const { addresses, clock, inTurn, onBehind, ...login } = options;
  let deadline = clock.now() + timeoutMs;
  const waiting = [...addresses];
  const asked: NetAddress[] = [];
  let failure: ObError | null = null;
  while (waiting.length > 0 && asked.length < leaderHopsMax) {
    const address = must(waiting.shift(), 'an address to try');
    if (isAmong(address, asked)) continue;
    // An unresponsive node must leave time for the others.
    const leftMs = Math.floor((deadline - clock.now()) / (waiting.length + 1));
    if (leftMs <= 0) break;
    asked.push(address);
    const queuedAt = clock.now();
    const connect = (): Promise<PeerConnection> => {
      deadline += clock.now() - queuedAt;
      return connectPeer({ ...login, clock, address, timeoutMs: leftMs });
    };
    try {
      return await (inTurn?.(address, connect) ?? connect());
    } catch (error) {
      if (!isObError(error) || !mayLeadElsewhere(error)) throw error;
      if (error.details['isBehind'] === true) onBehind?.();
      const known: ObError | null = failure;
      const isNewer =
        (error.kind === 'not-leader' || isWaking(error)) && known !== null && isLeaderless(known);
      if ((isNewer && !isWaking(known)) || tellsMore(error, known)) failure = error;
      waiting.unshift(...leaderHint(error));
    }
  }
  throw failure ?? new ObError('OBS_PEER_UNREACHABLE', { address: '(none)', why: 'no address is known' });
}

const mayLeadElsewhere = (error: ObError): boolean =>
  error.kind === 'not-leader' || error.kind === 'unavailable' || error.kind === 'unknown';

/** Returns the leader's address from a node's redirect. */
function leaderHint(error: ObError): readonly NetAddress[] {
  const { leader } = error.details;
  if (error.code !== 'OBS_PEER_NOT_LEADER' || typeof leader !== 'string') return [];
  return parseSiteAddress(leader) ?? [];
}
