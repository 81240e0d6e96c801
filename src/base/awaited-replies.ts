/**
 * Pending requests by request id, for workloads of thousands of requests per second.
 *
 * A long-lived Map retains garbage under such a load. V8 replaces a Map's backing table every few deletions,
 * and the old table keeps its entries and points to its successor. Once one table is in the old generation,
 * all later tables and their entries survive until the next major GC. Replacing the Map periodically breaks
 * that chain.
 */
import { must } from './assert.ts';

/** A Map is replaced after this many requests, plus the number of entries that were copied into it. */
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

  find(request: number): Asker | undefined {
    return this.#askers.get(request);
  }

  peek(request: number): Asker {
    return must(this.find(request), 'the request of a reply');
  }

  /** A request has one reply. */
  take(request: number): Asker {
    const asker = this.peek(request);
    this.#askers.delete(request);
    return asker;
  }

  /** Oldest first. */
  takeWhere(isTaken: (asker: Asker) => boolean): Asker[] {
    const taken = [...this.#askers].filter(([, asker]) => isTaken(asker));
    return taken.map(([request]) => this.take(request));
  }

  takeAll(): Asker[] {
    const askers = [...this.#askers.values()];
    this.#askers.clear();
    return askers;
  }
}
