/**
 * Adds to a cold standby's status whether it can use the archive that its failover needs, by the check that
 * warm standbys use. A location may hold keys, so it is read from the sys tenant. Must never read it for each
 * tenant (Z8): the standbys that show the same archive settings share one result.
 */
import type { LeaderReport } from '../../api/status/tenant-state.ts';
import type { TenantId } from '../../base/scalars.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import { locationKeptMs } from '../../replica/cold/limits.ts';
import type { TenantHost } from '../../replica/host.ts';
import { promisedArchiveFailure } from '../../replica/sites/promised-archives.ts';
import type { ColdEntry } from '../../sys/cold-record.ts';

interface Lookup {
  /** Null if a failover needs no archive. Absent until it has been read. */
  location?: string | null;
  dueAt: number;
}

export class StandbyArchives {
  readonly #host: TenantHost;
  readonly #failures: FailureLog;
  readonly #lookups = new Map<string, Lookup>();

  constructor(host: TenantHost) {
    this.#host = host;
    this.#failures = new FailureLog(host, 'cold tenants');
  }

  /** Returns the report with the current obstacle to a failover, from the last archive check. Never waits. */
  withObstacle<Report extends LeaderReport>(
    info: Report,
    { id, archived, givenTo, peer }: ColdEntry,
  ): Report {
    if (info.standby === null) return info;
    const { obstacle: _whenCooled, ...standby } = info.standby;
    const places = [archived?.location, info.archive?.dest, standby.source?.match(/LOCATION=[^?\s]*/)?.[0]];
    const location = places.every(place => place === undefined)
      ? null
      : this.#locationOf(id, JSON.stringify([places, info.logMode, givenTo]));
    const own =
      typeof location === 'string' ? this.#host.archiveProbes.failureOf(location)?.error : undefined;
    const problem = (own ?? promisedArchiveFailure(this.#host, peer))?.message;
    if (problem !== undefined)
      return { ...info, standby: { ...standby, obstacle: { kind: 'refused', problem } } };
    // The report may carry an obstacle from the time when the tenant cooled. It is kept until the archive's
    // location has been read, because no newer result exists before that.
    return location === undefined ? info : { ...info, standby };
  }

  #locationOf(id: TenantId, settings: string): Lookup['location'] {
    const { clock, onFatal } = this.#host;
    const now = clock.now();
    const lookup = this.#lookups.get(settings) ?? { dueAt: now };
    if (now >= lookup.dueAt) {
      lookup.dueAt = now + locationKeptMs;
      this.#lookups.set(settings, lookup);
      this.#failures.attempt("find a standby's archive", this.#read(id, lookup)).catch(onFatal);
    }
    return lookup.location;
  }

  async #read(id: TenantId, lookup: Lookup): Promise<void> {
    const { store, archiveProbes } = this.#host;
    const { restoreSource, archiveDest } = await store.startState(id);
    lookup.location =
      restoreSource?.location ?? (archiveDest?.enabled === true ? archiveDest.location : null);
    // This begins the check, so that the next status has its result.
    if (lookup.location !== null) archiveProbes.failureOf(lookup.location);
  }
}
