/**
 * Encrypts the credentials that the sys tenant stores, with AES-256-GCM under the site's key file, so that
 * the sys tenant's log, its database and their copies contain no plaintext secret.
 */
import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject } from 'node:crypto';
import { assert } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import type { Random } from '../platform/random.ts';

const keyBytes = 32;
const nonceBytes = 12;
const tagBytes = 16;

export class SecretBox {
  readonly #key: KeyObject;
  readonly #random: Random;

  constructor(key: Uint8Array, random: Random) {
    assert(key.length === keyBytes, 'the site key has 256 bits');
    this.#key = createSecretKey(key);
    this.#random = random;
  }

  /** Returns nonce, tag and ciphertext. Decryption needs the same `context`, so a secret cannot be moved. */
  seal(clear: string, context: string): Uint8Array {
    const nonce = this.#random.bytes(nonceBytes);
    const cipher = createCipheriv('aes-256-gcm', this.#key, nonce).setAAD(Buffer.from(context));
    const body = Buffer.concat([cipher.update(clear, 'utf8'), cipher.final()]);
    return Buffer.concat([nonce, cipher.getAuthTag(), body]);
  }

  /** Throws OBS_SERVER_SECRET_KEY when the key is another one, or the bytes were changed. */
  open(sealed: Uint8Array, context: string): string {
    try {
      const nonce = sealed.subarray(0, nonceBytes);
      const decipher = createDecipheriv('aes-256-gcm', this.#key, nonce)
        .setAAD(Buffer.from(context))
        .setAuthTag(sealed.subarray(nonceBytes, nonceBytes + tagBytes));
      return Buffer.concat([
        decipher.update(sealed.subarray(nonceBytes + tagBytes)),
        decipher.final(),
      ]).toString('utf8');
    } catch (error) {
      throw new ObError('OBS_SERVER_SECRET_KEY', { what: context }, error);
    }
  }
}
