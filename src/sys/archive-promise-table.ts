/**
 * The archive promises between this site and the sites that it has been paired with, on the sys tenant's
 * leader. Only that leader writes them, so it answers reads from memory.
 *
 * A row outlasts its pairing: the other site may not know that the pairing has ended, and still rely on it.
 */
import type { ArchivePromises } from '../role/fencing/archive-promise.ts';
import type { SysSession } from './sys-session.ts';

export class ArchivePromiseTable {
  readonly #session: SysSession;
  readonly #bySite = new Map<string, ArchivePromises>();
  /** The sites whose promised archive was last seen without this site's stamp. It is not stored. */
  readonly #outdated = new Set<string>();

  constructor(session: SysSession) {
    this.#session = session;
  }

  /** Call this first. */
  async load(): Promise<void> {
    for (const { row } of await this.#session.query('SELECT row FROM __obs_archive_promise')) {
      const promises = JSON.parse(String(row)) as ArchivePromises;
      this.#bySite.set(promises.site, promises);
    }
  }

  get all(): readonly ArchivePromises[] {
    return [...this.#bySite.values()];
  }

  /** The locations that other sites have promised, by their ids. Older copies are left out. */
  get received(): Record<string, string> {
    return Object.fromEntries(
      this.all.flatMap(({ site, request, isReceived }) =>
        isReceived && request && !this.#outdated.has(site) ? [[site, request.location]] : [],
      ),
    );
  }

  setOutdated(site: string, isOutdated: boolean): void {
    if (isOutdated) this.#outdated.add(site);
    else this.#outdated.delete(site);
  }

  with(site: string): ArchivePromises | undefined {
    return this.#bySite.get(site);
  }

  /** Readers see the change only once it is committed. */
  async put(promises: ArchivePromises): Promise<void> {
    const { site } = promises;
    const sql = 'INSERT OR REPLACE INTO __obs_archive_promise VALUES (?, ?)';
    await this.#session.run(sql, site, JSON.stringify(promises));
    this.#bySite.set(site, promises);
  }

  /** Whether a site other than these two has a standby of a tenant here. */
  async hasFollowerBeyond(own: string, peer: string): Promise<boolean> {
    const sql = 'SELECT 1 FROM __obs_follower WHERE site NOT IN (?, ?) LIMIT 1';
    return (await this.#session.query(sql, own, peer)).length > 0;
  }
}
