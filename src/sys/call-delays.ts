/**
 * Tells a server that the leader of the sys tenant is behind. Every recovering tenant calls that one server,
 * so it saturates first, while the others still seem to have time for more work.
 */
import type { Clock } from '../platform/clock.ts';

/** A call normally takes milliseconds, and its caller gives up after `sysCallMs`. */
const slowCallMs = 1_000;
/** A slow call counts for this long after its end, because the next one may not have begun. */
const rememberedMs = 2_000;

export class CallDelays {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #running = new Set<{ readonly slowFrom: number }>();
  #slowUntil = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isSlow(): boolean {
    const [oldest] = this.#running;
    const now = this.#clock.now();
    return now < this.#slowUntil || (oldest !== undefined && now > oldest.slowFrom);
  }

  /** Notes the start of a call. Returns the function that notes its end. */
  begin(): () => void {
    const call = { slowFrom: this.#clock.now() + slowCallMs };
    this.#running.add(call);
    return () => {
      const now = this.#clock.now();
      this.#running.delete(call);
      if (now > call.slowFrom) this.#slowUntil = now + rememberedMs;
    };
  }
}
