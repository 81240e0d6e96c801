/**
 * Raises a site's level of defaults. The level is in each server's data directory, because a server needs it
 * before the sys tenant opens. So every server must respond, and repeating an interrupted raise finishes it.
 */
import { z } from 'zod';
import type { RaisedDefaults, SettingChange } from '../../api/site/defaults-operations.ts';
import {
  type DefaultsLevel,
  defaultsLevels,
  lowerDefaults,
  newestDefaults,
} from '../../base/defaults-level.ts';
import { isObError, isSurvivable, ObError } from '../../base/errors.ts';
import { rootCallMs } from '../../base/limits.ts';
import { sysTenantId } from '../../base/scalars.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ServerEntry } from '../../cluster/topology.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { conditionsOf } from '../server-conditions.ts';
import { type PartnerRelease, partnerRefusal, type ServerRelease, serverRefusal } from './defaults-core.ts';
import { siteCallMs } from './limits.ts';
import type { SiteRoute } from './paired-site-client.ts';
import type { Pairing } from './site-store.ts';

export interface SiteDefaultsOptions {
  readonly node: ClusterNode;
  readonly calls: NodeCalls;
  readonly settings: {
    changesAt(level: DefaultsLevel): readonly SettingChange[];
    /** Records the level in this server's data directory, unless that has a later one. */
    raise(level: DefaultsLevel): Promise<void>;
  };
  /** These two work only at the root service. */
  readonly pairings: () => readonly Pairing[];
  readonly requestReleases: (route: SiteRoute) => Promise<unknown>;
}

const ofLevel = z.object({ level: z.enum(defaultsLevels) });
const releases = z.object({
  servers: z.array(z.object({ address: z.string().max(255), version: z.string().max(64) })),
});
const checkedSites = z.object({ checkedSites: z.array(z.string()), uncheckedSites: z.array(z.string()) });

export class SiteDefaults {
  readonly #options: SiteDefaultsOptions;

  constructor(options: SiteDefaultsOptions) {
    const { calls, settings } = options;
    this.#options = options;
    calls.onRequest('defaults.check-sites', body => this.#checkSites(parseBody(ofLevel, body).level));
    calls.onRequest('defaults.raise', body => settings.raise(parseBody(ofLevel, body).level));
  }

  /** Throws OBS_SITE_DEFAULTS_NOT_RAISED before it changes anything, or OBS_SITE_DEFAULTS_PARTLY_RAISED. */
  async raise(planOnly: boolean): Promise<RaisedDefaults> {
    const { node, calls, settings } = this.#options;
    const level = newestDefaults;
    const servers = await this.#servers();
    const reports = (await conditionsOf(calls, servers)).flatMap(({ address, configuration }) =>
      configuration?.levels === undefined ? [] : { address, ...configuration.levels },
    );
    const responding = reports.map(({ address }) => address);
    const refusal = serverRefusal(level, servers, responding);
    if (refusal !== null) throw refusal;
    // The root service may have to log in at a site before it can ask.
    const timing = { findMs: rootCallMs, timeoutMs: 3 * siteCallMs, repeatable: true };
    const sites = await node.leaders.ask(
      sysTenantId,
      'the root service',
      'defaults.check-sites',
      { level },
      timing,
    );
    if (!planOnly) for (const server of servers) await this.#raiseAt(server, level);
    return {
      from: reports.map(({ inEffect }) => inEffect).reduce(lowerDefaults, level),
      to: level,
      changes: settings.changesAt(level),
      toConfigure: reports.flatMap(({ address, configured }) => (configured === level ? [] : address)),
      toRestart: reports.flatMap(({ address, inEffect }) => (inEffect === level ? [] : address)),
      ...parseBody(checkedSites, sites),
    };
  }

  /** The response to a paired site that is about to raise its level. */
  async releases(): Promise<{ readonly servers: readonly ServerRelease[] }> {
    return { servers: (await this.#servers()).map(({ address, version }) => ({ address, version })) };
  }

  async #servers(): Promise<readonly ServerEntry[]> {
    const { node } = this.#options;
    const topology = await node.freshTopology();
    if (topology !== null && node.problem === null) return topology.servers;
    const why = node.problem ?? 'it has not responded yet';
    throw new ObError('OBS_CLUSTER_NO_LEADER', { what: 'the root service', why });
  }

  async #raiseAt({ nodeId, address }: ServerEntry, level: DefaultsLevel): Promise<void> {
    try {
      await this.#options.calls.request(nodeId, 'defaults.raise', { level }, { timeoutMs: rootCallMs });
    } catch (error) {
      if (!isObError(error)) throw error;
      throw new ObError('OBS_SITE_DEFAULTS_PARTLY_RAISED', { level, address, why: error.message }, error);
    }
  }

  async #checkSites(level: DefaultsLevel): Promise<z.output<typeof checkedSites>> {
    const partners = await Promise.all(this.#options.pairings().map(pairing => this.#releaseOf(pairing)));
    const refusal = partners.map(partner => partnerRefusal(level, partner)).find(each => each !== null);
    if (refusal !== undefined) throw refusal;
    return {
      checkedSites: partners.flatMap(({ site, kind }) => (kind === 'listed' ? site : [])),
      uncheckedSites: partners.flatMap(({ site, kind }) => (kind === 'listed' ? [] : site)),
    };
  }

  async #releaseOf({ site, from, secret }: Pairing): Promise<PartnerRelease> {
    if (from === null || secret === null) return { site, kind: 'no-address' };
    try {
      const response = releases.safeParse(await this.#options.requestReleases({ from, secret }));
      return response.success
        ? { site, kind: 'listed', ...response.data }
        : { site, kind: 'unreachable', why: 'its response is malformed' };
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      // Releases before 0.6.0 accept the login, and reject the request.
      return error.code === 'OBS_PEER_BAD_REQUEST'
        ? { site, kind: 'older' }
        : { site, kind: 'unreachable', why: error.message };
    }
  }
}
