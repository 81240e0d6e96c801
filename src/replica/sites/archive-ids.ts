/**
 * Opens a location only as the archive that the site knows there (H9). Where the site knows none, the first
 * open for writing reads or creates the id, and stores it in the sys tenant.
 *
 * Must never give an id to an empty location that a tenant of this site has archived to.
 */
import { ExpectedId } from '../../archive/identity/checked-store.ts';
import {
  acceptArchiveId,
  createArchiveId,
  holdsTenants,
  mustHoldOneOf,
  readableId,
  readArchiveId,
} from '../../archive/identity/set-up.ts';
import { otherArchive } from '../../archive/identity/id-object.ts';
import type { StoreAccess } from '../../archive/store/location.ts';
import { isSurvivable } from '../../base/errors.ts';
import { placeOf } from '../../base/location.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { Random } from '../../platform/random.ts';
import type { ArchiveUsers, StoredArchiveId } from '../../sys/archive-id-table.ts';
import type { SysStore } from '../../sys/sys-store.ts';

export interface ArchiveIdsOptions {
  readonly store: Pick<SysStore, 'archiveId' | 'offerArchiveId' | 'archiveUsers'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** Opens one location. The store that it returns keeps comparing the id. */
export type StoreOpener = (access: StoreAccess, expected: ExpectedId) => Promise<ObjectStore>;

export class ArchiveIds {
  readonly #options: ArchiveIdsOptions;
  /** The last row that the sys tenant returned for each place. It is used while that has no leader. */
  readonly #last = new Map<string, StoredArchiveId>();

  constructor(options: ArchiveIdsOptions) {
    this.#options = options;
  }

  /** The id that the site knows for a location. It does not access the archive. */
  async known(location: string): Promise<string | null> {
    return (await this.#row(placeOf(location)))?.id ?? null;
  }

  /** With `isOneOff`, or for reading, the location is compared but the site stores nothing about it. */
  async open(
    location: string,
    access: StoreAccess,
    open: StoreOpener,
    isOneOff = false,
  ): Promise<ObjectStore> {
    const { store: sys } = this.#options;
    const place = placeOf(location);
    // A past state of a bucket may be older than its id, and cannot be written.
    const row = /[?&]as_of=/.test(location) ? null : await this.#row(place);
    const expected = this.#expecting(location, row?.id);
    const isKept = access !== 'read' && !isOneOff;
    const users = isKept && row === null ? await sys.archiveUsers(place) : null;
    // Only `begin` creates what an empty mount point lacks.
    const store = await open(access === 'begin' && users?.hasTenants === true ? 'write' : access, expected);
    try {
      if (users !== null) expected.value = await this.#meet(store, place, access, users);
      else if (row === null) expected.value = await readableId(store);
      else if (isKept && access === 'begin' && row.origin !== 'own')
        await sys.offerArchiveId({ ...row, origin: 'own' });
      return store;
    } catch (error) {
      await store.close();
      throw error;
    }
  }

  /** Stores the id that an open for reading has found, unless the site knows one. */
  async keep(location: string, { traits }: ObjectStore): Promise<void> {
    const [place, id] = [placeOf(location), traits?.archiveId];
    if (id !== undefined && (await this.#row(place)) === null)
      await this.#options.store.offerArchiveId({ place, id, origin: 'found' });
  }

  /** Stores the id of the location in a new site's configuration, and creates it if the location is empty. */
  async setUp(location: string, open: StoreOpener): Promise<void> {
    const { store: sys, random } = this.#options;
    const place = placeOf(location);
    if ((await this.#row(place)) !== null) return;
    const using = <Result>(access: StoreAccess, use: (store: ObjectStore) => Promise<Result>) =>
      this.#unchecked(location, access, open, use);
    // A rehearsal of a restore may have production's configuration, and must write nothing there.
    const found = await using(
      'read',
      async store => (await readArchiveId(store)) ?? ((await holdsTenants(store)) ? null : undefined),
    );
    if (found === null) return;
    const id = found ?? (await using('begin', store => createArchiveId(store, random.uuid())));
    await sys.offerArchiveId({ place, id, origin: 'found' });
  }

  /** Makes whatever the location holds now, even nothing, the archive that the site knows there. */
  async accept(location: string, open: StoreOpener): Promise<{ id: string; formerId: string | null }> {
    const { store: sys, random, logger } = this.#options;
    const formerId = await this.known(location);
    const id = await this.#unchecked(location, 'begin', open, store => acceptArchiveId(store, random));
    const place = placeOf(location);
    await sys.offerArchiveId({ place, id, origin: 'accepted' });
    if (id !== formerId) logger.warn({ dest: place.trim(), id, formerId }, 'accepted another archive');
    return { id, formerId };
  }

  /** Accepts the location only if it holds the archive with this id. It writes nothing there. */
  async acceptIfHeld(location: string, id: string, open: StoreOpener): Promise<boolean> {
    const { store: sys, logger } = this.#options;
    if ((await this.#unchecked(location, 'read', open, readableId)) !== id) return false;
    const place = placeOf(location);
    await sys.offerArchiveId({ place, id, origin: 'accepted' });
    logger.warn({ dest: place.trim(), id }, 'accepted the archive that a paired site has accepted');
    return true;
  }

  /** The first use for writing. Undefined if the location has no id, and this use may not create one. */
  async #meet(
    store: ObjectStore,
    place: string,
    access: StoreAccess,
    { hasTenants, primaries }: ArchiveUsers,
  ): Promise<string | undefined> {
    const { store: sys, random } = this.#options;
    if (primaries.length > 0) await mustHoldOneOf(store, primaries);
    const mayCreate = access === 'begin' || access === 'write';
    const id =
      (await readArchiveId(store)) ?? (mayCreate ? await createArchiveId(store, random.uuid()) : undefined);
    if (id === undefined) return undefined;
    const origin = hasTenants || access === 'begin' ? 'own' : 'found';
    // Another server may have stored a row meanwhile, which this offer does not replace.
    const stored = await sys.offerArchiveId({ place, id, origin });
    if (stored.id !== id)
      throw otherArchive(store.name, `the location has the id ${id} instead of ${stored.id}`);
    return id;
  }

  async #unchecked<Result>(
    location: string,
    access: StoreAccess,
    open: StoreOpener,
    use: (store: ObjectStore) => Promise<Result>,
  ): Promise<Result> {
    const store = await open(access, this.#expecting(location, undefined));
    try {
      return await use(store);
    } finally {
      await store.close();
    }
  }

  #expecting(location: string, id: string | undefined): ExpectedId {
    return new ExpectedId(id, this.#options.clock, () => this.known(location));
  }

  /** Null if the site knows no id. */
  async #row(place: string): Promise<StoredArchiveId | null> {
    try {
      const row = await this.#options.store.archiveId(place);
      if (row !== null) this.#last.set(place, row);
      return row;
    } catch (error) {
      const last = this.#last.get(place);
      if (last !== undefined && isSurvivable(error)) return last;
      throw error;
    }
  }
}
