/**
 * What the catalogue remembers of role changes between paired sites, also after the tenants that changed
 * roles have been dropped. Pure.
 */
import { placeOf } from '../../base/location.ts';
import type { Handovers } from '../site/reconcile/reconcile-core.ts';
import type { Pairing, SiteState } from '../site/site-store.ts';
import { type Entry, tenantOf, wasPrimaryHere } from './entries.ts';

/** Returns the archive of a paired site if a tenant of this site has used it, and otherwise null. */
export function continuedArchive(pairing: Pairing, entries: readonly Entry[]): string | null {
  const location = pairing.archive ?? pairing.reportedArchive;
  // A pairing without a network address may be a rehearsal, so its archive never counts as taken over.
  if (location === null || pairing.from === null) return null;
  const own = new Set(entries.flatMap(entry => (entry.origin === null && tenantOf(entry)?.archives) || []));
  return [...own].map(placeOf).includes(placeOf(location)) ? location : null;
}

/** The site's own default archive, or else the one that it has taken over from one of these pairings. */
export function ownArchive(
  { defaultArchive, pairings }: Pick<SiteState, 'defaultArchive' | 'pairings'>,
  entries: () => readonly Entry[],
): string | null {
  return defaultArchive ?? pairings.flatMap(each => continuedArchive(each, entries()) ?? [])[0] ?? null;
}

/**
 * The archive that this site reports to a paired one, which continues it after a role change. An archive is
 * never reported back to the site that it came from, because that site could then not clear its default.
 */
export const offeredArchive = (
  { defaultArchive, pairings }: Pick<SiteState, 'defaultArchive' | 'pairings'>,
  to: Pick<Pairing, 'site'>,
  entries: () => readonly Entry[],
): string | null =>
  ownArchive({ defaultArchive, pairings: pairings.filter(({ site }) => site !== to.site) }, entries);

export const handoversOf = (pairings: readonly Pairing[], entries: readonly Entry[]): Handovers => ({
  archiveFrom: new Set(pairings.flatMap(each => (continuedArchive(each, entries) === null ? [] : each.site))),
  tenantsFrom: new Set(entries.flatMap(({ previous }) => previous?.origin ?? [])),
  tenantsTo: new Set(entries.filter(wasPrimaryHere).flatMap(({ origin }) => origin ?? [])),
});
