/**
 * Admits servers to a running cluster: those added by an operator, and those that restart with an empty data
 * directory and replace their previous node.
 */
import type { Progress } from '../../api/tenant-types.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { rootOrderMs } from '../../base/limits.ts';
import type { MonoMs, NodeId } from '../../base/scalars.ts';
import { toAddress } from '../../rpc/call-table.ts';
import { clusterCalls } from '../calls.ts';
import type { ServerDescription } from '../join/join-plan.ts';
import { silentServerProbeMs } from '../limits.ts';
import type { RootContext } from './root-context.ts';
import { sysTenant } from './root-state.ts';

export class RootJoins {
  readonly #context: RootContext;
  #probedAt: MonoMs;

  constructor(context: RootContext) {
    this.#context = context;
    this.#probedAt = context.now;
  }

  /**
   * Resolves when the server has reported. A repeated call admits a server that was recorded but not reached.
   * Throws OBS_CLUSTER_SERVER_*, OBS_CLUSTER_ZONE_MISMATCH.
   */
  async addServer(address: string, zone: string | null, progress: Progress): Promise<void> {
    const { rootState, options } = this.#context;
    const known = rootState.servers.findLast(entry => entry.address === address);
    const server = await this.#describe(address);
    const isMember = server.clusterId === options.clusterId;
    if (known !== undefined && (known.nodeId !== server.nodeId || isMember))
      throw new ObError('OBS_CLUSTER_SERVER_EXISTS', { address });
    this.#mustFit(server);
    if (server.address !== address)
      throw new ObError('OBS_CLUSTER_SERVER_REFUSED', {
        address,
        why: `it advertises itself as ${server.address}`,
      });
    if (zone !== null && zone !== server.zone)
      throw new ObError('OBS_CLUSTER_ZONE_MISMATCH', { address, configured: server.zone, zone });
    await options.store.addServer(server, options.clock.wall());
    await rootState.refreshCluster();
    await this.#admit(address);
    progress({ step: 'admit', site: '', state: 'done', detail: `node ${server.nodeId}`, ms: 0 });
    const isHeard = await this.#context.until(rootOrderMs, () => rootState.isAlive(server.nodeId));
    if (!isHeard) throw new ObError('OBS_CLUSTER_SERVER_UNHEARD', { address, node: server.nodeId });
  }

  /**
   * Probes the servers that send no heartbeats. One may have restarted with an empty directory, and then
   * replaces its previous node. Or it may not know yet that it was added, or that its bootstrap completed.
   */
  async probeSilent(): Promise<void> {
    const { rootState, watch, now } = this.#context;
    if (now - this.#probedAt < silentServerProbeMs) return;
    this.#probedAt = now;
    for (const { nodeId, address, status } of rootState.servers) {
      if (status !== 'INACTIVE' || !watch.isSilent(nodeId, now)) continue;
      await this.#context.attempt({ node: nodeId, address }, () => this.#probe(nodeId, address));
    }
  }

  /** Throws if the server at that address cannot join the cluster. */
  async #probe(nodeId: NodeId, address: string): Promise<void> {
    const { rootState, options } = this.#context;
    const found = await this.#describe(address).catch((error: unknown) => {
      if (isObError(error)) return null;
      throw error;
    });
    if (found === null || found.clusterId !== null) return;
    if (found.join?.plan.planId === options.clusterId && found.nodeId === nodeId) {
      await clusterCalls.ask(toAddress(options.calls, address), 'join.commit', { planId: options.clusterId });
      return;
    }
    this.#mustFit(found);
    if (found.nodeId !== nodeId) {
      await options.store.replaceServer(nodeId, found, options.clock.wall());
      await rootState.refreshCluster();
      const names = { old: nodeId, node: found.nodeId, address };
      options.logger.info(names, 'a server restarted without its data and joins as a new node');
    }
    await this.#admit(address);
  }

  async #describe(address: string): Promise<ServerDescription> {
    const { calls } = this.#context.options;
    try {
      return await clusterCalls.ask(toAddress(calls, address), 'join.describe', {});
    } catch (error) {
      if (isObError(error, 'OBS_NODE_OTHER_CLUSTER')) {
        const cluster = String(error.details['theirs'] ?? 'another');
        throw new ObError('OBS_CLUSTER_SERVER_OTHER_CLUSTER', { address, cluster }, error);
      }
      if (!isObError(error) || error.kind !== 'unavailable') throw error;
      throw new ObError('OBS_CLUSTER_SERVER_UNREACHABLE', { address, why: error.message }, error);
    }
  }

  /** Throws OBS_CLUSTER_SERVER_* for a server that cannot become part of this cluster. */
  #mustFit({ address, clusterId, contents, join, version, leaseMs, clusterName }: ServerDescription): void {
    const own = this.#context.options;
    if (clusterId !== null && clusterId !== own.clusterId)
      throw new ObError('OBS_CLUSTER_SERVER_OTHER_CLUSTER', { address, cluster: clusterId });
    if (contents !== null) throw new ObError('OBS_CLUSTER_SERVER_NOT_EMPTY', { address, what: contents });
    const refuse = (why: string): ObError => new ObError('OBS_CLUSTER_SERVER_REFUSED', { address, why });
    if (join !== null && join.plan.planId !== own.clusterId)
      throw refuse('it is part of the bootstrap of another cluster');
    if (version !== own.version)
      throw refuse(`it runs version ${version}, but this cluster runs ${own.version}`);
    if (leaseMs !== own.leaseMs)
      throw refuse(`its palf.leaseMs is ${leaseMs}, but this cluster has ${own.leaseMs}`);
    if (clusterName !== own.clusterName)
      throw refuse(`its clusterName is ${clusterName}, but this cluster has ${own.clusterName}`);
  }

  /** Tells a new server what it must know to belong to the cluster. */
  async #admit(address: string): Promise<void> {
    const { rootState, options } = this.#context;
    const servers = rootState.servers.map(({ nodeId, address, zone, region }) => ({
      nodeId,
      address,
      zone,
      region,
    }));
    const sysNodes = rootState.replicasOf(sysTenant.id).map(({ node }) => node);
    await clusterCalls.ask(toAddress(options.calls, address), 'join.admit', {
      cluster: { clusterId: options.clusterId, servers, sysNodes },
      sealedKey: options.sealJoinKey(),
    });
  }
}
