/**
 * Creates, moves and drops tenants in the root service. Unfinished work is stored in the rows. The next root
 * service leader removes a partly created or partly dropped tenant; no client has been told that it exists.
 *
 * Must never let a tenant exist before all its settings are in the rows: the next leader relies on the rows,
 * and repeating the command would be rejected.
 */
import type { WakeStage } from '../../api/operation-row.ts';
import type { ReinstateOutcome } from '../../api/site/rejoin-types.ts';
import type { Progress, TenantInfo } from '../../api/tenant-types.ts';
import { must } from '../../base/assert.ts';
import { isObError, isSurvivable, ObError } from '../../base/errors.ts';
import type { NodeId, TenantId } from '../../base/scalars.ts';
import { replicaCalls } from '../../replica/calls.ts';
import type { CopyRequest, ProtectOrder, TenantPlace } from '../../replica/creation/provisioner.ts';
import { holdsWrites, type TenantRole } from '../../role/row.ts';
import { toLeader, toServer } from '../../rpc/call-table.ts';
import { isOtherServer } from '../../rpc/leader-calls.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import { isArbitrable } from '../arbitration.ts';
import { clusterCalls } from '../calls.ts';
import { defaultReplicasMax, localityWaitMs, standbyReturnMs } from '../limits.ts';
import {
  checkZones,
  countOf,
  defaultLocality,
  type Locality,
  localityText,
  parseLocality,
  parsePrimaryZone,
  primaryZoneText,
} from '../locality.ts';
import type { TaskReplica } from './locality-core.ts';
import {
  adoptSmall,
  createPrimary,
  leadFromBest,
  type Made,
  type Place,
  protectNew,
  takeSmallUpload,
} from './new-primary.ts';
import { placeable, placeReplicas, reachable } from './placement.ts';
import type { RootArbitration } from './root-arbitration.ts';
import type { RootContext } from './root-context.ts';
import { sysTenant } from './root-state.ts';
import type { RootJob } from './root-store.ts';

export interface NewTenant extends TenantPlace {
  /** See `base/succession.ts`. */
  readonly supersedes?: readonly string[];
  /** The encrypted archive of the tenant whose rows it gets. It then needs a key too. */
  readonly copiedArchive?: string | undefined;
  /** Runs just before the tenant is published. If it throws, the tenant is removed. */
  readonly confirm?: () => Promise<void>;
  /** The protection mode with which a primary is published, if any. */
  readonly protection?: () => ProtectOrder['setting'] | null;
}

export class RootTenants {
  /** The last report of each copy in progress, by tenant name. */
  readonly copies = new Map<string, Parameters<Progress>[0]>();
  readonly #context: RootContext;
  readonly #arbitration: RootArbitration;
  /** The tenants that this leader is currently creating or removing. */
  readonly #busy = new Set<TenantId>();

  constructor(context: RootContext, arbitration: RootArbitration) {
    this.#context = context;
    this.#arbitration = arbitration;
  }

  /**
   * Resolves when the tenant accepts writes. A zone without a reachable server gets its replica later, from a
   * task, provided that a majority of the full replicas can be created now.
   */
  async createTenant(
    request: NewTenant & {
      readonly name: string;
      readonly incarnation: string;
      readonly pageBytes: number;
      readonly autoVacuum?: boolean;
      readonly collation?: string | undefined;
      readonly dialect?: 'mysql' | 'sqlite' | undefined;
      readonly rootPassword: string;
    },
  ): Promise<void> {
    const { name, incarnation, pageBytes, autoVacuum, collation, dialect, rootPassword } = request;
    const createTime = this.#context.options.clock.wall();
    const id = await this.#make({ name, incarnation, createTime, pageBytes }, request, (record, place) =>
      createPrimary(this.#context, record, place, {
        rootPassword,
        autoVacuum: autoVacuum === true,
        collation,
        dialect,
      }),
    );
    await leadFromBest(this.#context, { id, name });
    if (request.arbitration === true) await this.#arbitration.untilEnabled({ id, name });
  }

  /**
   * One server copies a standby, restored or large adopted tenant, and a task brings it to its locality. That
   * task does nothing while a zone lacks a server, so an adopted tenant then first gets the replicas that are
   * possible, which must be a majority. A `request` that is a function is called once the name is reserved,
   * and its tenant always has those replicas before it is published.
   */
  async copyTenant(
    name: string,
    incarnation: string,
    pageBytes: number,
    place: NewTenant,
    given: CopyRequest | (() => Promise<CopyRequest>),
    progress: Progress,
  ): Promise<void> {
    const { options, rootState } = this.#context;
    const createTime = options.clock.wall();
    await this.#make({ name, incarnation, createTime, pageBytes }, place, async (record, whole) => {
      const isDeferred = typeof given === 'function';
      const wanted = parseLocality(whole.locality);
      const possible =
        isDeferred || given.kind === 'adopt' ? reachable(wanted, rootState.seenServers(null)) : wanted;
      const chosen = placeReplicas(possible, rootState.seenServers(null), []);
      const request = isDeferred ? await given() : given;
      if (request.kind === 'adopt') {
        const small = await takeSmallUpload(this.#context, record, chosen, request);
        const { rootPassword, foreignKeys } = request;
        if (small !== null)
          return adoptSmall(this.#context, record, whole, { ...small, rootPassword, foreignKeys }, progress);
      }
      const [first] = rootState
        .seenServers(null)
        .filter(({ node }) =>
          request.kind === 'adopt'
            ? node === request.node
            : chosen.some(choice => choice.node === node && choice.type === 'F'),
        )
        .sort((one, other) => one.load - other.load);
      if (first === undefined) throw new ObError('OBS_LOCALITY_NO_FULL');
      const stream = {
        tenantId: record.id,
        locality: `FULL{1}@${first.zone}`,
        primaryZone: whole.primaryZone,
      };
      const [replica] = await options.store.addStream(stream, [{ node: first.node, type: 'F' }]);
      await rootState.refreshTenant(record.id);
      const body = { record, replicaId: replica?.replicaId ?? 0, request };
      const onProgress = (sent: unknown): void => {
        const report = sent as Parameters<Progress>[0];
        this.copies.set(name, report);
        progress(report);
      };
      const made = await clusterCalls
        .ask(toServer(options.calls, first.node), 'tenant.copy', body, { onProgress })
        .finally(() => this.copies.delete(name));
      if (isDeferred || localityText(possible) !== whole.locality)
        await this.#replicateUnpublished({ ...record, ...made }, possible);
      return made;
    });
  }

  /** Throws OBS_ADOPT_REPLICAS if a server is lost meanwhile, or on timeout. */
  async #replicateUnpublished(tenant: StoredTenant, locality: Locality): Promise<void> {
    const { options, rootState, tasks } = this.#context;
    const job = await options.store.alterLocality(tenant, localityText(locality), options.clock.wall());
    if (job === null) return;
    // The new replicas take their page size from the row.
    await options.tenants.updateTenant(tenant.id, tenant);
    await rootState.refreshTenant(tenant.id);
    tasks.start(job);
    const isDone = (): boolean => rootState.runningJob(tenant.id) === undefined;
    const hasServers = (): boolean =>
      localityText(placeable(locality, rootState.seenServers(null))) === job.target;
    await this.#context.until(localityWaitMs, () => isDone() || !hasServers());
    if (isDone()) return;
    const why = hasServers() ? 'copying them took too long' : 'a server has become unavailable';
    throw new ObError('OBS_ADOPT_REPLICAS', { tenant: tenant.name, why });
  }

  /** Makes a tenant follow its primary, through a replacement if its log has diverged. May be repeated. */
  async reinstate(
    name: string,
    { source, planOnly }: { readonly source: string; readonly planOnly: boolean },
    progress: Progress,
  ): Promise<ReinstateOutcome> {
    const { rootState, options } = this.#context;
    const tenant = rootState.tenant(name);
    if (tenant.status !== 'NORMAL' || this.#busy.has(tenant.id))
      throw new ObError('OBS_SERVER_TENANT_BUSY', { tenant: name });
    this.#busy.add(tenant.id);
    try {
      // An interrupted attempt may have left a replica that answers to the tenant's name.
      await this.clearName(replacementName(tenant));
      const leader = toLeader(options.leaders, tenant.id, name);
      const order = { tenantId: tenant.id, planOnly, source };
      const { plan, node } = await clusterCalls.ask(leader, 'tenant.reinstate', order);
      if (planOnly || plan.action !== 'rewind') return { ...plan, saved: null, transferredBytes: 0 };
      return await this.#replace(tenant, node, source, progress);
    } finally {
      this.#busy.delete(tenant.id);
    }
  }

  /**
   * The replacement counts as partly created until one transaction gives it the tenant's name.
   * `removeHalfMade` removes it after any failure before that, and the old tenant after any failure later.
   */
  async #replace(
    old: StoredTenant,
    node: NodeId,
    source: string,
    progress: Progress,
  ): Promise<ReinstateOutcome> {
    const { rootState, options, tasks } = this.#context;
    await this.#context.untilHeard();
    const { locality, primaryZone, arbitration } = must(rootState.stream(old.id), 'the stream of a tenant');
    const { zone } = must(rootState.server(node), 'the server that leads a tenant');
    const { name, incarnation, createTime, pageBytes } = old;
    const added = await options.tenants.addTenant({
      name: replacementName(old),
      incarnation,
      createTime,
      pageBytes,
    });
    const record = { ...added, name };
    this.#busy.add(record.id);
    try {
      const stream = { tenantId: record.id, locality: `FULL{1}@${zone}`, primaryZone };
      const [replica] = await options.store.addStream(stream, [{ node, type: 'F' }]);
      await rootState.refreshTenant(record.id);
      const body = { tenantId: old.id, record, replicaId: replica?.replicaId ?? 0, source };
      const onProgress = (report: unknown): void => progress(report as Parameters<Progress>[0]);
      const server = toServer(options.calls, node);
      const { outcome, ...planned } = await clusterCalls.ask(server, 'tenant.rewind', body, { onProgress });
      await options.store.alterLocality(record, locality, options.clock.wall());
      if (arbitration === 'ENABLED' || arbitration === 'ENABLING') await this.#arbitration.note(record);
      await options.store.replaceTenant(old, record.id, planned);
      options.reached('reinstate:swapped');
      // Both at once, so that the name is never without a tenant.
      await Promise.all([
        rootState.refreshTenant(old.id),
        rootState.refreshTenant(record.id),
        rootState.refreshCluster(),
      ]);
      await this.#context.attempt({ tenant: name }, () => this.#erase(old));
      tasks.run(rootState.jobsOf(record.id));
      return outcome;
    } finally {
      // The sweep must see the swap before it may look at the replacement.
      await Promise.all([rootState.refreshTenant(old.id), rootState.refreshTenant(record.id)]);
      this.#busy.delete(record.id);
    }
  }

  /** Reserves the name, runs `make` and publishes the tenant. After any failure the tenant does not exist. */
  async #make(
    tenant: Omit<StoredTenant, 'id' | 'status'>,
    place: NewTenant,
    make: (record: StoredTenant, place: Place) => Promise<Made>,
  ): Promise<TenantId> {
    const { rootState, options, tasks } = this.#context;
    await this.#context.untilHeard();
    rootState.mustHaveRoom();
    const zones = rootState.servers.filter(({ status }) => status !== 'DELETING').map(({ zone }) => zone);
    const locality =
      place.locality === null
        ? localityText(defaultLocality(zones, defaultReplicasMax))
        : await this.#checkedLocality(tenant.name, place.locality);
    const primaryZone = primaryZoneText(parsePrimaryZone(place.primaryZone ?? 'RANDOM', rootState.zones()));
    const record = await options.tenants.addTenant(tenant);
    this.#busy.add(record.id);
    try {
      if (place.arbitration === true) await this.#arbitration.mustBeAble(record.name, fullReplicas(locality));
      const made = await make(record, { locality, primaryZone });
      // A task creates the remaining replicas, and the arbiter is set once they exist.
      await options.store.alterLocality(record, locality, options.clock.wall());
      if (place.arbitration === true) await this.#arbitration.note(record);
      if (place.supersedes?.length) await options.store.setSuccession(record.id, place.supersedes);
      if (place.copiedArchive !== undefined)
        await options.arbitration.setParameter({
          tenantId: record.id,
          name: 'copied_from_archive',
          value: place.copiedArchive,
        });
      const setting = place.protection?.() ?? null;
      if (setting !== null) await protectNew(this.#context, record, setting);
      await place.confirm?.();
      await options.tenants.updateTenant(record.id, { ...made, status: 'NORMAL' });
      await rootState.refreshTenant(record.id);
      tasks.run(rootState.jobsOf(record.id));
      return record.id;
    } catch (error) {
      // If this cleanup fails, a later sweep repeats it. The caller gets the original error.
      await this.#context.attempt({ tenant: record.name }, () => this.#erase(record));
      throw error;
    } finally {
      this.#busy.delete(record.id);
    }
  }

  /** Reads the tenant's row, so it needs no leader. A promotion that waits for its first use counts. */
  async roleOf(name: string): Promise<TenantRole> {
    const { rootState, options } = this.#context;
    const { role, order } = await options.tenants.role(rootState.tenant(name).id);
    return order?.isDecided === true ? 'PRIMARY' : role;
  }

  /**
   * Has the tenant's leader wake it to that stage. A failure is left to the operation that follows, which may
   * be the one that repairs the tenant.
   */
  async wake(name: string, stage: WakeStage): Promise<void> {
    const { rootState, options } = this.#context;
    const id = rootState.named(name)?.id;
    if (id === undefined || id === sysTenant.id) return;
    try {
      await clusterCalls.ask(toLeader(options.leaders, id, name), 'tenant.wake', { tenantId: id, stage });
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      options.logger.info({ tenant: name, ...error.toJSON() }, 'tenant was not woken before an operation');
    }
  }

  /**
   * Requests the tenant's info from its leader. If `wake` has failed, this request wakes the tenant, and its
   * standbys get time to reconnect. Throws OBS_CLUSTER_NO_LEADER.
   */
  async leaderInfo({ id, name }: StoredTenant): Promise<TenantInfo> {
    const { leaders, tenants } = this.#context.options;
    const ask = (): Promise<TenantInfo> =>
      clusterCalls.ask(toLeader(leaders, id, name), 'tenant.info', { tenantId: id });
    const report = this.#context.rootState.leaderReport(id);
    const hadLeader = report !== undefined && report.isCold !== true;
    let info = await ask();
    // A standby knows whether commits wait for it only while it is connected.
    const isUnsure = ({ role, protection }: TenantInfo): boolean =>
      role === 'STANDBY' && protection?.level === 'resynchronization' && protection.isAwaited !== true;
    if (isUnsure(info))
      await this.#context.until(standbyReturnMs, async () => !isUnsure((info = await ask())));
    if ((hadLeader && !info.settling) || (await tenants.followers(id)).length === 0) return info;
    await this.#context.until(standbyReturnMs, async () => {
      info = await ask();
      return info.role === 'PRIMARY' ? info.followers.some(({ connected }) => connected) : !info.settling;
    });
    return info;
  }

  /** A standby that is lost may be dropped by force, and created again. Throws OBS_GROUP_REFUSED. */
  async refuseMember({ id, name, status }: StoredTenant, force: boolean): Promise<void> {
    if (status !== 'NORMAL' || id === sysTenant.id) return;
    const row = await this.#context.options.tenants.role(id).catch((error: unknown) => {
      if (isObError(error, 'OBS_SERVER_TENANT_NO_ROLE')) return null;
      throw error;
    });
    if (row?.group === undefined || (force && !holdsWrites(row))) return;
    const group = row.group.name;
    const next = `run obstandby group drop ${group} at the primary site${holdsWrites(row) ? '' : ', or add --force'}`;
    throw new ObError('OBS_GROUP_REFUSED', {
      what: `drop ${name} from`,
      group,
      why: 'the other members depend on it',
      next,
    });
  }

  async dropTenant(tenant: StoredTenant): Promise<void> {
    if (tenant.id === sysTenant.id) throw new ObError('OBS_SERVER_TENANT_NAME', { tenant: tenant.name });
    if (this.#busy.has(tenant.id)) throw new ObError('OBS_SERVER_TENANT_BUSY', { tenant: tenant.name });
    this.#busy.add(tenant.id);
    try {
      await this.#erase(tenant);
    } finally {
      this.#busy.delete(tenant.id);
    }
  }

  /** Removes the tenants that an earlier attempt left partly created or partly dropped. */
  async removeHalfMade(): Promise<void> {
    const { rootState } = this.#context;
    for (const id of rootState.unfinishedTenants) {
      // Read it again, because its creation may have finished while the previous tenant was being removed.
      const tenant = rootState.withId(id);
      if (tenant === undefined || tenant.status === 'NORMAL' || this.#busy.has(id)) continue;
      await this.#context.attempt({ tenant: tenant.name }, () => this.#erase(tenant));
    }
  }

  /**
   * Removes the remains of a partly created tenant, so that its name can be reused. Throws
   * OBS_SERVER_TENANT_BUSY if it is being created or removed right now.
   */
  async clearName(name: string): Promise<void> {
    const tenant = this.#context.rootState.named(name);
    if (tenant === undefined || tenant.status === 'NORMAL') return;
    if (this.#busy.has(tenant.id)) throw new ObError('OBS_SERVER_TENANT_BUSY', { tenant: name });
    await this.#erase(tenant);
  }

  /** An unreachable server's replica is removed when the server returns, because no row has its id. */
  async #erase(tenant: StoredTenant): Promise<void> {
    const { rootState, options } = this.#context;
    const { id: tenantId, incarnation, pageBytes } = tenant;
    await options.tenants.updateTenant(tenantId, { incarnation, pageBytes, status: 'DROPPING' });
    await rootState.refreshTenant(tenantId);
    const rows = rootState.allReplicasOf(tenantId);
    const drop = async ({ node, replicaId }: TaskReplica): Promise<void> => {
      const order = { tenantId, replicaId, tenantGone: true };
      try {
        await clusterCalls.ask(toServer(options.calls, node), 'replica.drop', order);
      } catch (error) {
        // A new server at the address of one that lost its directory has no replica to drop.
        const isGone = isObError(error) && (error.kind === 'unavailable' || isOtherServer(error));
        if (!isGone) throw error;
      }
    };
    await Promise.all(rows.map(drop));
    await options.tenants.removeTenant(tenantId);
    await Promise.all([rootState.refreshTenant(tenantId), rootState.refreshCluster()]);
    await this.#arbitration.forget(tenantId);
  }

  /**
   * Resolves when the replicas are in place, or throws OBS_LOCALITY_PENDING on timeout. A command that is
   * refused in any part changes nothing. Throws OBS_SERVER_TENANT_BUSY for a tenant that is being created or
   * removed, since its creation sets its own locality.
   */
  async alterTenant(name: string, place: TenantPlace, progress: Progress): Promise<void> {
    const { rootState, options, tasks } = this.#context;
    const target = place.locality === null ? null : await this.#checkedLocality(name, place.locality);
    const tenant = rootState.tenant(name);
    if (tenant.status !== 'NORMAL' || this.#busy.has(tenant.id))
      throw new ObError('OBS_SERVER_TENANT_BUSY', { tenant: name });
    if (target !== null && place.arbitration !== false) this.#arbitration.mustSuit(tenant, target);
    if (target !== null && place.arbitration === true)
      await this.#arbitration.mustBeAble(name, fullReplicas(target));
    const primaryZone =
      place.primaryZone === null
        ? null
        : primaryZoneText(parsePrimaryZone(place.primaryZone, rootState.zones()));
    // All checks have passed, and the changes begin here.
    if (place.arbitration === false) await this.#arbitration.disable(tenant, progress);
    const job =
      target === null ? null : await options.store.alterLocality(tenant, target, options.clock.wall());
    if (job === null && place.arbitration === true) await this.#arbitration.mustBeReady(tenant);
    if (primaryZone !== null) await options.store.setPrimaryZone(tenant.id, primaryZone);
    await rootState.refreshTenant(tenant.id);
    // The locality change may outlive this command, so the subsequent arbitration change is recorded now.
    if (job !== null && place.arbitration === true) await this.#arbitration.note(tenant);
    if (target !== null && !isArbitrable(fullReplicas(target))) await this.#arbitration.takeBack(tenant);
    if (job !== null) {
      tasks.run(rootState.jobsOf(tenant.id));
      tasks.look(job.id);
      await this.#untilDone(name, job, progress);
    }
    if (place.arbitration === true) await this.#arbitration.enable(tenant, progress);
  }

  async #untilDone(
    name: string,
    { id, tenantId, target, previous }: RootJob,
    progress: Progress,
  ): Promise<void> {
    const { rootState } = this.#context;
    let told = '';
    let end: RootJob | undefined;
    const isDone = await this.#context.until(localityWaitMs, async () => {
      await rootState.refreshTenant(tenantId);
      end = rootState.jobsOf(tenantId).find(job => job.id === id);
      const { detail = '' } = end ?? {};
      if (detail !== told && detail !== '')
        progress({ step: 'replicas', site: '', state: 'running', detail, ms: 0 });
      told = detail;
      return end?.status !== 'INPROGRESS' || end.target !== target;
    });
    // Another command may have rolled the change back, so that this target will not be reached.
    const isTurned = end !== undefined && end.target !== target;
    if (!isDone || isTurned)
      throw new ObError('OBS_LOCALITY_PENDING', { tenant: name, target, previous, why: told });
  }

  /** Throws OBS_LOCALITY_* and OBS_COLUMNSTORE_*; returns the canonical text. */
  async #checkedLocality(tenant: string, text: string): Promise<string> {
    const locality = parseLocality(text);
    checkZones(locality, this.#context.rootState.serversOfZones());
    const zones = locality.filter(({ type }) => type === 'C').map(({ zone }) => zone);
    if (zones.length > 0) await this.#mustAllowColumnstores(tenant, zones);
    return localityText(locality);
  }

  /** Any server of those zones may get the replica. */
  async #mustAllowColumnstores(tenant: string, zones: readonly string[]): Promise<void> {
    const { rootState, options } = this.#context;
    if (tenant === sysTenant.name)
      throw new ObError('OBS_LOCALITY_SYNTAX', { why: 'the sys tenant cannot have a columnstore replica' });
    await this.#context.untilHeard();
    // A server that is down reports a missing DuckDB in its status when it returns.
    for (const { node, zone, alive, keeps } of rootState.seenServers(null))
      if (alive && keeps && zones.includes(zone))
        await replicaCalls.ask(toServer(options.calls, node), 'columnstore.check', {});
  }
}

/** No user tenant can have this name. */
const replacementName = ({ id }: StoredTenant): string => `~reinstate-${id}`;

const fullReplicas = (locality: string): number => countOf(parseLocality(locality), 'F');
