/** The role manager's port to the evidence that a primary is alive. It reports, and decides nothing. */
import { idleArchiveMsDefault } from '../../archive/limits.ts';
import { isSurvivable } from '../../base/errors.ts';
import { scnAheadMsMax } from '../../base/limits.ts';
import type { Clock } from '../../platform/clock.ts';
import { archiveSignMsMax, archiveSignSlackMs } from '../../role/limits.ts';
import type { ArchiveProgress, LifeSigns, Peers } from '../../role/ports.ts';
import type { Evidence, Sighting } from '../../role/failover/signs-of-life.ts';
import { peerHandshakeTimeoutMs, peerSilenceMs } from '../../standby/limits.ts';
import type { SiteSightings } from '../sites/site-sightings.ts';
import type { SiteArchives } from './known-archives.ts';
import type { StandbyPull } from './standby-pull.ts';

interface PrimarySignsOptions {
  readonly clock: Clock;
  readonly sites: SiteSightings;
  readonly pull: StandbyPull;
  readonly peers: Peers;
  readonly archives: SiteArchives;
}

export class PrimarySigns implements LifeSigns {
  readonly #options: PrimarySignsOptions;

  constructor(options: PrimarySignsOptions) {
    this.#options = options;
  }

  async begin(site: string | null): ReturnType<LifeSigns['begin']> {
    const { clock, peers } = this.#options;
    const announced = (await peers.followers()).find(each => each.site === site)?.address ?? null;
    return { since: clock.now(), announced };
  }

  async evidence(site: string | null): Promise<Evidence> {
    const { clock, sites, pull } = this.#options;
    const at = clock.now();
    const ofSite = site === null ? [] : await sites.of(site);
    const last = pull.lastMessage;
    const lastMessage = last && { ...last, isAhead: last.scn > clock.wall() + scnAheadMsMax * 1_000 };
    return { at, sightings: [...this.#subscription(), ...ofSite], lastMessage };
  }

  async archiveProgress(name: string): Promise<ArchiveProgress | null> {
    const { clock, sites, archives } = this.#options;
    const at = clock.now();
    try {
      const { owner, life } = await archives.completeHead(name);
      const { scn, renewMs } = life;
      const gapMs = Math.max(idleArchiveMsDefault, renewMs);
      const periodMs = Math.min(gapMs, archiveSignMsMax) + archiveSignSlackMs;
      const unchangedSince = sites.archiveUnchangedSince(owner?.siteId ?? '', name, scn, periodMs);
      return { at, scn, unchangedSince, periodMs };
    } catch (error) {
      if (!isSurvivable(error) || error.code === 'OBS_ROLE_STOPPED') throw error;
      return null;
    }
  }

  #subscription(): Sighting[] {
    const { pull, sites } = this.#options;
    const { connection, serial } = pull.session;
    const channel = 'subscription';
    if (connection !== null) {
      const { heardAt } = connection.channel;
      return [{ channel, heardAt, dueAt: heardAt + peerSilenceMs }];
    }
    // A server that has just started may not have finished its first login over a slow link.
    const isConnecting = serial === 0 && pull.awaitsSource;
    return isConnecting ? [{ channel, heardAt: null, dueAt: sites.startedAt + peerHandshakeTimeoutMs }] : [];
  }
}
