/**
 * Starts one read of a store in each turn of the event loop. A request costs milliseconds of CPU time, and a
 * commit or a login needs many turns. If the requests of fifty promoted tenants shared each turn, their
 * clients would wait for seconds. An idle loop turns in microseconds, so reads still overlap.
 *
 * Must never delay a write: the test of conditional writes needs them to race (`store/probe.ts`).
 */
import { setImmediate } from 'node:timers/promises';

export class ReadPace {
  #nextTurn: Promise<void> = Promise.resolve();

  /** Resolves when the caller may start its read, in the order of the calls. */
  turn(): Promise<void> {
    const turn = this.#nextTurn;
    this.#nextTurn = turn.then(() => setImmediate());
    return turn;
  }
}
