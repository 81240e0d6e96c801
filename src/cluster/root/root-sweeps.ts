/**
 * Background work of the root service: updates server status, removes orphaned replicas, and finishes server
 * removals.
 *
 * Must never remove a replica that is in its stream's configuration, or whose id appears in a row.
 */
import type { NodeId, TenantId } from '../../base/scalars.ts';
import { toServer } from '../../rpc/call-table.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import { clusterCalls } from '../calls.ts';
import { moveCountsMs, movesAtOnceMax } from '../limits.ts';
import { localityText, parseLocality } from '../locality.ts';
import type { Assignment } from './placement.ts';
import type { RootContext } from './root-context.ts';
import { sysTenant } from './root-state.ts';

/** A replica that matches no row. For an unnumbered one, `number` is the id of the row that it belongs to. */
interface Stray {
  readonly node: NodeId;
  readonly tenantId: TenantId;
  readonly replicaId: number;
  readonly number: number | null;
}

export class RootSweeps {
  readonly #context: RootContext;
  /** The tenants that may have a stray replica. */
  readonly #marked: Set<TenantId>;

  constructor(context: RootContext) {
    this.#context = context;
    this.#marked = context.markedTenants();
  }

  /**
   * Creates the server and replica rows of a new cluster, or a standalone server older than these tables.
   * Call it once the rows have been read. False if none was missing.
   */
  async makeFirstRows(): Promise<boolean> {
    const { rootState, options } = this.#context;
    const { store, first, clock, calls, self } = options;
    const unplaced = rootState.tenants.filter(
      ({ id, status }) => status === 'NORMAL' && rootState.stream(id) === undefined,
    );
    const isNew = rootState.stream(sysTenant.id) === undefined;
    // The sys tenant's row is written last. Without it, an earlier leader may have added only some servers.
    if (isNew) for (const server of first.servers) await store.addServer(server, clock.wall());
    const place = async (
      { id }: Pick<StoredTenant, 'id'>,
      replicas: readonly Assignment[],
    ): Promise<void> => {
      const locality = this.#localityOf(replicas);
      await store.addStream({ tenantId: id, locality, primaryZone: 'RANDOM' }, replicas);
    };
    if (isNew) await place(sysTenant, first.sysReplicas);
    for (const tenant of unplaced) {
      if (tenant.id === sysTenant.id) continue;
      const look = await clusterCalls.ask(toServer(calls, self), 'replica.look', { tenantId: tenant.id });
      if (look !== null) await place(tenant, [{ node: self, type: 'F' }]);
    }
    return unplaced.length > 0;
  }

  #localityOf(replicas: readonly Assignment[]): string {
    const { servers } = this.#context.options.first;
    const counts = new Map<string, number>();
    for (const { node, type } of replicas) {
      const zone = servers.find(({ nodeId }) => nodeId === node)?.zone ?? 'zone1';
      const key = `${type}@${zone}`;
      counts.set(key, (counts.get(key) ?? 0) + 1);
    }
    const text = [...counts].map(([key, count]) => key.replace('@', `{${count}}@`)).join(', ');
    return localityText(parseLocality(text));
  }

  async noteStatuses(): Promise<void> {
    const { watch, rootState, options, now } = this.#context;
    let changed = false;
    for (const { nodeId, status, address } of rootState.servers) {
      const isDown = status === 'ACTIVE' && watch.isSilent(nodeId, now);
      const isBack = status === 'INACTIVE' && watch.isAlive(nodeId, now);
      if (!isDown && !isBack) continue;
      const next = isDown ? 'INACTIVE' : 'ACTIVE';
      // An operator may have begun to remove it since its row was read.
      if (await options.store.changeServerStatus(nodeId, status, next))
        options.logger.info({ node: nodeId, address, status: next }, 'server status changed');
      changed = true;
    }
    if (changed) await rootState.refreshCluster();
  }

  /** Gives unnumbered replicas their row's id, and removes replicas dropped while their server was down. */
  async orderReplicas(): Promise<void> {
    const { rootState } = this.#context;
    const suspects = this.#strays();
    // A row is written before its replica is created, so rows read now cover every replica reported earlier.
    await Promise.all(suspects.map(({ tenantId }) => rootState.refreshTenant(tenantId)));
    for (const stray of suspects.flatMap(suspect => this.#stray(suspect.node, suspect) ?? [])) {
      const { node, tenantId } = stray;
      await this.#context.attempt({ node, tenant: tenantId }, () => this.#orderStray(stray));
    }
  }

  async #orderStray({ node, tenantId, replicaId, number }: Stray): Promise<void> {
    const { rootState, options } = this.#context;
    const server = toServer(options.calls, node);
    if (number !== null) {
      await clusterCalls.ask(server, 'replica.number', { tenantId, replicaId: number });
    } else if (replicaId !== 0 && !this.#mayTakePart(tenantId, node)) {
      const tenantGone = rootState.withId(tenantId) === undefined;
      const level = tenantGone ? 'debug' : 'info';
      options.logger[level]({ node, tenant: tenantId, replica: replicaId }, 'removing an obsolete replica');
      await clusterCalls.ask(server, 'replica.drop', { tenantId, replicaId, tenantGone });
    }
  }

  /** Returns the stray replicas on live servers. */
  #strays(): readonly Stray[] {
    const { rootState, watch } = this.#context;
    const strays: Stray[] = [];
    for (const id of this.#marked) {
      const found = rootState.servers.flatMap(({ nodeId }) => {
        const report = watch.replicas(nodeId).get(id);
        return (report && this.#stray(nodeId, report)) ?? [];
      });
      if (found.length === 0) this.#marked.delete(id);
      strays.push(...found.filter(({ node }) => rootState.isAlive(node)));
    }
    return strays;
  }

  #stray(node: NodeId, { tenantId, replicaId }: Pick<Stray, 'tenantId' | 'replicaId'>): Stray | null {
    const own = this.#context.rootState
      .allReplicasOf(tenantId)
      .filter(row => row.node === node && !row.dropping);
    if (own.some(row => row.replicaId === replicaId)) return null;
    return { node, tenantId, replicaId, number: replicaId === 0 ? (own.at(0)?.replicaId ?? null) : null };
  }

  /** True if the leader's configuration names the node, or the tenant exists but no leader has reported. */
  #mayTakePart(tenant: TenantId, node: NodeId): boolean {
    const { rootState } = this.#context;
    if (rootState.withId(tenant) === undefined) return false;
    const report = rootState.leaderReport(tenant);
    return report === undefined || [...report.members, ...report.learners, ...report.degraded].includes(node);
  }

  /** Moves replicas off the servers that are being removed, and deletes each server that has none left. */
  async moveAway(): Promise<void> {
    const { rootState, watch, options } = this.#context;
    for (const { nodeId, status, address } of rootState.servers) {
      if (status !== 'DELETING') continue;
      const tenants = rootState.tenantsOn(nodeId);
      const since = options.clock.wall() - moveCountsMs * 1_000;
      const moving = rootState.runningJobs.filter(job => job.startTime > since).length;
      const waiting = tenants.filter(({ id }) => rootState.runningJob(id) === undefined);
      for (const { id } of waiting.slice(0, Math.max(0, movesAtOnceMax - moving))) {
        await options.store.moveReplicas(id, options.clock.wall());
        await rootState.refreshTenant(id);
      }
      // The root service's own server is removed once another server leads.
      if (tenants.length > 0 || nodeId === options.self) continue;
      await options.store.removeServer(nodeId);
      watch.forget(nodeId);
      options.logger.info({ node: nodeId, address }, 'server removed from the cluster');
      await rootState.refreshCluster();
    }
  }
}
