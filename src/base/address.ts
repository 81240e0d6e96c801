/** Network addresses, and their text form `host:port`. */
import { ObError } from './errors.ts';

export interface NetAddress {
  readonly host: string;
  /** With port 0, `listen` picks a free one. */
  readonly port: number;
}

export const addressText = (address: NetAddress): string =>
  `${address.host.includes(':') ? `[${address.host}]` : address.host}:${address.port}`;

export function parseAddress(text: string): NetAddress | undefined {
  const match = /^(?:\[([0-9A-Fa-f:.%\w]+)\]|([A-Za-z0-9._-]+)):(\d{1,5})$/.exec(text);
  if (match === null) return undefined;
  const port = Number(match[3]);
  if (port < 1 || port > 65_535) return undefined;
  return { host: match[1] ?? match[2] ?? '', port };
}

/** The items of an address list as people write it: separated by commas, semicolons or spaces. */
export const splitAddresses = (text: string): string[] => text.split(/[\s,;]+/).filter(part => part !== '');

/** Throws OBS_CLUSTER_SERVER_LIST for a text that is no address. */
export function netAddress(text: string): NetAddress {
  const address = parseAddress(text);
  if (address === undefined)
    throw new ObError('OBS_CLUSTER_SERVER_LIST', { why: `'${text}' is not a valid host:port address` });
  return address;
}

/** A listen address that stands for all interfaces. */
export const isWildcardHost = (host: string): boolean => /^((::ffff:)?0\.0\.0\.0|::)$/i.test(host);

/** Every machine reaches itself at such a host. */
export const isLocalHost = (host: string): boolean =>
  isWildcardHost(host) || /^(localhost|(::ffff:)?127\.[\d.]+|::1)$/i.test(host);

/** Other machines can reach a listener on such a host. */
export const isOpenHost = (host: string): boolean => isWildcardHost(host) || !isLocalHost(host);

/** For the IP address of a socket, as Node reports it. */
export const isLoopback = (address: string | undefined): boolean =>
  address !== undefined && (address === '::1' || /^(::ffff:)?127\./.test(address));
