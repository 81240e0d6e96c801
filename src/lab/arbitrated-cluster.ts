/**
 * A local cluster whose tenants have an even number of full replicas and an arbiter: 2F1A, or 4F1A (two data
 * centres of two servers each, with the arbiter in a third location).
 */
import type { ReplicaInfo, ServerEventInfo } from '../api/cluster/cluster-types.ts';
import { must } from '../base/assert.ts';
import { LocalArbiter } from './local-arbiter.ts';
import { LocalCluster, type LocalClusterOptions } from './local-cluster.ts';
import type { LocalSite } from './local-site.ts';
import { waitFor } from './wait.ts';

export type ArbitratedShape = '2F1A' | '4F1A';

const serversOf = { '2F1A': 2, '4F1A': 4 } as const;
const upgradeMs = 60_000;

export class ArbitratedCluster {
  readonly cluster: LocalCluster;
  readonly arbiter: LocalArbiter;
  readonly shape: ArbitratedShape;

  private constructor(shape: ArbitratedShape, cluster: LocalCluster, arbiter: LocalArbiter) {
    this.shape = shape;
    this.cluster = cluster;
    this.arbiter = arbiter;
  }

  /** Writes the configurations; nothing runs yet. */
  static async make(
    name: string,
    parent: string,
    shape: ArbitratedShape,
    options: Omit<LocalClusterOptions, 'servers'> & {
      /** Further keys of the arbiter's `listen` section. */
      readonly arbiterListen?: Readonly<Record<string, unknown>>;
    } = {},
  ): Promise<ArbitratedCluster> {
    const cluster = await LocalCluster.make(name, parent, { ...options, servers: serversOf[shape] });
    const secretFile = must(cluster.secretFile, 'the secret of a cluster of several servers');
    const { environment, arbiterListen } = options;
    const clusters = [{ name, secretFile }];
    const arbiter = new LocalArbiter(`${name}-arbiter`, parent, clusters, environment, arbiterListen);
    return new ArbitratedCluster(shape, cluster, arbiter);
  }

  /** One full replica on every server, also for the sys tenant, so that both survive the same faults. */
  get locality(): string {
    return this.cluster.servers.map((_, index) => `F@zone${index + 1}`).join(',');
  }

  /** Starts everything; at the first call the arbiter becomes the arbitration service. */
  async start(): Promise<void> {
    await Promise.all([this.arbiter.start(), this.cluster.start()]);
    await this.cluster.call('cluster-arbiter-add', { server: this.arbiter.address });
    if (this.shape === '2F1A') return;
    // A cluster of four servers begins with three replicas of the sys tenant.
    await this.cluster.call('tenant-alter', { name: 'sys', locality: this.locality });
    await this.cluster.call('tenant-alter', { name: 'sys', arbitration: true });
  }

  async createTenant(name: string, rootPassword: string): Promise<void> {
    await this.cluster.call('tenant-create', {
      name,
      rootPassword,
      locality: this.locality,
      arbitration: true,
    });
  }

  /** The leader, as reported by its own server. */
  async leading(tenant: string): Promise<ReplicaInfo | undefined> {
    const asked = this.cluster.running.map(server => server.api.call('cluster-status', {}));
    const told = await Promise.allSettled(asked);
    const leaders = told.flatMap(answer => {
      if (answer.status === 'rejected') return [];
      const { self, tenants, replicas } = answer.value;
      const id = tenants.find(({ name }) => name === tenant)?.tenantId;
      return replicas.filter(
        ({ tenantId, nodeId, role }) => tenantId === id && nodeId === self && role === 'LEADER',
      );
    });
    return leaders.sort((one, other) => other.proposalId - one.proposalId)[0];
  }

  /** Waits until no replica of these tenants or of `sys` is degraded, and returns the time taken. */
  async upgraded(...tenants: readonly string[]): Promise<number> {
    const since = performance.now();
    for (const tenant of [...tenants, 'sys'])
      await waitFor(`the upgrade of tenant ${tenant}`, upgradeMs, async () => {
        const leader = await this.leading(tenant).catch(() => undefined);
        return leader?.degraded.length === 0 && leader.members.length === this.cluster.servers.length;
      });
    return performance.now() - since;
  }

  async events(): Promise<readonly ServerEventInfo[]> {
    return (await this.cluster.call('cluster-events', {})).filter(({ module }) => module === 'ARBITRATION');
  }

  /** The servers of one data centre: half of all, with this one among them. */
  siteOf(server: LocalSite): readonly LocalSite[] {
    const { servers } = this.cluster;
    const half = servers.length / 2;
    return servers.indexOf(server) < half ? servers.slice(0, half) : servers.slice(half);
  }

  async kill(): Promise<void> {
    await Promise.all([this.cluster.kill(), this.arbiter.kill()]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}
