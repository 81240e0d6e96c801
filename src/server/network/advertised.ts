/** The addresses a server publishes to other sites, and to proxies and clients, which may verify the name. */
import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { addressText, isLocalHost, isWildcardHost, parseAddress } from '../../base/address.ts';
import { ownMachineAddress, siteAddressText } from '../../standby/site-address.ts';
import type { Certificates, ListenerCertificate } from '../security/certificates.ts';
import type { ClusterIdentity } from '../directory/cluster-identity.ts';
import type { ServerConfig } from '../config/schema.ts';
import type { TenantComponents } from '../wiring/tenants.ts';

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

/**
 * Lists the servers that other sites can connect to, or only this one while the topology is unknown. Loopback
 * addresses are listed only if there are no others.
 */
export function siteAddress(parts: TenantComponents, own: string | null): string | null {
  const others = parts.control.node.topology?.servers ?? [];
  const texts = others.map(({ nodeId, peerAddress }) => (nodeId === parts.host.self ? own : peerAddress));
  const known = (texts.includes(own) ? texts : [own, ...texts]).filter(text => text !== null);
  const addresses = known.flatMap(text => parseAddress(text) ?? []);
  const elsewhere = addresses.filter(address => ownMachineAddress(addressText(address)) === undefined);
  return addresses.length === 0 ? own : siteAddressText(elsewhere.length === 0 ? addresses : elsewhere);
}

/** A listener on all interfaces is advertised under the host name that the other servers know. */
export function reachable(host: string, cluster: { readonly identity: ClusterIdentity } | null): string {
  const isEverywhere = host === '0.0.0.0' || host === '::';
  const known = isEverywhere ? parseAddress(cluster?.identity.address ?? '') : undefined;
  return known?.host ?? host;
}
