/**
 * Registration between sites. The leader of a tenant that has a network source sends that source its links,
 * and receives the source's in return. Sites share no credential but a tenant's users, so a link covers one
 * tenant, and its ticket lets a proxy watch that one route at a site for which it has no token.
 *
 * The sys tenant stores the source and its credentials. The links themselves are kept in memory and renewed.
 */
import { createHmac } from 'node:crypto';
import { z } from 'zod';
import {
  linkSchema,
  linksPerTenantMax,
  type RouteLink,
  type WatchRequest,
} from '../../api/proxy/route-protocol.ts';
import type { SiteRecord, TenantRoute } from '../../api/proxy/route-types.ts';
import { backoffMs } from '../../base/backoff.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { sleep } from '../../platform/clock.ts';
import { isSameSecret } from '../../platform/same-secret.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import {
  linkPeriodMs,
  pruneMs,
  registerMsMax,
  registerMsMin,
  registerMsPerTenant,
  registerRetryMsMax,
  registerRetryMsMin,
  registrationPauseMs,
  registrationsAtOnceMax,
  registrationsUnpacedMax,
} from './limits.ts';
import type { RouteFeed } from './route-feed.ts';

const messageSchema = z.object({
  links: z.array(linkSchema.extend({ key: z.hex().length(64).nullable() })).max(linksPerTenantMax + 1),
});

/** The network source of a tenant that this server leads. */
export interface LinkSource {
  /** The source's configured addresses. Tenants with the same addresses share a queue. */
  readonly site: string;
  /** Changes when the source may have lost its links: it is another one, or it was unreachable. */
  readonly state: string;
  exchange(message: object): Promise<unknown>;
}

export interface SiteLinksOptions extends ServicePorts {
  readonly feed: RouteFeed;
  /** The key is the same on every server of the cluster. */
  readonly key: Uint8Array;
  readonly proxyKeys: {
    /** This site's key for one tenant. */
    issue(identity: string): string;
    seal(identity: string, key: string): string;
    open(identity: string, sealed: string): string | null;
  };
  readonly sourceOf: (tenant: string) => LinkSource | null;
}

interface Registration {
  /** What was last sent, apart from lag. */
  state: string;
  servers: string;
  /** How many of the tenant's links the source has been sent, or has sent itself. */
  links: number;
  dueAt: number;
  failures: number;
  /** Set while it waits or runs. */
  queue: SourceQueue | null;
}

/** Each source has its own queue of registrations, so that one that hangs delays no other. */
interface SourceQueue {
  readonly site: string;
  /** The registrations by tenant id, oldest first. */
  readonly waiting: Map<number, () => Promise<void>>;
  running: number;
}

export class SiteLinks {
  readonly #options: SiteLinksOptions;
  readonly #registrations = new Map<number, Registration>();
  readonly #queues = new Map<string, SourceQueue>();
  /** Tickets are cached by tenant id, because a proxy presents thousands with each request. */
  readonly #tickets = new Map<number, string>();
  #prunedAt = 0;
  #described: { readonly site: SiteRecord | null; readonly servers: string } = { site: null, servers: '' };

  constructor(options: SiteLinksOptions) {
    this.#options = options;
  }

  /** The tenants for which the request has a valid ticket. Throws OBS_API_UNAUTHORIZED if there is none. */
  admitted({ tickets = [] }: WatchRequest): ReadonlySet<number> {
    const valid = tickets.filter(({ tenantId, ticket }) => isSameSecret(ticket, this.#ticket(tenantId)));
    if (valid.length === 0) throw new ObError('OBS_API_UNAUTHORIZED');
    return new Set(valid.map(({ tenantId }) => tenantId));
  }

  /** This site's own and received links for a tenant, so that cascaded sites learn of each other. */
  message(tenantId: number, withKeys: boolean): { readonly links: readonly RouteLink[] } {
    const { feed, proxyKeys } = this.#options;
    const { routes } = feed;
    const { site } = routes;
    const route = routes.route(tenantId);
    if (site === null || route === undefined) return { links: [] };
    const own = {
      tenantId,
      site,
      route,
      ticket: this.#ticket(tenantId),
      key: proxyKeys.issue(route.identity),
      expires: this.#expiry(),
    };
    const others = routes
      .linksOf(tenantId)
      .map(link => ({ ...link, key: link.key && proxyKeys.open(route.identity, link.key) }));
    return { links: [own, ...others].map(link => (withKeys ? link : { ...link, key: null })) };
  }

  /**
   * Accepts another site's message, as far as it concerns this tenant, and returns the number of its links.
   * Throws OBS_PEER_BAD_REQUEST.
   */
  receive(tenantId: number, message: unknown): number {
    const { feed, proxyKeys } = this.#options;
    const parsed = messageSchema.safeParse(message);
    if (!parsed.success) throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'malformed routes' });
    const identity = feed.routes.route(tenantId)?.identity;
    const links = parsed.data.links
      .filter(({ route }) => route.identity === identity)
      .map(link => ({
        ...link,
        tenantId,
        key: link.key && proxyKeys.seal(link.route.identity, link.key),
        expires: Math.min(link.expires, this.#expiry()),
      }));
    feed.merge({ links });
    return parsed.data.links.length;
  }

  /** Registers the tenant with its source if its route has changed or a renewal is due. */
  renew({ tenantId, name, role, writable, epoch, term }: TenantRoute): void {
    const source = this.#options.sourceOf(name);
    if (source === null) return;
    const known = this.#registrations.get(tenantId) ?? {
      state: '',
      servers: '',
      links: 0,
      dueAt: 0,
      failures: 0,
      queue: null,
    };
    this.#registrations.set(tenantId, known);
    const { length: links } = this.#options.feed.routes.linksOf(tenantId);
    const state = [source.site, source.state, role, writable, epoch, term].join();
    const servers = this.#servers();
    const isCurrent =
      state === known.state &&
      links === known.links &&
      servers === known.servers &&
      this.#options.clock.now() < known.dueAt;
    const { site } = source;
    const hasLeftQueue = known.queue?.site !== site && known.queue?.waiting.delete(tenantId) === true;
    if (!hasLeftQueue && (known.queue !== null || isCurrent)) return;
    const queue: SourceQueue = this.#queues.get(site) ?? { site, waiting: new Map(), running: 0 };
    this.#queues.set(site, queue);
    Object.assign(known, { state, servers, links, queue });
    queue.waiting.set(tenantId, () => this.#register(tenantId, name, known));
    if (queue.running < registrationsAtOnceMax) this.#work(queue).catch(this.#options.onFatal);
  }

  /** Forgets expired links and dropped tenants. */
  prune(): void {
    const { routes, time } = this.#options.feed;
    if (Math.abs(time - this.#prunedAt) < pruneMs) return;
    this.#prunedAt = time;
    routes.expireLinks(time);
    for (const known of [this.#registrations, this.#tickets])
      for (const tenantId of known.keys()) if (routes.route(tenantId) === undefined) known.delete(tenantId);
  }

  stop(): void {
    for (const { waiting } of this.#queues.values()) waiting.clear();
  }

  async #work(queue: SourceQueue): Promise<void> {
    const { site, waiting } = queue;
    queue.running += 1;
    // The iterator sees what is added meanwhile, and skips what another worker has taken.
    for (const [tenantId, register] of waiting) {
      waiting.delete(tenantId);
      await register();
      if (waiting.size > registrationsUnpacedMax) await sleep(this.#options.clock, registrationPauseMs);
    }
    queue.running -= 1;
    if (queue.running === 0) this.#queues.delete(site);
  }

  async #register(tenantId: number, tenant: string, registration: Registration): Promise<void> {
    const { sourceOf, feed, clock, logger } = this.#options;
    // Spread by tenant id, or tenants that registered together would always be woken together.
    const periodMs = Math.min(registerMsMax, this.#registrations.size * registerMsPerTenant);
    let delayMs = Math.max(registerMsMin, periodMs * (1 - (tenantId % 1_000) / 2_000));
    try {
      const source = sourceOf(tenant);
      const response = await source?.exchange(this.message(tenantId, true));
      const before = feed.routes.linksOf(tenantId).length;
      const isEarly = source !== null && this.receive(tenantId, response) === 0;
      const links = feed.routes.linksOf(tenantId);
      registration.links += links.length - before;
      // A leader that the topology of a new tenant has yet to reach has no route, and ignores the links. A
      // server that has only just started has not reported its address. The source announces neither later.
      if (isEarly || links.some(({ site }) => site.servers.some(({ sqlAddress }) => sqlAddress === null)))
        delayMs = backoffMs(registration.failures++, registerRetryMsMin, registerRetryMsMax);
      else registration.failures = 0;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      logger.debug({ tenant, code: error.code }, 'failed to register routes with the source');
      // Any other error is a refusal, and the other site logs each one.
      if (['unavailable', 'not-leader', 'unknown'].includes(error.kind))
        delayMs = backoffMs(registration.failures++, registerRetryMsMin, registerRetryMsMax);
    }
    registration.dueAt = clock.now() + delayMs;
    registration.queue = null;
  }

  /** The part of the site record that a remote proxy needs. The revision changes with every tenant. */
  #servers(): string {
    const { site } = this.#options.feed.routes;
    if (site !== this.#described.site)
      this.#described = { site, servers: JSON.stringify([site?.servers, site?.configServers]) };
    return this.#described.servers;
  }

  #ticket(tenantId: number): string {
    const { key, feed } = this.#options;
    const ticket =
      this.#tickets.get(tenantId) ??
      createHmac('sha256', key).update(`route ticket ${tenantId}`).digest('base64url');
    if (feed.routes.route(tenantId) !== undefined) this.#tickets.set(tenantId, ticket);
    return ticket;
  }

  #expiry(): number {
    return (Math.floor(this.#options.feed.time / linkPeriodMs) + 2) * linkPeriodMs;
  }
}
