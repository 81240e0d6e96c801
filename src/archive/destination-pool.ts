/**
 * Shares one store client, one watermark writer and one watermark watcher among the tenants of a server that
 * use the same archive location.
 *
 * Uses that begin during the checks of opening a store, or soon after them, share their result. A missing
 * mount reads as an empty archive, so a user that finds nothing there must call `mustBeMounted`.
 */
import type { ObjectStore } from '../platform/object-store.ts';
import type { Random } from '../platform/random.ts';
import type { ServicePorts } from '../platform/service-ports.ts';
import { checkKeptMs } from './limits.ts';
import type { StoreAccess } from './store/location.ts';
import { WatermarkWatcher } from './watermark/watcher.ts';
import { WatermarkWriter } from './watermark/writer.ts';

export interface DestinationPoolOptions extends ServicePorts {
  readonly open: (location: string, access: StoreAccess) => Promise<ObjectStore>;
  readonly random: Random;
}

export interface Destination {
  /** The store is shared. Call `release`, never `store.close`. */
  readonly store: ObjectStore;
  readonly writer: WatermarkWriter;
  readonly watcher: WatermarkWatcher;
  readonly mustBeMounted: () => Promise<void>;
  /** Does not wait for the store, which may be unreachable. */
  readonly release: () => void;
}

interface Shared extends Omit<Destination, 'release'> {
  users: number;
  /** When the store last passed the checks of each access. */
  readonly checkedAt: Map<Access, number>;
}

type Access = Exclude<StoreAccess, 'begin'>;

/** `existing` and `write` differ only in their checks, so they share a store. */
const sharedAccess = (access: Access): Access => (access === 'read' ? 'read' : 'existing');

const keyOf = (location: string, access: Access): string =>
  `${access} ${location.replaceAll(/[?&]tenant=[^&]*/g, '')}`;

export class DestinationPool {
  readonly #options: DestinationPoolOptions;
  readonly #shared = new Map<string, Shared>();
  /** The callers waiting for each store that is being opened. */
  readonly #opening = new Map<string, PromiseWithResolvers<Destination>[]>();

  constructor(options: DestinationPoolOptions) {
    this.#options = options;
  }

  /** Returns the destination if it is open and has just been checked. */
  borrow(location: string, access: Access): Destination | null {
    const key = keyOf(location, sharedAccess(access));
    const shared = this.#shared.get(key);
    const checkedAt = shared?.checkedAt.get(access) ?? Number.NEGATIVE_INFINITY;
    if (shared === undefined || this.#options.clock.now() - checkedAt >= checkKeptMs) return null;
    return this.#use(key, shared);
  }

  acquire(location: string, access: Access): Promise<Destination> {
    const borrowed = this.borrow(location, access);
    if (borrowed !== null) return Promise.resolve(borrowed);
    const key = keyOf(location, access);
    const caller = Promise.withResolvers<Destination>();
    const callers = this.#opening.get(key) ?? [];
    this.#opening.set(key, callers);
    if (callers.push(caller) === 1) {
      this.#options.open(location, access).then(
        store => {
          this.#opening.delete(key);
          const sharedKey = keyOf(location, sharedAccess(access));
          const shared = this.#share(sharedKey, store, async () =>
            (await this.#options.open(location, sharedAccess(access))).close(),
          );
          for (const passed of [access, sharedAccess(access)])
            shared.checkedAt.set(passed, this.#options.clock.now());
          for (const { resolve } of callers) resolve(this.#use(sharedKey, shared));
        },
        (error: unknown) => {
          this.#opening.delete(key);
          for (const { reject } of callers) reject(error);
        },
      );
    }
    return caller.promise;
  }

  #share(key: string, store: ObjectStore, mustBeMounted: () => Promise<void>): Shared {
    const known = this.#shared.get(key);
    // The key file may have been replaced, and the location may have got its id.
    const isSame = (trait: 'keyId' | 'archiveId'): boolean =>
      known?.store.traits?.[trait] === store.traits?.[trait];
    if (known?.store.name === store.name && isSame('keyId') && isSame('archiveId')) {
      store.close().catch(this.#options.onFatal);
      return known;
    }
    const { random, clock, logger, onFatal } = this.#options;
    const shared = {
      store,
      writer: new WatermarkWriter({ store, id: random.uuid(), clock, logger, onFatal }),
      watcher: new WatermarkWatcher({ store, clock, onFatal }),
      mustBeMounted,
      users: 0,
      checkedAt: new Map<Access, number>(),
    };
    this.#shared.set(key, shared);
    return shared;
  }

  #use(key: string, shared: Shared): Destination {
    const { store, writer, watcher, mustBeMounted } = shared;
    shared.users += 1;
    let isReleased = false;
    const release = (): void => {
      if (isReleased) return;
      isReleased = true;
      shared.users -= 1;
      if (shared.users > 0) return;
      if (this.#shared.get(key) === shared) this.#shared.delete(key);
      writer
        .close()
        .then(() => store.close())
        .catch(this.#options.onFatal);
    };
    return { store, writer, watcher, mustBeMounted, release };
  }
}
