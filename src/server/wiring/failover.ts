/** Connects automatic failover to the root service, this site's servers, the paired site and the observer. */
import type { AutoFailoverInfo } from '../../api/site/auto-failover-types.ts';
import { isSurvivable } from '../../base/errors.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { notRootLeader } from '../../cluster/not-leader.ts';
import { serveFailoverCalls } from '../../ops/auto-failover/call-handlers.ts';
import { opsCalls } from '../../ops/calls.ts';
import type { NewEvent } from '../../ops/events/event-log.ts';
import { FailoverControl } from '../../ops/auto-failover/failover-control.ts';
import { FailoverStore } from '../../ops/auto-failover/failover-store.ts';
import { cannotEnable } from '../../ops/auto-failover/observer-choice.ts';
import type { ProcessLink, ProcessRoute } from '../../ops/auto-failover/observer-link.ts';
import type { FailoverPorts, PeerLink } from '../../ops/auto-failover/ports.ts';
import type { SiteControl } from '../../ops/site/site-control.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { ReplicaSet } from '../../replica/lifecycle/replica-set.ts';
import { openHostStore } from '../../replica/sites/host-store.ts';
import type { RootTerm } from '../../replica/sys-tenant.ts';
import { toServer } from '../../rpc/call-table.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';
import { SysSession } from '../../sys/sys-session.ts';
import { connectObserver } from '../observer/client.ts';
import { pairedSiteClient, siteOps } from './paired-site.ts';
import type { Service, StepDown } from './services.ts';

export interface FailoverComponentsOptions {
  readonly host: TenantHost;
  readonly replicas: Pick<ReplicaSet, 'sys'>;
  readonly isDiskStuck: () => boolean;
  readonly node: ClusterNode;
  readonly operations: FailoverPorts['operations'];
  readonly calls: NodeCalls;
  readonly box: SecretBox;
  readonly site: () => SiteControl;
  /** As `site`, but null until that service has started. */
  readonly startedSite: () => SiteControl | null;
  readonly changeGroup: FailoverPorts['changeGroup'];
  readonly coldRoles: NonNullable<FailoverPorts['coldRoles']>;
  readonly record: (event: NewEvent) => void;
}

export class FailoverComponents implements Service {
  /** The simulator replaces this. */
  static connectObserver: (route: ProcessRoute, host: TenantHost) => ProcessLink = connectObserver;
  readonly #options: FailoverComponentsOptions;
  #control: FailoverControl | null = null;

  constructor(options: FailoverComponentsOptions) {
    this.#options = options;
    serveFailoverCalls(options.calls, options.host, () => this.control());
  }

  async lead({ engine, epoch }: RootTerm): Promise<StepDown> {
    const { host, node, box, operations, site, record } = this.#options;
    const store = new FailoverStore(new SysSession(engine), box, host.clock);
    const control = await FailoverControl.open({
      ...host,
      site: { id: host.siteId, name: host.clusterName },
      store,
      operations,
      changeGroup: this.#options.changeGroup,
      promotions: {
        run: async (...batch) => {
          await site().catalogue.names.holdDuring('failover', () => site().promotions.run(...batch));
          this.#options.startedSite()?.archivePromoted().catch(host.onFatal);
        },
      },
      coldRoles: () => {
        // In a new term, this service starts before the cold tenants' service. A failover that resumed in
        // between would find no cold tenants, and so would wake them all. `node.root()` throws until the root
        // service has started, and the failover is then tried again.
        node.root();
        return this.#options.coldRoles();
      },
      coldTenants: () => {
        const cold = this.#options.coldRoles();
        const tenants = node
          .root()
          .rootState.topology.tenants.filter(({ tenantId }) => cold?.isCold(tenantId));
        return new Map(tenants.map(({ name, tenantId }) => [name, tenantId]));
      },
      leads: () => {
        const log = this.#options.replicas.sys?.replica.log;
        return log?.state().proposalId === epoch && log.holdsLease();
      },
      record,
      pairings: () => site().pairings,
      isDiskStuck: this.#options.isDiskStuck,
      openArchive: (location, access, timing) => openHostStore(host, location, access, timing),
      sharedArchive: user => this.#options.startedSite()?.sharedArchive(user) ?? null,
      connectObserver: route => FailoverComponents.connectObserver(route, this.#options.host),
      connectPeer: (user, purpose) => this.#connectPeer(user, purpose === 'leases'),
      listPeer: user => site().incarnationsAt(user),
      compared: user => this.#options.startedSite()?.comparedWith(user),
      canAssure: async peer => !(await store.hasFollowerBeyond([host.siteId, peer])),
      askServers: reset => this.#askServers(reset),
    }).catch(async (error: unknown) => {
      await store.close();
      throw error;
    });
    this.#control = control;
    // The root service acts for the cold tenants, so this server needs the lease even if it leads no tenant.
    if (control.needsLease()) host.siteLease.require();
    return () => {
      this.#control = null;
      control.stop();
      return store.close();
    };
  }

  recentInfo(): AutoFailoverInfo | undefined {
    return this.#control?.recentInfo();
  }

  /** Throws OBS_CLUSTER_NOT_LEADER unless this server leads the root service. */
  control(): FailoverControl {
    if (this.#control !== null) return this.#control;
    throw notRootLeader(this.#options.host.self, this.#options.node.leaders);
  }

  async #askServers(reset: boolean): Promise<number> {
    const { calls, node, host } = this.#options;
    const { servers } = node.root().rootState.topology;
    await Promise.all(
      servers.map(async ({ nodeId, address }) => {
        try {
          await opsCalls.ask(toServer(calls, nodeId), 'failover.enforce', { reset });
        } catch (error) {
          if (!isSurvivable(error)) throw error;
          const server = `server ${address} of ${host.clusterName}`;
          throw cannotEnable(
            `${server} does not respond`,
            'start that server, or remove it from the cluster',
          );
        }
      }),
    );
    return servers.length;
  }

  /** Each link has a connection of its own, so that no other request delays a renewal. */
  #connectPeer(user: string, isPatient: boolean): PeerLink {
    const { host, site } = this.#options;
    const client = pairedSiteClient(host, () => true);
    return {
      ask: async (body, timeoutMs) =>
        client.ask(site().routeTo(user), { op: siteOps.failover, body, timeoutMs, isPatient }),
      close: () => client.stop(),
    };
  }
}
