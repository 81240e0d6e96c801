/**
 * The site credential: one secret with which two paired sites log in to each other's tenants. Its text holds an id, which
 * becomes the user name `site:ID`, and the whole text is the password. It is no SQL user, so it cannot open a SQL session.
 */
import {
  deriveScramKeys,
  type ScramVerifier,
  scramIterationsMin,
  scramVerifierOf,
} from '../../codec/scram.ts';
import type { Random } from '../../platform/random.ts';
import { pairingsMax } from './limits.ts';

export const newCredential = (random: Random): string =>
  `obsite_${Buffer.from(random.bytes(8)).toString('hex')}_${Buffer.from(random.bytes(32)).toString('hex')}`;

export const isCredential = (text: string): boolean => /^obsite_[0-9a-f]{16}_[0-9a-f]{64}$/.test(text);

export const userOf = (secret: string): string => `site:${secret.split('_')[1]}`;

export const isSiteUser = (user: string): boolean => /^site:[0-9a-f]{16}$/.test(user);

/** Every login of a paired site needs its verifier, and deriving one is slow by design. */
export class SiteVerifiers {
  readonly #bySecret = new Map<string, Promise<ScramVerifier>>();

  /** The salt is the user name, so the keys that one site learns from a login also fit at the other. */
  of(secret: string): Promise<ScramVerifier> {
    let verifier = this.#bySecret.get(secret);
    if (verifier === undefined) {
      if (this.#bySecret.size >= pairingsMax) this.#bySecret.clear();
      verifier = deriveScramKeys(secret, Buffer.from(userOf(secret)), scramIterationsMin).then(
        scramVerifierOf,
      );
      this.#bySecret.set(secret, verifier);
    }
    return verifier;
  }
}
