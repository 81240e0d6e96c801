/**
 * Operator commands for the arbitration service. Each command durably stores the desired state and waits
 * until it is reached.
 * `arbitration-sweep.ts` does the work, on whichever server leads the root service. Repeating a command
 * resumes it.
 *
 * Must never let a tenant rely on an arbiter that was not adopted, or release an arbiter whose vote a log
 * stream may still count.
 */
import type { ArbitrationRecords } from '../../api/cluster/cluster-types.ts';
import type { ArbitrationState, ParameterName } from '../../api/cluster/parameters.ts';
import type { Progress } from '../../api/tenant-types.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { NodeId, TenantId } from '../../base/scalars.ts';
import {
  type Adoption,
  arbiterCalls,
  type ArbiterDescription,
  arbiterDescriptionSchema,
} from '../../rpc/arbiter-calls.ts';
import { type Route, toAddress } from '../../rpc/call-table.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import { checkedParameter, isArbitrable, timeoutMsOf } from '../arbitration.ts';
import { arbitrationWaitMs } from '../limits.ts';
import { countOf, parseLocality } from '../locality.ts';
import type { ArbitrationService, StoredServerEvent } from './arbitration-store.ts';
import type { RootContext } from './root-context.ts';
import { sysTenant } from './root-state.ts';

const silent: Progress = () => {};

export class RootArbitration {
  readonly #context: RootContext;
  /** The arbiter removals in progress in this term. During one, no tenant may start to use the arbiter. */
  #removals = 0;

  constructor(context: RootContext) {
    this.#context = context;
  }

  /**
   * Throws OBS_ARBITRATION_EXISTS, OBS_ARBITRATION_UNREACHABLE, OBS_ARBITRATION_NOT_ARBITER,
   * OBS_ARBITER_OTHER_CLUSTER.
   */
  async add(address: string, progress: Progress = silent): Promise<void> {
    const { rootState, options } = this.#context;
    const known = rootState.arbitration;
    // Without an arbiter, one server's failure would stop the root service, which all tenants need to change
    // leaders.
    const isForSys = isArbitrable(this.#fullReplicas(sysTenant.id)) && !this.#isBusy(sysTenant.id);
    const goesOn =
      known?.address === address && isForSys && rootState.arbitrationOf(sysTenant.id) !== 'ENABLED';
    if (known !== null && !goesOn) throw new ObError('OBS_ARBITRATION_EXISTS', { address: known.address });
    const { nodeId } = await this.#adopt(address, known);
    if (known === null) await options.arbitration.setService(address, nodeId, options.clock.wall());
    await rootState.refresh();
    if (isForSys) await this.#enable(sysTenant, progress);
  }

  /**
   * Sets the new arbiter wherever the old one was, and releases the old one when no stream uses it. Until
   * then all servers keep its address, because a stream with a degraded replica needs its vote until that
   * replica returns.
   */
  async replace(old: string, address: string, progress: Progress = silent): Promise<string | null> {
    const { rootState, options } = this.#context;
    const known = rootState.arbitration;
    const goesOn = known?.address === address && known.previousAddress === old && old !== address;
    const before = goesOn ? known : this.#service(old);
    const { nodeId } = await this.#adopt(address, before);
    if (nodeId !== before.nodeId || address !== before.address)
      await options.arbitration.setService(address, nodeId, options.clock.wall());
    await rootState.refresh();
    for (const tenant of rootState.tenants) {
      if (rootState.arbitrationOf(tenant.id) === 'DISABLED') continue;
      await this.#until(tenant, 'ENABLED', progress, () => this.#context.arbiters.isSet(tenant.id, nodeId));
    }
    await this.#context.arbiters.dropReplaced();
    // An arbiter that only moved is not released. In a resumed command, `before` is already the new arbiter.
    const isMoved = old === address || (!goesOn && nodeId === before.nodeId);
    return isMoved ? null : this.#releaseOther(old, nodeId);
  }

  /** Resolves with what is left to do, or null. Throws OBS_ARBITRATION_NONE, OBS_ARBITRATION_IN_USE. */
  async remove(address: string, progress: Progress = silent): Promise<string | null> {
    const { rootState, options } = this.#context;
    // This precedes the check, so that the check sees every tenant that can still get the arbiter.
    this.#removals += 1;
    try {
      await this.#mustBeUnused(address, ({ id }) => id !== sysTenant.id);
      if (rootState.arbitrationOf(sysTenant.id) !== 'DISABLED') await this.#disable(sysTenant, progress);
      // Check again: disabling took time, and another root service leader does not know of this removal.
      await this.#mustBeUnused(address, () => true);
      // Release it before deleting its row, because the command can be resumed only while the row exists.
      const left = await this.#release(address);
      await options.arbitration.removeService();
      await rootState.refresh();
      return left;
    } finally {
      this.#removals -= 1;
    }
  }

  /** Checks that no selected tenant uses the arbiter. Throws OBS_ARBITRATION_NONE, OBS_ARBITRATION_IN_USE. */
  async #mustBeUnused(address: string, isAsked: (tenant: StoredTenant) => boolean): Promise<void> {
    const { rootState } = this.#context;
    await rootState.refresh();
    this.#service(address);
    const users = rootState.tenants.filter(
      tenant => isAsked(tenant) && rootState.arbitrationOf(tenant.id) !== 'DISABLED',
    );
    if (users.length === 0) return;
    const tenants = users.map(({ name }) => `tenant '${name}'`).join(', ');
    throw new ObError('OBS_ARBITRATION_IN_USE', { tenants });
  }

  /** Throws what `mustBeReady` throws, and OBS_ARBITRATION_PENDING. */
  async enable(tenant: Pick<StoredTenant, 'id' | 'name'>, progress: Progress = silent): Promise<void> {
    await this.mustBeReady(tenant);
    if (this.#context.rootState.arbitrationOf(tenant.id) !== 'ENABLED') await this.#enable(tenant, progress);
  }

  /**
   * Checks that the tenant has the arbiter, or can get it now. Throws OBS_ARBITRATION_NONE,
   * OBS_ARBITRATION_REPLICA_COUNT, OBS_ARBITRATION_BUSY, OBS_ARBITRATION_UNREACHABLE.
   */
  async mustBeReady(tenant: Pick<StoredTenant, 'id' | 'name'>): Promise<void> {
    if (this.#context.rootState.arbitrationOf(tenant.id) === 'ENABLED') return;
    await this.mustBeAble(tenant.name, this.#fullReplicas(tenant.id));
    if (this.#isBusy(tenant.id)) throw busy(tenant.name, 'a locality change');
  }

  /** Waits until arbitration is enabled for a new tenant, after `note`. */
  async untilEnabled(tenant: Pick<StoredTenant, 'id' | 'name'>): Promise<void> {
    await this.#until(tenant, 'ENABLED', silent);
  }

  /** Only records the request. The arbiter is set once the tenant's replicas are in place. */
  async note(tenant: Pick<StoredTenant, 'id' | 'name'>): Promise<void> {
    await this.#set(tenant, ['DISABLED', 'DISABLING'], 'ENABLING');
  }

  /** Reverses `note`, for a tenant that returns to a locality that cannot have an arbiter. */
  async takeBack(tenant: Pick<StoredTenant, 'id' | 'name'>): Promise<void> {
    if (this.#context.rootState.arbitrationOf(tenant.id) !== 'ENABLING') return;
    await this.#set(tenant, ['ENABLING'], 'DISABLING');
  }

  async disable(tenant: Pick<StoredTenant, 'id' | 'name'>, progress: Progress = silent): Promise<void> {
    if (this.#context.rootState.arbitrationOf(tenant.id) === 'DISABLED') return;
    if (this.#isBusy(tenant.id)) throw busy(tenant.name, 'a locality change');
    await this.#disable(tenant, progress);
  }

  /** Checks that a tenant with `count` full replicas can use the arbiter now. */
  async mustBeAble(tenant: string, count: number): Promise<void> {
    const service = this.#lasting();
    if (!isArbitrable(count)) throw new ObError('OBS_ARBITRATION_REPLICA_COUNT', { tenant, count });
    await this.mustAnswer(service);
  }

  /** Throws OBS_ARBITRATION_UNREACHABLE, OBS_ARBITRATION_WIPED. */
  async mustAnswer({ address, nodeId }: ArbitrationService): Promise<void> {
    const described = await this.#describe(address);
    if (described.nodeId !== nodeId || described.clusterId === null)
      throw new ObError('OBS_ARBITRATION_WIPED', { address });
  }

  /** Throws OBS_ARBITRATION_LOCALITY for a locality that a tenant with an arbiter may not have. */
  mustSuit(tenant: Pick<StoredTenant, 'id' | 'name'>, target: string): void {
    const count = countOf(parseLocality(target), 'F');
    const { rootState } = this.#context;
    const state = rootState.arbitrationOf(tenant.id);
    // The arbiter is waiting for the running task, which may be resumed or rolled back.
    const isUnderWay = rootState.jobs.some(
      job =>
        job.tenantId === tenant.id &&
        job.status === 'INPROGRESS' &&
        (job.target === target || job.previous === target),
    );
    if (state === 'ENABLING' || state === 'DISABLING') {
      if (isUnderWay) return;
      throw busy(tenant.name, `an arbitration change (${state})`);
    }
    if (state === 'DISABLED' || isArbitrable(count)) return;
    throw new ObError('OBS_ARBITRATION_LOCALITY', { target, count, tenant: tenant.name });
  }

  /** Throws OBS_PARAMETER_VALUE, OBS_SERVER_NO_SUCH_TENANT. */
  async setParameter(name: ParameterName, value: string, tenant: string | null): Promise<void> {
    const { rootState, options } = this.#context;
    const checked = checkedParameter(name, value);
    const isTenants = name === 'arbitration_timeout';
    const ids: readonly number[] =
      tenant !== null && isTenants
        ? [rootState.tenant(tenant).id]
        : isTenants
          ? rootState.tenants.map(({ id }) => id)
          : [0];
    for (const tenantId of ids) await options.arbitration.setParameter({ tenantId, name, value: checked });
    await rootState.refreshCluster();
  }

  /** Adopts the arbiter again, because the cluster's lease duration may have changed. */
  async readopt(): Promise<void> {
    const service = this.#context.rootState.arbitration;
    if (service === null) return;
    const described = await this.#describe(service.address);
    if (described.nodeId !== service.nodeId)
      throw new ObError('OBS_ARBITRATION_WIPED', { address: service.address });
    await this.#adopt(service.address, service);
  }

  // --- status ---

  async tell(problem: ObError | null): Promise<ArbitrationRecords> {
    const { rootState, options, arbiters } = this.#context;
    await rootState.refresh();
    const service = rootState.arbitration;
    const { policy } = rootState.topology.arbitration;
    const names = new Map(rootState.tenants.map(({ id, name }) => [id, name]));
    return {
      service,
      problem: service === null || problem === null ? null : `${problem.message}. ${problem.hint}`,
      policy,
      tenants: rootState.tenants.map(({ id, name }) => ({
        tenantId: id,
        tenant: name,
        state: rootState.arbitrationOf(id),
        timeoutMs: timeoutMsOf(rootState.topology.arbitration, id),
        detail: arbiters.detailOf(id),
      })),
      tasks: (await options.arbitration.tasks()).map(task => ({
        ...task,
        tenant: names.get(task.tenantId) ?? '',
      })),
    };
  }

  serverEvents(after: number): Promise<readonly StoredServerEvent[]> {
    return this.#context.options.arbitration.serverEvents(after);
  }

  // --- the arbiter ---

  /**
   * Asks the arbiter to forget a dropped tenant. An unreachable one keeps about 1 KiB, harmless since ids are
   * not reused.
   */
  async forget(tenant: TenantId): Promise<void> {
    const service = this.#context.rootState.arbitration;
    if (service === null) return;
    try {
      await arbiterCalls.ask(this.#to(service.address), 'arbiter.forget', { tenants: [tenant] });
    } catch (error) {
      if (!isObError(error)) throw error;
    }
  }

  /** Refuses the `current` arbiter, or one that it replaced, if that has lost its promises. */
  async #adopt(address: string, current: ArbitrationService | null): Promise<ArbiterDescription> {
    const { options, rootState } = this.#context;
    const { clusterId, leaseMs } = options;
    const described = await this.#describe(address);
    const counted = [current, ...rootState.replacedArbiters].map(arbiter => arbiter?.nodeId);
    if (counted.includes(described.nodeId) && described.clusterId === null)
      throw new ObError('OBS_ARBITRATION_WIPED', { address });
    return this.#describe(address, { clusterId, leaseMs });
  }

  /** Tells the arbiter that it is no longer used. Returns null, or the manual step after a failure. */
  async #release(address: string): Promise<string | null> {
    const { clusterId } = this.#context.options;
    try {
      await arbiterCalls.ask(this.#to(address), 'arbiter.release', { clusterId });
      return null;
    } catch (error) {
      if (!isObError(error)) throw error;
      return this.#leave(address, error);
    }
  }

  /**
   * Like `#release`, for the service's old address. The current arbiter may still be reachable there and
   * would forget its promises, so only one that reports a different id is released.
   */
  async #releaseOther(address: string, used: NodeId): Promise<string | null> {
    try {
      const { nodeId } = await this.#describe(address);
      if (nodeId === used) return null;
    } catch (error) {
      if (!isObError(error)) throw error;
      return this.#leave(address, error);
    }
    return this.#release(address);
  }

  /** Describes the manual step for an arbiter that could not be released. */
  #leave(address: string, { message: why }: ObError): string {
    const { clusterName: cluster, logger } = this.#context.options;
    const stale = new ObError('OBS_ARBITRATION_STALE', { address, why, cluster });
    logger.warn({ ...stale.toJSON() }, 'a removed arbiter still stores state for this cluster');
    return `${stale.message}. ${stale.hint}`;
  }

  #to(address: string): Route<'server'> {
    return toAddress(this.#context.options.calls, address);
  }

  /** With an `adoption`, the arbiter first accepts it. */
  async #describe(address: string, adoption?: Adoption): Promise<ArbiterDescription> {
    const { clusterName, clusterId } = this.#context.options;
    const name = adoption === undefined ? 'arbiter.describe' : 'arbiter.adopt';
    let answer: unknown;
    try {
      answer = await arbiterCalls.ask(this.#to(address), name, adoption ?? {});
    } catch (error) {
      if (!isObError(error)) throw error;
      throw askingFailed(error, address, clusterName, clusterId);
    }
    try {
      return parseBody(arbiterDescriptionSchema, answer);
    } catch (error) {
      throw new ObError(
        'OBS_ARBITRATION_NOT_ARBITER',
        { address, why: 'it sent an unexpected response' },
        error,
      );
    }
  }

  /** Throws OBS_ARBITRATION_NONE. */
  #service(address: string): ArbitrationService {
    const service = this.#context.rootState.arbitration;
    if (service?.address === address) return service;
    const what = service === null ? '' : ` at ${address}; it is at ${service.address}`;
    throw new ObError('OBS_ARBITRATION_NONE', { what });
  }

  /** The arbiter for a tenant. Throws OBS_ARBITRATION_NONE if there is none or it is being removed. */
  #lasting(): ArbitrationService {
    const service = this.#context.rootState.arbitration;
    if (service !== null && this.#removals === 0) return service;
    const what = service === null ? '' : ` any more: the one at ${service.address} is being removed`;
    throw new ObError('OBS_ARBITRATION_NONE', { what });
  }

  // --- tenants ---

  #fullReplicas(tenant: TenantId): number {
    const text = this.#context.rootState.stream(tenant)?.locality;
    return text === undefined || text === '' ? 0 : countOf(parseLocality(text), 'F');
  }

  #isBusy(tenant: TenantId): boolean {
    return this.#context.rootState.runningJob(tenant) !== undefined;
  }

  async #enable(tenant: Pick<StoredTenant, 'id' | 'name'>, progress: Progress): Promise<void> {
    await this.#set(tenant, ['DISABLED', 'DISABLING'], 'ENABLING');
    await this.#until(tenant, 'ENABLED', progress);
  }

  async #disable(tenant: Pick<StoredTenant, 'id' | 'name'>, progress: Progress): Promise<void> {
    await this.#set(tenant, ['ENABLED', 'ENABLING'], 'DISABLING');
    await this.#until(tenant, 'DISABLED', progress);
  }

  async #set(
    { id }: Pick<StoredTenant, 'id'>,
    from: readonly ArbitrationState[],
    to: ArbitrationState,
  ): Promise<void> {
    const { rootState, options } = this.#context;
    const service = to === 'ENABLING' ? this.#lasting() : rootState.arbitration;
    await options.arbitration.setState(id, from, to, service?.address ?? '', options.clock.wall());
    options.reached(`arbitration:${to}`);
    await rootState.refreshTenant(id);
  }

  async #until(
    { id, name }: Pick<StoredTenant, 'id' | 'name'>,
    wanted: ArbitrationState,
    progress: Progress,
    isDone: () => boolean = () => true,
  ): Promise<void> {
    const { rootState, arbiters } = this.#context;
    let told = '';
    const isReached = await this.#context.until(arbitrationWaitMs, () => {
      const detail = arbiters.detailOf(id);
      if (detail !== told && detail !== '')
        progress({ step: `arbitration of ${name}`, site: '', state: 'running', detail, ms: 0 });
      told = detail;
      arbiters.look();
      return rootState.arbitrationOf(id) === wanted && isDone();
    });
    if (isReached) return;
    const state = rootState.arbitrationOf(id);
    const why = told === '' ? 'its log stream has not responded' : told;
    throw new ObError('OBS_ARBITRATION_PENDING', { tenant: name, state, why });
  }
}

const busy = (tenant: string, what: string): ObError => new ObError('OBS_ARBITRATION_BUSY', { tenant, what });

/** Maps the failure of an arbiter request to the most specific error. */
function askingFailed(error: ObError, address: string, cluster: string, ours: string): ObError {
  switch (error.code) {
    case 'OBS_ARBITER_NO_SUCH_CLUSTER':
      return new ObError('OBS_ARBITER_NO_SUCH_CLUSTER', { address, cluster }, error);
    case 'OBS_ARBITER_OTHER_CLUSTER':
    case 'OBS_CLUSTER_OF_ONE':
      return error;
    case 'OBS_NODE_OTHER_CLUSTER': {
      const theirs = String(error.details['theirs'] ?? '?');
      return new ObError('OBS_ARBITER_OTHER_CLUSTER', { cluster, theirs, ours }, error);
    }
    case 'OBS_NODE_SELF':
    case 'OBS_NODE_BAD_REQUEST':
    case 'OBS_NODE_PROTOCOL':
      return new ObError('OBS_ARBITRATION_NOT_ARBITER', { address, why: error.message }, error);
    default:
      return new ObError('OBS_ARBITRATION_UNREACHABLE', { address, why: error.message }, error);
  }
}
