/** The requests of one connection that await a response, by id. A late response finds no entry. */
import type { Timer } from './clock.ts';

interface Pending<Response, Context> extends PromiseWithResolvers<Response> {
  readonly context: Context;
  readonly timer: Timer | undefined;
}

export class PendingRequests<Response, Context = void> {
  readonly #requests = new Map<number, Pending<Response, Context>>();
  #lastId = 0;

  get size(): number {
    return this.#requests.size;
  }

  /** An unused id of 32 bits, never 0. */
  nextId(): number {
    do this.#lastId = (this.#lastId % 0xffff_ffff) + 1;
    while (this.#requests.has(this.#lastId));
    return this.#lastId;
  }

  /** `timer` is the request's timeout, and is cancelled when the request is taken. */
  add(id: number, context: Context, timer?: Timer): Promise<Response> {
    const { promise, resolve, reject } = Promise.withResolvers<Response>();
    this.#requests.set(id, { promise, resolve, reject, context, timer });
    return promise;
  }

  contextOf(id: number): Context | undefined {
    return this.#requests.get(id)?.context;
  }

  /** Removes a request, for the caller to settle. */
  take(id: number): PromiseWithResolvers<Response> | undefined {
    const request = this.#requests.get(id);
    this.#requests.delete(id);
    request?.timer?.cancel();
    return request;
  }

  rejectAll(errorOf: (context: Context) => unknown): void {
    for (const [id, { context }] of this.#requests) this.take(id)?.reject(errorOf(context));
  }
}
