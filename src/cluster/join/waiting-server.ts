/**
 * A server that is waiting to join a cluster. It prepares the plan it receives, and becomes a member when
 * notified of the decision. Each step is idempotent, and durable before it is acknowledged.
 *
 * A prepared plan can be replaced only by another plan for the same servers, and not after this server has
 * decided. So two plans that share a server are never both carried out.
 */
import { ObError } from '../../base/errors.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import type { ClusterFile, ClusterServer } from '../cluster-file.ts';
import {
  addressesOf,
  type JoinPlan,
  type JoinState,
  type ServerDescription,
  sameAddresses,
} from './join-plan.ts';

export interface WaitingServerPorts {
  /** The server's identity and location, from its configuration. */
  readonly description: Pick<
    ServerDescription,
    'nodeId' | 'address' | 'zone' | 'region' | 'clusterName' | 'version' | 'leaseMs'
  >;
  readonly directory: {
    readonly cluster: ClusterFile | null;
    contents(): Promise<string | null>;
    join(cluster: ClusterFile, secretKey: Uint8Array): Promise<void>;
  };
  /** Stores the prepared plan. It is durable when `save` resolves. */
  readonly store: { load(): Promise<JoinState | null>; save(state: JoinState | null): Promise<void> };
  /** Decrypts a plan's key, which was encrypted for `clusterId`. Throws if the cluster secret differs. */
  openKey(sealedKey: string, clusterId: string): Uint8Array;
}

export class WaitingServer {
  readonly #ports: WaitingServerPorts;
  readonly #joined = Promise.withResolvers<ClusterFile>();
  #state: JoinState | null;
  /** Serializes changes. */
  readonly #turns = new SerialQueue();

  private constructor(ports: WaitingServerPorts, state: JoinState | null) {
    this.#ports = ports;
    this.#state = state;
  }

  static async open(ports: WaitingServerPorts): Promise<WaitingServer> {
    return new WaitingServer(ports, await ports.store.load());
  }

  get address(): string {
    return this.#ports.description.address;
  }

  get state(): JoinState | null {
    return this.#state;
  }

  /** Resolves when this server belongs to a cluster. */
  get joined(): Promise<ClusterFile> {
    return this.#joined.promise;
  }

  async describe(): Promise<ServerDescription> {
    const { description, directory } = this.#ports;
    const clusterId = directory.cluster?.clusterId ?? null;
    const contents = clusterId === null ? await directory.contents() : null;
    return { ...description, clusterId, contents, join: this.#state };
  }

  prepare(plan: JoinPlan): Promise<void> {
    return this.#turns.run(async () => {
      if (this.#isMemberOf(plan.planId)) return;
      const { description, directory } = this.#ports;
      if (this.#state?.plan.planId === plan.planId) return;
      if (this.#state !== null && !this.#givesWayTo(plan)) throw this.#takesPartInOther();
      const contents = await directory.contents();
      if (contents !== null)
        throw new ObError('OBS_CLUSTER_SERVER_NOT_EMPTY', { address: description.address, what: contents });
      if (!plan.servers.some(server => isSame(server, description)))
        throw new ObError('OBS_CLUSTER_SERVER_REFUSED', {
          address: description.address,
          why: 'it is not the server named in the bootstrap plan',
        });
      // A plan that cannot be carried out is not prepared.
      this.#ports.openKey(plan.sealedKey, plan.planId);
      await this.#save({ plan, phase: 'prepared' });
    });
  }

  /** Records the decision at the deciding server. From here on the plan cannot be abandoned. */
  decide(planId: string): Promise<void> {
    return this.#turns.run(async () => {
      if (this.#isMemberOf(planId)) return;
      if (this.#state?.plan.planId !== planId) throw this.#takesPartInOther();
      if (this.#state.phase !== 'committing') await this.#save({ ...this.#state, phase: 'committing' });
    });
  }

  /** Makes this server a member, after the plan was decided. */
  commit(planId: string): Promise<void> {
    return this.#turns.run(async () => {
      if (this.#isMemberOf(planId)) return;
      if (this.#state?.plan.planId !== planId) throw this.#takesPartInOther();
      const { servers, sysNodes, sealedKey } = this.#state.plan;
      const { nodeId } = this.#ports.description;
      await this.#join({ clusterId: planId, nodeId, servers, sysNodes, firstSysNodes: sysNodes }, sealedKey);
    });
  }

  /** Discards a plan that will not be carried out. */
  abandon(planId: string): Promise<void> {
    return this.#turns.run(async () => {
      if (this.#state?.plan.planId !== planId) return;
      if (this.#state.phase === 'committing' || this.#ports.directory.cluster !== null)
        throw this.#takesPartInOther();
      await this.#save(null);
    });
  }

  /** Joins a running cluster. `sealedKey` is that cluster's encrypted key. */
  admit(cluster: Omit<ClusterFile, 'nodeId' | 'firstSysNodes'>, sealedKey: string): Promise<void> {
    return this.#turns.run(async () => {
      if (this.#isMemberOf(cluster.clusterId)) return;
      if (this.#state !== null && this.#state.plan.planId !== cluster.clusterId)
        throw this.#takesPartInOther();
      const { description, directory } = this.#ports;
      const contents = await directory.contents();
      if (contents !== null)
        throw new ObError('OBS_CLUSTER_SERVER_NOT_EMPTY', { address: description.address, what: contents });
      await this.#join({ ...cluster, nodeId: description.nodeId, firstSysNodes: [] }, sealedKey);
    });
  }

  async #join(cluster: ClusterFile, sealedKey: string): Promise<void> {
    const key = this.#ports.openKey(sealedKey, cluster.clusterId);
    await this.#ports.directory.join(cluster, key);
    await this.#save(null);
    this.#joined.resolve(cluster);
  }

  /** Throws OBS_CLUSTER_SERVER_OTHER_CLUSTER. */
  #isMemberOf(clusterId: string): boolean {
    const { cluster } = this.#ports.directory;
    if (cluster === null) return false;
    if (cluster.clusterId === clusterId) return true;
    const { address } = this.#ports.description;
    throw new ObError('OBS_CLUSTER_SERVER_OTHER_CLUSTER', { address, cluster: cluster.clusterId });
  }

  #givesWayTo(plan: JoinPlan): boolean {
    const state = this.#state;
    return state?.phase === 'prepared' && sameAddresses(addressesOf(state.plan), addressesOf(plan));
  }

  #takesPartInOther(): ObError {
    const servers = this.#state === null ? 'none' : addressesOf(this.#state.plan).join(', ');
    return new ObError('OBS_CLUSTER_BOOTSTRAP_OTHER', { address: this.#ports.description.address, servers });
  }

  async #save(state: JoinState | null): Promise<void> {
    await this.#ports.store.save(state);
    this.#state = state;
  }
}

const isSame = (one: ClusterServer, other: ClusterServer): boolean =>
  one.nodeId === other.nodeId && one.address === other.address && one.zone === other.zone;
