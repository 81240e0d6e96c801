/**
 * Verifies password scrambles against stored double hashes, for mysql_native_password and the fast path of
 * caching_sha2_password. The server never receives or stores the password. Pure; comparisons take constant
 * time.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { xor } from '../codec/scram.ts';
import type { AuthenticationPlugin } from './handshake.ts';

const digest = (algorithm: 'sha1' | 'sha256', ...parts: readonly Uint8Array[]): Buffer => {
  const hash = createHash(algorithm);
  for (const part of parts) hash.update(part);
  return hash.digest();
};

const algorithmOf = (plugin: AuthenticationPlugin): 'sha1' | 'sha256' =>
  plugin === 'mysql_native_password' ? 'sha1' : 'sha256';

/** What is stored: the hash of the hash of the password. */
export function doubleHash(plugin: AuthenticationPlugin, password: string): Buffer {
  const algorithm = algorithmOf(plugin);
  return digest(algorithm, digest(algorithm, Buffer.from(password, 'utf8')));
}

/** A client's response to a challenge of mysql_native_password. */
export function nativeScramble(challenge: Uint8Array, password: string): Buffer {
  const hash = digest('sha1', Buffer.from(password, 'utf8'));
  return xor(hash, digest('sha1', challenge, digest('sha1', hash)));
}

export function scrambleProves(
  plugin: AuthenticationPlugin,
  challenge: Uint8Array,
  scramble: Uint8Array,
  stored: Uint8Array,
): boolean {
  const algorithm = algorithmOf(plugin);
  // The two plugins mix challenge and stored hash in opposite orders.
  const mask =
    plugin === 'mysql_native_password'
      ? digest(algorithm, challenge, stored)
      : digest(algorithm, stored, challenge);
  const sized = sizedTo(scramble, mask.length);
  const equal = timingSafeEqual(digest(algorithm, xor(sized, mask)), sizedTo(stored, mask.length));
  return equal && scramble.length === mask.length && stored.length === mask.length;
}

const sizedTo = (bytes: Uint8Array, length: number): Buffer => {
  const sized = Buffer.alloc(length);
  sized.set(bytes.subarray(0, length));
  return sized;
};
