/** `signUp`: creates a tenant from a template, through a proxy or at the template's primary site. */
import { randomUUID } from 'node:crypto';
import { z } from 'zod';
import { connectApi } from '../http-request.ts';
import { attemptSignUp } from '../sign-up-attempts.ts';
import { checked, milliseconds, sitesSchema } from './options.ts';

export interface SignUpOptions {
  /**
   * The libSQL URLs of one or more proxies, with a `sign-up` or `operate` token. Without a proxy: for each
   * site, the API URLs of one or more servers, and such a token.
   */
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

/** The URL that served the last sign-up. It is asked first, so that a lost site delays only one call. */
let lastUrl = '';

/** After a transient error, the tenant may exist or appear later. Repeat the call with the same `secret`. */
export async function signUp(options: SignUpOptions): Promise<SignedUp> {
  const { sites, timeoutMs, ...request } = checked(schema, options);
  // The servers of a site tend to be lost together, so the sites take turns.
  const servers = sites
    .flatMap(({ urls, token }) =>
      urls.map((url, index) => ({ url, token, turn: url === lastUrl ? -1 : index })),
    )
    .sort((one, other) => one.turn - other.turn);
  return attemptSignUp({
    servers: () => servers,
    async send({ url, token }, signal) {
      const made = await connectApi({ url, token, signal }).call('tenant-sign-up', request);
      lastUrl = url;
      return made;
    },
    timeoutMs,
  });
}
