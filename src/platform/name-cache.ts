/**
 * Name lookups for outgoing connections. Concurrent connections to one name share a lookup, and they use its
 * last good addresses while the lookup is slow or fails. A working name server is always preferred, so a name
 * that gets a new address is followed at once.
 */
import dns, { type LookupAddress } from 'node:dns';
import type { LookupFunction } from 'node:net';
import { type Clock, nodeClock } from './clock.ts';

export interface NameQuery {
  readonly host: string;
  readonly family: NonNullable<dns.LookupOptions['family']>;
  readonly hints: number;
}

export type Resolve = (query: NameQuery) => Promise<LookupAddress[]>;

/** How long a lookup may delay the connections to a name whose addresses are known. */
const graceMs = 100;
/** A lookup that takes longer has failed, so that the next connection starts another. */
export const lookupMsMax = 30_000;
const namesMax = 1_024;

export const resolveWith = (
  lookup: typeof dns.lookup,
  { host, ...options }: NameQuery,
): ReturnType<Resolve> =>
  new Promise((resolve, reject) =>
    lookup(host, { ...options, all: true }, (error, found) => (error ? reject(error) : resolve(found))),
  );

export const lookupError = (host: string, code: string = 'EAI_AGAIN'): Error =>
  Object.assign(new Error(`getaddrinfo ${code} ${host}`), { code, syscall: 'getaddrinfo', hostname: host });

export class NameCache {
  /** The last good addresses by query, least recently confirmed first. */
  readonly known = new Map<string, LookupAddress[]>();
  /** Called when a name has other addresses than before. */
  onChange: () => void = () => {};
  resolve: Resolve;
  readonly #clock: Clock;
  readonly #running = new Map<string, Promise<LookupAddress[]>>();

  constructor(resolve: Resolve, clock: Clock) {
    this.resolve = resolve;
    this.#clock = clock;
  }

  /** The `lookup` option of a socket. */
  readonly lookup: LookupFunction = (host, { family = 0, hints = 0, all }, callback) => {
    this.addresses({ host, family, hints }).then(
      found =>
        process.nextTick(callback, null, ...(all === true ? [found] : [found[0]?.address, found[0]?.family])),
      (error: unknown) => process.nextTick(callback, error),
    );
  };

  /** Rejects only if the name has never been resolved. */
  addresses(query: NameQuery): Promise<LookupAddress[]> {
    const key = `${query.host} ${query.family} ${query.hints}`;
    const answer = this.#running.get(key) ?? this.#start(key, query);
    this.#running.set(key, answer);
    return answer;
  }

  #start(key: string, query: NameQuery): Promise<LookupAddress[]> {
    return new Promise((resolve, reject) => {
      let hasEnded = false;
      const useKnown = (): void => {
        const known = this.known.get(key);
        if (known !== undefined) resolve(known);
      };
      const end = (error: unknown = lookupError(query.host)): void => {
        if (hasEnded) return;
        hasEnded = true;
        for (const timer of timers) timer.cancel();
        this.#running.delete(key);
        if (this.known.has(key)) useKnown();
        else reject(error);
      };
      const timers = [this.#clock.after(graceMs, useKnown), this.#clock.after(lookupMsMax, end)];
      this.resolve(query).then(found => {
        if (found.length > 0) this.#remember(key, found);
        end();
      }, end);
    });
  }

  #remember(key: string, found: LookupAddress[]): void {
    const before = this.known.get(key);
    this.known.delete(key);
    this.known.set(key, found);
    const [oldest = key] = this.known.keys();
    if (this.known.size > namesMax) this.known.delete(oldest);
    if (JSON.stringify(before) !== JSON.stringify(found)) this.onChange();
  }
}

/** The cache of this process. */
export const names: NameCache = new NameCache(query => resolveWith(dns.lookup, query), nodeClock);
