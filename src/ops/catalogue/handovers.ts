/**
 * What the catalogue remembers of role changes between paired sites, also after the tenants that changed
 * roles have been dropped. Pure.
 */
import { placeOf } from '../../base/location.ts';
import type { Handovers } from '../site/reconcile-core.ts';
import type { Pairing } from '../site/site-store.ts';
import { type Entry, tenantOf, wasPrimaryHere } from './entries.ts';

/** Returns the archive of a paired site if a tenant of this site has used it, and otherwise null. */
export function continuedArchive(pairing: Pairing, entries: readonly Entry[]): string | null {
  const location = pairing.archive ?? pairing.reportedArchive;
  // A pairing without a network address may be a rehearsal, so its archive never counts as taken over.
  if (location === null || pairing.from === null) return null;
  const own = new Set(entries.flatMap(entry => (entry.origin === null && tenantOf(entry)?.archives) || []));
  return [...own].map(placeOf).includes(placeOf(location)) ? location : null;
}

export const handoversOf = (pairings: readonly Pairing[], entries: readonly Entry[]): Handovers => ({
  archiveFrom: new Set(pairings.flatMap(each => (continuedArchive(each, entries) === null ? [] : each.site))),
  tenantsFrom: new Set(entries.flatMap(({ previous }) => previous?.origin ?? [])),
  tenantsTo: new Set(entries.filter(wasPrimaryHere).flatMap(({ origin }) => origin ?? [])),
});
