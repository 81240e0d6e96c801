/**
 * Answers a login while its cold tenant still waits to wake, so that a crowd of tenants does not outlast the
 * clients' login timeouts. The check uses the password hashes that the replica kept when it became cold.
 *
 * Must never grant anything: the connection reads no command until the ordinary login has succeeded too.
 */
import { z } from 'zod';
import { parseJson } from '../codec/json-bytes.ts';
import { status } from '../mysql/wire-constants.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import { isTokenUser } from '../base/tenant-token.ts';
import { accountFor } from './accounts.ts';
import { judgeLogin, type LoginProof } from './login-core.ts';
import { rememberedOf } from './users.ts';

const hash = z.base64().transform(text => Buffer.from(text, 'base64'));

const coldLoginsSchema = z.object({
  dialect: z.enum(['mysql', 'sqlite']),
  users: z.array(
    z.object({ name: z.string(), nativeHash: hash, sha2Hash: hash, requiresTls: z.boolean().default(false) }),
  ),
});

/**
 * What a replica that becomes cold keeps for early logins. Undefined if the tenant has too many users. Tokens
 * are left out, because their logins may take minutes.
 */
export function coldLoginsOf(engine: TenantEngine): string | undefined {
  const known = rememberedOf(engine);
  if (known === undefined) return undefined;
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64');
  const users = known.users
    .filter(({ name, locked }) => !locked && !isTokenUser(name))
    .map(({ name, nativeHash, sha2Hash, requiresTls }) => ({
      name,
      nativeHash: text(nativeHash),
      sha2Hash: text(sha2Hash),
      requiresTls,
    }));
  return JSON.stringify({ dialect: known.dialect, users } satisfies z.input<typeof coldLoginsSchema>);
}

/**
 * Returns the status flags that the session will begin with, or undefined if the login must wait. Drivers
 * escape strings by these flags.
 */
export function earlyStatus(logins: string | undefined, name: string, proof: LoginProof): number | undefined {
  const known = coldLoginsSchema.safeParse(logins && parseJson(logins)).data;
  const user = accountFor(known?.users ?? [], name, proof.address);
  if (judgeLogin(user && { ...user, locked: false }, proof) !== 'allowed') return undefined;
  return status.autocommit | (known?.dialect === 'sqlite' ? status.noBackslashEscapes : 0);
}
