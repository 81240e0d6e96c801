/**
 * What an invited proxy learns after it has joined: the pairs that were added to its configuration, the sites
 * that were paired or replaced later, and each site's current TLS key. It asks all of its sites, so it does
 * not depend on the one that invited it. A file keeps the result for the next start.
 *
 * Must never let a site change what the proxy knows of another pair.
 */
import { readFileSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { z } from 'zod';
import { clusterAccessSchema } from '../../api/proxy/fleet-protocol.ts';
import {
  type PairedSites,
  pairedSitesPath,
  pairedSitesSchema,
  pinSchema,
} from '../../api/proxy/proxy-access.ts';
import { messageOf } from '../../base/errors.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { pinnedUrl, pinOfUrl } from '../../client/pinned-url.ts';
import { askConfigServer } from '../../client/route-request.ts';
import { codeOf, nodeDisk } from '../../platform/disk.ts';
import type { Logger } from '../../platform/logger.ts';
import { setPinSuccessors } from '../../platform/pinned-tls.ts';
import { openFromFleet } from '../security/fleet-keys.ts';
import { type ProxyConfig, type ProxySite, readProxyConfig } from './config.ts';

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
  #configured: readonly ProxySite[];
  readonly #configFile: string | undefined;
  /** Identifies the content of that file when it was last read. */
  #configStamp = '';
  readonly #path: string;
  readonly #logger: Logger;
  readonly #saves = new SerialQueue();
  /** The pairings that each site has reported, by its id. */
  readonly #known = new Map<string, readonly string[]>();
  /** The ids of the sites that have not responded to the last request yet. */
  readonly #asked = new Set<string>();
  /** How many requests each site has got, by its id. */
  readonly #turns = new Map<string, number>();
  readonly #state: z.output<typeof fileSchema>;
  #saved: string;

  constructor({ sites, cacheFile, file }: Pick<ProxyConfig, 'sites' | 'cacheFile' | 'file'>, logger: Logger) {
    this.#configFile = file;
    this.#configured = sites;
    this.#path = `${cacheFile}.sites`;
    this.#logger = logger;
    this.#state = { owner: sites[0]?.token ?? '', sites: [], successors: {}, replaced: [] };
    try {
      const stored = fileSchema.parse(JSON.parse(readFileSync(this.#path, 'utf8')));
      const { owner } = this.#state;
      // The added pairs remain when the first is removed or invited again.
      if (stored.owner === owner || sites.some(({ pair }) => pair !== undefined))
        this.#state = { ...stored, owner, sites: stored.sites.filter(each => this.#originOf(each)) };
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
    return [
      ...this.#configured,
      ...learned.map(site => ({ ...site, invited: true, pair: this.#originOf(site)?.pair })),
    ].filter(({ id }) => !this.#state.replaced.includes(id));
  }

  /** A learned site has the token of the configured one that led to it. */
  #originOf({ token }: Pick<ProxySite, 'token'>): ProxySite | undefined {
    return this.#configured.find(each => each.token === token);
  }

  get successors(): Readonly<Record<string, string>> {
    return this.#state.successors;
  }

  /**
   * Queries one server per site, in rotation. Calls may overlap, so that a hung site delays no other. Never
   * rejects, as the route watcher reports failed servers.
   */
  async refresh(
    urlsOf: (site: ProxySite) => readonly string[],
    onChange: () => Promise<void>,
  ): Promise<void> {
    const ask = async (site: ProxySite): Promise<void> => {
      const urls = urlsOf(site);
      const turn = this.#turns.get(site.id) ?? 0;
      this.#turns.set(site.id, turn + 1);
      const request = {
        url: urls[turn % urls.length] ?? '',
        path: pairedSitesPath,
        token: site.token,
        body: { known: this.#known.get(site.id) ?? [] },
        signal: AbortSignal.timeout(requestMs),
      };
      this.#asked.add(site.id);
      const { sealed } = await askConfigServer(request, z.object({ sealed: z.string() })).finally(() =>
        this.#asked.delete(site.id),
      );
      const before = JSON.stringify(this.#state);
      this.#merge(site, pairedSitesSchema.parse(JSON.parse(openFromFleet(site.key, sealed) ?? 'null')));
      await Promise.all([JSON.stringify(this.#state) === before ? undefined : onChange(), this.#save()]);
    };
    const due = this.sites.filter(({ id, invited }) => invited === true && !this.#asked.has(id));
    await Promise.allSettled([...due.map(ask), this.#readAddedPairs(onChange)]);
  }

  /** Any other change of the file needs a restart. */
  async #readAddedPairs(onChange: () => Promise<void>): Promise<void> {
    const path = this.#configFile;
    if (path === undefined) return;
    const status = await stat(path);
    const stamp = `${status.ino} ${status.ctimeMs}`;
    // A second read of a pipe would block.
    if (!status.isFile() || stamp === this.#configStamp) return;
    this.#configStamp = stamp;
    let listed: readonly ProxySite[];
    try {
      listed = readProxyConfig(path).sites;
    } catch (error) {
      this.#logger.warn({ path, error: messageOf(error) }, 'ignoring the invalid configuration');
      return;
    }
    const added = listed.filter(
      ({ id, pair }) => pair !== undefined && !this.#configured.some(each => each.id === id),
    );
    if (added.length === 0) return;
    this.#configured = [...this.#configured, ...added];
    await onChange();
  }

  #merge(source: ProxySite, response: PairedSites): void {
    const state = this.#state;
    this.#known.set(source.id, response.known);
    const unrelated = new Set(this.sites.filter(({ pair }) => pair !== source.pair).map(({ id }) => id));
    const replaced = response.replaced.filter(id => !unrelated.has(id));
    state.replaced = [...new Set([...state.replaced, ...replaced])].slice(-learnedMax);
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
      const others = state.sites.filter(
        each => each.name !== name || this.#originOf(each)?.pair !== source.pair,
      );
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
