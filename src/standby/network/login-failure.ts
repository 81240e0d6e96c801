/**
 * Classifies a failed login: is the remote site alive? An expired certificate breaks every connection at
 * once, including the one over which a new primary would fence the old one. A site that completed a TLS
 * handshake or sent any data therefore counts as alive. A proxy that accepts and closes in front of a dead
 * site does neither, nor does a hung process.
 */
import { X509Certificate } from 'node:crypto';
import type { NetAddress } from '../../base/address.ts';
import { ObError } from '../../base/errors.ts';
import { isSilence } from '../../base/silence.ts';
import type { Clock } from '../../platform/clock.ts';
import { type ClientTls, TlsRefusal } from '../../platform/net.ts';

export const shown = (address: NetAddress): string => `${address.host}:${address.port}`;

export function notConnected(address: NetAddress, error: unknown): ObError {
  const code = error instanceof TlsRefusal ? 'OBS_PEER_TLS' : 'OBS_PEER_UNREACHABLE';
  // A name with several IP addresses fails with an error for each.
  const attempts: unknown[] = error instanceof AggregateError ? error.errors : [error];
  const codes = attempts.map(each => (each as NodeJS.ErrnoException | null)?.code);
  const details = {
    address: shown(address),
    why: reasonOf(error),
    ...(codes.includes('ECONNRESET') && { isReset: true }),
    ...(codes.every(each => each === 'ECONNREFUSED') && { isRefused: true }),
  };
  return new ObError(code, details, error);
}

interface Attempt {
  readonly clock: Clock;
  readonly address: NetAddress;
  readonly tls?: ClientTls;
}

/** Classifies a failure after the connection was established. `hasSpoken`: at least one byte arrived. */
export function notLoggedIn({ clock, address, tls }: Attempt, error: ObError, hasSpoken: boolean): ObError {
  if (!isSilence(error) || error.details['isOwnSite'] === true) return error;
  if (tls === undefined && !hasSpoken) return error;
  const own = error.code === 'OBS_PEER_CLOSED' ? ownCertificate(tls, clock) : '';
  return new ObError('OBS_PEER_BROKE_OFF', { address: shown(address), why: error.message + own }, error);
}

/** A server that rejects a client certificate closes the connection without an error message. */
function ownCertificate(tls: ClientTls | undefined, clock: Clock): string {
  if (tls?.own === undefined) return '';
  const { validToDate } = new X509Certificate(tls.own.certificate);
  const verb = validToDate.getTime() <= clock.wall() / 1000 ? 'expired at' : 'is valid until';
  return `; the certificate of this server, which ${verb} ${validToDate.toISOString()}, may have been rejected`;
}

function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return 'unknown';
  const code = (error as NodeJS.ErrnoException).code;
  return code === undefined ? error.message : `${error.message} (${code})`;
}
