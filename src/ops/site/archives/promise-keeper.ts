/**
 * Drives `role/fencing/archive-promise.ts` on the root service's leader. The messages about promises travel
 * with the lists of tenants that paired sites exchange. A site takes that exchange as a sign that the other
 * is alive, so building or receiving a message never waits for the archive or for the sys tenant.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ArchivePromiseInfo } from '../../../api/site/site-types.ts';
import { hasBothStamps, hasStamp, writeStamp } from '../../../archive/identity/stamps.ts';
import { unlessCold } from '../../../archive/store/cold-storage.ts';
import { publicLocation, type StoreAccess } from '../../../archive/store/location.ts';
import { must } from '../../../base/assert.ts';
import { placeOf } from '../../../base/location.ts';
import type { ObjectStore } from '../../../platform/object-store.ts';
import { Periodic } from '../../../platform/periodic.ts';
import type { Random } from '../../../platform/random.ts';
import type { ServicePorts } from '../../../platform/service-ports.ts';
import { FailureLog } from '../../../platform/failure-log.ts';
import {
  type ArchivePromises,
  latestStamps,
  messageOf,
  nextPromises,
  noPromises,
  type PromiseMessage,
  type StampLook,
  stampToFind,
  type VerifiedArchive,
} from '../../../role/fencing/archive-promise.ts';
import type { ArchivePromiseTable } from '../../../sys/archive-promise-table.ts';
import { promiseReviewMs, stampMs } from '../limits.ts';
import { StampStore } from './stamp-store.ts';

export interface PromiseKeeperOptions extends ServicePorts {
  readonly siteId: string;
  readonly table: ArchivePromiseTable;
  readonly random: Random;
  /** The id that this site knows for a location. It does not access the archive. */
  readonly knownId: (location: string) => Promise<string | null>;
  /** Throws what an open throws. */
  readonly withStore: <Result>(
    location: string,
    access: StoreAccess,
    use: (store: ObjectStore) => Promise<Result>,
  ) => Promise<Result>;
  /**
   * Opens a location for its stamps. Writing one shows whether the location is writable, so the open need not
   * test that.
   */
  readonly openStore: (location: string) => Promise<ObjectStore>;
  /** The sites share one store again. What this site wrote to a mirror meanwhile may be missing there. */
  readonly onSharedAgain: () => void;
}

/** A response of a paired site. */
export interface PairedResponse {
  readonly message: PromiseMessage | undefined;
  /** The archive that it reports as its own. */
  readonly archive: string | null;
}

/** Where this site archives the tenants of a pairing, and whether the paired site's stamp was there. */
export interface SharedArchive {
  readonly location: string | null;
  readonly stamp: 'found' | 'missed' | 'unknown';
}

/** What the last review of one paired site was based on. */
interface Review {
  readonly inputs: string;
  /** Infinite while the review runs. */
  dueAt: number;
}

export class PromiseKeeper {
  readonly #options: PromiseKeeperOptions;
  readonly #reviews = new Map<string, Review>();
  readonly #failures: FailureLog;
  /** When this leader last tried to stamp the archive, by paired site. */
  readonly #stampedAt = new Map<string, number>();
  readonly #stores = new Map<string, StampStore>();
  #isStopped = false;
  #firstChecks: Periodic | undefined;

  constructor(options: PromiseKeeperOptions) {
    this.#options = options;
    this.#failures = new FailureLog(options, 'archive promise');
  }

  /**
   * A restarted primary may rely on the paired site's promise only if the archive has both sites' latest
   * stamps. This checks each archive until it finds them, so that `status` can tell whether a cold tenant
   * would open on the archive's response alone. `locationFor` returns the location with its keys.
   */
  start(locationFor: (site: string) => string | null): void {
    const { clock, siteId, table, withStore, onFatal } = this.#options;
    const unchecked = new Set(table.all.filter(({ isReceived }) => isReceived));
    const check = async (): Promise<number | null> => {
      for (const promises of unchecked) {
        const { site } = promises;
        const location = locationFor(site);
        const read = (store: ObjectStore) =>
          unlessCold(hasBothStamps(store, { writer: siteId, peer: site }, latestStamps(promises)), false);
        const isCurrent =
          location === null ||
          table.with(site) !== promises ||
          (await this.#failures.attempt('read its stamps', withStore(location, 'read', read)));
        if (isCurrent === true) unchecked.delete(promises);
        if (isCurrent !== undefined) table.setOutdated(site, !isCurrent);
      }
      return unchecked.size === 0 ? null : promiseReviewMs;
    };
    if (unchecked.size > 0)
      this.#firstChecks = new Periodic(clock, null, check, onFatal).start({ runNow: true });
  }

  stop(): void {
    this.#isStopped = true;
    this.#firstChecks?.stop();
    for (const store of this.#stores.values()) store.close().catch(this.#options.onFatal);
  }

  infoOn(site: string): ArchivePromiseInfo {
    const { request, isReceived, given, isCopySuspected } = this.#with(site);
    return {
      ...(isReceived && request !== null && { restartArchive: request.location }),
      ...(given !== null && { failoverArchive: given.location }),
      ...(isCopySuspected && request !== null && { unsharedArchive: request.location }),
    };
  }

  /** `missed` if either site has missed the other's. */
  stampOf(site: string): SharedArchive['stamp'] {
    const { look, isCopySuspected } = this.#with(site);
    if (isCopySuspected === true) return 'missed';
    return look?.isFound === true ? 'found' : 'unknown';
  }

  messageFor(site: string): PromiseMessage {
    return messageOf(this.#with(site));
  }

  /** Call with each response of a paired site. `location` is where this site would archive its tenants. */
  heard(site: string, response: PairedResponse, location: string | null): void {
    const { clock, table, onFatal } = this.#options;
    if (this.#isStopped || (location === null && table.with(site) === undefined)) return;
    const inputs = JSON.stringify([location, response]);
    const last = this.#reviews.get(site);
    if (last?.dueAt === Number.POSITIVE_INFINITY) return;
    if (last?.inputs === inputs && clock.now() < last.dueAt) return;
    const review = { inputs, dueAt: Number.POSITIVE_INFINITY };
    this.#reviews.set(site, review);
    if (!this.#stores.has(site)) this.#stores.set(site, new StampStore(this.#options.openStore));
    this.#failures.attempt('review it', this.#review(site, response, location)).then(() => {
      review.dueAt = clock.now() + promiseReviewMs;
    }, onFatal);
  }

  #with(site: string): ArchivePromises {
    return this.#options.table.with(site) ?? noPromises(site);
  }

  #storeFor(site: string): StampStore {
    return must(this.#stores.get(site), 'the store of a site under review');
  }

  async #review(site: string, response: PairedResponse, location: string | null): Promise<void> {
    const { siteId, table, random, logger } = this.#options;
    const { message: heard, archive } = response;
    const stored = this.#with(site);
    const verified =
      location === null ? null : await this.#verified(location, stored.request, heard?.archiveId);
    const own = location === null || verified === null ? null : await this.#stamped(site, location, verified);
    const sought = own && stampToFind(stored, own, heard);
    const look = location === null || sought === null ? null : await this.#look(site, location, sought);
    const isNamedAlike = archive === null || placeOf(archive) === placeOf(location ?? '');
    const canPromise = own !== null && !(await table.hasFollowerBeyond(siteId, site));
    const next = nextPromises(stored, {
      own,
      canPromise,
      heard,
      look,
      isNamedAlike,
      newToken: random.uuid(),
    });
    if (isDeepStrictEqual(next, stored)) return;
    await table.put(next);
    if (next.isCopySuspected && !stored.isCopySuspected)
      logger.warn(
        { site, dest: own?.location },
        "the sites do not find each other's stamps in the archive, so one of them may have a copy",
      );
    if (stored.isCopySuspected && !next.isCopySuspected) this.#options.onSharedAgain();
    if (next.isReceived !== stored.isReceived)
      logger.info(
        { site },
        next.isReceived
          ? 'a restart now needs either the paired site or the archive'
          : 'a restart now needs both the paired site and the archive',
      );
  }

  /** Null if the archive cannot be read. */
  async #look(peer: string, location: string, sought: Omit<StampLook, 'isFound'>): Promise<StampLook | null> {
    const place = { writer: peer, peer: this.#options.siteId };
    const read = this.#storeFor(peer).use(location, store => hasStamp(store, place, sought.stamp));
    const isFound = await this.#failures.attempt("read the paired site's stamp", read);
    return isFound === undefined ? null : { ...sought, isFound };
  }

  /**
   * Writes a new stamp if one is due. A stamp makes this site trust the location to show the paired site's
   * failovers. This runs only while that site responds, so no failover there can go unnoticed meanwhile.
   */
  async #stamped(peer: string, location: string, archive: VerifiedArchive): Promise<VerifiedArchive> {
    const { clock, siteId } = this.#options;
    const isDue = clock.now() - (this.#stampedAt.get(peer) ?? Number.NEGATIVE_INFINITY) >= stampMs;
    if (!isDue && archive.stamp > 0) return archive;
    this.#stampedAt.set(peer, clock.now());
    // If the sys tenant returns to an older state, the stamp stored there is too low. Using the time of day
    // keeps the new stamp above those already in the archive.
    const stamp = Math.max(archive.stamp + 1, clock.wall());
    const written = this.#storeFor(peer).use(location, store =>
      writeStamp(store, { writer: siteId, peer }, stamp),
    );
    return (
      (await this.#failures.attempt(
        'stamp the archive',
        written.then(() => ({ ...archive, stamp })),
      )) ?? archive
    );
  }

  /** An archive is verified once. A later outage does not end the promise, which exists for such outages. */
  async #verified(
    withKeys: string,
    before: VerifiedArchive | null,
    peersId: string | undefined,
  ): Promise<VerifiedArchive | null> {
    const { knownId, withStore } = this.#options;
    const location = publicLocation(withKeys);
    const known = await knownId(withKeys);
    if (before?.location === location && before.archiveId === known)
      return { location, archiveId: known, stamp: before.stamp };
    const archiveId = known ?? peersId;
    if (archiveId === undefined) return null;
    // Reading comes first, because opening an unknown location for writing would give it an id.
    for (const access of ['read', 'write'] as const) {
      const found = withStore(withKeys, access, async store => store.traits?.archiveId);
      if ((await this.#failures.attempt('verify the archive', found)) !== archiveId) return null;
    }
    return { location, archiveId, stamp: 0 };
  }
}
