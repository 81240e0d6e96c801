/**
 * Accounts, as in MySQL: a user's name with the hosts from which it may log in. Each account has its own
 * password and privileges. Pure.
 *
 * Statements and the user table identify an account by one text, its key. That is the name alone for the
 * host `%`.
 */
import { isLoopback } from '../base/address.ts';

export const anyHost = '%';

/** No user name may contain it. */
export const hostSeparator = '\u001f';

export const accountKey = (name: string, host: string): string =>
  host === anyHost || host === '' ? name : name + hostSeparator + host.toLowerCase();

export function accountOf(key: string): { readonly name: string; readonly host: string } {
  const at = key.indexOf(hostSeparator);
  return at < 0 ? { name: key, host: anyHost } : { name: key.slice(0, at), host: key.slice(at + 1) };
}

/** For a message that puts it in single quotes. */
export function accountText(key: string): string {
  const { name, host } = accountOf(key);
  return `${name}'@'${host}`;
}

interface HostRule {
  /** Of two accounts that match a client, the one with the higher rank counts. */
  readonly rank: number;
  matches(address: string): boolean;
}

const ranks = { address: 300, localhost: 200, network: 100 };
const hostLengthMax = 60;
/** Each further `%` multiplies the time of a match. */
const wildcardsMax = 4;

/** Undefined for a host that cannot be checked against a client's address, such as a name in the DNS. */
function ruleOf(host: string): HostRule | undefined {
  if (host === 'localhost') return { rank: ranks.localhost, matches: isLoopback };
  if (host.includes('/')) return networkRule(host);
  const isAddressPattern = /^[\d.%_]+$/.test(host) || (host.includes(':') && /^[\da-f:%_]+$/.test(host));
  if (!isAddressPattern || host.length > hostLengthMax || host.split('%').length > wildcardsMax + 1)
    return undefined;
  const pattern = new RegExp(`^${host.replaceAll('.', '\\.').replaceAll('_', '.').replaceAll('%', '.*')}$`);
  const rank = /[%_]/.test(host) ? host.replaceAll('%', '').length : ranks.address;
  return { rank, matches: address => pattern.test(address) };
}

/** `10.0.0.0/8` or `10.0.0.0/255.0.0.0`. */
function networkRule(host: string): HostRule | undefined {
  const [, base = '', length, mask = ''] = /^([\d.]+)\/(?:(\d\d?)|([\d.]+))$/.exec(host) ?? [];
  const count = length === undefined ? /^(1*)0*$/.exec(bitsOf(mask) ?? '?')?.[1]?.length : Number(length);
  const prefix = bitsOf(base)?.slice(0, count);
  if (prefix === undefined || prefix.length !== count) return undefined;
  return { rank: ranks.network + count, matches: address => bitsOf(address)?.startsWith(prefix) === true };
}

/** The 32 binary digits of an IPv4 address. */
function bitsOf(address: string): string | undefined {
  if (!/^\d{1,3}(\.\d{1,3}){3}$/.test(address)) return undefined;
  const bits = address.replaceAll(/(\d+)\.?/g, (_, part) => Number(part).toString(2).padStart(8, '0'));
  return bits.length === 32 ? bits : undefined;
}

export const isCheckableHost = (host: string): boolean => ruleOf(host) !== undefined;

/** The account of this name whose host matches the address most closely. No other is tried. */
export function accountFor<Account extends { readonly name: string }>(
  accounts: readonly Account[],
  name: string,
  address: string,
): Account | undefined {
  const plain = address.replace(/^::ffff:(?=\d+\.)/, '');
  const matching = accounts.flatMap(account => {
    const parts = accountOf(account.name);
    const rule = parts.name === name ? ruleOf(parts.host) : undefined;
    return rule?.matches(plain) === true ? [{ account, rank: rule.rank }] : [];
  });
  return matching.toSorted((one, other) => other.rank - one.rank)[0]?.account;
}
