/**
 * The site credential: one secret with which two paired sites log in to each other's tenants. Its text holds
 * an id, which becomes the user name `site:ID`, and the whole text is the password. It is no SQL user, so it
 * cannot open a SQL session. One that came from an invitation ends with the pins of both sites, and so does
 * its user name.
 *
 * A read-only site's credential has another prefix and the user name `reader:ID`, so no test for a site's
 * user accepts it.
 */
import {
  deriveScramKeys,
  type ScramVerifier,
  scramIterationsMin,
  scramVerifierOf,
} from '../../../codec/scram.ts';
import { pinsOf } from '../../../codec/pinned-user.ts';
import type { Random } from '../../../platform/random.ts';
import { pairingsMax } from '../limits.ts';

export function newCredential(
  random: Random,
  invited?: { readonly id: string; readonly pins: readonly string[]; readonly isReader?: boolean },
): string {
  const draw = (bytes: number): string => Buffer.from(random.bytes(bytes)).toString('hex');
  const prefix = invited?.isReader === true ? 'obread' : 'obsite';
  return [prefix, invited?.id ?? draw(8), draw(32), ...(invited?.pins ?? [])].join('_');
}

export const isCredential = (text: string): boolean =>
  /^obsite_[0-9a-f]{16}_[0-9a-f]{64}((_[0-9a-f]{32}){2})?$/.test(text) || isReaderCredential(text);

export const isReaderCredential = (text: string | null): boolean =>
  /^obread_[0-9a-f]{16}_[0-9a-f]{64}(_[0-9a-f]{32}){2}$/.test(text ?? '');

export const idOf = (secret: string): string => secret.split('_')[1] ?? '';

export function userOf(secret: string): string {
  const [prefix, id, , ...pins] = secret.split('_');
  return [prefix === 'obread' ? 'reader' : 'site', id, ...pins].join(':');
}

export const isSiteUser = (user: string): boolean => /^site:[0-9a-f]{16}((:[0-9a-f]{32}){2})?$/.test(user);

/** Whether it is a full credential from an invitation. */
export const isPinned = (secret: string | null): boolean =>
  secret !== null && !isReaderCredential(secret) && pinsOf(userOf(secret)) !== undefined;

/** Every login of a paired site needs its verifier, and deriving one is slow by design. */
export class SiteVerifiers {
  readonly #bySecret = new Map<string, Promise<ScramVerifier>>();

  /** The salt is the user name without pins, so keys that one site learns from a login work at the other. */
  of(secret: string): Promise<ScramVerifier> {
    let verifier = this.#bySecret.get(secret);
    if (verifier === undefined) {
      if (this.#bySecret.size >= 2 * pairingsMax) this.#bySecret.clear();
      const salt = Buffer.from(userOf(secret).split(':', 2).join(':'));
      verifier = deriveScramKeys(secret, salt, scramIterationsMin).then(scramVerifierOf);
      this.#bySecret.set(secret, verifier);
    }
    return verifier;
  }
}
