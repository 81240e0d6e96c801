/**
 * Carries the revocation of a token to the places from which it could return: paired sites, archives and
 * dropped tenants. The methods return the places that have not confirmed it. The site keeps trying those.
 */
import type { CopiesRevocation } from '../../api/site/catalogue-types.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { keyOf } from '../../archive/catalogue/records.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { isObError } from '../../base/errors.ts';
import { sleep, within } from '../../platform/clock.ts';
import type { ArchiveExchange } from './archive-exchange.ts';
import { isRetained, tenantOf, withRevocation } from './entries.ts';
import { publishWaitMs, revocationPollMs } from './limits.ts';
import type { CataloguePorts } from './ports.ts';
import type { SiteExchange } from './site-exchange.ts';

export class Revocations {
  readonly #ports: CataloguePorts;
  readonly #sites: SiteExchange;
  readonly #archives: ArchiveExchange;

  constructor(ports: CataloguePorts, sites: SiteExchange, archives: ArchiveExchange) {
    this.#ports = ports;
    this.#sites = sites;
    this.#archives = archives;
  }

  /** For an API token that this site has revoked. */
  async publish(name: string): Promise<string[]> {
    const { store } = this.#ports;
    await store.update();
    return this.#deliver(
      store.entries.flatMap(({ record, origin }) =>
        record.kind === 'token' && record.name === name && record.isRevoked && origin === null
          ? keyOf(record)
          : [],
      ),
    );
  }

  /**
   * For a tenant token that the primaries have revoked. `tenant` is null for all. `standbysOf` returns the
   * paired sites that last listed a copy of an incarnation.
   */
  async revokeInCopies(
    tenant: string | null,
    token: string,
    standbysOf: (incarnation: string) => string[],
  ): Promise<CopiesRevocation> {
    const { store } = this.#ports;
    const [tenants, own, others] = [new Set<string>(), new Set<string>(), new Set<string>()];
    await store.update(() =>
      store.entries.flatMap(entry => {
        const record = tenantOf(entry);
        if (record === undefined || !isRetained(record, tenant)) return [];
        const { name, incarnation, drop } = record;
        tenants.add(name);
        if (entry.origin === null) own.add(incarnation);
        else others.add(`site ${entry.origin}, which dropped ${name}`);
        // A standby that outlives the drop gets no more log, and still serves reads.
        if (!drop?.isArchived || !drop.withStandbys)
          for (const site of standbysOf(incarnation))
            others.add(`the standby of the dropped ${name} at site ${site}`);
        return withRevocation(entry, token);
      }),
    );
    const left = await Promise.all([this.#awaitStandbys(tenant), this.#deliver([...own])]);
    return { dropped: [...tenants], unconfirmedCopies: [...left.flat(), ...others] };
  }

  /**
   * Waits for the standbys to apply the log that their primaries have now, for as long as more of them do.
   */
  async #awaitStandbys(tenant: string | null): Promise<string[]> {
    const { store, operations, clock, siteNames } = this.#ports;
    if (tenant !== null && !store.copies.some(({ name }) => name === tenant)) return [];
    const list = async (): Promise<readonly TenantInfo[]> =>
      tenant === null ? operations.tenants() : [await operations.tenant(tenant)];
    let left: { name: string; site: string; end: number }[] = [];
    for (const { tenantId, name, role, log, followers, cold } of await list()) {
      if (role !== 'PRIMARY') continue;
      // A tenant that has just woken does not report a standby that has yet to connect.
      const all = [...followers, ...(cold ? [] : await this.#ports.followers(tenantId))];
      for (const site of new Set(all.map(each => each.site))) left.push({ name, site, end: log.endLsn });
    }
    for (let best = { count: Number.POSITIVE_INFINITY, at: 0 }; ; await sleep(clock, revocationPollMs)) {
      const standbys = new Map((await list()).map(({ name, followers }) => [name, followers]));
      left = left.filter(
        ({ name, site, end }) =>
          !standbys.get(name)?.some(each => each.site === site && (each.appliedLsn ?? each.ackedLsn) >= end),
      );
      if (left.length < best.count) best = { count: left.length, at: clock.now() };
      if (left.length > 0 && clock.now() - best.at < publishWaitMs) continue;
      return [...Map.groupBy(left, ({ site }) => site)].map(([site, [first, ...others]]) => {
        const more = others.length === 0 ? '' : ` and ${others.length} more`;
        return `site ${siteNames.all()[site] ?? site} (the standby of ${first?.name}${more})`;
      });
    }
  }

  async #deliver(keys: readonly string[]): Promise<string[]> {
    if (keys.length === 0) return [];
    const [sites, archives] = [this.#sites, this.#archives];
    const writes = archives.lacking(keys).map(location => archives.sendTo(location));
    await within(
      this.#ports.clock,
      publishWaitMs,
      Promise.all([sites.deliver(keys, publishWaitMs), ...writes]),
    );
    return [
      ...sites.pairings.flatMap(({ site }) =>
        keys.every(key => sites.hasApplied(site, key)) ? [] : `site ${site}`,
      ),
      ...archives.lacking(keys).map(location => `archive ${publicLocation(location)}`),
    ];
  }
}

/** Removes from a tenant that is primary again the tokens that were revoked while it was dropped. */
export async function applyRevocations(
  { store, operations }: CataloguePorts,
  incarnation: string,
): Promise<void> {
  const { revokes } = store.entry(incarnation) ?? {};
  const primary = store.copiesOf(incarnation).find(({ isPrimary }) => isPrimary);
  if (revokes === undefined || primary === undefined) return;
  for (const token of revokes)
    await operations.revokeTenantToken(primary.name, token).catch((error: unknown) => {
      if (!isObError(error, 'OBS_LIBSQL_NO_SUCH_TOKEN')) throw error;
    });
  await store.amend(incarnation, () => ({ revokes: undefined }));
}
