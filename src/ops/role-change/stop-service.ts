/** Connects the handover of a stopping server to the paired site, the root service and the tenants. */
import { sourceSiteOf } from '../../api/status/source-site.ts';
import { type RoleChangeOutcome, siteInputs } from '../../api/site/site-types.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { ObError } from '../../base/errors.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { opsCalls } from '../calls.ts';
import type { NewEvent } from '../events/event-log.ts';
import type { SiteControl } from '../site/site-control.ts';
import type { BatchCommand } from './cold-batch.ts';
import { StopHandover } from './stop-handover.ts';
import { userOf } from '../site/pairing/credential.ts';
import type { PairedSiteClient, SiteRoute } from '../site/pairing/paired-site-client.ts';
import type { Pairing } from '../site/site-store.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';

export interface StopServiceOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly node: ClusterNode;
  readonly calls: NodeCalls;
  /** `started` is null, and `control` throws, unless this server leads the root service. */
  readonly site: { readonly started: SiteControl | null; control(): SiteControl };
  readonly newClient: () => PairedSiteClient;
  readonly record: (event: NewEvent) => void;
}

export class StopService {
  readonly #options: StopServiceOptions;
  readonly #handover: StopHandover;

  constructor(options: StopServiceOptions) {
    this.#options = options;
    this.#handover = new StopHandover({ ...options.host, switchOver: isOver => this.#switchOver(isOver) });
    opsCalls.serve(options.calls, { 'site.stopping': ({ user, request }) => this.#take(user, request) });
  }

  async #take(user: string, request: Parameters<StopHandover['take']>[0]): Promise<unknown> {
    // While the root service is starting, this makes the other site ask again.
    this.#options.node.root();
    await this.#options.host.siteLease.requireIfEnrolled();
    if (this.#options.host.siteLease.terms === 'unknown')
      throw new ObError('OBS_PEER_NOT_READY', { tenant: 'sys', why: 'its server is starting' });
    const pairing = this.#pairing;
    if (!this.#isAutomatic || pairing === undefined || userOf(pairing.secret) !== user)
      throw new ObError('OBS_PEER_BAD_REQUEST', {
        what: 'automatic failover is not enabled with that site',
      });
    return this.#handover.take(request);
  }

  /**
   * Call first in a clean stop, while everything still serves. Does nothing unless this is the only server of
   * a site with automatic failover.
   */
  async leave(isHurried: () => boolean): Promise<void> {
    const { node, registry } = this.#options;
    const pairing = this.#pairing;
    if (pairing === undefined || node.topology?.servers.length !== 1) return;
    const isPeerStopping = this.#isAutomatic && (await this.#give(pairing, isHurried));
    const leaders = registry.userTenants.flatMap(({ leadership }) => leadership ?? []);
    for (const leader of leaders) leader.isStopping = true;
    // If both sites stop, their primaries keep their promises, so that either can serve alone afterwards.
    if (!isPeerStopping) await Promise.all(leaders.map(leader => leader.standbyProtection.leave()));
  }

  /** The other site of the automatic failover. */
  get #pairing(): (Pairing & SiteRoute) | undefined {
    const { terms } = this.#options.host.siteLease;
    const peer = terms === 'unknown' ? undefined : terms?.peer;
    return this.#options.site.started?.pairings.find(
      (each): each is Pairing & SiteRoute =>
        peer !== undefined && each.id === peer && each.from !== null && each.secret !== null,
    );
  }

  /** With `--manual`, only an operator changes roles. */
  get #isAutomatic(): boolean {
    return this.#options.host.siteLease.failoverMs !== undefined;
  }

  /** Returns whether the other site is stopping too. */
  async #give(pairing: Pairing & SiteRoute, isHurried: () => boolean): Promise<boolean> {
    const { host } = this.#options;
    // The connection is its own, so that it waits behind no listing and delays no renewal.
    const client = this.#options.newClient();
    host.logger.info({ site: pairing.site }, 'handing the primaries over');
    const { state, detail } = await this.#handover
      .give((body, timeoutMs) => client.ask(pairing, { op: 'site.stopping', body, timeoutMs }), isHurried)
      .finally(() => client.stop());
    host.logger[state === 'ended' ? 'info' : 'warn'](
      { site: pairing.site, detail },
      'the handover has ended',
    );
    return state === 'stopping';
  }

  async #switchOver(isOver: () => boolean): Promise<readonly RoleChangeOutcome[]> {
    const { site, record } = this.#options;
    const control = site.control();
    const pairing = this.#pairing;
    if (pairing === undefined) return [];
    // A delayed standby is kept for another purpose, and a promotion would end its delay.
    const covers = ({ role, standby }: TenantInfo): boolean =>
      role === 'STANDBY' &&
      standby !== null &&
      (standby.applyDelayMs ?? 0) === 0 &&
      sourceSiteOf(standby, [pairing]) === pairing.id;
    const command: BatchCommand = {
      ...siteInputs.roleChange.parse({ kind: 'switchover' }),
      forStop: { covers, isOver },
    };
    const outcomes = await control.changeRoles(command);
    const count = (wanted: string): number => outcomes.filter(({ state }) => state === wanted).length;
    const detail = { site: pairing.site, switched: count('done'), failed: count('failed') };
    if (detail.switched + detail.failed > 0)
      record({ module: 'ROLE', event: 'AUTO_FAILOVER_HANDED_OVER', tenant: null, detail });
    return outcomes;
  }
}
