/**
 * Decides which of two tenants owns a name that both have. Pure.
 *
 * A tenant records at its creation what it supersedes: the incarnations that had the name before, and the ids
 * of the sites that its own site had just replaced by a failover. A lost site may have had a tenant of that
 * name of which no record survived, so only the site can be named. No clock decides.
 */

/** The tenant parameter that holds the ids. Every release stores unknown parameters and passes them on. */
export const successionParameter = 'supersedes';
export const supersededIdsMax = 16;

export const successionText = (ids: readonly string[]): string => ids.slice(0, supersededIdsMax).join(' ');
export const successionIds = (text: string | undefined): string[] => (text ? text.split(' ') : []);

export interface Claimant {
  readonly incarnation: string;
  /** The ids of the sites that have it. */
  readonly sites: readonly string[];
  readonly supersedes: readonly string[];
}

const namesSiteOf = (one: Claimant, other: Claimant): boolean =>
  other.sites.some(site => one.supersedes.includes(site));

/** If each was created while the other's site was lost, and neither knew of the other, neither prevails. */
export function prevails(one: Claimant, other: Claimant): boolean {
  if (one.incarnation === other.incarnation || other.supersedes.includes(one.incarnation)) return false;
  return one.supersedes.includes(other.incarnation) || (namesSiteOf(one, other) && !namesSiteOf(other, one));
}
