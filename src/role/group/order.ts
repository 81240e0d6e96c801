/**
 * Orders the commits of a group's members, whose leaders have different clocks. Each server has a floor, and
 * members append only above it. A reply leaves once every server's floor has reached the SCN that it shows,
 * or once every clock has. Pure.
 *
 * Must never report an SCN as passed while some server could still assign one at or below it (Y2).
 */
import { closedScnMarginMs } from '../../base/limits.ts';
import { type Scn, scn, type WallMicros } from '../../base/scalars.ts';

/** After this wait the slowest clock has passed the fastest one's reading. Wall clocks tick every 1 ms. */
export const clockWaitMs = closedScnMarginMs + 2;

export class ScnOrder {
  #floor = scn(0);
  #outwaited = scn(0);
  /** A server that restarts forgets its floor, but takes longer than `clockWaitMs` to lead again. */
  readonly #confirmed = new Map<string, Scn>();

  get floor(): Scn {
    return this.#floor;
  }

  raise(to: Scn): void {
    if (to > this.#floor) this.#floor = to;
  }

  /** That server has raised its floor. */
  confirmed(server: string, to: Scn): void {
    if (to > (this.#confirmed.get(server) ?? 0)) this.#confirmed.set(server, to);
  }

  /** `clockWaitMs` have passed since this SCN was assigned. */
  outwaited(to: Scn): void {
    if (to > this.#outwaited) this.#outwaited = to;
  }

  /** Those of the other servers that could still assign this SCN. */
  lagging<Server extends string>(at: Scn, others: readonly Server[]): Server[] {
    return at <= this.#outwaited ? [] : others.filter(server => (this.#confirmed.get(server) ?? 0) < at);
  }

  /** No correct clock explains the floor, so the closed SCN of an idle member will not reach it soon. */
  isAheadOf(wall: WallMicros): boolean {
    return this.#floor > wall + 2 * closedScnMarginMs * 1_000;
  }

  isPassed(at: Scn, others: readonly string[]): boolean {
    return at <= this.#floor && this.lagging(at, others).length === 0;
  }
}
