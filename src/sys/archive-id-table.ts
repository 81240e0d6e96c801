/**
 * The id of the archive that the site knows at each location (H9). A row is named by `placeOf`, so it holds
 * no credentials.
 */
import { placeOf } from '../base/location.ts';
import type { Clock } from '../platform/clock.ts';
import { archiveUsersKeptMs, namedPrimariesMax, sharedArchiveIdsMax } from './limits.ts';
import type { SysSession } from './sys-session.ts';

/**
 * In rising order of authority. `found`: this site read or created it before any tenant archived there, and
 * may have lacked the mount. `learned`: a paired site reported it. `own`: an operator or a tenant of this
 * site began to use that archive. `accepted`: an operator ran `archive accept`.
 */
type ArchiveIdOrigin = 'found' | 'learned' | 'own' | 'accepted';

export interface StoredArchiveId {
  readonly place: string;
  readonly id: string;
  readonly origin: ArchiveIdOrigin;
}

/** The tenants that have a location as their destination. */
export interface ArchiveUsers {
  readonly hasTenants: boolean;
  /** The incarnations of the oldest primaries that archive there. */
  readonly primaries: readonly string[];
}

export interface TenantDestination {
  readonly incarnation: string;
  readonly location: string;
  readonly isArchiving: boolean;
}

const isWeak = ({ origin }: StoredArchiveId): boolean => origin === 'found' || origin === 'learned';

/** Whether a row that is offered replaces the stored one. Pure. */
function replacesId(offered: StoredArchiveId, stored: StoredArchiveId | null): boolean {
  if (stored === null || offered.origin === 'accepted') return true;
  if (!isWeak(stored) || offered.origin === 'found') return false;
  if (offered.origin === 'own') return offered.id === stored.id;
  return offered.id !== stored.id || stored.origin === 'found';
}

export class ArchiveIdTable {
  readonly #session: SysSession;
  readonly #clock: Clock;
  readonly #destinations: () => Promise<readonly TenantDestination[]>;
  /** Only this leader writes the table, so reads never queue behind other changes. */
  readonly #rows = new Map<string, StoredArchiveId>();
  #users: { readonly at: number; readonly byPlace: Promise<Map<string, TenantDestination[]>> } | null = null;

  constructor(session: SysSession, clock: Clock, destinations: () => Promise<readonly TenantDestination[]>) {
    this.#session = session;
    this.#clock = clock;
    this.#destinations = destinations;
  }

  async load(): Promise<void> {
    for (const row of await this.#session.query('SELECT * FROM __obs_archive_id ORDER BY rowid'))
      this.#rows.set(String(row['place']), storedId(row));
  }

  get(place: string): StoredArchiveId | null {
    return this.#rows.get(place) ?? null;
  }

  shared(first: readonly string[]): StoredArchiveId[] {
    const oldest = [...this.#rows.keys()].slice(0, sharedArchiveIdsMax);
    const places = [...new Set([...first, ...oldest])];
    return places.flatMap(place => this.get(place) ?? []).slice(0, sharedArchiveIdsMax);
  }

  /** Returns the row that is in force afterwards. */
  async offer(offered: StoredArchiveId): Promise<StoredArchiveId> {
    const { place, id, origin } = offered;
    const known = this.get(place);
    if (known !== null && !replacesId(offered, known)) return known;
    const row = await this.#session.change(async ({ query, write }) => {
      const [found] = await query('SELECT * FROM __obs_archive_id WHERE place = ?', place);
      if (found !== undefined && !replacesId(offered, storedId(found))) return storedId(found);
      write('INSERT OR REPLACE INTO __obs_archive_id VALUES (?, ?, ?)', place, id, origin);
      return offered;
    });
    this.#rows.set(place, row);
    return row;
  }

  /**
   * It matters only for stored destinations without a row, and each new one gets a row. So the result may be
   * old, and one scan serves a site whose thousands of tenants each have a location.
   */
  async users(place: string): Promise<ArchiveUsers> {
    const at = this.#clock.now();
    if (this.#users === null || at - this.#users.at >= archiveUsersKeptMs) {
      const byPlace = this.#destinations().then(all => Map.groupBy(all, ({ location }) => placeOf(location)));
      this.#users = { at, byPlace };
    }
    const byPlace = await this.#users.byPlace.catch((error: unknown) => {
      this.#users = null;
      throw error;
    });
    const tenants = byPlace.get(place) ?? [];
    const primaries = tenants.filter(({ isArchiving }) => isArchiving).slice(0, namedPrimariesMax);
    return { hasTenants: tenants.length > 0, primaries: primaries.map(({ incarnation }) => incarnation) };
  }
}

const storedId = (row: Readonly<Record<string, unknown>>): StoredArchiveId => ({
  place: String(row['place']),
  id: String(row['id']),
  origin: row['origin'] as ArchiveIdOrigin,
});
