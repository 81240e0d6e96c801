/**
 * What an invited proxy learns after it has joined: the sites that were paired or replaced later, and each
 * site's current TLS key. It asks all of its sites, so it does not depend on the one that invited it. A file
 * keeps the result for the next start.
 */
import { readFileSync } from 'node:fs';
import { z } from 'zod';
import { clusterAccessSchema } from '../../api/proxy/fleet-protocol.ts';
import {
  type PairedSites,
  pairedSitesPath,
  pairedSitesSchema,
  pinSchema,
} from '../../api/proxy/proxy-access.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { pinnedUrl, pinOfUrl } from '../../client/pinned-url.ts';
import { askConfigServer } from '../../client/route-request.ts';
import { codeOf, nodeDisk } from '../../platform/disk.ts';
import type { Logger } from '../../platform/logger.ts';
import { setPinSuccessors } from '../../platform/pinned-tls.ts';
import { openFromFleet } from '../security/fleet-keys.ts';
import type { ProxyConfig, ProxySite } from './config.ts';

const requestMs = 15_000;
const learnedMax = 64;

const fileSchema = z.object({
  /** The token of the first site. What an earlier configuration learned does not apply to a new one. */
  owner: z.string(),
  sites: z.array(clusterAccessSchema.extend({ name: z.string() })),
  successors: z.record(pinSchema, pinSchema),
  replaced: z.array(z.string()).default([]),
});

export class LearnedSites {
  readonly #configured: readonly ProxySite[];
  readonly #path: string;
  readonly #logger: Logger;
  readonly #saves = new SerialQueue();
  /** The pairings that each site has reported, by its id. */
  readonly #known = new Map<string, readonly string[]>();
  readonly #state: z.output<typeof fileSchema>;
  #saved: string;
  #round = 0;

  constructor({ sites, cacheFile }: Pick<ProxyConfig, 'sites' | 'cacheFile'>, logger: Logger) {
    this.#configured = sites;
    this.#path = `${cacheFile}.sites`;
    this.#logger = logger;
    this.#state = { owner: sites[0]?.token ?? '', sites: [], successors: {}, replaced: [] };
    try {
      const stored = fileSchema.parse(JSON.parse(readFileSync(this.#path, 'utf8')));
      if (stored.owner === this.#state.owner) this.#state = stored;
    } catch (error) {
      if (codeOf(error) !== 'ENOENT')
        logger.warn({ path: this.#path }, 'ignoring the unreadable list of sites');
    }
    this.#saved = JSON.stringify(this.#state);
    setPinSuccessors(this.#state.successors);
  }

  /** The configured sites, and then the learned ones. */
  get sites(): readonly ProxySite[] {
    const learned = this.#state.sites.filter(({ id }) => !this.#configured.some(each => each.id === id));
    const all = [...this.#configured, ...learned.map(site => ({ ...site, invited: true }))];
    return all.filter(({ id }) => !this.#state.replaced.includes(id));
  }

  get successors(): Readonly<Record<string, string>> {
    return this.#state.successors;
  }

  /** Queries one server per site, in rotation. Never rejects, as the route watcher reports failed servers. */
  async refresh(
    urlsOf: (site: ProxySite) => readonly string[],
    onChange: () => Promise<void>,
  ): Promise<void> {
    this.#round += 1;
    const ask = async (site: ProxySite): Promise<void> => {
      const urls = urlsOf(site);
      const request = {
        url: urls[this.#round % urls.length] ?? '',
        path: pairedSitesPath,
        token: site.token,
        body: { known: this.#known.get(site.id) ?? [] },
        signal: AbortSignal.timeout(requestMs),
      };
      const { sealed } = await askConfigServer(request, z.object({ sealed: z.string() }));
      const before = JSON.stringify(this.#state);
      this.#merge(site, pairedSitesSchema.parse(JSON.parse(openFromFleet(site.key, sealed) ?? 'null')));
      await Promise.all([JSON.stringify(this.#state) === before ? undefined : onChange(), this.#save()]);
    };
    await Promise.allSettled(this.sites.filter(({ invited }) => invited).map(ask));
  }

  #merge(source: ProxySite, response: PairedSites): void {
    const state = this.#state;
    this.#known.set(source.id, response.known);
    state.replaced = [...new Set([...state.replaced, ...response.replaced])].slice(-learnedMax);
    const stored = pinOfUrl(source.urls[0] ?? '');
    if (stored !== undefined && response.pin !== (state.successors[stored] ?? stored)) {
      state.successors = { ...state.successors, [stored]: response.pin };
      setPinSuccessors(state.successors);
      this.#logger.info({ site: source.id, pin: response.pin }, 'a site has rotated its TLS key');
    }
    for (const { id, name, addresses, key, pin } of response.sites) {
      if (pin === undefined || this.sites.some(each => each.id === id)) continue;
      const urls = addresses.split(';').map(address => pinnedUrl(pin, address));
      // A site that was rebuilt has a new id under its old name.
      const others = state.sites.filter(each => each.name !== name);
      state.sites = [...others, { id, name, urls, token: source.token, key }].slice(-learnedMax);
      this.#logger.info({ site: name, addresses }, 'serving a newly paired site');
    }
  }

  #save(): Promise<void> {
    return this.#saves.run(async () => {
      const text = JSON.stringify(this.#state);
      if (text === this.#saved) return;
      try {
        await nodeDisk.replaceFile(this.#path, Buffer.from(text));
        this.#saved = text;
      } catch (error) {
        this.#logger.warn({ path: this.#path, error: String(error) }, 'failed to save the list of sites');
      }
    });
  }
}
