/**
 * The tenants of an archive location, for the commands that work on all of it. The catalogue decides. Where
 * it is silent, as in an archive that has none, the name pointers are used, and marked uncertain. Needs only
 * read access.
 */
import { isObError, ObError } from '../../base/errors.ts';
import { momentText } from '../../base/moment.ts';
import { countText } from '../../base/quantities.ts';
import type { Clock } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { listTenants, type TenantPointer, tenantsWithoutPointer } from '../archive-format.ts';
import type { ArchiveHead } from '../chain/archive-head.ts';
import { TenantLayout } from '../layout.ts';
import { ArchiveReader } from '../restore-reader.ts';
import { pipelined } from '../store/pipeline.ts';
import { readCatalogue } from './objects.ts';
import { Catalogue, type NameOwner, type TenantRecord } from './records.ts';
import { siteIdsOf } from './site-choice.ts';

const headReadsMax = 16;

/** One incarnation of a tenant. */
export interface History {
  readonly name: string;
  readonly incarnation: string;
  /**
   * `uncertain`: it may have been dropped or moved. `rival`: it may be alive, but another has the name,
   * or has an equal claim to it.
   * `dropped` also stands for a tenant that did not exist yet at the chosen time.
   */
  readonly state: 'living' | 'uncertain' | 'rival' | 'dropped';
  /** The reason for any state but `living`. */
  readonly note: string;
  /** Set if the location has none of its data. */
  readonly absence: ObError | null;
  readonly record: TenantRecord | null;
}

/** A head that cannot be read must not stop the work on the other tenants. */
export type Heads = ReadonlyMap<string, Awaited<ReturnType<ArchiveReader['completeHead']>> | ObError>;

export async function readHeads(
  store: ObjectStore,
  clock: Clock,
  tenants: readonly TenantPointer[],
): Promise<Heads> {
  const read = async ({ incarnation }: TenantPointer) => {
    const reading = new ArchiveReader({ store, clock, identity: { incarnation } }).completeHead();
    const head = await reading.catch((error: unknown) => {
      if (isObError(error) && error.kind !== 'unavailable') return error;
      throw error;
    });
    return [incarnation, head] as const;
  };
  const heads = [];
  for await (const head of pipelined(tenants, headReadsMax, read)) heads.push(head);
  return new Map(heads);
}

/** Says why the archive of a living tenant may lack its later commits. Null if it was in use to the end. */
export function whyOutdated({ record }: History, head: ArchiveHead): string | null {
  if (record === null || record.drop !== null) return null;
  const time = momentText(head.checkpointScn);
  if (head.epoch > record.epoch || (head.epoch === record.epoch && head.sealed !== null))
    return `another site took it over after ${time}, and may have archived it elsewhere`;
  const status = head.rounds.at(-1)?.status;
  return status === 'STOP' || status === 'INTERRUPTED'
    ? `it was no longer archived here after ${time}`
    : null;
}

export class Inventory {
  readonly catalogue: Catalogue | null;
  /** The incarnations that have data in the location. */
  readonly stored: ReadonlySet<string>;
  /** Describes the damage that belongs to no known tenant. */
  readonly damage: readonly string[];
  /** The ids of the sites that an operator has chosen. Null if all count. */
  readonly sites: ReadonlySet<string> | null;
  readonly #leftOut: readonly string[];
  readonly #dest: string;
  readonly #pointers: readonly TenantPointer[];
  /** The heads of the tenants that the catalogue does not list. */
  readonly #heads: Heads;

  constructor(
    dest: string,
    catalogue: Catalogue | null,
    pointers: readonly TenantPointer[],
    heads: Heads,
    damage: readonly string[] = [],
    choice: { readonly sites: ReadonlySet<string>; readonly leftOut: readonly string[] } | null = null,
  ) {
    this.sites = choice?.sites ?? null;
    this.#leftOut = choice?.leftOut ?? [];
    this.damage = damage;
    this.#dest = dest;
    this.catalogue = catalogue;
    this.#pointers = pointers;
    this.stored = new Set(pointers.map(({ incarnation }) => incarnation));
    this.#heads = heads;
  }

  /** Throws OBS_ARCHIVE_NO_TENANT, OBS_ARCHIVE_KEY_MISMATCH, and the errors of the store. */
  static async read(store: ObjectStore, clock: Clock): Promise<Inventory> {
    const pointers = await listTenants(store);
    const { found, nameless } = await tenantsWithoutPointer(store, pointers);
    pointers.push(...found);
    const damage: string[] = [];
    const catalogue = await readCatalogue(store, ({ message }) =>
      damage.push(
        `${message}. The rest of the catalogue was used, which may lack tenants, drops, settings and revocations of API tokens.`,
      ),
    );
    for (const incarnation of nameless) {
      const record = catalogue?.tenant(incarnation);
      // Its deletion may be in progress.
      if (catalogue?.isErased(incarnation) || record?.drop?.data === 'expired') continue;
      const { directory, format } = new TenantLayout(incarnation);
      damage.push(
        `The data of ${record?.name ?? 'a tenant'} in ${directory} was left out, because ${format} is missing or damaged.`,
      );
    }
    if (pointers.length === 0 && (catalogue?.tenants.length ?? 0) === 0)
      throw new ObError('OBS_ARCHIVE_NO_TENANT', { dest: store.name, wanted: 'any tenant' });
    const unlisted = pointers.filter(
      ({ incarnation }) => !catalogue?.tenant(incarnation) && !catalogue?.isErased(incarnation),
    );
    const heads = await readHeads(store, clock, unlisted);
    const mismatches = [...heads.values()].filter(head => isObError(head, 'OBS_ARCHIVE_KEY_MISMATCH'));
    if (catalogue === null && mismatches[0] && mismatches.length === heads.size) throw mismatches[0];
    return new Inventory(store.name, catalogue, pointers, heads, damage);
  }

  /**
   * Leaves out the tenants of all sites but `wanted` and `own`. Without any wanted site, it leaves out none.
   * Throws OBS_ARCHIVE_NO_SUCH_SITE.
   */
  ofSites(wanted: readonly string[] = [], own: string | null = null): Inventory {
    const { catalogue } = this;
    const ids = siteIdsOf(catalogue, wanted, { dest: this.#dest, own });
    if (catalogue === null || ids.length === 0) return this;
    const sites = new Set(own === null ? ids : [...ids, own]);
    const foreign = catalogue.tenants.filter(({ site }) => !sites.has(site));
    const living = foreign.filter(({ drop }) => drop === null);
    const leftOut = [...Map.groupBy(living, ({ site }) => site)].map(
      ([site, { length }]) => `Left out ${countText(length, 'tenant')} of site ${catalogue.labelOf(site)}.`,
    );
    const records = catalogue.records.filter(record => record.kind !== 'tenant' || sites.has(record.site));
    const incarnations = new Set(foreign.map(({ incarnation }) => incarnation));
    const pointers = this.#pointers.filter(({ incarnation }) => !incarnations.has(incarnation));
    return new Inventory(this.#dest, new Catalogue(records), pointers, this.#heads, this.damage, {
      sites,
      leftOut,
    });
  }

  /** The ids of the sites that contend for a name at a time in microseconds, or at the end. */
  contendersAt(time: number | null): Set<string> {
    const contested = this.catalogue?.ownersAt(time).filter(({ contenders }) => contenders.length > 0) ?? [];
    return new Set(
      contested.flatMap(({ tenant, contenders }) => [tenant, ...contenders].map(({ site }) => site)),
    );
  }

  get warnings(): string[] {
    const { catalogue, damage } = this;
    if (catalogue === null)
      return [
        'This archive has no catalogue. It may include dropped tenants, and it does not name unarchived ' +
          'tenants, groups, schedules or API tokens. Look for tenants whose archive ends before the others.',
        ...damage,
      ];
    return [...damage, ...this.#leftOut];
  }

  /** The erased tenants whose data is still there, as in a copy that receives no deletions. */
  get erased(): History[] {
    return this.#pointers
      .filter(({ incarnation }) => this.catalogue?.isErased(incarnation))
      .map(({ name, incarnation }) => ({
        name,
        incarnation,
        state: 'dropped',
        note: `erased, but its data is still here: restore or export it alone, with tenant=${incarnation} in the URI`,
        absence: null,
        record: null,
      }));
  }

  /**
   * Returns every history but the erased by name, with its state at a time in microseconds, or at the end.
   */
  at(time: number | null): History[] {
    const owners = this.catalogue?.ownersAt(time) ?? [];
    const listed = this.#listed(time, owners);
    const taken = new Map<string, TenantRecord | null>(owners.map(({ tenant }) => [tenant.name, tenant]));
    return [...listed, ...this.#unlisted(time, taken)].sort((one, other) =>
      one.name.localeCompare(other.name),
    );
  }

  #listed(time: number | null, all: readonly NameOwner[]): History[] {
    const owners = new Map(all.map(owner => [owner.tenant.name, owner]));
    return (this.catalogue?.tenants ?? []).map(record => {
      const { name, incarnation, periods, drop, movedTo } = record;
      const isStored = this.stored.has(incarnation) && drop?.data !== 'expired';
      const known = { name, incarnation, record, absence: isStored ? null : this.#absence(record) };
      const owner = owners.get(name);
      if (owner?.contenders.length && [owner.tenant, ...owner.contenders].includes(record))
        return { ...known, state: 'rival', note: this.#contestNote(record) };
      // Another pair may serve it. It would get a second primary, or a rival for its name at the proxies.
      if (owner?.tenant === record && movedTo !== undefined) {
        const note = `it ${drop === null ? 'was being' : 'has since'} moved to ${movedTo}; see obstandby status ${name} there`;
        return { ...known, state: 'uncertain', note };
      }
      if (owner?.tenant === record) return { ...known, state: 'living', note: '' };
      if (owner?.rivals.includes(record))
        return { ...known, state: 'rival', note: 'a tenant of another site took its name later' };
      const dropTime = periods.findLast(({ from }) => from <= (time ?? from))?.to ?? null;
      const note = dropTime === null ? 'created later' : `dropped at ${momentText(dropTime)}`;
      return { ...known, state: 'dropped', note };
    });
  }

  #contestNote({ site }: TenantRecord): string {
    const label = this.catalogue?.labelOf(site);
    return `it belongs to site ${label}, and another site has a tenant of the same name; to choose this one, add --site ${site} to restore --all or tenant export --all`;
  }

  #absence({ name, archives, drop }: TenantRecord): ObError {
    const place = archives.length === 0 ? 'it was not archived' : `its last archive was ${archives.at(-1)}`;
    const why = drop?.data === 'expired' ? 'retention has removed it' : place;
    return new ObError('OBS_SITE_TENANT_NOT_ARCHIVED', { tenant: name, dest: this.#dest, why });
  }

  /** If several histories share a name, the one archived last has presumably replaced the others. */
  #unlisted(time: number | null, taken: Map<string, TenantRecord | null>): History[] {
    const names = new Map(this.#pointers.map(({ incarnation, name }) => [incarnation, name]));
    const found = [...this.#heads].map(([incarnation, head]) =>
      // An unreadable history goes first, so that it fails, and an older one is not used in its place.
      isObError(head)
        ? { incarnation, name: names.get(incarnation) ?? '', from: 0, to: null }
        : { incarnation, name: head.tenant.name, from: head.epochs[0]?.wall ?? 0, to: head.checkpointScn },
    );
    found.sort((one, other) => (other.to ?? Number.MAX_VALUE) - (one.to ?? Number.MAX_VALUE));
    return found.map(({ incarnation, name, from, to }) => {
      const known = { name, incarnation, record: null, absence: null };
      const reach = `not in the catalogue, ${to === null ? 'unreadable' : `archived until ${momentText(to)}`}`;
      if (from > (time ?? from))
        return {
          ...known,
          state: 'dropped',
          note: `not in the catalogue, first archived at ${momentText(from)}`,
        };
      // The catalogue may have lost both the drop of a tenant and the creation of its successor.
      if (from > (taken.get(name)?.periods.at(-1)?.from ?? from))
        return {
          ...known,
          state: 'rival',
          note: `${reach}, newer than the tenant that the catalogue has under this name`,
        };
      if (taken.has(name)) return { ...known, state: 'dropped', note: `${reach}, presumably replaced` };
      taken.set(name, null);
      return { ...known, state: 'uncertain', note: `${reach}, may have been dropped` };
    });
  }
}
