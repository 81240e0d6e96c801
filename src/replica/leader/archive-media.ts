/**
 * Opens a tenant's archive store while this replica is leader. Unreachable storage may respond after a minute
 * or never, so closing does not wait for a pending open; a store that opens afterwards is released
 * immediately.
 */
import type { Destination } from '../../archive/destination-pool.ts';
import { destinationsOf, type PoolHost } from '../sites/host-store.ts';
import { LeaderTerm } from '../leader-term.ts';

export class ArchiveMedia {
  readonly #host: PoolHost;
  readonly #term: LeaderTerm;

  constructor(host: PoolHost, tenant: string) {
    this.#host = host;
    this.#term = new LeaderTerm(tenant);
  }

  get closed(): boolean {
    return this.#term.over;
  }

  /** Throws OBS_ROLE_STOPPED once it is closed. */
  mustBeOpen(): void {
    this.#term.mustLast();
  }

  /** Throws what `openHostStore` and `prepare` throw, and OBS_ROLE_STOPPED as soon as this is closed. */
  async open(
    location: string,
    access: 'existing' | 'write',
    prepare?: (destination: Destination) => Promise<void>,
  ): Promise<Destination> {
    this.mustBeOpen();
    const opening = destinationsOf(this.#host).acquire(location, access);
    try {
      const destination = await this.#term.race(opening);
      if (prepare !== undefined) await this.#term.race(prepare(destination));
      return destination;
    } catch (error) {
      opening.then(destination => destination.release()).catch(() => {});
      throw error;
    }
  }

  close(): void {
    this.#term.end();
  }
}
