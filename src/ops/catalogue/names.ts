/**
 * Drives `name-core.ts`: every creation of a primary asks here whether its name is free (W21).
 *
 * Must never make a creation depend on a paired site or an archive, unless a record says that the name is
 * taken there.
 */
import type { SiteFinding } from '../../api/site/site-types.ts';
import { listBaseBackups } from '../../archive/backup/base-backup.ts';
import type { TenantRecord } from '../../archive/catalogue/records.ts';
import { cataloguePrefix } from '../../archive/layout.ts';
import { ObError } from '../../base/errors.ts';
import { within } from '../../platform/clock.ts';
import { awaitedNames } from '../move/move-core.ts';
import type { ArchiveExchange } from './archive-exchange.ts';
import { endedIn, movedAway, tenantOf } from './entries.ts';
import { askWaitMs, refreshWaitMs, takeoverWaitMs } from './limits.ts';
import {
  claimsOfUndrop,
  claimsOn,
  idsOf,
  type NameFacts,
  type Owner,
  type PairedSite,
  refusalFor,
  Successors,
  supersededFindings,
  wasReplaced,
} from './name-core.ts';
import type { CataloguePorts } from './ports.ts';
import type { SiteExchange } from './site-exchange.ts';

export interface Claim {
  /** Whether the caller wants exactly this tenant, and needs no new one if it is in service. */
  readonly accepts?: (owner: TenantRecord) => boolean;
  /** Whether the new tenant is restored from this one's archive, and so continues it. */
  readonly continues?: (owner: TenantRecord) => boolean;
  /** The tenant is the one that another pair moves here. */
  readonly isArrival?: boolean;
}

export class Names {
  readonly #ports: CataloguePorts;
  readonly #sites: SiteExchange;
  readonly #archives: ArchiveExchange;
  /** Takes over the API tokens that have come with the tenants. */
  readonly #inherit: () => Promise<void>;
  /** The running commands that bring another site's tenants here, with their kinds. */
  readonly #takeovers = new Map<Promise<unknown>, string>();
  #successors = { number: -1, index: new Successors([]) };

  constructor(
    ports: CataloguePorts,
    sites: SiteExchange,
    archives: ArchiveExchange,
    inherit: () => Promise<void>,
  ) {
    this.#inherit = inherit;
    this.#ports = ports;
    this.#sites = sites;
    this.#archives = archives;
  }

  get findings(): SiteFinding[] {
    const { store } = this.#ports;
    return store.entries.flatMap(({ record }) => {
      if (record.kind !== 'tenant') return [];
      const successor = this.successorOf(record.incarnation);
      return successor ? supersededFindings(record, successor, store.copiesOf(record.incarnation)) : [];
    });
  }

  /** The tenant that has taken this one's name. */
  successorOf(incarnation: string): TenantRecord | undefined {
    const { store } = this.#ports;
    if (this.#successors.number !== store.number)
      this.#successors = { number: store.number, index: new Successors(store.entries) };
    return this.#successors.index.of(tenantOf(store.entry(incarnation)));
  }

  /** Whether the tenant was dropped, erased or superseded. */
  hasEnded(incarnation: string): boolean {
    const entry = this.#ports.store.entry(incarnation);
    return (entry !== undefined && endedIn(entry.record) !== null) || !!this.successorOf(incarnation);
  }

  /** Makes new primaries wait until `work` has ended. Until then, no credential is called wrong. */
  async holdDuring<Result>(kind: 'failover' | 'restore', work: () => Promise<Result>): Promise<Result> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const { root, onFatal } = this.#ports;
    root()
      .rootState.whileReceiving(() => promise.then(this.#inherit))
      .catch(onFatal);
    this.#takeovers.set(promise, kind);
    try {
      return await work();
    } finally {
      this.#takeovers.delete(promise);
      resolve();
    }
  }

  /** Throws OBS_SITE_TAKING_OVER. */
  async untilTakenOver(): Promise<void> {
    const { clock } = this.#ports;
    const deadline = clock.now() + takeoverWaitMs;
    for (const [ended, kind] of this.#takeovers) {
      await within(clock, Math.max(0, deadline - clock.now()), ended);
      if (this.#takeovers.has(ended)) throw new ObError('OBS_SITE_TAKING_OVER', { kind });
    }
  }

  /**
   * Learns the last changes of each paired site from that site, or else from its archive. The `expected`
   * sites are called even if the last call failed.
   */
  async catchUp(waitMs: number = askWaitMs, expected: readonly string[] = []): Promise<PairedSite[]> {
    const { site, store, failures } = this.#ports;
    const { pairings } = site();
    // The update fails on a full disk. That is only logged, because the creation reports a full disk itself.
    if (pairings.length > 0 || store.wasRecovered)
      await failures.attempt('update the catalogue', store.update());
    return Promise.all(
      pairings.map(async (pairing): Promise<PairedSite> => {
        const known = { ...pairing, id: pairing.id ?? store.links.get(pairing.site)?.id };
        const mayBeBack = expected.includes(pairing.site);
        if (await this.#sites.ask(pairing, waitMs, mayBeBack)) return { ...known, state: 'responds' };
        await this.#archives.refresh(pairing);
        return { ...known, state: wasReplaced(pairing, this.#facts([])) ? 'lost' : 'silent' };
      }),
    );
  }

  /**
   * Returns the ids that a new tenant of this name supersedes, or null if a paired site serves a tenant that
   * the caller accepts. Throws OBS_SERVER_TENANT_EXISTS, OBS_SIGN_UP_NOT_RECOVERED, OBS_SITE_TAKING_OVER.
   */
  async claim(name: string, { accepts, continues, isArrival }: Claim = {}): Promise<string[] | null> {
    await this.untilTakenOver();
    const sites = await this.catchUp();
    const { owners, supersedes } = claimsOn(name, this.#facts(sites));
    const moved = movedAway(this.#ports.store.entries, name);
    if (moved !== undefined) {
      if (accepts?.(moved) === true) return null;
      const nextStep = `It has moved to ${moved.movedTo}. Use it there. If it is gone there, free the name here: obstandby tenant erase ${name}`;
      throw new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: name, nextStep });
    }
    // An invitation must not keep this pair from recovering a tenant of its own.
    if (owners.length === 0 && isArrival !== true) this.#mustNotBeAwaited(name, sites);
    for (const owner of owners) {
      const { record, state } = owner;
      const isWanted = accepts?.(record) === true;
      if (state === 'responds' && isWanted) return null;
      const isContinued = state !== 'responds' && continues?.(record) === true;
      if (!isContinued && (state !== 'lost' || (await this.#mayBeArchived(owner))))
        throw refusalFor(owner, isWanted);
      if (state === 'lost') supersedes.unshift(...idsOf(record));
    }
    return supersedes;
  }

  /** The ids that a dropped tenant supersedes when it takes its name back. */
  reclaim(record: TenantRecord, sites: readonly PairedSite[]): string[] {
    return claimsOfUndrop(record, this.#facts(sites));
  }

  /** A silent site's invitation may have ended, so it holds no name. */
  #mustNotBeAwaited(name: string, sites: readonly PairedSite[]): void {
    const { site, clock } = this.#ports;
    const at = awaitedNames(site(), clock.wall()).includes(name)
      ? 'this site'
      : sites.find(each => each.state === 'responds' && this.#sites.awaits(each.site, name))?.site;
    if (at === undefined) return;
    const nextStep = `Another pair has it, and was invited to move it to ${at}. Choose another name. To free this one, cancel the move, or if it has not begun, run at ${at}: obstandby invite revoke ID`;
    throw new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: name, nextStep });
  }

  #facts(sites: readonly PairedSite[]): NameFacts {
    const { store, siteId } = this.#ports;
    return { siteId, sites, entries: store.entries, copiesOf: key => store.copiesOf(key) };
  }

  /**
   * Whether the owner of a name might be restored from its archive. A record names the archive before the
   * first base backup exists, so this looks for a backup. If the archive cannot be read in time, the result
   * is true, so that the name stays taken.
   */
  async #mayBeArchived({ record: { archives, incarnation } }: Owner): Promise<boolean> {
    const { withArchive, failures, clock } = this.#ports;
    const location = archives.at(-1);
    if (location === undefined) return false;
    const lacksBackup = withArchive(this.#archives.withKeys(location), async store => {
      // A location without a catalogue, such as an empty mount point, is not the archive.
      const isArchive = (await store.list(cataloguePrefix, { max: 1 })).length > 0;
      return isArchive && (await listBaseBackups(store, incarnation)).length === 0;
    });
    return (await within(clock, refreshWaitMs, failures.attempt('look for a backup', lacksBackup))) !== true;
  }
}
