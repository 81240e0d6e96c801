/**
 * Pure core of authentication: checks the client's response. An unknown user, a wrong password, a
 * locked user and an unknown tenant all take the same work and get the same error.
 */
import { scrambleProves } from '../mysql/scrambles.ts';
import { type Challenge, isEmptyScramble } from '../mysql/server-handshake.ts';
import type { StoredUser } from './users.ts';

/** No password has this hash. Unknown users are checked against it, so they take as long as known ones. */
const decoyHash = new Uint8Array(32).fill(0x5a);

export interface LoginProof {
  readonly challenge: Challenge;
  readonly scramble: Uint8Array;
  /** The client's socket comes from this machine. */
  readonly loopback: boolean;
}

export function loginAllowed(
  user: Pick<StoredUser, 'nativeHash' | 'sha2Hash' | 'locked'> | undefined,
  proof: LoginProof,
): boolean {
  const { plugin, bytes } = proof.challenge;
  const native = plugin === 'mysql_native_password';
  const hash = user === undefined ? undefined : native ? user.nativeHash : user.sha2Hash;
  const withoutPassword = hash !== undefined && hash.length === 0;
  const compared = hash === undefined || withoutPassword ? decoyHash.subarray(0, native ? 20 : 32) : hash;
  const proven = scrambleProves(plugin, bytes, proof.scramble, compared);
  if (user === undefined || user.locked) return false;
  // A user without a password is only let in from this machine.
  return withoutPassword ? proof.loopback && isEmptyScramble(proof.scramble) : proven;
}
