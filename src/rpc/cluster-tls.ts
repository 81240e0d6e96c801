/**
 * TLS between the servers and the arbiter of a cluster, without certificate files. The cluster secret itself
 * says that it is used, so no member can be configured differently from the others.
 */
import type { Net } from '../platform/net.ts';
import { derivePinnedKey } from '../platform/pinned-key.ts';

export const tlsSecretPrefix = 'obtls_';

/** Accepts any of the secrets, and connects with the first. Accepts plain text only if a secret allows it. */
export function clusterNet(net: Net, secrets: readonly string[]): Net {
  const keys = secrets
    .filter(secret => secret.startsWith(tlsSecretPrefix))
    .map(secret => derivePinnedKey(secret, 'cluster'));
  const [first] = keys;
  if (first === undefined) return net;
  const required = keys.length === secrets.length ? { tls: first } : {};
  return {
    connect: (address, options) =>
      net.connect(address, { ...options, tls: { ...options.tls, pins: [first.pin] } }),
    listen: (address, options, accept) => net.listen(address, { ...required, ...options, keys }, accept),
  };
}
