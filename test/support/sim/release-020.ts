/**
 * Makes a server negotiate its leases as release 0.2.0 does, which neither sends nor reads a grant's
 * `isLasting`.
 */
import { decodeServerLease, encodeServerLease } from '../../../src/codec/server-lease-message.ts';
import type { MemberNet } from '../../../src/rpc/member-net.ts';

function stripped(payload: Uint8Array): Uint8Array {
  const message = decodeServerLease(payload);
  return message.kind === 'grant' ? encodeServerLease({ ...message, isLasting: undefined }) : payload;
}

/** @param net the network of the server's leases */
export const asRelease020 = (net: MemberNet): MemberNet => ({
  send: (to, key, parts) => net.send(to, key, [stripped(Buffer.concat(parts))]),
  onMessages: (key, handler) => net.onMessages(key, (from, payload) => handler(from, stripped(payload))),
});
