/**
 * The routes of one site, as a config server or a watcher knows them. Pure.
 *
 * A record is replaced only by a newer one, so the result does not depend on the order in which changes
 * arrive. Tenant ids are never reused, and the newest catalog says which exist: a late record of a dropped
 * tenant is ignored, without tombstones.
 */
import { type CatalogDelta, linksPerTenantMax, type RouteChanges, type RouteLink } from './route-protocol.ts';
import type { SiteRecord, TenantRoute } from './route-types.ts';

type Catalog = NonNullable<RouteChanges['catalog']>;
type Changes = RouteChanges & { readonly catalogDelta?: CatalogDelta | undefined };

/** A watcher that has missed more catalogs than this gets the whole one. */
const catalogDeltasMax = 256;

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
  #site: Versioned<SiteRecord> | null = null;
  readonly #live = new Set<number>();
  /** The changes of `#live` after the version `#deltasFrom`, oldest first. */
  readonly #deltas: Versioned<Pick<CatalogDelta, 'added' | 'removed'>>[] = [];
  #deltasFrom = 0;
  /** No link expires before this time. */
  #firstExpiry = Number.POSITIVE_INFINITY;
  readonly #routes = new Map<number, Versioned<TenantRoute>>();
  readonly #links = new Map<number, Map<string, Versioned<RouteLink>>>();
  /** The records in order of version, with replaced ones until the next compaction. */
  #log: Versioned<TenantRoute | RouteLink>[] = [];
  #compactedLength = 0;
  #version = 0;

  get version(): number {
    return this.#version;
  }

  get site(): SiteRecord | null {
    return this.#site?.value ?? null;
  }

  route(tenantId: number): TenantRoute | undefined {
    return this.#routes.get(tenantId)?.value;
  }

  linksOf(tenantId: number): RouteLink[] {
    return [...(this.#links.get(tenantId)?.values() ?? [])].map(({ value }) => value);
  }

  all(): RouteChanges {
    return {
      catalog: this.#catalog(),
      tenants: [...this.#routes.values()].map(({ value }) => value),
      links: [...this.#links.keys()].flatMap(tenantId => this.linksOf(tenantId)),
    };
  }

  /**
   * A record must come with or after a catalog that lists its tenant. Returns false, with nothing merged, if
   * a catalog delta does not lead to the sender's catalog; the whole one is needed then.
   */
  merge({ catalog = null, catalogDelta, tenants = [], links = [] }: Partial<Changes>): boolean {
    if (catalog !== null) this.#mergeCatalog(catalog);
    if (catalogDelta !== undefined && !this.#mergeDelta(catalogDelta)) return false;
    for (const route of tenants) this.#mergeRoute(route);
    for (const link of links) this.#mergeLink(link);
    return true;
  }

  /** Cheap while no link has expired. */
  expireLinks(time: number): void {
    if (time < this.#firstExpiry) return;
    this.#firstExpiry = Number.POSITIVE_INFINITY;
    for (const tenantId of this.#links.keys()) {
      this.removeLinks(tenantId, ({ expires }) => expires <= time);
      for (const { expires } of this.linksOf(tenantId))
        this.#firstExpiry = Math.min(this.#firstExpiry, expires);
    }
  }

  removeLinks(tenantId: number, isGone: (link: RouteLink) => boolean): void {
    const links = this.#links.get(tenantId);
    for (const [key, { value }] of links ?? []) {
      if (!isGone(value)) continue;
      links?.delete(key);
      this.#version += 1;
    }
  }

  /** The oldest changes after `version`, up to about `bytesMax`, and the version to continue from. */
  changesSince(
    version: number,
    bytesMax: number,
    only: ReadonlySet<number> | null = null,
    deltas = false,
  ): Changes & { readonly version: number } {
    const isVisible = (tenantId: number): boolean => only?.has(tenantId) ?? true;
    const changed = this.#log.slice(this.#log.findLastIndex(entry => entry.version <= version) + 1);
    const tenants: TenantRoute[] = [];
    const links: RouteLink[] = [];
    let bytes = 0;
    let reached = this.#version;
    for (const entry of changed) {
      if (!isVisible(entry.value.tenantId) || !this.#isCurrent(entry)) continue;
      if (bytes >= bytesMax) {
        reached = entry.version - 1;
        break;
      }
      bytes += JSON.stringify(entry.value).length;
      if ('ticket' in entry.value) links.push(entry.value);
      else tenants.push(entry.value);
    }
    const records = { catalog: null, tenants, links, version: reached };
    if (this.#site === null || this.#site.version <= version) return records;
    return deltas && only === null && version >= this.#deltasFrom
      ? { ...records, catalogDelta: this.#deltaSince(version, this.#site.value) }
      : { ...records, catalog: this.#catalog(only) };
  }

  #catalog(only: ReadonlySet<number> | null = null): Catalog | null {
    const { site } = this;
    const tenantIds = only === null ? [...this.#live] : [...only].filter(id => this.#live.has(id));
    return site && { site, tenantIds: tenantIds.sort((one, other) => one - other) };
  }

  #deltaSince(version: number, site: SiteRecord): CatalogDelta {
    const deltas = this.#deltas.filter(each => each.version > version).map(({ value }) => value);
    return {
      site,
      added: deltas.flatMap(({ added }) => added.filter(id => this.#live.has(id))),
      removed: deltas.flatMap(({ removed }) => removed.filter(id => !this.#live.has(id))),
      count: this.#live.size,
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
    if ('ticket' in value) this.#firstExpiry = Math.min(this.#firstExpiry, value.expires);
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
    const listed = new Set(catalog.tenantIds);
    this.#changeCatalog(
      catalog.site,
      [...listed].filter(id => !this.#live.has(id)),
      [...this.#live].filter(id => !listed.has(id)),
    );
  }

  /**
   * This catalog may be newer than the one that the delta starts from. It can then have a tenant that was
   * created and dropped between two catalogs of the sender, which the count reveals.
   */
  #mergeDelta(delta: CatalogDelta): boolean {
    const { site } = this;
    if (site?.id !== delta.site.id) return false;
    if (!isNewerSite(delta.site, site)) return true;
    const added = [...new Set(delta.added)].filter(id => !this.#live.has(id));
    const removed = [...new Set(delta.removed)].filter(id => this.#live.has(id));
    if (this.#live.size + added.length - removed.length !== delta.count) return false;
    this.#changeCatalog(delta.site, added, removed);
    return true;
  }

  #changeCatalog(site: SiteRecord, added: number[], removed: number[]): void {
    const isFirst = this.#site === null;
    this.#site = this.#next(site);
    for (const id of added) this.#live.add(id);
    for (const id of removed)
      for (const records of [this.#live, this.#routes, this.#links]) records.delete(id);
    this.#deltas.push({ value: { added, removed }, version: this.#version });
    if (isFirst || this.#deltas.length > catalogDeltasMax)
      this.#deltasFrom = this.#deltas.shift()?.version ?? 0;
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
