/**
 * What a sign-up derives from the caller's secret, and how a token with the scope `sign-up` is stored.
 *
 * Must never let such a token open an existing tenant. It can copy only its own template, and a repeated call
 * must present the secret of the first, from which the caller could compute the token anyway.
 */
import { hash } from 'node:crypto';
import type { SignUpRequest, TemplateCopy } from '../api/sign-up.ts';
import { tenantTokenText } from '../base/tenant-token.ts';
import type { Random } from '../platform/random.ts';

const tokenName = 'app';

/** Uses no key of the site, so that a call which is repeated after a failover returns the same token. */
export function planSignUp(
  { name, template, secret, rootPassword, untilScn }: SignUpRequest,
  random: Random,
): { readonly copy: TemplateCopy; readonly token: string } {
  const request = [name, template, secret, ...(untilScn === undefined ? [] : [untilScn])];
  const derived = (purpose: string): string =>
    hash('sha256', JSON.stringify([`obstandby sign-up ${purpose}`, ...request]), 'base64url');
  const credentials = {
    // An empty password would admit everyone on the server's machine.
    rootPassword: rootPassword ?? randomHex(random),
    tokenName,
    tokenSecret: derived('token'),
  };
  return {
    copy: { name, template, origin: derived('origin'), credentials, untilScn },
    token: tenantTokenText({ tenant: name, name: tokenName, secret: credentials.tokenSecret }),
  };
}

const randomHex = (random: Random): string => Buffer.from(random.bytes(16)).toString('hex');

/**
 * A sign-up token is stored with the scope `read` and this text as its hash. The text matches no token's
 * hash, so the token gives no read access. A proxy proves that it knows a stored hash, so the text has a
 * random part that the token's holder cannot compute.
 */
export const withTemplate = (tokenHash: string, template: string, random: Random): string =>
  `${tokenHash}+${randomHex(random)}+${template}`;

/** Undefined for a token of another scope. The stored hash must have no expiry. */
export function signUpScopeOf(
  stored: string,
): { readonly scope: 'sign-up'; readonly template: string; readonly hash: string } | undefined {
  const [tokenHash = '', , template] = stored.split('+');
  return template === undefined ? undefined : { scope: 'sign-up', template, hash: tokenHash };
}
