/** The access that a site grants an invited proxy, and the proxy's later request for new sites and keys. */
import { z } from 'zod';

export const pinSchema = z.string().regex(/^[0-9a-f]{32}$/);

export const siteAccessSchema = z.object({
  id: z.string(),
  name: z.string(),
  /** The peer addresses, separated by semicolons. */
  addresses: z.string(),
  urls: z.array(z.url()),
  /** The proxy key. */
  key: z.string(),
  /** Absent if the site's peer ports do not serve proxies. */
  pin: pinSchema.optional(),
  /** The SQL and HTTP ports share a certificate that has the names which the site publishes. */
  isCertified: z.boolean().optional(),
});
export type SiteAccess = z.output<typeof siteAccessSchema>;

/** POST with the token of an invited proxy. The response is `{ sealed }`, encrypted with the proxy key. */
export const pairedSitesPath = '/api/v1/routes/sites';

/** `known` lists the pairings that earlier responses have covered. */
export const pairedSitesRequestSchema = z.object({ known: z.array(z.string().max(128)).max(64) });

export const pairedSitesSchema = z.object({
  /** The current pin of the site that responds. */
  pin: pinSchema,
  known: z.array(z.string()),
  /** The newly covered sites that accept the same token. */
  sites: z.array(siteAccessSchema),
  /** The ids of lost sites that have been replaced. */
  replaced: z.array(z.string()).default([]),
});
export type PairedSites = z.output<typeof pairedSitesSchema>;
