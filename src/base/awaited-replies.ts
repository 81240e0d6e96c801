/**
 * Who waits for a reply, by the number of the request: for requests that come and go by the thousand a second.
 *
 * A lasting Map is the wrong place for those. V8 replaces a Map's table every few deletions, and the table it leaves keeps its
 * entries and points to the next. Once one of them is in the old generation, every later one counts as alive until the next full
 * collection, with all that was ever in it. So the Map is exchanged now and then, which ends that chain.
 */
import { must } from './assert.ts';

/** A Map serves so many requests, and as many more as were copied into it. */
const requestsPerMap = 256;

export class AwaitedReplies<Asker> {
  #askers = new Map<number, Asker>();
  #last = 0;
  #exchangeAt = requestsPerMap;

  get size(): number {
    return this.#askers.size;
  }

  /** Returns the request's number: from 1, and never the same twice. */
  add(asker: Asker): number {
    if (this.#last === this.#exchangeAt) {
      this.#askers = new Map(this.#askers);
      this.#exchangeAt += requestsPerMap + this.#askers.size;
    }
    this.#askers.set(++this.#last, asker);
    return this.#last;
  }

  /** A request has one reply. */
  take(request: number): Asker {
    const asker = must(this.#askers.get(request), 'the request of a reply');
    this.#askers.delete(request);
    return asker;
  }

  /** All who still wait, the oldest first. */
  takeAll(): Asker[] {
    const askers = [...this.#askers.values()];
    this.#askers.clear();
    return askers;
  }
}
