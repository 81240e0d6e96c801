/**
 * Tells a server that the leader of the sys tenant is behind. Every recovering tenant calls that one server,
 * so it saturates first, while the others still seem to have time for more work.
 *
 * A tenant that opens also wakes its copy at the other site. So a site whose `sys` is behind says so when it
 * is asked to wake one, or a site with time to spare would keep it overloaded.
 */
import type { Clock } from '../platform/clock.ts';

/** A call normally takes milliseconds, and its caller gives up after `sysCallMs`. */
const slowCallMs = 1_000;
/** A slow call counts for this long after its end, because the next one may not have begun. */
const rememberedMs = 2_000;
/** How long a late reply, or another site's report of one, counts. It spans two opens of the trickle. */
const reportedMs = 10_000;

export class CallDelays {
  readonly #clock: Clock;
  /** Oldest first. */
  readonly #running = new Set<{ readonly slowFrom: number }>();
  #slowUntil = Number.NEGATIVE_INFINITY;
  #lateReplyAt = Number.NEGATIVE_INFINITY;
  #reportAt = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isSlow(): boolean {
    const [oldest] = this.#running;
    const now = this.#clock.now();
    return now < this.#slowUntil || (oldest !== undefined && now > oldest.slowFrom);
  }

  /** It is slow, but it replies. Another site would gain nothing by sparing a `sys` that has no leader. */
  get repliesLate(): boolean {
    return this.isSlow && this.#clock.now() < this.#lateReplyAt + reportedMs;
  }

  get isLateAtOtherSite(): boolean {
    return this.#clock.now() < this.#reportAt + reportedMs;
  }

  /** Another site has reported that its `sys` replies late. */
  noteReport(): void {
    this.#reportAt = this.#clock.now();
  }

  /** Notes the start of a call. Returns the function that notes its end. */
  begin(): (hasReplied: boolean) => void {
    const call = { slowFrom: this.#clock.now() + slowCallMs };
    this.#running.add(call);
    return hasReplied => {
      const now = this.#clock.now();
      this.#running.delete(call);
      if (now <= call.slowFrom) return;
      this.#slowUntil = now + rememberedMs;
      if (hasReplied) this.#lateReplyAt = now;
    };
  }
}
