/** Operator commands for the servers of a cluster and for leader placement. */
import type { Progress } from '../../api/tenant-types.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { rootCallMs } from '../../base/limits.ts';
import type { MonoMs, TenantId } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { toServer } from '../../rpc/call-table.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import { clusterCalls } from '../calls.ts';
import {
  localityWaitMs,
  namedTenantsMax,
  serverSilenceMs,
  stopServerMs,
  transfersAtOnceMax,
} from '../limits.ts';
import { parseLocality } from '../locality.ts';
import type { ServerEntry } from '../topology.ts';
import { transferLeader } from './leader-transfer.ts';
import { favouriteOf, placeReplicas } from './placement.ts';
import type { RootContext } from './root-context.ts';

export class RootServers {
  readonly #context: RootContext;
  /** Serializes decisions, because two servers that can each be spared may not be spared together. */
  readonly #decisions = new SerialQueue();

  constructor(context: RootContext) {
    this.#context = context;
  }

  /**
   * Moves the server's replicas within their zones, then removes it. Throws OBS_CLUSTER_SERVER_NEEDED,
   * OBS_CLUSTER_REMOVAL_PENDING.
   */
  async removeServer(address: string, progress: Progress): Promise<void> {
    const { rootState } = this.#context;
    await this.#context.untilHeard();
    const server = await this.#decisions.run(() => this.#noteRemoval(address));
    const held = (): string => namesOf(rootState.tenantsOn(server.nodeId));
    let told = '';
    const isGone = await this.#context.until(localityWaitMs, () => {
      const detail = `replicas remaining: ${held()}`;
      if (detail !== told) progress({ step: 'move replicas', site: '', state: 'running', detail, ms: 0 });
      told = detail;
      return rootState.server(server.nodeId) === undefined;
    });
    if (!isGone) throw new ObError('OBS_CLUSTER_REMOVAL_PENDING', { address, tenants: held() });
  }

  async #noteRemoval(address: string): Promise<ServerEntry> {
    const { rootState, options } = this.#context;
    const server = rootState.serverAt(address);
    for (const tenant of rootState.tenantsOn(server.nodeId)) this.#mustBeSpared(server, tenant);
    await options.store.setServerStatus(server.nodeId, 'DELETING');
    await rootState.refreshCluster();
    return server;
  }

  /**
   * Moves the server's leaders away and keeps new ones off it; its replicas keep running. Throws
   * OBS_CLUSTER_STOPS_ELSEWHERE, OBS_CLUSTER_SERVER_NEEDED, OBS_CLUSTER_NO_LEADER.
   */
  async stopServer(address: string): Promise<void> {
    const { rootState, watch } = this.#context;
    await this.#context.untilHeard();
    await this.#untilVotersAreTold(address);
    const server = await this.#decisions.run(() => this.#noteStop(address));
    const led = (): readonly StoredTenant[] =>
      rootState.tenants.filter(({ id }) => {
        const report = watch.replicas(server.nodeId).get(id);
        return report?.leads === true && report.isCold !== true;
      });
    const askedAt = new Map<TenantId, MonoMs>();
    const stoppedAt = this.#context.now;
    let transfers = 0;
    const isFree = await this.#context.until(stopServerMs, () => {
      if (!rootState.isAlive(server.nodeId)) return true;
      const { now } = this.#context;
      const askedLast = ({ id }: StoredTenant): number => askedAt.get(id) ?? now - rootCallMs;
      const due = led().filter(tenant => now - askedLast(tenant) >= rootCallMs);
      // Tenants that cannot move must not keep the others from their first attempt.
      due.sort((one, other) => Number(askedAt.has(one.id)) - Number(askedAt.has(other.id)));
      for (const tenant of due.slice(0, transfersAtOnceMax - transfers)) {
        askedAt.set(tenant.id, now);
        transfers += 1;
        void this.#moveLeader(server, tenant).then(() => {
          transfers -= 1;
        });
      }
      // A report from before the stop does not show the leaders that were elected there since.
      return led().length === 0 && this.#isHeardSince(stoppedAt, server);
    });
    if (!isFree) throw new ObError('OBS_CLUSTER_LEADERS_LEFT', { address, tenants: namesOf(led()) });
  }

  async #noteStop(address: string): Promise<ServerEntry> {
    const { rootState, options } = this.#context;
    const server = rootState.serverAt(address);
    const elsewhere = rootState.servers.find(
      ({ stopTime, zone, status }) => stopTime !== null && zone !== server.zone && status !== 'DELETING',
    );
    if (elsewhere !== undefined) throw new ObError('OBS_CLUSTER_STOPS_ELSEWHERE', { zone: elsewhere.zone });
    for (const tenant of rootState.tenantsOn(server.nodeId)) this.#mustDoWithout(server, tenant);
    if (server.stopTime === null) await options.store.setServerStopped(server.nodeId, options.clock.wall());
    await rootState.refreshCluster();
    return server;
  }

  /** Waits for fresh reports, because the voters may have changed and a new leader has not reported yet. */
  async #untilVotersAreTold(address: string): Promise<void> {
    const { rootState, now: askedAt } = this.#context;
    const { nodeId } = rootState.serverAt(address);
    await this.#context.until(
      serverSilenceMs,
      () =>
        rootState.servers.every(
          server => !rootState.isAlive(server.nodeId) || this.#isHeardSince(askedAt, server),
        ) && rootState.tenantsOn(nodeId).every(({ id }) => rootState.leaderReport(id) !== undefined),
    );
  }

  #isHeardSince(at: MonoMs, { nodeId }: ServerEntry): boolean {
    return (this.#context.watch.reportedAt(nodeId) ?? at) > at;
  }

  /** Ends a stop, or cancels a removal in progress. */
  async startServer(address: string): Promise<void> {
    const { rootState, options } = this.#context;
    const { nodeId, stopTime, status } = rootState.serverAt(address);
    if (stopTime !== null) await options.store.setServerStopped(nodeId, null);
    if (status === 'DELETING')
      await options.store.setServerStatus(nodeId, rootState.isAlive(nodeId) ? 'ACTIVE' : 'INACTIVE');
    await rootState.refreshCluster();
  }

  /** Resolves when that server leads. Throws OBS_LOCALITY_NO_REPLICA, OBS_LOCALITY_LEADER_NOT_MOVED. */
  async transferLeader(name: string, address: string): Promise<void> {
    const { rootState } = this.#context;
    await this.#context.untilHeard();
    const tenant = rootState.tenant(name);
    const server = rootState.serverAt(address);
    const refuse = (why: string): ObError =>
      new ObError('OBS_LOCALITY_NO_REPLICA', { address, tenant: name, why });
    const row = rootState.replicasOf(tenant.id).find(({ node }) => node === server.nodeId);
    if (row === undefined) throw refuse('it has no replica of the tenant');
    if (row.type !== 'F') throw refuse('its replica is READONLY');
    if (server.stopTime !== null) throw refuse('it is stopped');
    if (!rootState.isAlive(server.nodeId)) throw refuse('it is unreachable');
    await transferLeader(this.#context, tenant, server);
  }

  /** Transfers leadership to the best other server. A stopped server's priority does the same, but later. */
  async #moveLeader({ nodeId }: ServerEntry, { id, incarnation }: StoredTenant): Promise<void> {
    const { rootState, options } = this.#context;
    const full = rootState.replicasOf(id).filter(({ type, node }) => type === 'F' && node !== nodeId);
    const able = rootState
      .seenServers(id)
      .filter(({ node, alive }) => alive && full.some(row => row.node === node));
    const first = Math.min(...able.map(({ priority }) => priority));
    const best = able.filter(({ priority }) => priority === first).map(({ node }) => node);
    const to = favouriteOf(incarnation, best);
    if (to === undefined) return;
    const order = { tenantId: id, to };
    try {
      await clusterCalls.ask(toServer(options.calls, nodeId), 'stream.transfer', order);
    } catch (error) {
      // The caller retries for as long as this server leads.
      if (!isObError(error)) options.onFatal(error);
    }
  }

  /** Throws OBS_CLUSTER_SERVER_NEEDED when no other server of its zone could take the replica. */
  #mustBeSpared({ nodeId, address }: ServerEntry, tenant: StoredTenant): void {
    const { rootState } = this.#context;
    const servers = rootState
      .seenServers(tenant.id)
      .map(server => (server.node === nodeId ? { ...server, keeps: false } : server));
    const { locality } = rootState.stream(tenant.id) ?? { locality: '' };
    try {
      placeReplicas(parseLocality(locality), servers, rootState.replicasOf(tenant.id));
    } catch (error) {
      if (!isObError(error)) throw error;
      const why = `tenant '${tenant.name}' needs its replica on that server: ${error.message}`;
      throw new ObError('OBS_CLUSTER_SERVER_NEEDED', { address, what: 'be removed', why }, error);
    }
  }

  /**
   * Throws OBS_CLUSTER_SERVER_NEEDED if the tenant would have no majority without the server. The voters come
   * from the leader's report, because a row exists before its replica does, and gets its new type only when
   * the task ends.
   */
  #mustDoWithout({ nodeId, address }: ServerEntry, tenant: StoredTenant): void {
    const { rootState, watch } = this.#context;
    const report = rootState.leaderReport(tenant.id);
    if (report === undefined)
      throw new ObError('OBS_CLUSTER_NO_LEADER', {
        what: `tenant '${tenant.name}'`,
        why: 'no leader has reported the voting members',
      });
    const { members, degraded, arbiter } = report;
    const full = [...members, ...degraded];
    if (!full.includes(nodeId)) return;
    // A degraded replica lags, so it cannot stand in for another.
    const running = members.filter(
      node => node !== nodeId && rootState.server(node)?.stopTime === null && rootState.isAlive(node),
    );
    const others = running.filter(node => watch.replicas(node).get(tenant.id)?.isUnopened !== true);
    if (others.length > Math.floor(full.length / 2)) return;
    // With an arbiter, half of the replicas can continue by degrading the stopped one. A task may have
    // removed the arbiter temporarily.
    const isHalf = others.length === full.length / 2;
    if (isHalf && arbiter !== null && rootState.arbitrationOf(tenant.id) === 'ENABLED') return;
    const until = others.length < running.length ? ', until its dormant replicas have opened' : '';
    const why = `tenant '${tenant.name}' would have ${others.length} of ${full.length} full replicas left${until}`;
    throw new ObError('OBS_CLUSTER_SERVER_NEEDED', { address, what: 'be stopped', why });
  }
}

function namesOf(tenants: readonly StoredTenant[]): string {
  const names = tenants.slice(0, namedTenantsMax).map(({ name }) => name);
  return (
    names.join(', ') + (tenants.length > names.length ? ` and ${tenants.length - names.length} more` : '')
  );
}
