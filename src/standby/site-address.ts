/**
 * A site's address: the `host:port` of each node, separated by `;`. This form is used wherever a site is
 * addressed. A tenant's leader moves between nodes, so the list is tried until the leader is found.
 */
import { addressText, isLocalHost, type NetAddress, parseAddress } from '../base/address.ts';
import { siteAddressesMax, siteAddressLengthMax } from '../base/limits.ts';

/** Formats as many nodes as the limits allow. Returns null if there are none. */
export function siteAddressText(addresses: readonly NetAddress[]): string | null {
  let text = '';
  for (const address of addresses.slice(0, siteAddressesMax)) {
    const longer = text === '' ? addressText(address) : `${text};${addressText(address)}`;
    if (longer.length > siteAddressLengthMax) break;
    text = longer;
  }
  return text === '' ? null : text;
}

/** Returns undefined if the text is not a list of addresses. */
export function parseSiteAddress(text: string): readonly NetAddress[] | undefined {
  if (text.length > siteAddressLengthMax) return undefined;
  const addresses = text.split(';').map(part => parseAddress(part.trim()));
  if (addresses.length > siteAddressesMax) return undefined;
  const known = addresses.filter(address => address !== undefined);
  return known.length === addresses.length ? known : undefined;
}

/** Returns a site's first loopback or wildcard address, with which another machine would reach itself. */
export const ownMachineAddress = (text: string | null): string | undefined =>
  parseSiteAddress(text ?? '')
    ?.filter(({ host }) => isLocalHost(host))
    .map(addressText)[0];

/** One common node is enough, because a site's list grows and shrinks with its cluster. */
export function isSameSite(one: readonly NetAddress[], other: readonly NetAddress[]): boolean {
  return one.some(address => isAmong(address, other));
}

/** Concatenates the lists without duplicates. */
export function joinAddresses(
  first: readonly NetAddress[],
  then: readonly NetAddress[],
): readonly NetAddress[] {
  const joined = [...first];
  for (const address of then) if (!isAmong(address, joined)) joined.push(address);
  return joined.slice(0, siteAddressesMax);
}

export const isAmong = (address: NetAddress, list: readonly NetAddress[]): boolean =>
  list.some(({ host, port }) => host === address.host && port === address.port);
