/**
 * Lets a failover rely on a probe that was made for many tenants, instead of waiting for its own timeouts.
 *
 * Must never hide a primary that has returned (W1). A restarted primary logs in here before it opens, so any
 * login since the probe began invalidates the probe. So does any message from the source since then, because
 * a primary that was only slow or partitioned does not log in.
 */
import type { SilentSite } from '../../api/tenant-types.ts';
import type { Clock } from '../../platform/clock.ts';
import { isAmong, parseSiteAddress } from '../../standby/site-address.ts';
import type { SiteSightings } from '../sites/site-sightings.ts';

/** The probe was timed by the clock of another server of this site. */
const clockSkewMicrosMax = 1_000_000;

export class SharedProbe {
  readonly #clock: Clock;
  readonly #sourceHeardAt: () => number | null;
  readonly #sites: SiteSightings | undefined;
  /** Starts as the beginning of this leadership, because logins at an earlier leader are unknown. */
  #lastLoginAt: number;
  #silent: SilentSite | null = null;

  constructor(clock: Clock, sourceHeardAt: () => number | null, sites?: SiteSightings) {
    this.#sites = sites;
    this.#clock = clock;
    this.#sourceHeardAt = sourceHeardAt;
    this.#lastLoginAt = clock.wall();
  }

  async during<T>(silent: SilentSite | undefined, run: () => Promise<T>): Promise<T> {
    if (silent === undefined) return run();
    this.#silent = silent;
    try {
      return await run();
    } finally {
      this.#silent = null;
    }
  }

  /** Tenants that share a probe of their source also share one wait for another, unreachable standby. */
  shareSilence<Reply>(address: string, probe: () => Promise<Reply>): Promise<Reply> {
    if (this.#silent === null || this.#sites === undefined) return probe();
    return this.#sites.unlessSilent(`${this.#silent.since} ${address}`, probe);
  }

  noteLogin(): void {
    this.#lastLoginAt = this.#clock.wall();
  }

  /** Whether the shared probe holds for this site. */
  foundSilent(site: string): boolean {
    if (this.#silent === null || this.#lastLoginAt >= this.#silent.since - clockSkewMicrosMax) return false;
    if ((this.#sourceHeardAt() ?? 0) > this.#silent.since) return false;
    const probed = parseSiteAddress(this.#silent.addresses) ?? [];
    return parseSiteAddress(site)?.every(address => isAmong(address, probed)) === true;
  }
}
