/**
 * Display names of remote sites, learned at every incoming or outgoing login and shown next to the site ids.
 * Must never be used for a decision: two clusters may have the same name.
 */
import type { NetAddress } from '../../base/address.ts';
import { isSameSite } from '../../standby/site-address.ts';
import { siteNamesMax } from '../limits.ts';

export class SiteNames {
  /** Ordered with the least recently seen first. */
  readonly #sites = new Map<string, { readonly name: string; readonly addresses: readonly NetAddress[] }>();

  /** `name` is the site's cluster name, and `addresses` are where this server reached it. */
  learn(
    site: string,
    name: string,
    addresses: readonly NetAddress[] = this.#sites.get(site)?.addresses ?? [],
  ): void {
    this.#sites.delete(site);
    this.#sites.set(site, { name, addresses });
    const [oldest] = this.#sites.keys();
    if (this.#sites.size > siteNamesMax && oldest !== undefined) this.#sites.delete(oldest);
  }

  /** Names by site id. */
  all(): Record<string, string> {
    return Object.fromEntries([...this.#sites].map(([site, { name }]) => [site, name]));
  }

  /** The id of the site that was last reached at these addresses. */
  siteAt(addresses: readonly NetAddress[]): string | undefined {
    return [...this.#sites].findLast(([, known]) => isSameSite(known.addresses, addresses))?.[0];
  }
}
