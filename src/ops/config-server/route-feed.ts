/** The routes that this server knows, and the watch requests that wait for them to change. */
import { SiteRoutes } from '../../api/proxy/route-core.ts';
import type { WatchRequest, WatchResponse } from '../../api/proxy/route-protocol.ts';
import { ObError } from '../../base/errors.ts';
import { Pacer } from '../../base/pacer.ts';
import { type Clock, Sleepers, type Timer } from '../../platform/clock.ts';
import { changeBurst, changeGapMs, changesBytesMax, watchersMax } from './limits.ts';

export class RouteFeed {
  readonly routes = new SiteRoutes();
  readonly #clock: Clock;
  /** Distinguishes this process's cursors from those of its predecessor. */
  readonly #boot: string;
  readonly #waiting = new Sleepers();
  readonly #pacer = new Pacer(changeBurst * changeGapMs);
  #wakeTimer: Timer | null = null;
  #stopped = false;

  constructor(clock: Clock, boot: string) {
    this.#clock = clock;
    this.#boot = boot;
  }

  /** Wall clock in milliseconds. */
  get time(): number {
    return Math.floor(this.#clock.wall() / 1_000);
  }

  /** False if the changes have a catalog delta that does not apply. */
  merge(changes: Partial<WatchResponse>): boolean {
    const { version } = this.routes;
    const isMerged = this.routes.merge({
      ...changes,
      links: changes.links?.filter(({ expires }) => expires > this.time) ?? [],
    });
    if (this.routes.version !== version) this.#wakeSoon();
    return isMerged;
  }

  /** Responds at the first change after the cursor. `only` selects tenants. Throws OBS_ROUTES_BUSY. */
  async watch(
    { cursor, waitMs, deltas }: WatchRequest,
    only: ReadonlySet<number> | null = null,
  ): Promise<WatchResponse> {
    const deadline = this.#clock.now() + waitMs;
    const [boot, position] = cursor?.split('/') ?? [];
    let after = (boot === this.#boot && Number(position)) || 0;
    for (;;) {
      const { version, ...changes } = this.routes.changesSince(after, changesBytesMax, only, deltas);
      const { catalog, catalogDelta = null, tenants, links } = changes;
      const isEmpty = catalog === null && catalogDelta === null && tenants.length + links.length === 0;
      const leftMs = deadline - this.#clock.now();
      if (!isEmpty || leftMs <= 0 || this.#stopped)
        return {
          ...changes,
          cursor: `${this.#boot}/${version}`,
          more: version < this.routes.version,
          time: this.time,
        };
      after = version;
      await this.#change(leftMs);
    }
  }

  stop(): void {
    this.#stopped = true;
    this.#wakeTimer?.cancel();
    this.#waiting.wake();
  }

  #change(waitMs: number): Promise<void> {
    if (this.#waiting.size >= watchersMax) throw new ObError('OBS_ROUTES_BUSY', { limit: watchersMax });
    return this.#waiting.sleep(this.#clock, waitMs);
  }

  /** A recovery changes routes for minutes, and each response costs far more than a record in it. */
  #wakeSoon(): void {
    if (this.#wakeTimer !== null || this.#waiting.size === 0) return;
    const now = this.#clock.now();
    const waitMs = this.#pacer.waitMs(now);
    this.#pacer.spend(now, changeGapMs);
    if (waitMs === 0) return this.#waiting.wake();
    this.#wakeTimer = this.#clock.after(waitMs, () => {
      this.#wakeTimer = null;
      this.#waiting.wake();
    });
  }
}
