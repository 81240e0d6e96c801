/** The addresses that a server with certificates publishes to proxies and clients, which verify the name that they dial. */
import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { addressText, isLocalHost, isWildcardHost, parseAddress } from '../base/address.ts';
import type { Certificates, ListenerCertificate } from './certificates.ts';
import type { ServerConfig } from './config/schema.ts';

type Addresses = Readonly<Record<'sqlAddress' | 'peerAddress' | 'httpAddress', string | null>>;

/** Whether the certificate is valid for the host of `address`. */
export function certifies(listener: ListenerCertificate | null, address: string | null): boolean {
  const host = parseAddress(address ?? '')?.host;
  if (listener === null || host === undefined) return false;
  const certificate = new X509Certificate(listener.server.certificate);
  return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
}

export function advertisedAddresses(
  { http, sql }: Pick<ServerConfig, 'http' | 'sql'>,
  certificates: Pick<Certificates, 'http' | 'sql'>,
  bound: Addresses,
): Addresses {
  const name = parseAddress(http.advertise ?? '');
  const own = parseAddress(bound.sqlAddress ?? '');
  if (name === undefined || own === undefined || bound.httpAddress === null) return bound;
  // A loopback name for a listener that other machines reach is meant for local commands only.
  if (isLocalHost(name.host) && (!isLocalHost(http.host) || isWildcardHost(http.host))) return bound;
  // With another port, the name may belong to something that forwards only HTTP.
  const isSameHost = sql.host === http.host && name.port === http.port;
  const dialled = isWildcardHost(own.host) ? bound.peerAddress : bound.sqlAddress;
  const needsName = !certifies(certificates.sql, dialled) && certifies(certificates.sql, http.advertise);
  return {
    ...bound,
    ...(certificates.http !== null && { httpAddress: http.advertise }),
    ...(isSameHost && needsName && { sqlAddress: addressText({ host: name.host, port: own.port }) }),
  };
}
