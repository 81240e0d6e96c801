/**
 * The archive's part in role changes of cold tenants. Its requests are for a whole location, never for one
 * tenant. A standby has *caught up* if the archive has no log that the standby lacks. After a failover, such
 * a standby may stay cold until its first use.
 *
 * Must never call a standby caught up whose archive has more log (Z9), or whose old primary could not learn
 * of the failover there (Z10).
 */
import { keyPartText, tenantsPrefix, WriterLayout } from '../../archive/layout.ts';
import { listAll } from '../../archive/store/listing.ts';
import { publicLocation, type StoreAccess } from '../../archive/store/location.ts';
import {
  archiveKeyOf,
  type ColdMarker,
  coldWriterOf,
  failoverNoticePrefix,
  listColdMarkers,
} from '../../archive/watermark/cold-markers.ts';
import { encodeFailoverNotice } from '../../archive/watermark/format.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import type { TenantId } from '../../base/scalars.ts';
import type { Logger } from '../../platform/logger.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { Random } from '../../platform/random.ts';
import { locationPromisedTo } from '../../role/fencing/archive-promise.ts';
import { parseArchiveDest } from '../../sys/archive-dest.ts';
import type { ColdRecord } from '../../sys/cold-record.ts';
import type { StoredArchiveDest } from '../../sys/sys-store.ts';
import type { SysTables } from '../../sys/sys-tables.ts';
import { type ColdStandby, pagesOf } from './cold-standby.ts';

export interface ColdArchivesOptions {
  readonly siteId: string;
  readonly store: Pick<SysTables, 'cold' | 'archiveDest' | 'addArchiveDests'>;
  /** Where this site archives the tenants that it takes over from `peer`. */
  readonly defaultArchive: (peer: string | null) => string | null;
  /** The options of the primary's destination, as in LOG_ARCHIVE_DEST. */
  readonly optionsOf: (incarnation: string) => string;
  readonly openStore: (location: string, access: StoreAccess) => Promise<ObjectStore>;
  readonly random: Random;
  readonly logger: Logger;
}

/** A tenant that is in neither list needs a leader, because its archive may have more log. */
export interface ArchiveReview {
  readonly caughtUp: readonly ColdStandby[];
  /** The tenants whose archive cannot be read now, and whose promotion does not require it. */
  readonly unread: readonly ColdStandby[];
}

export class ColdArchives {
  readonly #options: ColdArchivesOptions;

  constructor(options: ColdArchivesOptions) {
    this.#options = options;
  }

  /** For a switchover. Returns the tenants that have no archive, or one that this site continues. */
  async continued(standbys: readonly ColdStandby[], planOnly: boolean): Promise<ColdStandby[]> {
    const found: ColdStandby[][] = [];
    for (const [location, alike] of await this.#byLocation(standbys)) {
      if (location === null) {
        found.push(alike);
        continue;
      }
      // The same path may be another directory on this site's machines. So a tenant counts only if this site
      // finds the tenant's objects at the location.
      const keys = await this.#using(location, 'read', store => listAll(store, tenantsPrefix));
      if (keys instanceof ObError) continue;
      const incarnations = new Set(keys.map(key => keyPartText(key.split('/')[2] ?? '')));
      const listed = alike.filter(({ row }) => incarnations.has(row.incarnation));
      if (!planOnly) await this.#setDestination(location, listed);
      found.push(listed);
    }
    return found.flat();
  }

  /**
   * For a decided failover. Finds the tenants that have caught up with their archive, and names them in
   * a notice there, from which the old primary's site learns of the failover.
   */
  async review(standbys: readonly ColdStandby[]): Promise<ArchiveReview> {
    const caughtUp: ColdStandby[][] = [];
    const unread: ColdStandby[][] = [];
    for (const [location, alike] of await this.#byLocation(standbys)) {
      if (location === null) {
        caughtUp.push(await this.#withoutAnyArchive(alike));
        continue;
      }
      const key = archiveKeyOf(publicLocation(location));
      const byWriter = await this.#using(location, 'read', store => this.#findCaughtUp(store, key, alike));
      if (byWriter instanceof ObError) {
        unread.push(await this.#withoutRequiredArchive(alike));
        continue;
      }
      for (const [writer, tenants] of byWriter) {
        const outcome = await this.#using(location, 'write', store => this.announce(store, writer, tenants));
        if (outcome instanceof ObError) continue;
        await this.#setDestination(location, tenants);
        caughtUp.push(tenants);
      }
    }
    return { caughtUp: caughtUp.flat(), unread: unread.flat() };
  }

  /**
   * Whether the archive's marker was written when the tenant cooled with the log that this standby has. The
   * last poll of the paired site showed that the primary has no further entry up to the poll's SCN (Z5). So
   * the marker of a longer log would have a later SCN than the poll.
   */
  isCaughtUp({ peer, end }: ColdRecord, marker: ColdMarker | undefined): boolean {
    const poll = this.#options.store.cold.site.contacts[peer ?? ''];
    return (
      marker !== undefined && poll?.marksWakes === true && end.scn <= marker.scn && marker.scn <= poll.scn
    );
  }

  /** Stores one notice for the old site's root service, which lists its notices in every watermark round. */
  async announce(store: ObjectStore, writer: string, standbys: readonly ColdStandby[]): Promise<void> {
    const { siteId: site, random } = this.#options;
    const tenants = standbys.map(
      ({ record: { token }, row: { incarnation }, request: { oldEpoch, epoch } }) => ({
        incarnation,
        token,
        oldEpoch,
        epoch,
      }),
    );
    await store.put(failoverNoticePrefix(writer) + random.uuid(), encodeFailoverNotice({ site, tenants }));
  }

  /** Groups the caught-up tenants by the writer of their primary's watermark. */
  async #findCaughtUp(
    store: ObjectStore,
    key: string,
    standbys: readonly ColdStandby[],
  ): Promise<Map<string, ColdStandby[]>> {
    const { siteId } = this.#options;
    const markers = await listColdMarkers(store);
    const claimed = new Set<number | null>();
    for (const ownKey of new Set(standbys.map(({ record }) => record.archive ?? key))) {
      const layout = new WriterLayout(coldWriterOf(siteId, ownKey));
      for (const notice of await listAll(store, layout.prefix)) claimed.add(layout.ticketOfNotice(notice));
    }
    const caughtUp = standbys.filter(
      ({ record, row }) =>
        !claimed.has(record.number) && this.isCaughtUp(record, markers.get(row.incarnation)),
    );
    // The notice must go to the site that is primary now. The marker names the writer of the site at which
    // the tenant cooled as a primary. If that was this site (`record.archive` is set), the tenant has been
    // handed over since, so the other site's writer is derived from its id instead.
    return Map.groupBy(caughtUp, ({ record, row, request }) => {
      const marker = record.archive === null ? markers.get(row.incarnation) : undefined;
      return marker?.writer ?? coldWriterOf(request.from.site, key);
    });
  }

  /**
   * These standbys cooled while their primaries did not archive. A primary may have started its archive
   * since, so this returns only those for which this site knows of no archive that a promotion would have to
   * read.
   */
  async #withoutAnyArchive(standbys: readonly ColdStandby[]): Promise<ColdStandby[]> {
    const { store, defaultArchive } = this.#options;
    return filtered(
      standbys,
      async ({ record: { id, peer } }) =>
        defaultArchive(peer) === null &&
        locationPromisedTo(store.cold.promises.all, peer) === null &&
        (await store.archiveDest(id)) === null,
    );
  }

  /**
   * Returns the standbys that can be promoted although their archive cannot be read. A promotion needs the
   * archive if the tenant has a destination here, or if this site has promised the other one to claim its
   * failovers there, unless the order has the `archive` override.
   */
  async #withoutRequiredArchive(standbys: readonly ColdStandby[]): Promise<ColdStandby[]> {
    const { store } = this.#options;
    const isFree = async ({ record, row }: ColdStandby): Promise<boolean> =>
      row.order?.overrides.includes('archive') === true ||
      (locationPromisedTo(store.cold.promises.all, record.peer) === null &&
        (await store.archiveDest(record.id)) === null);
    return filtered(standbys, isFree);
  }

  /** Null stands for no archive. Leaves out the tenants with an archive that this site would not continue. */
  async #byLocation(standbys: readonly ColdStandby[]): Promise<Map<string | null, ColdStandby[]>> {
    const { store, defaultArchive } = this.#options;
    const groups = new Map<string | null, ColdStandby[]>();
    const add = async (standby: ColdStandby): Promise<void> => {
      const { id, peer, archived } = standby.record;
      const own = await store.archiveDest(id);
      const location = archived === undefined ? null : (own?.location ?? defaultArchive(peer));
      const isContinued =
        archived === undefined
          ? own?.enabled !== true
          : location !== null &&
            publicLocation(location) === archived.location &&
            (own === null || (own.enabled && !own.deferred));
      if (!isContinued) return;
      if (!groups.has(location)) groups.set(location, []);
      groups.get(location)?.push(standby);
    };
    for (const page of pagesOf(standbys)) await Promise.all(page.map(add));
    return groups;
  }

  /** Tenants without a destination get this one, so that they archive from their first write. */
  async #setDestination(location: string, standbys: readonly ColdStandby[]): Promise<void> {
    const { store, optionsOf } = this.#options;
    for (const page of pagesOf(standbys))
      await store.addArchiveDests(
        page.flatMap(({ record, row }): [TenantId, StoredArchiveDest][] => {
          const parsed = parseArchiveDest(`LOCATION=${location} ${optionsOf(row.incarnation)}`);
          return parsed === null ? [] : [[record.id, { ...parsed, enabled: true, deferred: false }]];
        }),
      );
  }

  /** Logs and returns the error of a store that cannot be used. */
  async #using<Result>(
    location: string,
    access: StoreAccess,
    use: (store: ObjectStore) => Promise<Result>,
  ): Promise<Result | ObError> {
    const { openStore, logger } = this.#options;
    try {
      const store = await openStore(location, access);
      try {
        return await use(store);
      } finally {
        await store.close();
      }
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      logger.warn(
        { dest: publicLocation(location), access, ...error.toJSON() },
        'the archive cannot be used, so its cold tenants wake for their role change',
      );
      return error;
    }
  }
}

async function filtered(
  standbys: readonly ColdStandby[],
  holds: (standby: ColdStandby) => Promise<boolean>,
): Promise<ColdStandby[]> {
  const verdicts: boolean[] = [];
  for (const page of pagesOf(standbys)) verdicts.push(...(await Promise.all(page.map(holds))));
  return standbys.filter((_, index) => verdicts[index]);
}
