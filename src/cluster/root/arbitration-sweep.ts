/**
 * Reconciles each log stream with the arbiter that its tenant should have: inspects the stream through its
 * leader, and has the leader set or remove the arbiter, one step at a time. Each step is derived from the
 * tenant's row and the stream's state, so the next root service leader can continue.
 *
 * Must never mark a tenant ENABLED before its leader's agreed record contains the arbiter, or DISABLED before
 * it contains none. Must leave a stream alone while a task changes its replicas. Must never let the servers
 * forget an arbiter whose vote a stream may still count.
 */
import type { ArbitrationState } from '../../api/cluster/parameters.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import type { NodeId, TenantId } from '../../base/scalars.ts';
import { toServer } from '../../rpc/call-table.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import { isArbitrable } from '../arbitration.ts';
import { clusterCalls, type StreamLook } from '../calls.ts';
import type { RootContext } from './root-context.ts';

export type ArbitrationStep =
  | { readonly kind: 'done' }
  | { readonly kind: 'set-arbiter' | 'remove-arbiter'; readonly node: NodeId }
  | { readonly kind: 'wait'; readonly why: string };

/** Returns the next step towards the arbiter `wanted`, which is null for none. */
export function decideArbitration(
  wanted: NodeId | null,
  { arbiter, members, degraded }: Pick<StreamLook, 'arbiter' | 'members' | 'degraded'>,
): ArbitrationStep {
  if (arbiter === wanted) return { kind: 'done' };
  if (degraded.length > 0)
    return {
      kind: 'wait',
      why: `a replica is degraded (${degraded.join(', ')}): it must recover first, and the current arbiter must keep running until then`,
    };
  if (arbiter !== null) return { kind: 'remove-arbiter', node: arbiter };
  if (wanted === null) return { kind: 'done' };
  if (!isArbitrable(members.length))
    return { kind: 'wait', why: `it has ${members.length} full replica(s), but 2 or 4 are required` };
  return { kind: 'set-arbiter', node: wanted };
}

export class ArbitrationSweep {
  readonly #context: RootContext;
  readonly #details = new Map<TenantId, string>();
  /** The arbiter that each stream's leader last reported. */
  readonly #seen = new Map<TenantId, NodeId | null>();
  readonly #busy = new Set<TenantId>();
  /** The tenants that may need a step. */
  readonly #marked: Set<TenantId>;
  /** The last inputs that all tenants share: the arbiter, and the servers whose reports count. */
  #shared = '';

  constructor(context: RootContext) {
    this.#context = context;
    this.#marked = context.markedTenants();
  }

  /** Describes what the tenant is waiting for, or returns an empty string. */
  detailOf(tenant: TenantId): string {
    return this.#details.get(tenant) ?? '';
  }

  /** True if the stream's leader reported this arbiter. */
  isSet(tenant: TenantId, node: NodeId): boolean {
    return this.#seen.get(tenant) === node;
  }

  /** Starts a step for every stream that needs one. */
  look(): void {
    const { rootState, options } = this.#context;
    const alive = rootState.servers.map(({ nodeId }) => nodeId).filter(node => rootState.isAlive(node));
    const shared = [rootState.arbitration?.nodeId, ...alive].join();
    if (shared !== this.#shared) for (const { id } of rootState.tenants) this.#marked.add(id);
    this.#shared = shared;
    for (const id of this.#marked) {
      if (this.#busy.has(id)) continue;
      const tenant = rootState.withId(id);
      if (tenant === undefined || !this.#isDue(tenant)) {
        this.#marked.delete(id);
        continue;
      }
      this.#busy.add(tenant.id);
      this.#step(tenant)
        .catch((error: unknown) => {
          if (!isSurvivable(error)) options.onFatal(error);
          else this.#details.set(tenant.id, error.message);
        })
        .finally(() => this.#busy.delete(tenant.id));
    }
  }

  /** Forgets the replaced arbiters once every log stream uses the current one. */
  async dropReplaced(): Promise<void> {
    const { rootState, options } = this.#context;
    const { arbitration, replacedArbiters } = rootState;
    if (arbitration === null || replacedArbiters.length === 0) return;
    const hasMoved = ({ id, status }: StoredTenant): boolean => {
      const state = rootState.arbitrationOf(id);
      if (status === 'DROPPING' || state === 'DISABLED') return true;
      return state === 'ENABLED' && this.isSet(id, arbitration.nodeId);
    };
    if (!rootState.tenants.every(hasMoved)) return;
    await options.arbitration.dropReplaced(arbitration.nodeId);
    await rootState.refreshCluster();
  }

  #isDue({ id, status }: StoredTenant): boolean {
    const { rootState, over } = this.#context;
    if (over || status !== 'NORMAL') return false;
    // A locality task removes the arbiter, and this sweep sets it again afterwards.
    if (rootState.runningJob(id) !== undefined) return false;
    const state = rootState.arbitrationOf(id);
    if (state === 'ENABLING' || state === 'DISABLING') return true;
    // `isSet` relies on the leader's response, which a new root service has not requested yet.
    if (state === 'ENABLED' && this.#seen.get(id) !== this.#wanted(state)) return true;
    const report = rootState.leaderReport(id);
    return report !== undefined && report.arbiter !== this.#wanted(state);
  }

  #wanted(state: ArbitrationState): NodeId | null {
    const isWanted = state === 'ENABLING' || state === 'ENABLED';
    return isWanted ? (this.#context.rootState.arbitration?.nodeId ?? null) : null;
  }

  async #step(tenant: StoredTenant): Promise<void> {
    const { rootState, options, tasks } = this.#context;
    const { id } = tenant;
    const state = rootState.arbitrationOf(id);
    const seen = await tasks.lookAtStream(id);
    if (seen === null) return this.#tell(id, 'the log stream has no leader');
    const { look, fence } = seen;
    this.#seen.set(id, look.arbiter);
    const step = decideArbitration(this.#wanted(state), look);
    switch (step.kind) {
      case 'done':
        return this.#finish(id, state);
      case 'wait':
        return this.#tell(id, step.why);
      default: {
        const change = { kind: step.kind, node: step.node };
        await this.#tell(id, step.kind === 'set-arbiter' ? 'setting the arbiter' : 'removing the arbiter');
        const order = { tenantId: id, fence, change, version: look.version };
        await clusterCalls.ask(toServer(options.calls, look.leader), 'stream.change', order);
        this.#seen.set(id, step.kind === 'set-arbiter' ? step.node : null);
      }
    }
  }

  async #finish(id: TenantId, state: ArbitrationState): Promise<void> {
    const { options, rootState } = this.#context;
    this.#details.delete(id);
    if (state !== 'ENABLING' && state !== 'DISABLING') return;
    if (state === 'ENABLING' && rootState.arbitration === null)
      throw new ObError('OBS_ARBITRATION_NONE', { what: '' });
    const to = state === 'ENABLING' ? 'ENABLED' : 'DISABLED';
    const service = rootState.arbitration?.address ?? '';
    await options.arbitration.setState(id, [state], to, service, options.clock.wall());
    options.logger.info({ tenant: id, arbitration: to }, 'the arbitration service of a tenant changed');
    await rootState.refreshTenant(id);
  }

  async #tell(id: TenantId, detail: string): Promise<void> {
    const { options } = this.#context;
    if (this.#details.get(id) === detail) return;
    this.#details.set(id, detail);
    await options.arbitration.noteTask(id, detail, options.clock.wall());
  }
}
