/** The messages of the config server. Unknown fields are ignored, so that a later version can add some. */
import { z } from 'zod';
import { supersededIdsMax } from '../../base/succession.ts';
import { pinSchema } from './proxy-access.ts';
import type { SiteRecord, TenantRoute } from './route-types.ts';

/** POST with a `read` token. */
export const watchPath = '/api/v1/routes/watch';
/** POST without a token: returns only the tenants for which the body has a ticket. */
export const ticketWatchPath = '/api/v1/routes/watch-linked';
/** The longest that a server holds a watch request. */
const watchWaitMsMax = 30_000;
/** This many fit one request body. A watcher with more tickets makes several requests. */
const watchTicketsMax = 10_000;
export const linksPerTenantMax = 16;

const text = z.string().min(1).max(300);
const count = z.int().min(0);
const urls = z.array(z.url({ protocol: /^https?$/ }).max(300)).max(128);

const siteSchema: z.ZodType<SiteRecord> = z.object({
  id: text,
  clusterName: text,
  revision: z.tuple([count, count]),
  configServers: urls,
  pin: pinSchema.optional(),
  isReceiving: z.literal(true).optional(),
  signed: z.object({ urls, key: text, signature: text }).optional(),
  servers: z
    .array(
      z.object({
        id: text,
        sqlAddress: text.nullable(),
        peerAddress: text.nullish(),
        zone: text,
        region: text,
        stopped: z.boolean(),
      }),
    )
    .max(128),
  rootService: z.array(z.object({ server: text, address: text, leader: z.boolean() })).max(64),
});

const routeSchema: z.ZodType<TenantRoute> = z.object({
  site: text,
  tenantId: count,
  name: text,
  identity: text,
  role: z.enum(['PRIMARY', 'STANDBY', 'RESTORE']),
  writable: z.boolean(),
  epoch: count,
  leader: text.nullable(),
  term: count,
  sequence: count,
  replicas: z
    .array(z.object({ server: text, type: z.enum(['FULL', 'READONLY']), lagMs: count.nullable() }))
    .max(64),
  supersedes: z.array(text).max(supersededIdsMax).optional(),
});

/**
 * What a tenant's copy at another site has registered. It has its own copy of that site's record, because the
 * users of one tenant vouch for it and must not be able to redirect another.
 */
export const linkSchema = z.object({
  /** The tenant's id at the site that holds this link. */
  tenantId: count,
  site: siteSchema,
  route: routeSchema,
  /** Allows its holder to watch only this route at `site`. */
  ticket: text,
  /** The proxy key of `site` for this tenant, encrypted except in a registration. Null if withheld. */
  key: text.nullable(),
  /** Milliseconds since 1970. */
  expires: count,
});
export type RouteLink = Readonly<z.output<typeof linkSchema>>;

/** Records of one site. Merging is idempotent, so they may be repeated, reordered and relayed. */
export const changesSchema = z.object({
  /** The site's record, and the tenants that exist at its revision. Null if unchanged. */
  catalog: z.object({ site: siteSchema, tenantIds: z.array(count) }).nullable(),
  tenants: z.array(routeSchema),
  links: z.array(linkSchema),
});
export type RouteChanges = Readonly<z.output<typeof changesSchema>>;

/** The catalog's changes since a watch request's cursor. `count` is the resulting number of tenants. */
const catalogDeltaSchema = z.object({
  site: siteSchema,
  added: z.array(count),
  removed: z.array(count),
  count,
});
export type CatalogDelta = Readonly<z.output<typeof catalogDeltaSchema>>;

export const watchRequestSchema = z.object({
  /** Allows `catalogDelta` instead of `catalog` in the response. */
  deltas: z.boolean().optional(),
  /** The cursor of this server's last response. If null, or after a server restart, all data is returned. */
  cursor: text.nullable().default(null),
  /** How long to wait if nothing has changed. */
  waitMs: count.max(watchWaitMsMax).default(0),
  tickets: z
    .array(z.object({ tenantId: count, ticket: text }))
    .max(watchTicketsMax)
    .optional(),
});
export type WatchRequest = Readonly<z.output<typeof watchRequestSchema>>;

export const watchResponseSchema = changesSchema.extend({
  catalogDelta: catalogDeltaSchema.optional(),
  cursor: text,
  /** True if the changes did not fit in one response. */
  more: z.boolean(),
  /** The server's wall clock in milliseconds, which determines when links expire. */
  time: count,
});
export type WatchResponse = Readonly<z.output<typeof watchResponseSchema>>;

/** POST with a `read` token. Reports are only displayed. */
export const proxyReportPath = '/api/v1/routes/proxies';
export const reportEntriesMax = 32;

export const proxyReportSchema = z.object({
  /** The proxy's host:port. */
  name: text,
  workers: count,
  sessions: count,
  held: count,
  /** The tenants for which two sites claim to be primary. */
  twoPrimaries: z.array(text).max(reportEntriesMax),
  /** `tenant` is null if the entry applies to all. */
  blocklist: z
    .array(z.object({ cluster: text, address: text, tenant: text.nullable(), reason: text }))
    .max(reportEntriesMax),
});
export type ProxyReport = Readonly<z.output<typeof proxyReportSchema>>;
