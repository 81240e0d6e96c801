/** `changedTenants`: names the tenants whose data has changed since a cursor. */
import { z } from 'zod';
import type { ChangedTenants } from '../../api/changed-tenants.ts';
import { isObError } from '../../base/errors.ts';
import { connectApi } from '../http-request.ts';
import { checked, milliseconds, sitesSchema } from './options.ts';

export interface ChangedTenantsOptions {
  /** For each site of one pair, the API URLs of one or more servers, and a token. They are tried in order. */
  readonly sites: readonly { readonly urls: readonly string[]; readonly token: string }[];
  /** The cursor of the last call. Without one, all tenants are listed. */
  readonly since?: string | undefined;
  /** How long to wait for each server. Default: 30,000. */
  readonly timeoutMs?: number | undefined;
}

const schema = z.strictObject({
  sites: sitesSchema.min(1),
  since: z.string().optional(),
  timeoutMs: milliseconds.default(30_000),
});

/**
 * Returns the first response that has no unknown tenant, or else the one with the fewest. If no server can
 * respond, it throws the error of the first.
 */
export async function changedTenants(options: ChangedTenantsOptions): Promise<ChangedTenants> {
  const { sites, since, timeoutMs } = checked(schema, options);
  const errors: unknown[] = [];
  let best: ChangedTenants | undefined;
  for (const { urls, token } of sites)
    for (const url of urls)
      try {
        const api = connectApi({ url, token, signal: AbortSignal.timeout(timeoutMs) });
        const result = await api.call('tenant-list-changed', { since });
        if (result.unknown.length === 0) return result;
        if (best === undefined || result.unknown.length < best.unknown.length) best = result;
        break;
      } catch (error) {
        if (!isObError(error) || !['unavailable', 'not-leader', 'unknown'].includes(error.kind)) throw error;
        errors.push(error);
      }
  if (best === undefined) throw errors[0];
  return best;
}
