/**
 * A site's signed list of its config servers. Other sites pass it on, and the users of any tenant there could
 * change it. The signature lets a proxy follow a site that has moved without sending its token to them.
 */
import { createPrivateKey, createPublicKey, hkdfSync, sign, verify } from 'node:crypto';

interface SignedUrls {
  readonly urls: readonly string[];
  readonly key: string;
  readonly signature: string;
}

/** The PKCS #8 encoding of an Ed25519 key, up to its 32 secret bytes (RFC 8410). */
const keyPrefix = Buffer.from('302e020100300506032b657004220420', 'hex');

/** The revision is signed too, so that an old list cannot pass for a new one. */
const message = (revision: readonly number[], urls: readonly string[]): Buffer =>
  Buffer.from(JSON.stringify([revision, urls]));

/** Every holder of `secret` produces the same result. */
export function signUrls(
  secret: Uint8Array,
  revision: readonly number[],
  urls: readonly string[],
): SignedUrls {
  const seed = Buffer.from(hkdfSync('sha256', secret, '', 'obstandby config server list', 32));
  const key = createPrivateKey({ key: Buffer.concat([keyPrefix, seed]), format: 'der', type: 'pkcs8' });
  return {
    urls,
    key: createPublicKey(key).export({ format: 'der', type: 'spki' }).toString('base64'),
    signature: sign(null, message(revision, urls), key).toString('base64'),
  };
}

export function isSignedBy(
  key: string,
  revision: readonly number[],
  { urls, signature }: SignedUrls,
): boolean {
  try {
    const publicKey = { key: Buffer.from(key, 'base64'), format: 'der', type: 'spki' } as const;
    return verify(null, message(revision, urls), publicKey, Buffer.from(signature, 'base64'));
  } catch {
    // The key is malformed.
    return false;
  }
}
