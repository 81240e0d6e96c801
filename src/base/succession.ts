/**
 * Decides which of two tenants owns a name that both have. Routes and the catalogue both use this rule. Pure.
 *
 * A tenant records at its creation what it supersedes: the incarnations that had the name before, and the ids
 * of the sites that its own site had just replaced by a failover. A lost site may have had a tenant of that
 * name of which no record survived, so only the site can be named. No clock decides.
 *
 * An undrop records the same again, and begins another period in which the tenant has the name. The id
 * `INCARNATION@N` stands for the Nth period, and a plain incarnation for the first. A tenant lists its own
 * period, and a claim on an earlier one no longer holds.
 */

/** The tenant parameter that holds the ids. Every release stores unknown parameters and passes them on. */
export const successionParameter = 'supersedes';
export const supersededIdsMax = 16;

export const successionText = (ids: readonly string[]): string => ids.slice(0, supersededIdsMax).join(' ');
export const successionIds = (text: string | undefined): string[] => (text ? text.split(' ') : []);

/** The ids that name a tenant up to its Nth period. */
export const periodIds = (incarnation: string, period: number): string[] =>
  period > 1 ? [incarnation, `${incarnation}@${period}`] : [incarnation];

/** The latest period of a tenant that the ids name, or 0 if they do not name it. */
export const namedPeriod = (ids: readonly string[], incarnation: string): number =>
  Math.max(
    0,
    ...ids.map(id => {
      const [named, period = 1] = id.split('@');
      return named === incarnation ? Number(period) || 0 : 0;
    }),
  );

export interface Claimant {
  readonly incarnation: string;
  /** The ids of the sites that have it. */
  readonly sites: readonly string[];
  readonly supersedes: readonly string[];
}

const names = (one: Claimant, { incarnation, supersedes }: Claimant): boolean =>
  namedPeriod(one.supersedes, incarnation) >= Math.max(1, namedPeriod(supersedes, incarnation));

const namesSiteOf = (one: Claimant, other: Claimant): boolean =>
  other.sites.some(site => one.supersedes.includes(site));

/** If each was created while the other's site was lost, and neither knew of the other, neither prevails. */
export function prevails(one: Claimant, other: Claimant): boolean {
  if (one.incarnation === other.incarnation || names(other, one)) return false;
  return names(one, other) || (namesSiteOf(one, other) && !namesSiteOf(other, one));
}
