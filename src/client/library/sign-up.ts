/** `signUp`: creates a tenant from a template, at any server of the template's primary site. */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { isObError, type ObError } from '../../base/errors.ts';
import { ApiClient } from '../api-client.ts';
import { retryMsMax, signUpAttemptMs } from './limits.ts';
import { checked, milliseconds, sitesSchema } from './options.ts';

export interface SignUpOptions {
  /** For each site: the API URLs of one or more servers, and a `sign-up` or `operate` token. */
  readonly sites: readonly { readonly urls: readonly string[]; readonly token: string }[];
  /** The name of the new tenant. */
  readonly name: string;
  readonly template: string;
  /**
   * At least 22 random characters. A later call with the same secret returns the same token, so protect it
   * like that token. Default: a new one, which covers only the retries of this call.
   */
  readonly secret?: string | undefined;
  /** The deadline of the call, with all its retries. Default: 30,000. */
  readonly timeoutMs?: number | undefined;
}

export interface SignedUp {
  readonly tenant: string;
  /** For libSQL clients. It opens this tenant, and nothing else. */
  readonly token: string;
}

const schema = z.strictObject({
  sites: sitesSchema.min(1),
  name: z.string(),
  template: z.string(),
  secret: z.string().default(() => randomUUID()),
  timeoutMs: milliseconds.default(30_000),
});

const isTransient = ({ kind, code }: ObError): boolean =>
  ['unavailable', 'not-leader', 'unknown'].includes(kind) ||
  // Too few servers are up now.
  code === 'OBS_LOCALITY_TOO_FEW_SERVERS';

/** Another site may accept the call: this one may not have the token or the template yet. */
const concernsOneSite = ({ code }: ObError): boolean =>
  code === 'OBS_API_UNAUTHORIZED' || code === 'OBS_SERVER_NO_SUCH_TENANT';

/** After a transient error, the tenant may exist or appear later. Repeat the call with the same `secret`. */
export async function signUp(options: SignUpOptions): Promise<SignedUp> {
  const { sites, timeoutMs, ...request } = checked(schema, options);
  const servers = sites.flatMap(({ urls, token }) => urls.map(url => ({ url, token })));
  const deadline = performance.now() + timeoutMs;
  const remainingMs = (): number => Math.ceil(deadline - performance.now());
  const errors = new Map<object, ObError>();
  for (;;) {
    for (const server of servers) {
      const signal = AbortSignal.timeout(Math.max(1, Math.min(signUpAttemptMs, remainingMs())));
      try {
        return await new ApiClient({ ...server, signal }).call('tenant-sign-up', request);
      } catch (error) {
        if (!isObError(error) || !(isTransient(error) || concernsOneSite(error))) throw error;
        if (errors.get(server)?.kind !== 'unknown') errors.set(server, error);
      }
      if (remainingMs() <= 0) break;
    }
    const all = [...errors.values()];
    if (remainingMs() <= retryMsMax || !all.some(isTransient)) throw mostTelling(all);
    await sleep(retryMsMax);
  }
}

/** An unknown outcome must not be hidden, and a standby's refusal says the least. */
const mostTelling = (errors: readonly ObError[]): ObError | undefined =>
  errors.find(({ kind }) => kind === 'unknown') ??
  errors.find(({ code }) => code !== 'OBS_SIGN_UP_NOT_PRIMARY') ??
  errors[0];
