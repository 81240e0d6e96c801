/**
 * The root service's work for cold tenants: a poll of each paired site, a watermark for each location,
 * and their audits.
 */
import { isRetried, isSurvivable, ObError } from '../../base/errors.ts';
import { sysTenantId } from '../../base/scalars.ts';
import { isSilence } from '../../base/silence.ts';
import { BackgroundWork } from '../../platform/background-work.ts';
import { within } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import {
  auditAfterMs,
  auditGapMs,
  sitePollRefusedMs,
  coldCallMs,
  coldPollMs,
  pendingMsMax,
} from '../../replica/cold/limits.ts';
import { isHeard } from '../../replica/cold/report.ts';
import type { ColdView } from '../../replica/cold/view.ts';
import type { TenantHost } from '../../replica/host.ts';
import { type ColdEntry, watermarkKeyOf } from '../../sys/cold-record.ts';
import type { ColdTable } from '../../sys/cold-table.ts';
import { isReaderCredential } from '../site/pairing/credential.ts';
import type { PairedSiteClient, SiteRoute } from '../site/pairing/paired-site-client.ts';
import type { Pairing } from '../site/site-store.ts';
import { SitePoll } from './site-poll.ts';
import { coldVoters, speakerOf } from './placement.ts';
import { ColdWatermarks, type ColdWatermarksOptions } from './watermarks.ts';

export interface ColdKeeperOptions
  extends Pick<ColdWatermarksOptions, 'heedFailover' | 'store' | 'losses' | 'topology'> {
  readonly host: TenantHost;
  readonly table: ColdTable;
  readonly view: ColdView;
  readonly pairings: () => readonly Pairing[];
  readonly client: Pick<PairedSiteClient, 'ask' | 'siteAt' | 'disconnect'>;
  /** The name of the requests about cold tenants. */
  readonly op: string;
}

interface Link {
  /** The site that the route has led to. Null after a site poll has failed. */
  reached: { readonly site: string; readonly route: SiteRoute } | null;
  /**
   * The site poll holds the position up to which the other site's changes have been read. It is kept when the
   * connection fails, so that a new connection reads only the later changes.
   */
  followed: { readonly site: string; readonly poll: SitePoll } | null;
  /** When the next round of the site poll may begin. Infinite while a round runs. */
  dueAt: number;
  /** Settles with the next round that begins. */
  awaited?: PromiseWithResolvers<void> | undefined;
}

export class ColdKeeper {
  readonly reviews: BackgroundWork;
  readonly #options: ColdKeeperOptions;
  /** By the pairing's credential. */
  readonly #links = new Map<string, Link>();
  readonly #watermarks: ColdWatermarks;
  readonly #failures: FailureLog;
  readonly #ticks: Periodic;
  #reviewed = { at: Number.NEGATIVE_INFINITY, servers: '' };

  constructor(options: ColdKeeperOptions) {
    const { clock, onFatal } = options.host;
    this.#options = options;
    this.#failures = new FailureLog(options.host, 'cold tenants');
    this.reviews = new BackgroundWork(options.host, {
      subject: 'cold tenants',
      what: 'review their records',
    });
    this.#watermarks = new ColdWatermarks({ ...options, isPaired: () => options.pairings().length > 0 });
    this.#ticks = new Periodic(clock, coldPollMs, () => this.#tick(), onFatal).start({ runNow: true });
  }

  stop(): void {
    this.#ticks.stop();
    this.#links.clear();
    this.#watermarks.stop();
  }

  /** Asks a site that responds to site polls. Throws OBS_PEER_UNREACHABLE, and what that site throws. */
  async askSite(site: string, body: object): Promise<unknown> {
    const { client, op } = this.#options;
    for (const { reached } of this.#links.values())
      if (reached?.site === site) return client.ask(reached.route, { op, body, timeoutMs: coldCallMs, site });
    throw new ObError('OBS_PEER_UNREACHABLE', {
      address: site,
      why: 'the poll of its cold tenants is not connected',
    });
  }

  /** Resolves when a site poll that begins after this call has ended. Throws what `askSite` throws. */
  async nextSitePoll(site: string): Promise<void> {
    const link = [...this.#links.values()].find(({ followed }) => followed?.site === site);
    if (link !== undefined) {
      link.awaited ??= Promise.withResolvers();
      const ended = link.awaited.promise.then(() => true);
      this.#startPolls();
      if (await within(this.#options.host.clock, coldCallMs, ended)) return;
    }
    throw new ObError('OBS_PEER_UNREACHABLE', {
      address: site,
      why: 'the poll of its cold tenants is overdue',
    });
  }

  async #tick(): Promise<void> {
    this.#startPolls();
    if (this.#options.view.head === null) return;
    this.#watermarks.step();
    await this.reviews.attempt(() => this.#review());
  }

  #startPolls(): void {
    const { host, pairings } = this.#options;
    for (const secret of this.#links.keys())
      if (!pairings().some(each => each.secret === secret)) this.#links.delete(secret);
    for (const { from, secret } of pairings()) {
      if (from === null || secret === null || isReaderCredential(secret)) continue;
      const link = this.#links.get(secret) ?? { reached: null, followed: null, dueAt: 0 };
      this.#links.set(secret, link);
      if (host.clock.now() >= link.dueAt) this.#poll(link, { from, secret }).catch(host.onFatal);
    }
  }

  async #poll(link: Link, route: SiteRoute): Promise<void> {
    const { host, table, view, client } = this.#options;
    const { clock } = host;
    const began = clock.now();
    const { awaited } = link;
    link.awaited = undefined;
    link.dueAt = Number.POSITIVE_INFINITY;
    try {
      if (link.reached?.route.from !== route.from) link.reached = { route, site: await client.siteAt(route) };
      if (this.#links.get(route.secret) !== link) return;
      const { site } = link.reached;
      const ask = (after: number): Promise<unknown> => this.askSite(site, { kind: 'beat', after });
      const terms = () => host.siteLease.terms;
      if (link.followed?.site !== site)
        link.followed = { site, poll: new SitePoll({ clock, table, view, peer: site, ask, terms }) };
      await link.followed.poll.round();
      link.dueAt = 0;
      awaited?.resolve();
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      awaited?.reject(error);
      this.#failures.note('poll the paired site', error);
      if (link.reached !== null && isSilence(error)) {
        host.sightings.fellSilent(link.reached.site, began);
        client.disconnect(link.reached.route);
      }
      link.reached = null;
      link.dueAt = clock.now() + (isRetried(error, 'slowly') ? sitePollRefusedMs : coldPollMs);
    }
  }

  /**
   * Wakes the tenants that may no longer be cold, and the one whose audit is due. Opening a tenant checks its
   * pages and its archive.
   */
  async #review(): Promise<void> {
    const { host, table, view } = this.#options;
    const topology = this.#options.topology();
    const [at, wall] = [host.clock.now(), host.clock.wall()];
    const servers = topology?.servers.map(({ status }) => status).join() ?? '';
    if (topology === null || (at - this.#reviewed.at < auditGapMs && servers === this.#reviewed.servers))
      return;
    const isOlder = ({ time }: ColdEntry, ms: number): boolean => wall - time > ms * 1_000;
    const entries = [...view.entries.values()];
    // This server leads the sys tenant, so a majority of the sys replicas is up. If the topology shows no
    // such majority, the servers' heartbeats are only late. The tenants with a replica on this server then
    // keep their records, or late heartbeats would wake them all. That is safe because this server still
    // removes a primary's record when another site probes it (`LocalColdTenants.noteProbe`).
    const areLate = speakerOf(topology, sysTenantId) === null;
    const lacksMajority = ({ id }: ColdEntry): boolean =>
      speakerOf(topology, id) === null &&
      !(areLate && coldVoters(topology, id)?.includes(host.self) === true);
    // This primary cooled while its archive was unavailable, and the site has restarted since. It now needs
    // the archive to open, and only a leader reports that, so the tenant is woken.
    const owesArchiveCheck = ({ role, owes, number }: ColdEntry): boolean =>
      role === 'PRIMARY' && owes?.archive === true && number <= table.site.run;
    await table.release(entries.filter(owesArchiveCheck));
    // A tenant without a majority cannot answer another site, which may take it for dead and fail over. Its
    // record is removed, so that it loses its restart check waiver.
    await table.release(
      entries.filter(each => lacksMajority(each) || (each.isPending === true && each.isDue === true)),
    );
    const resting = entries.filter(({ isDue }) => isDue !== true);
    const unfit = resting.filter(
      each =>
        coldVoters(topology, each.id) === null || (each.isPending === true && isOlder(each, pendingMsMax)),
    );
    // An audit waits until the tenant's paired site and archive are reachable. Otherwise it could not check
    // everything, and the tenant would have to wake again when the outage ends.
    const isReachable = (each: ColdEntry): boolean =>
      (each.peer === null || isHeard(table.site, each.peer, wall)) &&
      (table.archives[watermarkKeyOf(each) ?? '']?.problem ?? null) === null;
    const unaudited = resting
      .filter(each => isOlder(each, auditAfterMs) && isReachable(each))
      .sort((one, other) => one.time - other.time);
    await table.flag([...unfit, ...unaudited.slice(0, 1)], { isDue: true });
    this.#reviewed = { at, servers };
  }
}
