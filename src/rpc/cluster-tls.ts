/**
 * TLS between the servers and the arbiter of a cluster, without certificate files. The key is derived from
 * the cluster secret, so no member can be configured differently from the others.
 */
import { type Net, TlsRefusal } from '../platform/net.ts';
import { derivePinnedKey } from '../platform/pinned-key.ts';

/** Every new secret has it. With a secret that lacks it, certificate files replace the derived key. */
export const tlsSecretPrefix = 'obtls_';

/**
 * Accepts any of the secrets, and connects with the first.
 *
 * Until 0.9: with a secret that lacks the prefix, members of 0.7.0 know only plain text. So it is accepted,
 * and tried after TLS has failed. An upgraded member refuses that fallback in the authenticated handshake, so
 * breaking TLS between two upgraded members gains nothing.
 */
export function clusterNet(net: Net, secrets: readonly string[]): Net {
  const keys = secrets.map(secret => derivePinnedKey(secret, 'cluster'));
  const [first] = keys;
  if (first === undefined) return net;
  const hasPrefix = secrets.every(secret => secret.startsWith(tlsSecretPrefix));
  return {
    async connect(address, options) {
      if (!hasPrefix && options.tls !== undefined) return net.connect(address, options);
      try {
        return await net.connect(address, { ...options, tls: { ...options.tls, pins: [first.pin] } });
      } catch (error) {
        if (hasPrefix || !mayLackTls(error)) throw error;
        return Object.assign(await net.connect(address, options), { isFallback: true });
      }
    },
    listen: (address, options, accept) =>
      net.listen(address, { ...(hasPrefix && { tls: first }), ...options, keys }, accept),
  };
}

/** A listener without TLS closes the connection. An arbiter may also respond with another cluster's key. */
const mayLackTls = (error: unknown): boolean =>
  error instanceof TlsRefusal || (error as NodeJS.ErrnoException).code === 'ECONNRESET';
