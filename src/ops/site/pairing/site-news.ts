/**
 * Tells the paired sites what only this site has seen: who has asked for a role change, and that a restore
 * has found a tenant's archive damaged. Runs on the root service's leader. News is sent once, so a site that
 * is away misses it. A site that shares only an archive finds the damage in this site's standby report.
 *
 * Must never change a role or any data because of news: it records an event, or starts a check.
 */
import { z } from 'zod';
import type { ServerOperations } from '../../../api/operations.ts';
import type { StandbyReport } from '../../../archive/site-reports.ts';
import { ObError } from '../../../base/errors.ts';
import { FailureLog } from '../../../platform/failure-log.ts';
import type { ServicePorts } from '../../../platform/service-ports.ts';
import type { NewEvent } from '../../events/event-log.ts';
import { isReaderCredential } from './credential.ts';
import type { SiteRoute } from './paired-site-client.ts';
import type { Pairing } from '../site-store.ts';

const word = z.string().min(1).max(128);

const siteNews = z.discriminatedUnion('kind', [
  // The tenant is given by its name or its incarnation.
  z.object({ kind: z.literal('damage'), tenant: word }),
  z.object({
    kind: z.literal('command'),
    operation: word,
    tenant: word.nullable(),
    detail: z.object({
      caller: z.string(),
      via: z.string(),
      from: z.string(),
      arguments: z.string(),
      outcome: z.string(),
      changed: z.string().exactOptional(),
    }),
  }),
]);

type News = z.output<typeof siteNews>;

export interface SiteNewsOptions extends ServicePorts {
  readonly operations: Pick<ServerOperations, 'runJob'>;
  readonly tenants: () => readonly { readonly name: string; readonly incarnation: string }[];
  readonly pairings: () => readonly Pairing[];
  readonly send: (route: SiteRoute, news: News) => Promise<unknown>;
  readonly record: (event: NewEvent) => void;
}

/** `body` is unchecked JSON. Throws OBS_PEER_BAD_REQUEST. */
export function readNews(body: unknown): News {
  const { data } = siteNews.safeParse(body);
  if (data === undefined) throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'malformed news of a site' });
  return data;
}

export class SiteNews {
  /** The last damage that this site has found. */
  damage: StandbyReport['damage'];
  readonly #options: SiteNewsOptions;
  readonly #failures: FailureLog;
  /** The time of the last damage that each site has reported in the archive, by its id. */
  readonly #checked = new Map<string, number>();

  constructor(options: SiteNewsOptions) {
    this.#options = options;
    this.#failures = new FailureLog(options, 'paired sites');
  }

  /** Does not wait for the other sites. */
  tell(given: News): void {
    const { clock, pairings, send, onFatal } = this.#options;
    // The other site may know the tenant by another name.
    const news =
      given.kind === 'damage'
        ? { ...given, tenant: this.#find(given.tenant)?.incarnation ?? given.tenant }
        : given;
    if (!siteNews.safeParse(news).success) return;
    if (news.kind === 'damage') this.damage = { tenant: news.tenant, time: clock.wall() };
    for (const { from, secret } of pairings()) {
      if (from === null || secret === null || isReaderCredential(secret)) continue;
      this.#failures.attempt('send news', send({ from, secret }, news)).catch(onFatal);
    }
  }

  /** `site` is the name of the paired site that has sent it. */
  async receive(site: string, news: News): Promise<void> {
    if (news.kind === 'damage') return this.verifyArchive(news.tenant);
    const { operation, tenant, detail } = news;
    this.#options.record({
      module: 'ROLE',
      event: 'COMMAND',
      tenant,
      detail: { ...detail, operation, site },
    });
  }

  /** Checks each damage that a report shows once. */
  heed({ site, damage }: StandbyReport): void {
    if (damage === undefined || this.#checked.get(site) === damage.time) return;
    this.#checked.set(site, damage.time);
    this.verifyArchive(damage.tenant).catch(this.#options.onFatal);
  }

  /** Starts the job by whose result `status` goes. Does nothing for a tenant that this site does not have. */
  async verifyArchive(tenant: string): Promise<void> {
    const name = this.#find(tenant)?.name;
    if (name === undefined) return;
    await this.#failures.attempt('check an archive', this.#options.operations.runJob('archive-verify', name));
  }

  #find(tenant: string): ReturnType<SiteNewsOptions['tenants']>[number] | undefined {
    return this.#options.tenants().find(({ name, incarnation }) => name === tenant || incarnation === tenant);
  }
}
