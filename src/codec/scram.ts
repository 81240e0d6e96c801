/**
 * The SCRAM-SHA-256 computations (RFC 5802, RFC 7677). Both sides prove knowledge of a password without
 * sending it, and what the verifier stores is not sufficient to log in.
 *
 * After a successful exchange both ends know the ClientKey, from which the session keys are derived.
 * Comparisons are constant-time. Keys and proofs never appear in messages or logs.
 */
import { createHash, createHmac, createSecretKey, pbkdf2, timingSafeEqual } from 'node:crypto';

export const scramKeyBytes = 32;
/** Fewer make a stolen verifier cheap to guess. */
export const scramIterationsMin = 4_096;
/** More would let a peer burn our processor. */
export const scramIterationsMax = 1_000_000;

export interface ScramVerifier {
  readonly salt: Uint8Array;
  readonly iterations: number;
  readonly storedKey: Uint8Array;
  readonly serverKey: Uint8Array;
}

/** These keys are equivalent to the password at every server that has the same verifier. */
export interface ScramKeys {
  readonly salt: Uint8Array;
  readonly iterations: number;
  readonly clientKey: Uint8Array;
  readonly serverKey: Uint8Array;
}

/** Given plain bytes, Node throws and catches an exception to identify them, which triples the cost. */
const hmac = (key: Uint8Array, message: Uint8Array | string): Buffer =>
  createHmac('sha256', createSecretKey(key)).update(message).digest();

export const xor = (a: Uint8Array, b: Uint8Array): Buffer => {
  const result = Buffer.alloc(a.length);
  for (let i = 0; i < a.length; i += 1) result[i] = (a[i] ?? 0) ^ (b[i] ?? 0);
  return result;
};

const storedKeyOf = (clientKey: Uint8Array): Buffer => createHash('sha256').update(clientKey).digest();

/** Derives the keys of a password; the slow part runs in the thread pool. */
export function deriveScramKeys(password: string, salt: Uint8Array, iterations: number): Promise<ScramKeys> {
  return new Promise((resolve, reject) => {
    pbkdf2(password.normalize('NFKC'), salt, iterations, scramKeyBytes, 'sha256', (error, salted) => {
      if (error !== null) {
        reject(error);
        return;
      }
      resolve({
        salt,
        iterations,
        clientKey: hmac(salted, 'Client Key'),
        serverKey: hmac(salted, 'Server Key'),
      });
    });
  });
}

export const scramVerifierOf = (keys: ScramKeys): ScramVerifier => ({
  salt: keys.salt,
  iterations: keys.iterations,
  storedKey: storedKeyOf(keys.clientKey),
  serverKey: keys.serverKey,
});

export const clientProof = (clientKey: Uint8Array, authMessage: Uint8Array): Buffer =>
  xor(clientKey, hmac(storedKeyOf(clientKey), authMessage));

/** The ClientKey if the proof is right for this verifier and transcript, else undefined. */
export function recoverClientKey(
  verifier: Pick<ScramVerifier, 'storedKey'>,
  proof: Uint8Array,
  authMessage: Uint8Array,
): Buffer | undefined {
  if (proof.length !== scramKeyBytes || verifier.storedKey.length !== scramKeyBytes) return undefined;
  const clientKey = xor(proof, hmac(verifier.storedKey, authMessage));
  return timingSafeEqual(storedKeyOf(clientKey), verifier.storedKey) ? clientKey : undefined;
}

export const serverSignature = (serverKey: Uint8Array, authMessage: Uint8Array): Buffer =>
  hmac(serverKey, authMessage);

export const isServerSignature = (
  serverKey: Uint8Array,
  authMessage: Uint8Array,
  signature: Uint8Array,
): boolean =>
  signature.length === scramKeyBytes && timingSafeEqual(serverSignature(serverKey, authMessage), signature);

/** A key for one purpose of one exchange. Neither the traffic nor the stored verifier reveals it. */
export const sessionKey = (clientKey: Uint8Array, authMessage: Uint8Array, purpose: string): Buffer =>
  hmac(hmac(clientKey, authMessage), `obstandby ${purpose}`);
