/**
 * Finds the oldest log that another site or an archive may still ask this leader for. A standby may become
 * the primary, so it also keeps what its source keeps for the archive and for the other standbys.
 *
 * Must never guess: a reader whose position is unknown needs all the log (L12).
 */
import { z } from 'zod';
import { isObError } from '../../base/errors.ts';
import { type Lsn, lsn } from '../../base/scalars.ts';
import { earliestWall } from '../../platform/clock.ts';
import { isUnfinished } from '../../role/row.ts';
import { forkKeepMs } from '../rejoin/limits.ts';
import type { TenantLeaderOptions } from './leader-services.ts';
import { archiveBefore } from './next-step.ts';
import type { TenantLeader } from './tenant-leader.ts';

/** A standby's request to its source. Releases before 0.5.0 refuse it, so their standbys keep their log. */
export const neededLogOp = 'needed-log';

/** `sites` are those that `from` accounts for. */
const needSchema = z.object({ from: z.int().min(0).transform(lsn), sites: z.array(z.string()) });
type Need = z.output<typeof needSchema>;

const everything: Need = { from: lsn(0), sites: [] };

/** An earlier release takes the request for a role request, which is unknown or not permitted. */
const isRefusal = (error: unknown): boolean =>
  isObError(error, 'OBS_ROLE_REQUEST_INVALID') || isObError(error, 'OBS_PEER_NOT_PRIVILEGED');

export class NeededLog {
  readonly #leader: TenantLeader;
  readonly #options: TenantLeaderOptions;
  #isAsking = false;
  /** The connection on which the source has refused the request. */
  #refusedOn: number | null = null;

  constructor(leader: TenantLeader, options: TenantLeaderOptions) {
    this.#leader = leader;
    this.#options = options;
  }

  /** Throws OBS_PEER_*, and the errors of the sys tenant. */
  async find(): Promise<Need> {
    const { host, record } = this.#options;
    const { row } = this.#leader.role.view();
    // A loss certificate and a rollback read the log from a point that is not known yet.
    if (row.fenced !== null || row.sealed !== null || isUnfinished(row)) return everything;
    const base = row.role === 'PRIMARY' ? this.#ofPrimary() : await this.#ofSource();
    const registered = await host.store.followers(record.id);
    const seen = host.followers(record.incarnation);
    // The old primary's other standbys register here only when they follow this site.
    const expected = row.role === 'PRIMARY' && this.#hasOpenedRecently ? (row.siblings ?? []) : [];
    const sites = [...new Set([...registered, ...seen, ...expected].map(({ site }) => site))];
    // A failover may discard the log that a standby has not applied, and this site then counts it.
    const positionsOf = (site: string): number[] => {
      const copies = seen.filter(each => each.site === site);
      return copies.length === 0 ? [0] : copies.flatMap(({ ackedLsn, appliedLsn }) => [ackedLsn, appliedLsn]);
    };
    const positions = sites.filter(site => !base.sites.includes(site)).flatMap(positionsOf);
    return { from: lsn(Math.min(base.from, ...positions)), sites: [...base.sites, ...sites, host.siteId] };
  }

  #ofPrimary(): Need {
    const { serves, role, archive, pull } = this.#leader;
    const { row } = role.view();
    if (!serves) return everything;
    // A new primary continues the previous one's archive from wherever that ended.
    const isArchived = archive.dest !== null || archiveBefore(row, pull.archive) !== null;
    const archived = isArchived
      ? (archive.status()?.archivedLsn ?? 0)
      : this.#options.replica.log.state().end.lsn;
    return { from: lsn(Math.min(archived, this.#ofOldPrimary() ?? archived)), sites: [] };
  }

  /** An old primary that has lost nothing follows from the fork point. A later one is rewound instead. */
  #ofOldPrimary(): Lsn | null {
    const { host, record } = this.#options;
    const { opening, unfenced, replaced } = this.#leader.role.view().row;
    const old = unfenced ?? replaced ?? null;
    if (opening === null || old === null) return null;
    const isBack = host.followers(record.incarnation).some(({ site }) => site === old.site);
    return !isBack && this.#hasOpenedRecently ? opening.cut.lsn : null;
  }

  get #hasOpenedRecently(): boolean {
    const { opening } = this.#leader.role.view().row;
    return opening !== null && earliestWall(this.#options.host.clock) - opening.time <= forkKeepMs * 1_000;
  }

  async #ofSource(): Promise<Need> {
    const { source, session } = this.#leader.pull;
    // Its log came from an archive.
    if (source !== null && source.service === null)
      return { from: this.#options.replica.log.state().end.lsn, sites: [] };
    if (session.serial === this.#refusedOn) return everything;
    // Standbys that follow each other would otherwise pass the request round for ever.
    if (session.connection === null || this.#isAsking) return everything;
    this.#isAsking = true;
    try {
      return needSchema.safeParse(await session.connection.control(neededLogOp, {})).data ?? everything;
    } catch (error) {
      if (isRefusal(error)) this.#refusedOn = session.serial;
      throw error;
    } finally {
      this.#isAsking = false;
    }
  }
}
