/** Measures the rate of the requests that S3 bills at its higher price: writes and listings. */
import type { Clock } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';

/** The time constant of the moving average. */
const averageMinutes = 5;

export class RequestMeter {
  /** Counts the requests that are made through it. */
  readonly store: ObjectStore;
  readonly #clock: Clock;
  #last = { perMinute: 0, at: 0 };

  constructor(store: ObjectStore, clock: Clock) {
    this.#clock = clock;
    const counted = <Result>(request: Result): Result => {
      this.#last = { perMinute: this.perMinute + 1 / averageMinutes, at: clock.now() };
      return request;
    };
    this.store = {
      name: store.name,
      get traits() {
        return store.traits ?? {};
      },
      get: key => store.get(key),
      getRange: (...range) => store.getRange(...range),
      put: (...object) => counted(store.put(...object)),
      putIfAbsent: (...object) => counted(store.putIfAbsent(...object)),
      list: (...query) => counted(store.list(...query)),
      delete: key => store.delete(key),
      close: () => store.close(),
    };
  }

  get perMinute(): number {
    const { perMinute, at } = this.#last;
    return perMinute * Math.exp((at - this.#clock.now()) / (averageMinutes * 60_000));
  }
}
