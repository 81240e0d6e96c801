/** When this server last heard from each remote site, as evidence for `role/failover/signs-of-life.ts`. */
import { isSurvivable, type ObError } from '../../base/errors.ts';
import type { Scn } from '../../base/scalars.ts';
import { isSilence } from '../../base/silence.ts';
import type { Clock } from '../../platform/clock.ts';
import { signInFlightMs, siteSignPeriodMs } from '../../role/limits.ts';
import type { Sighting } from '../../role/failover/signs-of-life.ts';
import type { ResponseOf, Route } from '../../rpc/call-table.ts';
import { replicaCalls } from '../calls.ts';
import { siteNamesMax } from '../limits.ts';

const redialMs = 1_000;

type Report = ResponseOf<typeof replicaCalls, 'failover.sightings'>;
type SiteChannel = Report['signs'][number]['witness'];

/** The latest SCN of a site in an archive, and when it was first seen. */
interface NewestScn {
  readonly scn: Scn;
  readonly at: number;
  /** It was read again after the time in which a live primary would have advanced it. */
  isFinal: boolean;
}

export class SiteSightings {
  readonly startedAt: number;
  readonly #clock: Clock;
  readonly #askRoot: Route<'root'> | undefined;
  readonly #sites = new Map<string, Map<SiteChannel, number>>();
  readonly #archives = new Map<string, NewestScn>();
  readonly #silences = new Map<string, ObError>();
  readonly #deadSites = new Map<string, { readonly error: ObError; dialAt: number }>();

  constructor(clock: Clock, askRoot?: Route<'root'>) {
    this.#clock = clock;
    this.#askRoot = askRoot;
    this.startedAt = clock.now();
  }

  heard(site: string, channel: SiteChannel, at: number = this.#clock.now()): void {
    keep(this.#sites, site, (this.#sites.get(site) ?? new Map<SiteChannel, number>()).set(channel, at));
  }

  /**
   * The site poll, which is the subscription of cold standbys, got no response to its request of that time.
   * As in `judgeLife`, a channel between the two sites that fell silent with it is not waited for.
   */
  fellSilent(site: string, at: number): void {
    const signs = this.#sites.get(site);
    for (const [channel, heardAt] of signs ?? [])
      if (channel !== 'observer' && heardAt <= at + signInFlightMs) signs?.delete(channel);
  }

  /**
   * Notes the SCN of one tenant in a site's archive, and returns since when it counts as unchanged. The
   * tenants of a dead site share one wait: that of the tenant with the latest SCN, once it has ended without
   * a change.
   */
  archiveUnchangedSince(site: string, archive: string, scn: Scn, periodMs: number): number {
    const now = this.#clock.now();
    const key = `${site} ${archive.replace(/[?&]tenant=[^&]*/, '')}`;
    const known = this.#archives.get(key);
    const newest = known !== undefined && known.scn >= scn ? known : { scn, at: now, isFinal: false };
    keep(this.#archives, key, newest);
    if (scn < newest.scn) return newest.isFinal ? newest.at : now;
    newest.isFinal ||= now >= newest.at + periodMs;
    return newest.at;
  }

  /** Runs a probe, unless one with the same key got no response. It then fails as that one did. */
  async unlessSilent<Reply>(key: string, probe: () => Promise<Reply>): Promise<Reply> {
    const known = this.#silences.get(key);
    if (known !== undefined) throw known;
    try {
      return await probe();
    } catch (error) {
      if (isSurvivable(error) && isSilence(error)) keep(this.#silences, key, error);
      throw error;
    }
  }

  /** Runs `dial`. While the address is unreachable, one call a second runs; the rest get the last error. */
  async redial<Reply>(address: string, dial: () => Promise<Reply>): Promise<Reply> {
    const dead = this.#deadSites.get(address);
    if (dead !== undefined && this.#clock.now() < dead.dialAt) throw dead.error;
    const dialAt = this.#clock.now() + redialMs;
    if (dead !== undefined) dead.dialAt = dialAt;
    try {
      const reply = await dial();
      this.#deadSites.delete(address);
      return reply;
    } catch (error) {
      if (!isSurvivable(error) || !isSilence(error)) this.#deadSites.delete(address);
      else if (dead === undefined) keep(this.#deadSites, address, { error, dialAt });
      throw error;
    }
  }

  report(site: string): Report {
    const now = this.#clock.now();
    return {
      signs: [...(this.#sites.get(site) ?? [])].map(([channel, at]) => ({
        witness: channel,
        ageMs: now - at,
      })),
    };
  }

  /** What this server and the root service have heard. */
  async of(site: string): Promise<Sighting[]> {
    const askedAt = this.#clock.now();
    const { signs } = this.report(site);
    try {
      if (this.#askRoot !== undefined)
        signs.push(...(await replicaCalls.ask(this.#askRoot, 'failover.sightings', { site })).signs);
    } catch (error) {
      // The root service is electing, and has no signs to report.
      if (!isSurvivable(error)) throw error;
    }
    return signs.map(({ witness: channel, ageMs }) => {
      const heardAt = askedAt - ageMs;
      return { channel, heardAt, dueAt: heardAt + siteSignPeriodMs };
    });
  }
}

/** Sets an entry, and drops the least recently set one beyond the limit. */
function keep<Value>(map: Map<string, Value>, key: string, value: Value): void {
  map.delete(key);
  map.set(key, value);
  const [oldest = key] = map.keys();
  if (map.size > siteNamesMax) map.delete(oldest);
}
