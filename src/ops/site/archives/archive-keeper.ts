/**
 * A server uses a location only while it holds the archive whose id the site has stored for it (H9). This is
 * the root service's part: it sets up the archive of a new site, and exchanges ids with the paired sites, so
 * that a site knows an archive's id before it first uses that archive.
 *
 * Must never let another site change the id of a location that a tenant of this site has as its destination,
 * unless an operator has accepted that archive there, and it is the one that this site's location now holds.
 */
import { z } from 'zod';
import { isSurvivable } from '../../../base/errors.ts';
import { placeOf } from '../../../base/location.ts';
import { BackgroundWork } from '../../../platform/background-work.ts';
import { FailureLog } from '../../../platform/failure-log.ts';
import { Periodic } from '../../../platform/periodic.ts';
import type { ServicePorts } from '../../../platform/service-ports.ts';
import type { SysStore } from '../../../sys/sys-store.ts';
import { archiveSetUpRetryMs } from '../limits.ts';
import type { Pairing, SiteStore } from '../site-store.ts';

/**
 * The archive ids that a site reports to a paired site. `isFirm` is false while no tenant archives at that
 * location: the sender may have looked at a mount point whose file system was not mounted. `isAccepted`
 * follows `archive accept`.
 */
export const sharedArchiveIds = z
  .array(
    z.object({
      place: z.string().max(4096),
      id: z.string().max(64),
      isFirm: z.boolean(),
      isAccepted: z.boolean().optional(),
    }),
  )
  .max(256);
export type SharedArchiveIds = z.output<typeof sharedArchiveIds>;

export interface ArchiveKeeperOptions extends ServicePorts {
  readonly site: Pick<SiteStore, 'state'>;
  readonly sys: Pick<SysStore, 'tenants' | 'archiveId' | 'archiveIds' | 'offerArchiveId' | 'archiveUsers'>;
  /** `ArchiveIds.setUp` */
  readonly setUp: (location: string) => Promise<void>;
  /** `ArchiveIds.acceptIfHeld` */
  readonly acceptIfHeld: (location: string, id: string) => Promise<boolean>;
}

export class ArchiveKeeper {
  readonly setUps: BackgroundWork;
  readonly #options: ArchiveKeeperOptions;
  readonly #setUp: Periodic;
  /**
   * The last report that was applied, by paired site. A report is applied only if it has changed, so that two
   * sites which disagree about an id do not cause endless writes.
   */
  readonly #heard = new Map<string, string>();
  /** The archives that an operator has accepted, by paired site. */
  readonly #accepted = new Map<string, SharedArchiveIds>();
  readonly #following: Periodic;
  readonly #failures: FailureLog;

  constructor(options: ArchiveKeeperOptions) {
    const { clock, onFatal } = options;
    this.setUps = new BackgroundWork(options, { subject: 'archive', what: 'set up the default archive' });
    const attempt = (): Promise<void> =>
      this.setUps.attempt(() => this.#setUpDefault().then(() => this.#setUp.stop()));
    this.#options = options;
    this.#setUp = new Periodic(clock, archiveSetUpRetryMs, attempt, onFatal).start({ runNow: true });
    this.#following = new Periodic(clock, null, () => this.#followAcceptances(), onFatal);
    this.#failures = new FailureLog(options, 'archive');
  }

  stop(): void {
    this.#setUp.stop();
    this.#following.stop();
  }

  /** What a paired site is told. It is read from memory. */
  async shared(): Promise<SharedArchiveIds> {
    const { site, sys } = this.#options;
    const { defaultArchive } = site.state;
    const rows = await sys.archiveIds(defaultArchive === null ? [] : [placeOf(defaultArchive)]);
    return rows.map(({ place, id, origin }) => ({
      place,
      id,
      isFirm: origin !== 'found',
      isAccepted: origin === 'accepted',
    }));
  }

  /** Stores the ids that a paired site has reported. */
  async learn(
    { site, archive }: Pick<Pairing, 'site' | 'archive'>,
    reported: SharedArchiveIds = [],
  ): Promise<void> {
    const { sys } = this.#options;
    const text = JSON.stringify([archive, reported]);
    if (this.#heard.get(site) === text) return;
    for (const { place, id, isFirm } of reported) {
      const known = await sys.archiveId(place);
      if (known?.id !== id && (await sys.archiveUsers(place)).hasTenants) continue;
      await sys.offerArchiveId({ place, id, origin: isFirm ? 'learned' : 'found' });
    }
    // The pairing may name the other site's archive by a path that differs from the reported one, and that
    // path may not be mounted now. If the other site has just one archive, this site expects its id there.
    const [only, ...others] = reported;
    if (archive !== null && only?.isFirm === true && others.length === 0) {
      const place = placeOf(archive);
      if ((await sys.archiveId(place)) === null && !(await sys.archiveUsers(place)).hasTenants)
        await sys.offerArchiveId({ place, id: only.id, origin: 'found' });
    }
    this.#heard.set(site, text);
    this.#accepted.set(
      site,
      reported.filter(({ isAccepted }) => isAccepted === true),
    );
    this.#following.wake();
  }

  /**
   * A former primary has archived to the shared location, so `learn` leaves its id alone. It would then find
   * out only in a failover that the archive was replaced. Returns the pause before the next attempt, because
   * the new storage may be mounted here later.
   */
  async #followAcceptances(): Promise<number | null> {
    const { defaultArchive, pairings } = this.#options.site.state;
    let isAgreed = true;
    for (const { site, archive } of pairings)
      for (const location of new Set([archive, defaultArchive].filter(each => each !== null))) {
        const accepted = this.#accepted.get(site)?.find(({ place }) => place === placeOf(location));
        if (accepted === undefined) continue;
        try {
          if (await this.#follow(location, accepted.id)) continue;
        } catch (error) {
          if (!isSurvivable(error)) throw error;
          this.#failures.note("follow a paired site's archive accept", error);
        }
        isAgreed = false;
      }
    return isAgreed ? null : archiveSetUpRetryMs;
  }

  /** Returns whether this site now knows the location by that id. */
  async #follow(location: string, id: string): Promise<boolean> {
    const { sys, acceptIfHeld } = this.#options;
    const place = placeOf(location);
    if ((await sys.archiveId(place))?.id === id) return true;
    // The archivers of primaries report the location themselves, and then need new base backups.
    return (await sys.archiveUsers(place)).primaries.length === 0 && acceptIfHeld(location, id);
  }

  /**
   * Sets up the default archive, but only at a new site, which has no pairings and no user tenants. At any
   * other site, an empty location may be the mount point of an archive that is in use but not mounted.
   */
  async #setUpDefault(): Promise<void> {
    const { site, sys, setUp } = this.#options;
    const { defaultArchive, pairings } = site.state;
    if (defaultArchive === null || pairings.length > 0) return;
    if ((await sys.archiveId(placeOf(defaultArchive))) !== null) return;
    if ((await sys.tenants()).every(({ name }) => name === 'sys')) await setUp(defaultArchive);
  }
}
