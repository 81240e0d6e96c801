/**
 * The routes of one site, as a config server or a watcher knows them. Pure.
 *
 * A record is replaced only by a newer one, so the result does not depend on the order in which changes arrive. Tenant ids are
 * never reused, and the newest catalog says which exist: a late record of a dropped tenant is ignored, without tombstones.
 */
import { linksPerTenantMax, type RouteChanges, type RouteLink } from './route-protocol.ts';
import type { SiteRecord, TenantRoute } from './route-types.ts';

type Catalog = NonNullable<RouteChanges['catalog']>;

interface Versioned<Value> {
  readonly value: Value;
  readonly version: number;
}

function isAfter(one: readonly number[], other: readonly number[]): boolean {
  const index = one.findIndex((value, at) => value !== other[at]);
  return index >= 0 && (one[index] ?? 0) > (other[index] ?? 0);
}

const orderOf = (route: TenantRoute): number[] => [route.tenantId, route.epoch, route.term, route.sequence];
export const isNewerRoute = (one: TenantRoute, other: TenantRoute): boolean =>
  isAfter(orderOf(one), orderOf(other));
export const isNewerSite = (one: SiteRecord, other: SiteRecord): boolean =>
  isAfter(one.revision, other.revision);

/** By name, so that a standby that is dropped and created again replaces its predecessor. */
const linkKey = ({ site, route }: RouteLink): string => JSON.stringify([site.id, route.name]);

export class SiteRoutes {
  #catalog: Versioned<Catalog> | null = null;
  #live: ReadonlySet<number> = new Set();
  readonly #routes = new Map<number, Versioned<TenantRoute>>();
  readonly #links = new Map<number, Map<string, Versioned<RouteLink>>>();
  /** the records in order of version, with replaced ones until the next compaction */
  #log: Versioned<TenantRoute | RouteLink>[] = [];
  #compactedLength = 0;
  #version = 0;

  get version(): number {
    return this.#version;
  }

  get site(): SiteRecord | null {
    return this.#catalog?.value.site ?? null;
  }

  route(tenantId: number): TenantRoute | undefined {
    return this.#routes.get(tenantId)?.value;
  }

  linksOf(tenantId: number): RouteLink[] {
    return [...(this.#links.get(tenantId)?.values() ?? [])].map(({ value }) => value);
  }

  all(): RouteChanges {
    return {
      catalog: this.#catalog?.value ?? null,
      tenants: [...this.#routes.values()].map(({ value }) => value),
      links: [...this.#links.keys()].flatMap(tenantId => this.linksOf(tenantId)),
    };
  }

  /** A record must come with or after a catalog that lists its tenant. */
  merge({ catalog = null, tenants = [], links = [] }: Partial<RouteChanges>): void {
    if (catalog !== null) this.#mergeCatalog(catalog);
    for (const route of tenants) this.#mergeRoute(route);
    for (const link of links) this.#mergeLink(link);
  }

  removeLinks(isGone: (link: RouteLink) => boolean): void {
    for (const links of this.#links.values()) {
      for (const [key, { value }] of links) {
        if (!isGone(value)) continue;
        links.delete(key);
        this.#version += 1;
      }
    }
  }

  /** The oldest changes after `version`, up to about `bytesMax`, and the version to continue from. */
  changesSince(
    version: number,
    bytesMax: number,
    only: ReadonlySet<number> | null = null,
  ): RouteChanges & { readonly version: number } {
    const isVisible = (tenantId: number): boolean => only?.has(tenantId) ?? true;
    const changed = this.#log
      .slice(this.#log.findLastIndex(entry => entry.version <= version) + 1)
      .filter(entry => isVisible(entry.value.tenantId) && this.#isCurrent(entry));
    const tenants: TenantRoute[] = [];
    const links: RouteLink[] = [];
    let bytes = 0;
    let reached = this.#version;
    for (const entry of changed) {
      if (bytes >= bytesMax) {
        reached = entry.version - 1;
        break;
      }
      bytes += JSON.stringify(entry.value).length;
      if ('ticket' in entry.value) links.push(entry.value);
      else tenants.push(entry.value);
    }
    const catalog = this.#catalog !== null && this.#catalog.version > version ? this.#catalog.value : null;
    return {
      catalog: catalog && { site: catalog.site, tenantIds: catalog.tenantIds.filter(isVisible) },
      tenants,
      links,
      version: reached,
    };
  }

  #next<Value>(value: Value): Versioned<Value> {
    this.#version += 1;
    return { value, version: this.#version };
  }

  #record<Value extends TenantRoute | RouteLink>(value: Value): Versioned<Value> {
    if (this.#log.length > 2 * this.#compactedLength) {
      this.#log = this.#log.filter(entry => this.#isCurrent(entry));
      this.#compactedLength = this.#log.length;
    }
    const entry = this.#next(value);
    this.#log.push(entry);
    return entry;
  }

  #isCurrent(entry: Versioned<TenantRoute | RouteLink>): boolean {
    const { value } = entry;
    return (
      entry ===
      ('ticket' in value
        ? this.#links.get(value.tenantId)?.get(linkKey(value))
        : this.#routes.get(value.tenantId))
    );
  }

  #mergeCatalog(catalog: Catalog): void {
    const { site } = this;
    if (site !== null && (catalog.site.id !== site.id || !isNewerSite(catalog.site, site))) return;
    this.#catalog = this.#next(catalog);
    this.#live = new Set(catalog.tenantIds);
    for (const records of [this.#routes, this.#links])
      for (const tenantId of records.keys()) if (!this.#live.has(tenantId)) records.delete(tenantId);
  }

  #mergeRoute(route: TenantRoute): void {
    if (route.site !== this.site?.id || !this.#live.has(route.tenantId)) return;
    const known = this.route(route.tenantId);
    if (known === undefined || isNewerRoute(route, known))
      this.#routes.set(route.tenantId, this.#record(route));
  }

  #mergeLink(link: RouteLink): void {
    if (!this.#live.has(link.tenantId) || link.site.id === this.site?.id || link.route.site !== link.site.id)
      return;
    const links = this.#links.get(link.tenantId) ?? new Map<string, Versioned<RouteLink>>();
    this.#links.set(link.tenantId, links);
    const known = links.get(linkKey(link))?.value;
    if (known === undefined) {
      if (links.size < linksPerTenantMax) links.set(linkKey(link), this.#record(link));
      return;
    }
    const newer = isNewerRoute(link.route, known.route) ? link : known;
    const { route, ticket } = newer;
    const key = newer.key ?? known.key ?? link.key;
    const site = isNewerSite(link.site, known.site) ? link.site : known.site;
    const expires = Math.max(link.expires, known.expires);
    if (route !== known.route || site !== known.site || key !== known.key || expires !== known.expires)
      links.set(linkKey(link), this.#record({ ...known, site, route, ticket, key, expires }));
  }
}
