/**
 * TLS between the servers and the arbiter of a cluster, without certificate files. The key is derived from
 * the cluster secret, so no member can be configured differently from the others.
 */
import type { Net } from '../platform/net.ts';
import { derivePinnedKey } from '../platform/pinned-key.ts';

/** Every new secret has it. With a secret that lacks it, certificate files replace the derived key. */
export const tlsSecretPrefix = 'obtls_';

/** Accepts any of the secrets, and connects with the first. */
export function clusterNet(net: Net, secrets: readonly string[]): Net {
  const keys = secrets.map(secret => derivePinnedKey(secret, 'cluster'));
  const [first] = keys;
  if (first === undefined) return net;
  const hasPrefix = secrets.every(secret => secret.startsWith(tlsSecretPrefix));
  return {
    connect: (address, options) =>
      !hasPrefix && options.tls !== undefined
        ? net.connect(address, options)
        : net.connect(address, { ...options, tls: { ...options.tls, pins: [first.pin] } }),
    listen: (address, options, accept) => net.listen(address, { ...options, keys }, accept),
  };
}
