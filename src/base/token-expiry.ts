/**
 * A token's expiry is a suffix of the text by which it is found: the stored hash of an API token, or the name
 * of a tenant token. A release that knows no expiry therefore refuses the token, instead of accepting it
 * forever. Times are microseconds since 1970.
 */

export const withExpiry = (text: string, expireTime: number | undefined): string =>
  expireTime === undefined ? text : `${text}~${Math.floor(expireTime)}`;

export const withoutExpiry = (text: string): string => text.replace(/~\d+$/, '');

export function expiryOf(text: string): { readonly expireTime?: number } {
  const digits = /~(\d+)$/.exec(text)?.[1];
  return digits === undefined ? {} : { expireTime: Number(digits) };
}

export const hasExpired = (text: string, now: number): boolean =>
  now >= (expiryOf(text).expireTime ?? Infinity);
