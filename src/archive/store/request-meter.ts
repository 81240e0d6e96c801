/** Measures the rate of the requests that S3 bills at its higher price: writes and listings. */
import type { Clock } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';

/** The time constant of the moving average. */
const averageMinutes = 5;
/** The requests of an archiver's start are spread over at least this time. */
const ageMsMin = 60_000;

const decay = (ms: number): number => Math.exp(-ms / (averageMinutes * 60_000));

export class RequestMeter {
  /** Counts the requests that are made through it. */
  readonly store: ObjectStore;
  readonly #clock: Clock;
  readonly #startedAt: number;
  #last = { count: 0, at: 0 };

  constructor(store: ObjectStore, clock: Clock) {
    this.#clock = clock;
    this.#startedAt = clock.now();
    const counted = <Result>(request: Result): Result => {
      this.#last = { count: this.#count + 1, at: clock.now() };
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

  /** The average covers only the time since the meter started. */
  get perMinute(): number {
    const ageMs = Math.max(ageMsMin, this.#clock.now() - this.#startedAt);
    return this.#count / (averageMinutes * (1 - decay(ageMs)));
  }

  /** The requests so far, each weighted by its age. */
  get #count(): number {
    return this.#last.count * decay(this.#clock.now() - this.#last.at);
  }
}
