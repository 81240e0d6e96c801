/**
 * Finds the oldest log that another site or an archive may still ask this leader for. A standby may become
 * the primary, so it also keeps what its source keeps for the archive and for the other standbys. Its request
 * names its own standbys: after a failover to one of them, the old primary counts the log that it lacked.
 *
 * Must never guess: a reader whose position is unknown needs all the log (L12).
 */
import { z } from 'zod';
import { isObError } from '../../base/errors.ts';
import { followersMax } from '../../base/limits.ts';
import { type Lsn, lsn } from '../../base/scalars.ts';
import { earliestWall } from '../../platform/clock.ts';
import { isUnfinished } from '../../role/row.ts';
import { forkKeepMs } from '../rejoin/limits.ts';
import type { TenantLeaderOptions } from './leader-services.ts';
import { archiveBefore } from './next-step.ts';
import type { TenantLeader } from './tenant-leader.ts';

/** A standby's request to its source. */
export const neededLogOp = 'needed-log';

/** `sites` are those that `from` accounts for. */
const needSchema = z.object({ from: z.int().min(0).transform(lsn), sites: z.array(z.string()) });
type Need = z.output<typeof needSchema>;

/** The standbys behind the site that asks, each with the oldest log that it needs. */
const requestSchema = z.object({
  downstream: z.array(z.tuple([z.string(), z.int().min(0)])).max(followersMax),
});
type Positions = readonly (readonly [site: string, from: number])[];

const everything: Need = { from: lsn(0), sites: [] };

export class NeededLog {
  readonly #leader: TenantLeader;
  readonly #options: TenantLeaderOptions;
  /** What each standby last reported of those behind it. */
  readonly #cascades = new Map<string, Positions>();
  /** The sites in the sys tenant at the last search, and those that have logged in since. */
  #registered = new Set<string>();
  /** The connection and the sites of the last announcement. */
  #announced = '';
  #isAsking = false;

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
    this.#registered = new Set((await host.store.followers(record.id)).map(({ site }) => site));
    const base = row.role === 'PRIMARY' ? this.#ofPrimary() : await this.#ofSource();
    const standbys = this.#ofStandbys();
    const positions = [...standbys, ...this.#behind(standbys)].flatMap(([site, from]) =>
      base.sites.includes(site) ? [] : from,
    );
    const readers = host.readers(record.incarnation).map(({ ackedLsn }) => ackedLsn);
    const sites = [...base.sites, ...standbys.map(([site]) => site), host.siteId];
    return { from: lsn(Math.min(base.from, ...positions, ...readers)), sites };
  }

  /** Responds to the request of a standby at `site`. */
  serve(site: string, body: unknown): Promise<Need> {
    const known = new Map(this.#ofStandbys());
    for (const each of this.#cascades.keys()) if (!known.has(each)) this.#cascades.delete(each);
    this.#cascades.set(site, requestSchema.safeParse(body).data?.downstream ?? []);
    return this.find();
  }

  noteLogin(site: string): void {
    this.#registered.add(site);
    this.announce();
  }

  /** Names new standbys to the source at once, because its next checkpoint may come before this site's. */
  announce(): void {
    const { host, record } = this.#options;
    const { connection, serial } = this.#leader.pull.session;
    if (connection === null) return;
    const downstream = this.#downstream();
    const announced = [serial, ...downstream.map(([site]) => site)].join();
    if (downstream.length === 0 || announced === this.#announced) return;
    this.#announced = announced;
    connection.control(neededLogOp, { downstream }).catch((error: unknown) => {
      if (!isObError(error)) return host.onFatal(error);
      host.logger.debug({ tenant: record.name, code: error.code }, 'cannot name the standbys to the source');
    });
  }

  #ofStandbys(): Positions {
    const { host, record } = this.#options;
    const { row } = this.#leader.role.view();
    const seen = host.followers(record.incarnation);
    // The old primary's other standbys register here only when they follow this site.
    const expected = row.role === 'PRIMARY' && this.#hasOpenedRecently ? (row.siblings ?? []) : [];
    const sites = new Set([...this.#registered, ...[...seen, ...expected].map(({ site }) => site)]);
    return [...sites].map(site => {
      // A failover may discard the log that a standby has not applied, and this site then counts it.
      const ends = seen.flatMap(each => (each.site === site ? [each.ackedLsn, each.appliedLsn] : []));
      return [site, ends.length === 0 ? 0 : Math.min(...ends)];
    });
  }

  /** The cascaded standbys that this site knows only through `standbys`. */
  #behind(standbys: Positions): Positions {
    const sites = standbys.map(([site]) => site);
    const source = this.#leader.pull.session.connection?.peer.site;
    return sites
      .flatMap(site => (site === source ? [] : (this.#cascades.get(site) ?? [])))
      .filter(([site]) => site !== this.#options.host.siteId && !sites.includes(site));
  }

  #downstream(): Positions {
    const { host, record } = this.#options;
    const { role, pull } = this.#leader;
    const seen = host.followers(record.incarnation);
    const { openings, siblings = [] } = role.view().row;
    // Primaries and siblings are registered too, because they log in for their checks.
    const isVisitor = (site: string): boolean =>
      !seen.some(each => each.site === site) && [...openings, ...siblings].some(each => each.site === site);
    const standbys = this.#ofStandbys();
    return [...standbys, ...this.#behind(standbys)]
      .filter(([site]) => site !== pull.session.connection?.peer.site && !isVisitor(site))
      .toSorted(([, one], [, other]) => one - other)
      .slice(0, followersMax);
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
    // Standbys that follow each other would otherwise pass the request round for ever.
    if (session.connection === null || this.#isAsking) return everything;
    this.#isAsking = true;
    try {
      const reply = await session.connection.control(neededLogOp, { downstream: this.#downstream() });
      return needSchema.safeParse(reply).data ?? everything;
    } finally {
      this.#isAsking = false;
    }
  }
}
