/**
 * Tells a standby's status, without waiting, which archive its site has promised to use in a failover. A
 * standby that follows its primary over the network has no other reason to look at that archive.
 */
import { type ObError } from '../../base/errors.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import type { TenantHost } from '../host.ts';
import { promisesKeptMs } from '../limits.ts';

interface Lookup {
  /** The locations with their keys, by the id of the site that has the promise. */
  locations: ReadonlyMap<string, string>;
  dueAt: number;
  readonly failures: FailureLog;
}

const lookups = new WeakMap<TenantHost, Lookup>();

/** Why a failover from the primary at `site` could not use the promised archive, as last checked. */
export function promisedArchiveFailure(host: TenantHost, site: string | null): ObError | null {
  if (site === null) return null;
  const now = host.clock.now();
  const lookup = lookups.get(host) ?? {
    locations: new Map(),
    dueAt: now,
    failures: new FailureLog(host, 'status'),
  };
  if (now >= lookup.dueAt) {
    lookup.dueAt = now + promisesKeptMs;
    lookups.set(host, lookup);
    lookup.failures.attempt('find the promised archives', read(host, lookup)).catch(host.onFatal);
  }
  const location = lookup.locations.get(site);
  return location === undefined ? null : (host.archiveProbes.failureOf(location)?.error ?? null);
}

async function read({ store, catalogue, archiveProbes }: TenantHost, lookup: Lookup): Promise<void> {
  const promises = await store.archivePromises();
  const locations = new Map<string, string>();
  for (const { site, given } of promises)
    if (given !== null) locations.set(site, await catalogue.withKeys(given.location));
  lookup.locations = locations;
  // This begins the checks, so that the next status has their results.
  for (const location of locations.values()) archiveProbes.failureOf(location);
}
