/**
 * Lets an operator into a tenant whose root password nobody knows, as after a sign-up. The API gives out a
 * secret that is good for one login as root at this server. Its holder could run any script there anyway.
 *
 * Must never store such a secret in the tenant, where it would outlive its use.
 */
import { doubleHash, scrambleProves } from '../mysql/scrambles.ts';
import type { Clock } from '../platform/clock.ts';
import type { Random } from '../platform/random.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import { operatorLoginMs, operatorLoginsMax } from './limits.ts';
import type { LoginProof } from './login-core.ts';

/** Each secret with the time at which it expires. */
const unused = new WeakMap<TenantEngine, Map<string, number>>();

export function issueOperatorLogin(engine: TenantEngine, random: Random, clock: Clock): string {
  const secrets = unused.get(engine) ?? new Map<string, number>();
  const [oldest = ''] = secrets.keys();
  if (secrets.size >= operatorLoginsMax) secrets.delete(oldest);
  const secret = Buffer.from(random.bytes(24)).toString('base64url');
  unused.set(engine, secrets.set(secret, clock.now() + operatorLoginMs));
  return secret;
}

/** True if the client has proved an unused secret, which is then spent. */
export function redeemOperatorLogin(
  engine: TenantEngine,
  { challenge, scramble }: LoginProof,
  clock: Clock,
): boolean {
  const { plugin, bytes } = challenge;
  const secrets = unused.get(engine) ?? new Map<string, number>();
  for (const [secret, expiry] of secrets) {
    if (clock.now() >= expiry) secrets.delete(secret);
    else if (scrambleProves(plugin, bytes, scramble, doubleHash(plugin, secret)))
      return secrets.delete(secret);
  }
  return false;
}
