/**
 * Deletes what is left of erased and expired tenants. The decision is stored first, with the work that it
 * leaves, so any later leader of the root service finishes it.
 *
 * Must never delete an archive or a primary of a newer epoch than the decision's: another site has opened
 * that tenant. If it has left for a site that is not paired, the decision ends only the epochs before that
 * site's, so it cannot harm the tenant wherever it is read.
 */
import type { ErasedPlace, ErasedTenant, EraseRequest } from '../../api/site/catalogue-types.ts';
import { writeRecords } from '../../archive/catalogue/objects.ts';
import { keyOf, supersedes } from '../../archive/catalogue/records.ts';
import { orFull } from '../../archive/deletion.ts';
import { claimOf, eraseObjects, hasLogAfter, incarnationsOf } from '../../archive/erase.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { failureOf, isSurvivable, ObError } from '../../base/errors.ts';
import { placeOf } from '../../base/location.ts';
import type { EventArchive } from '../events/event-archive.ts';
import { mayHaveLeftCopy } from '../move/move-core.ts';
import { isSiteUser } from '../site/pairing/credential.ts';
import type { ArchiveExchange } from './archive-exchange.ts';
import {
  type Copy,
  type Entry,
  endedIn,
  isSettledStandby,
  isUnconfirmed,
  lostRecord,
  nameOf,
  primaryNameOf,
  tenantOf,
  wasPrimaryHere,
  withLocation,
} from './entries.ts';
import { ownArchive } from './handovers.ts';
import { publishWaitMs } from './limits.ts';
import type { CataloguePorts } from './ports.ts';
import type { SiteExchange } from './site-exchange.ts';

export const isPending = ({ state }: ErasedPlace): boolean => state === 'pending';

export async function removeCopy({ root }: CataloguePorts, { id }: Copy): Promise<void> {
  const tenant = root().rootState.withId(id);
  if (tenant !== undefined) await root().tenants.dropTenant(tenant);
}

const refused = (tenant: string, why: string, next: string): ObError =>
  new ObError('OBS_SITE_REMOVAL_REFUSED', { what: 'erase', tenant, why, next });

/**
 * A dropped tenant's name can be given to a new tenant. A late or repeated erase of the old one must not
 * delete the new one, so this throws if the name selects several tenants and one of them is in use.
 */
function mustBeOneCustomer(name: string, tenants: readonly ErasedTenant[]): void {
  if (tenants.length < 2 || !tenants.some(({ isLiving }) => isLiving)) return;
  const all = tenants.map(
    ({ incarnation, isLiving }) => `${incarnation} (${isLiving ? 'in use' : 'dropped'})`,
  );
  throw refused(
    name,
    `several tenants have had the name: ${all.join(', ')}`,
    'Select one with --incarnation. To erase all, first drop the one in use',
  );
}

export class Erasure {
  /** The incarnations that a command is erasing. */
  readonly commanded = new Set<string>();
  readonly #ports: CataloguePorts;
  readonly #sites: SiteExchange;
  readonly #archives: ArchiveExchange;
  readonly #events: EventArchive;
  /** The archives that a retry need not visit again, by record and location. */
  readonly #cleaned = new WeakMap<object, Map<string, ErasedPlace>>();

  constructor(ports: CataloguePorts, sites: SiteExchange, archives: ArchiveExchange, events: EventArchive) {
    this.#ports = ports;
    this.#sites = sites;
    this.#archives = archives;
    this.#events = events;
  }

  async erase(request: EraseRequest): Promise<ErasedTenant[]> {
    const { store } = this.#ports;
    const { name, planOnly, abandon } = request;
    await store.update();
    const found = [...(await this.#find(name))].filter(([key]) => key === (request.incarnation ?? key));
    if (found.length === 0)
      throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: request.incarnation ?? name });
    const planned: [Entry, ErasedTenant][] = [];
    for (const [incarnation, unrecorded] of found) {
      const primary = store.copiesOf(incarnation).find(({ isPrimary }) => isPrimary);
      const entry = await this.#decide(name, incarnation, unrecorded);
      planned.push([
        entry,
        { incarnation, isLiving: primary !== undefined, places: await this.#unpaired(primary) },
      ]);
    }
    mustBeOneCustomer(
      name,
      planned.map(([, tenant]) => tenant),
    );
    try {
      if (!planOnly) {
        for (const [incarnation] of found) this.commanded.add(incarnation);
        await store.update(() =>
          planned.map(([entry, { incarnation }]) => {
            const known = store.entry(incarnation)?.record;
            const hasLeft = entry.cleanup?.hasLeft === true && this.#leftIn(incarnation) !== undefined;
            if (known === entry.record || supersedes(entry.record, known) || hasLeft) return entry;
            throw refused(name, 'its role has changed meanwhile', 'Run the command again');
          }),
        );
      }
      const erased: ErasedTenant[] = [];
      for (const [entry, tenant] of planned) {
        const places = await this.clean(entry, { planOnly, abandon, waitMs: publishWaitMs });
        erased.push({ ...tenant, places: [...places, ...tenant.places] });
      }
      return erased;
    } finally {
      if (!planOnly) for (const [incarnation] of found) this.commanded.delete(incarnation);
    }
  }

  /**
   * Tries once to delete the tenant's data on the servers, in the archives and at the paired sites, and
   * returns the state of each place. Removes the entry's `cleanup` when no place is pending, or on `abandon`.
   */
  async clean(entry: Entry, { planOnly = false, abandon = false, waitMs = 0 } = {}): Promise<ErasedPlace[]> {
    const { store } = this.#ports;
    const { record, cleanup, backups = [] } = entry;
    const locations = (record.kind === 'erased' ? backups : []).reduce(withLocation, entry.locations ?? []);
    const incarnation = keyOf(record);
    const servers = record.kind === 'erased' ? await this.#cleanServers(entry, planOnly) : [];
    const cleaned = this.#cleaned.get(record) ?? new Map<string, ErasedPlace>();
    // A server that still has a replica, or does not respond, may still write to an archive. Cleaned archives
    // are therefore remembered only once all servers are done. Until then, each retry cleans them again.
    if (!planOnly && !servers.some(isPending)) this.#cleaned.set(record, cleaned);
    const cleanArchive = async (location: string): Promise<ErasedPlace> => {
      const place = cleaned.get(location) ?? (await this.#cleanArchive(entry, location, planOnly));
      if (!planOnly && !isPending(place)) cleaned.set(location, place);
      return place;
    };
    const own = await Promise.all(locations.map(cleanArchive));
    const others = (cleanup?.archives ?? []).filter(name => !locations.map(placeOf).includes(placeOf(name)));
    const foreign = await Promise.all(others.map(name => cleanArchive(this.#archives.withKeys(name))));
    const sites = cleanup?.awaitsSites === true ? await this.#awaitSites(incarnation, planOnly, waitMs) : [];
    // An archive of another site may be a directory on that site's machines, which this site cannot reach.
    // Each site cleans its own archives, so a failure here is ignored once no paired site is pending.
    const isDelegated = sites.length > 0 && !sites.some(isPending);
    const places = [
      ...servers,
      ...own,
      ...foreign.filter(place => !isDelegated || !isPending(place)),
      ...sites,
      ...this.#moveTargets(entry, planOnly ? 'planned' : 'pending'),
      ...(cleanup?.awaitsSites === true ? (this.#ports.site().readers ?? []).map(readerPlace) : []),
    ];
    if (record.kind === 'erased' && !planOnly)
      places.push(...(await this.#events.erase(entry, places, abandon)));
    if (planOnly || (places.some(isPending) && !abandon)) return places;
    await store.amend(incarnation, now => (now.record === record ? { cleanup: undefined } : {}));
    return places.map(place => (isPending(place) ? { ...place, state: 'manual' } : place));
  }

  /**
   * Finds the incarnations that have had this name. The catalogue has no record of one that an earlier
   * release dropped or that a recovery set aside, so this also asks the servers and the default archive.
   */
  async #find(name: string): Promise<Map<string, { epoch: number; archives: string[] }>> {
    const { store, withArchive, siteId, clock, root, askServer, failures } = this.#ports;
    const query = { incarnation: '', names: [name], spared: [], planOnly: true };
    const asked = root().rootState.servers.map(({ nodeId }) =>
      failures.attempt('ask a server for the replicas that it has set aside', askServer(nodeId, query)),
    );
    const unlisted = (await Promise.all(asked)).flatMap(report => report?.unlisted ?? []);
    const keys = [
      ...unlisted.filter(key => tenantOf(store.entry(key)) === undefined),
      ...store.entries.flatMap(entry =>
        nameOf(entry) === name || entry.cleanup?.names.includes(name) ? keyOf(entry.record) : [],
      ),
      ...store.copies.flatMap(copy => (copy.name === name ? copy.incarnation : [])),
    ];
    const found = new Map(keys.map(key => [key, { epoch: 0, archives: [] as string[] }]));
    const defaultArchive = ownArchive(this.#ports.site(), () => store.entries);
    if (defaultArchive === null) return found;
    const error = await failureOf(
      withArchive(defaultArchive, async archive => {
        for (const incarnation of await incarnationsOf(archive, name)) {
          if (tenantOf(store.entry(incarnation)) !== undefined) continue;
          const claim = await claimOf(archive, incarnation, clock);
          // Another site may have a living tenant of the same name there.
          if (claim?.siteId === siteId)
            found.set(incarnation, { epoch: claim.epoch, archives: [publicLocation(defaultArchive)] });
        }
      }),
    );
    if (error !== null && found.size === 0) throw error;
    return found;
  }

  #isOfPair(entry: Entry | undefined): boolean {
    return this.#ports.site().pairings.some(({ site }) => site === entry?.origin);
  }

  /**
   * For a tenant that has left for a site that is not paired: an epoch after all of this site's, and not
   * after that site's present one. Undefined for any other tenant, and if that site still uses an archive of
   * this one.
   */
  #leftIn(incarnation: string): number | undefined {
    const { store } = this.#ports;
    const entry = store.entry(incarnation);
    const record = tenantOf(entry);
    if (entry === undefined || record === undefined || isUnconfirmed(entry)) return undefined;
    if (record.drop !== null) return record.movedTo === undefined ? undefined : record.epoch + 1;
    const isHere = entry.isHeld === true || store.copiesOf(incarnation).length > 0;
    if (isHere || this.#isOfPair(entry)) return undefined;
    // The site that was moving it is lost, and an operator has dropped the standby here.
    if (record.movedTo !== undefined) return record.epoch + 1;
    if (!wasPrimaryHere(entry)) return undefined;
    if (entry.origin === null) return record.epoch + 1;
    const isShared = entry.locations?.map(placeOf).includes(placeOf(record.archives.at(-1) ?? ''));
    return isShared === true ? undefined : record.epoch;
  }

  /** The entry that erases a tenant. Throws if this site may not decide that. */
  async #decide(
    name: string,
    incarnation: string,
    unrecorded: { epoch: number; archives: string[] },
  ): Promise<Entry> {
    const { store, root, siteId } = this.#ports;
    const [before, copies] = [store.entry(incarnation), store.copiesOf(incarnation)];
    if (store.returning.has(incarnation))
      throw refused(name, 'it is being undropped or moved here', 'Wait until that has ended');
    if (before?.record.kind === 'erased' && before.cleanup !== undefined) return before;
    const known = tenantOf(before);
    if (known !== undefined && known.name !== name)
      throw refused(
        name,
        `it is a standby of ${known.name}`,
        `To remove only the standby, drop it. To remove both, erase ${known.name}`,
      );
    if (known?.movedTo !== undefined && before?.isHeld === true)
      throw refused(
        name,
        `${known.movedTo} may take it over at any moment`,
        `Run obstandby tenant move ${name} --cancel first`,
      );
    const isElsewhere =
      known === undefined
        ? copies.some(
            ({ droppedIn, isPrimary, isFenced }) =>
              droppedIn === null && !(before && (isPrimary || isFenced)),
          )
        : known.drop === null && !before?.isHeld && (copies.length > 0 || before?.origin !== null);
    const leftIn = this.#leftIn(incarnation);
    if (isElsewhere && leftIn === undefined && lostRecord(before, siteId) === undefined)
      throw refused(
        name,
        `the primary of ${incarnation} is at ${primaryNameOf(store, before, siteId) ?? 'another site'}`,
        this.#isOfPair(before)
          ? 'Run the command there, fail over first, or select another tenant of this name with --incarnation'
          : 'To erase it everywhere, run the command there. To erase only what this site has, give that site an archive of its own, and drop the standby here first',
      );
    for (const { id, isChangingRole } of copies) {
      if (isChangingRole)
        throw refused(name, 'it has an unfinished role change', `Run obstandby resume ${name} first`);
      const tenant = root().rootState.withId(id);
      if (tenant !== undefined) await root().tenants.refuseMember(tenant, true);
    }
    const ended = (before && endedIn(before.record)) ?? known?.epoch ?? 0;
    const epoch = leftIn ?? 1 + Math.max(ended, unrecorded.epoch, ...copies.map(copy => copy.epoch));
    const names = [...new Set([name, ...copies.map(copy => copy.name)])];
    // The record of a site that has taken the tenant over also lists the archives that it uses now.
    const isTheirs =
      leftIn !== undefined && known?.drop === null && known.movedTo === undefined && before?.origin !== null;
    const archives = isTheirs ? [] : (known?.archives ?? unrecorded.archives);
    const cleanup = {
      names,
      archives,
      awaitsSites: true,
      ...(leftIn !== undefined && { hasLeft: true as const }),
    };
    const record =
      before?.record.kind === 'erased' && before.record.epoch === epoch
        ? before.record
        : ({ kind: 'erased', incarnation, epoch } as const);
    return {
      ...before,
      record,
      origin: null,
      readFor: undefined,
      formerName: undefined,
      isHeld: false,
      cleanup,
    };
  }

  /**
   * Lists the standbys at sites that are not paired. Those sites do not receive the catalogue and never learn
   * of the erasure, so an operator must drop the standbys there.
   */
  async #unpaired(primary: Copy | undefined): Promise<ErasedPlace[]> {
    const { followers } = this.#ports;
    return (primary === undefined ? [] : await followers(primary.id))
      .filter(({ site, route }) => !this.#sites.isPaired(site) && !isSiteUser(route.credential.user))
      .map(({ address, route }) => ({
        place: `standby at ${address}`,
        state: 'manual',
        detail: `its site is not paired; run obstandby tenant drop ${route.tenant} --force there`,
      }));
  }

  /** The sites that have copied the tenant for a move. Each deletes its copy when the move ends. */
  #moveTargets({ record, cleanup }: Entry, state: ErasedPlace['state']): ErasedPlace[] {
    const { moves = [] } = this.#ports.site();
    return moves
      .filter(({ incarnation }) => record.kind === 'erased' && incarnation === record.incarnation)
      .filter(move => mayHaveLeftCopy(move, cleanup?.hasLeft === true))
      .map(({ site, name }) => ({
        place: `site ${site}`,
        state,
        detail: `it has a copy from a move; if it stays unreachable, run obstandby tenant drop ${name} --force there`,
      }));
  }

  async #cleanServers({ record, cleanup }: Entry, planOnly: boolean): Promise<ErasedPlace[]> {
    const { store, root, askServer } = this.#ports;
    const [incarnation, names] = [keyOf(record), cleanup?.names ?? []];
    for (const copy of planOnly ? [] : store.copiesOf(incarnation))
      if (
        copy.epoch <= (endedIn(record) ?? 0) ||
        copy.isFenced ||
        (cleanup?.hasLeft && isSettledStandby(copy))
      )
        await removeCopy(this.#ports, copy);
    const spared = store.entries.flatMap(entry => {
      const other = tenantOf(entry);
      return other && other.incarnation !== incarnation && names.includes(other.name) ? other.periods : [];
    });
    return Promise.all(
      root().rootState.servers.map(({ nodeId, address }) =>
        visit(`server ${address}`, async () => {
          const { savedFiles, hasReplica } = await askServer(nodeId, {
            incarnation,
            names,
            spared,
            planOnly,
          });
          const files = `${savedFiles} saved files`;
          if (planOnly) return { state: 'planned', detail: hasReplica ? `a replica and ${files}` : files };
          return hasReplica
            ? { state: 'pending', detail: 'its replica is not removed yet' }
            : { state: 'done', detail: files };
        }),
      ),
    );
  }

  #cleanArchive({ record, cleanup }: Entry, location: string, planOnly: boolean): Promise<ErasedPlace> {
    const { withArchive, clock, random } = this.#ports;
    const incarnation = keyOf(record);
    return visit(`archive ${publicLocation(location)}`, () =>
      withArchive(location, async archive => {
        const claim = await claimOf(archive, incarnation, clock);
        const ended = endedIn(record) ?? 0;
        const hasLeft =
          cleanup?.hasLeft === true || (record.kind === 'tenant' && record.movedTo !== undefined);
        if (
          claim !== null &&
          claim.epoch > ended &&
          (!hasLeft || (await hasLogAfter(archive, incarnation, ended, clock)))
        )
          return {
            state: 'manual',
            detail: `site ${claim.siteId} has opened the tenant since; erase it there`,
          };
        // A write also detects a missing mount, which would look like an archive with nothing to delete.
        const write = (): Promise<boolean> => writeRecords(archive, [record], () => random.uuid());
        const isFull = !planOnly && (await orFull(write())) === 'full';
        const detail = `${await eraseObjects(archive, { incarnation, names: cleanup?.names ?? [] }, { planOnly })} objects`;
        // The archive was too full for the record, so it is written now that the objects are deleted. If the
        // write fails again, the place stays pending.
        if (isFull) await write();
        if (archive.traits?.keepsVersions !== true) return { state: planOnly ? 'planned' : 'done', detail };
        return {
          state: 'manual',
          detail: `${detail}; the bucket keeps their old versions until you expire them`,
        };
      }),
    );
  }

  async #awaitSites(incarnation: string, planOnly: boolean, waitMs: number): Promise<ErasedPlace[]> {
    const sites = this.#sites;
    if (!planOnly) await sites.deliver([incarnation], waitMs);
    return sites.pairings.map(({ site }) => {
      const place = `site ${site}`;
      if (!planOnly && tenantOf(this.#ports.store.entry(incarnation))?.drop === null)
        return { place, state: 'manual', detail: 'another site has opened the tenant since; erase it there' };
      const detail = 'its replicas, saved files and archives';
      if (planOnly || sites.hasApplied(site, incarnation))
        return { place, state: planOnly ? 'planned' : 'done', detail };
      const error = sites.failure(site);
      const why = error?.code === 'OBS_PEER_BAD_REQUEST' ? 'it must be upgraded first' : error?.message;
      return { place, state: 'pending', detail: why ?? 'it has not finished; see obstandby status there' };
    });
  }
}

const readerPlace = ({ site }: { readonly site: string }): ErasedPlace => ({
  place: `read-only site ${site}`,
  state: 'manual',
  detail: 'it deletes its copy when it next reaches this site; confirm that with obstandby status there',
});

async function visit(place: string, work: () => Promise<Omit<ErasedPlace, 'place'>>): Promise<ErasedPlace> {
  try {
    return { place, ...(await work()) };
  } catch (error) {
    if (!isSurvivable(error)) throw error;
    return { place, state: 'pending', detail: error.message };
  }
}
