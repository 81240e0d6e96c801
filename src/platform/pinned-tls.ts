/**
 * The client's side of TLS with a pinned key. A stored pin never changes: after a site has rotated its key,
 * this process replaces the pin with its successor whenever it connects.
 *
 * Sessions are not resumed. That would save only an eighth of a handshake's CPU time, and a resumed session
 * does not show the key that the pin must match.
 */
import {
  type ConnectionOptions,
  connect,
  createSecureContext,
  type SecureContext,
  type TLSSocket,
} from 'node:tls';
import type { NetAddress } from '../base/address.ts';
import { pinOf } from './pinned-key.ts';

/**
 * The ALPN names by which a proxy reaches a site's peer port: for SQL connections that share one TLS
 * connection (`multiplexer.ts`), for a single one, and for the config server.
 */
export type PeerService = 'obstandby-sessions' | 'obstandby-sql' | 'obstandby-routes';

let successors: Readonly<Record<string, string>> = {};

/** Like the default CA certificates, these apply to every later connection of the process. */
export function setPinSuccessors(byRetiredPin: Readonly<Record<string, string>>): void {
  successors = byRetiredPin;
}

export const currentPin = (pin: string): string => successors[pin] ?? pin;

/** A listener selects its key by the server name. The caller must check `hasPin` before it sends anything. */
export const pinnedOptions = (pins: readonly string[]): ConnectionOptions => ({
  servername: `${pins.join('.')}.invalid`,
  rejectUnauthorized: false,
  minVersion: 'TLSv1.3',
});

export function hasPin(socket: TLSSocket, pins: readonly string[]): boolean {
  try {
    const certificate = socket.getPeerX509Certificate();
    return certificate !== undefined && pins.includes(pinOf(certificate.publicKey));
  } catch {
    // The key is of a kind that Node cannot read.
    return false;
  }
}

export const wrongKeyText = 'it does not have the pinned key, so it is another site or cluster';

/** Building one would be most of the cost of a refused connection. The pin replaces its CA certificates. */
let secureContext: SecureContext | undefined;

/** The socket emits an error, or else `onVerified` is called. It must not be read or written before that. */
export function connectService(
  address: NetAddress,
  pin: string,
  offered: PeerService | readonly PeerService[],
  onVerified: (socket: TLSSocket) => void,
): TLSSocket {
  const pins = [currentPin(pin)];
  const services = [offered].flat();
  const pinned = pinnedOptions(pins);
  secureContext ??= createSecureContext(pinned);
  const socket = connect({ ...address, ...pinned, secureContext, ALPNProtocols: services }, () => {
    if (!hasPin(socket, pins)) socket.destroy(new Error(wrongKeyText));
    else if (!services.some(service => service === socket.alpnProtocol))
      socket.destroy(new Error('it does not serve proxies at the peer port'));
    else onVerified(socket);
  });
  return socket.setNoDelay(true).setKeepAlive(true);
}
