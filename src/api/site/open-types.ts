/** The operation that opens a site's primaries when the witnesses of their restart checks are away. */
import { z } from 'zod';
import type { WallMicros } from '../../base/scalars.ts';
import { operation } from '../operation-row.ts';
import type { TenantOutcome } from '../tenant-batch.ts';

const request = z.strictObject({
  pattern: z.string().min(1).max(64).default('*'),
  /** The id of the only witness to do without. */
  site: z.string().min(1).max(64).optional(),
});
export type OpenRequest = z.output<typeof request>;

/** Standby sites by id, and archives by their locations without keys. */
export interface Witnesses {
  readonly sites: readonly string[];
  readonly archives: readonly string[];
}

/** A decision that stands, with the witnesses that have not responded since it was made. */
export interface OpenDecisionInfo extends Witnesses {
  readonly time: WallMicros;
  /** The number of tenants that it is for, or null for all. */
  readonly tenants: number | null;
}

export interface OpenOutcome {
  /** Null if no tenant needed one, or if every witness responds. */
  readonly decision: OpenDecisionInfo | null;
  /** A tenant that stays closed is `incomplete`. */
  readonly tenants: readonly TenantOutcome[];
}

export interface OpenOperations {
  /** Wakes no tenant. Throws OBS_SITE_NO_MATCH and OBS_ROLE_DECISIONS_FULL. */
  openSite(request: OpenRequest): Promise<OpenOutcome>;
}

export const openOperations = {
  'site-open': operation({
    summary: 'Open the primaries whose restart check gets no response, until their witnesses are back.',
    input: request,
    changes: true,
    method: 'openSite',
    parameters: input => [input],
    route: { runsAt: 'root', arity: 1, repeatable: true },
  }),
};
