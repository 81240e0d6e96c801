/**
 * Chooses the archives for a site's events, and how long they keep them. Pure.
 *
 * Must never choose a location that only a tenant's administrator has set, or one that the site only restores
 * from: a rehearsal may have the configuration of production.
 */
import type { Catalogue, SiteRecord } from '../../archive/catalogue/records.ts';
import { isSameArchive } from '../../archive/store/location.ts';
import { eventRetentionMsDefault } from '../../base/limits.ts';
import { type Entry, tenantOf } from '../catalogue/entries.ts';
import { keptMs, windowOf } from '../catalogue/window-core.ts';
import type { Pairing } from '../site/site-store.ts';

export interface EventLocation {
  readonly location: string;
  /** This site has archived tenants there. Otherwise a paired site has, and this one may lack access. */
  readonly isOwn: boolean;
}

/**
 * The site writes to the first, and reads all.
 *
 * @param siteLocations those that an operator has chosen for all tenants
 */
export function eventLocations(
  siteLocations: readonly string[],
  entries: readonly Entry[],
  pairings: readonly Pick<Pairing, 'site' | 'secret'>[],
): EventLocation[] {
  const paired = new Set(pairings.flatMap(({ site, secret }) => (secret === null ? [] : site)));
  const own = new Set(entries.flatMap(({ locations = [] }) => locations));
  const theirs = new Set(
    entries.flatMap(entry => (paired.has(entry.origin ?? '') && tenantOf(entry)?.archives.at(-1)) || []),
  );
  const among = (used: ReadonlySet<string>, isOwn: boolean): EventLocation[] =>
    siteLocations.flatMap(location =>
      used.values().some(each => isSameArchive(each, location)) ? { location, isOwn } : [],
    );
  const all = [...among(own, true), ...among(theirs, false)];
  return all.filter((one, at) => all.findIndex(each => isSameArchive(each.location, one.location)) === at);
}

/**
 * The locations that may have been the site's default, and so may have its events. A tenant's locations are
 * in the order of their last use, so those after its last default are its own.
 */
export const formerDefaults = (entries: readonly Entry[]): Set<string> =>
  new Set(
    entries.flatMap(({ locations = [], defaultLocation }) =>
      defaultLocation === undefined
        ? []
        : locations.slice(0, locations.findLastIndex(each => isSameArchive(each, defaultLocation)) + 1),
    ),
  );

/** How long a site's events are kept: by its own setting, and at least for `windowMs`. Null if for ever. */
export function eventsKeptMs(
  site: Pick<SiteRecord, 'config'> | undefined,
  windowMs: number | null,
): number | null {
  const configured = site?.config?.['jobs.eventRetentionMs'];
  const ms = typeof configured === 'number' ? configured : eventRetentionMsDefault;
  return ms === 0 || windowMs === null ? null : Math.max(ms, windowMs);
}

/** The longest of `ownMs` and the retention windows in an archive's catalogue. Null if for ever. */
export function longestWindowMs(catalogue: Catalogue, ownMs: number | null): number | null {
  const siteOf: Catalogue['site'] = id => catalogue.site(id);
  return catalogue.tenants
    .filter(({ drop }) => drop?.data !== 'expired')
    .reduce((keepMs, record) => keptMs(windowOf(record, siteOf), keepMs), ownMs);
}
