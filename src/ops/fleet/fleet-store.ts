/** Stores each fleet as a row in the sys tenant, and caches them while this server leads the root service. */
import { ObError } from '../../base/errors.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import type { SysSession } from '../../sys/sys-session.ts';
import type { Fleet, Member } from './fleet-core.ts';

type Session = Pick<SysSession, 'query' | 'run'>;

export class FleetStore {
  readonly #session: Session;
  readonly #fleets: Map<string, Fleet>;
  readonly #changes = new SerialQueue();

  private constructor(session: Session, fleets: readonly Fleet[]) {
    this.#session = session;
    this.#fleets = new Map(fleets.map(fleet => [fleet.name, fleet]));
  }

  static async load(session: Session): Promise<FleetStore> {
    const rows = await session.query('SELECT row FROM __obs_proxy_fleet ORDER BY name');
    return new FleetStore(
      session,
      rows.map(({ row }) => JSON.parse(String(row)) as Fleet),
    );
  }

  get all(): Fleet[] {
    return [...this.#fleets.values()];
  }

  /** Throws OBS_FLEET_NOT_FOUND. */
  get(name: string): Fleet {
    const fleet = this.#fleets.get(name);
    if (fleet === undefined) throw new ObError('OBS_FLEET_NOT_FOUND', { what: 'fleet', name });
    return fleet;
  }

  findMember(matches: (member: Member) => boolean): { fleet: Fleet; member: Member } | undefined {
    for (const fleet of this.#fleets.values()) {
      const member = fleet.members.find(matches);
      if (member !== undefined) return { fleet, member };
    }
    return undefined;
  }

  /** Commits what `decide` returns. It is called after all earlier changes, so it sees their result. */
  save(decide: () => Fleet): Promise<void> {
    return this.#changes.run(async () => {
      const fleet = decide();
      const sql = 'INSERT OR REPLACE INTO __obs_proxy_fleet VALUES (?, ?)';
      await this.#session.run(sql, fleet.name, JSON.stringify(fleet));
      this.#fleets.set(fleet.name, fleet);
    });
  }

  remove(name: string): Promise<void> {
    return this.#changes.run(async () => {
      await this.#session.run('DELETE FROM __obs_proxy_fleet WHERE name = ?', name);
      this.#fleets.delete(name);
    });
  }
}
