/**
 * Pure core of authentication: checks the client's response. An unknown user, a wrong password, a
 * locked user and an unknown tenant all take the same work and get the same error.
 */
import { scrambleProves } from '../mysql/scrambles.ts';
import type { Challenge } from '../mysql/server-handshake.ts';
import type { StoredUser } from './users.ts';

/** No password has this hash. Unknown users are checked against it, so they take as long as known ones. */
const decoyHash = new Uint8Array(32).fill(0x5a);

export interface LoginProof {
  readonly challenge: Challenge;
  readonly scramble: Uint8Array;
  /** The client's address, as the server or the proxy to which it has connected sees it. */
  readonly address: string;
  /** True if the client uses TLS, and no proxy passes its session over a network without TLS. */
  readonly encrypted: boolean;
}

/** `owner-only`: the account has no password, so it is only for those who can read the data directory. */
export function judgeLogin(
  user: Pick<StoredUser, 'nativeHash' | 'sha2Hash' | 'locked' | 'requiresTls'> | undefined,
  proof: LoginProof,
): 'allowed' | 'owner-only' | 'denied' {
  const { plugin, bytes } = proof.challenge;
  const native = plugin === 'mysql_native_password';
  const hash = user === undefined ? undefined : native ? user.nativeHash : user.sha2Hash;
  const withoutPassword = hash !== undefined && hash.length === 0;
  const compared = hash === undefined || withoutPassword ? decoyHash.subarray(0, native ? 20 : 32) : hash;
  const proven = scrambleProves(plugin, bytes, proof.scramble, compared);
  if (user === undefined || user.locked || (user.requiresTls === true && !proof.encrypted)) return 'denied';
  if (withoutPassword) return 'owner-only';
  return proven ? 'allowed' : 'denied';
}
