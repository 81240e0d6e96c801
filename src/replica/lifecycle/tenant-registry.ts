/**
 * Registry of the user tenant replicas on this server. Opens them from their directories, at startup or on
 * demand (`dormant-replicas.ts`), finds them by name or id, and creates and removes them. Changes to one
 * tenant are serialised. `hosted-replica.ts` has the states of a replica.
 *
 * A tenant is identified by its id. Two replicas can share a name if a tenant was dropped and re-created
 * while this server was down. Until the server learns of the drop, the name refers to the newer one.
 *
 * A replica that fails to open (damaged log, files of another tenant or a newer release) never blocks the
 * others. It is listed with its error, its files are left unchanged, and it can be reopened or dropped.
 * Transient failures (`failed-tenant.ts`) are retried here, one replica at a time. Must never leave open a
 * replica that finished opening during shutdown.
 */
import { must } from '../../base/assert.ts';
import { isObError, ObError, unlessFailed } from '../../base/errors.ts';
import { isTight } from '../../base/resource-plan.ts';
import type { TenantId } from '../../base/scalars.ts';
import { type Demand, Urgency } from '../../base/urgency.ts';
import type { Timer } from '../../platform/clock.ts';
import { isNoRoom } from '../../platform/disk.ts';
import type { RoleRow } from '../../role/row.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import { databasePath } from '../../tenant/database-path.ts';
import { refuseForeignHolders } from '../../tenant/pages/recovery-guard.ts';
import { adviceOn, type FailedTenant, retryMsOf } from './failed-tenant.ts';
import { DormantReplicas } from './dormant-replicas.ts';
import { fingerprintOf } from '../cold/files.ts';
import type { TenantHost } from '../host.ts';
import { HostedReplica, newDormancy } from './hosted-replica.ts';
import { eagerReplicasMax, startPhaseReplicasMin } from '../limits.ts';
import type { ReplicaSpec } from './local-replicas.ts';
import { findReplicas } from '../storage/found-replicas.ts';
import {
  type ColdMark,
  eraseReplica,
  hideLog,
  type ReplicaFile,
  requireLog,
  writeReplicaFile,
} from '../storage/replica-file.ts';
import type { ReplicaBirth } from '../storage/replica-log.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';
import { startPhaseOf } from './start-phase.ts';
import { UserTenant } from '../user-tenant.ts';
import type { Wake } from './wake.ts';

/** A replica that is being made from a copy. */
interface Copying {
  readonly replicaId: number;
  readonly abort: AbortController;
  /** Resolves when the copy has stopped. */
  readonly ended: Promise<void>;
}

export class TenantRegistry {
  readonly #host: TenantHost;
  readonly #replicas = new Map<TenantId, HostedReplica>();
  readonly #dormant: DormantReplicas;
  /** Maps each name to the tenant that has it now. */
  readonly #ids = new Map<string, TenantId>();
  /** The tenants that a change is working on, or that wait to be opened. */
  readonly #busy = new Set<TenantId>();
  readonly #copying = new Map<TenantId, Copying>();
  /** The running operations on replicas and their files. */
  readonly #steps = new Set<Promise<unknown>>();
  /** The timer of the next or current retry of failed replicas, or null if there is none to retry. */
  #retry: Timer | null = null;
  /** The failed replica that is being retried automatically. */
  #retried: { readonly id: TenantId; readonly ended: Promise<void> } | null = null;
  readonly #changeListeners: ((id: TenantId) => void)[] = [];
  readonly #commitListeners: ((id: TenantId) => void)[] = [];
  readonly #statusListeners = new Set<(name: string) => void>();
  #started: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(host: TenantHost) {
    this.#host = host;
    this.#dormant = new DormantReplicas({
      host,
      replicas: this.#replicas,
      open: (file, wake) => this.#openFirst(file, wake),
    });
  }

  get userTenants(): readonly UserTenant[] {
    return this.replicas.flatMap(({ userTenant }) => userTenant ?? []);
  }

  /** Returns the ids of all replicas, open or not. The iterator stays valid while replicas come and go. */
  ids(): MapIterator<TenantId> {
    return this.#replicas.keys();
  }

  /** Calls `listener` when a replica is opened, numbered or removed, and when its log's state changes. */
  onChange(listener: (id: TenantId) => void): void {
    this.#changeListeners.push(listener);
  }

  /** Calls `listener` when a replica's log grows. This is on the path of every commit. */
  onCommit(listener: (id: TenantId) => void): void {
    this.#commitListeners.push(listener);
  }

  /** Calls the listeners of `onChange`. The reports of a cold replica change without any event here. */
  announce(id: TenantId): void {
    for (const listener of this.#changeListeners) listener(id);
    this.#announceStatus(id);
  }

  /** As `onChange`, and for a change of the leadership or the role. Returns the function that ends it. */
  watchStatus(listener: (name: string) => void): () => void {
    this.#statusListeners.add(listener);
    return () => void this.#statusListeners.delete(listener);
  }

  #announceStatus(id: TenantId): void {
    const name = this.#replicas.get(id)?.file.tenant.name;
    if (name !== undefined) for (const listener of this.#statusListeners) listener(name);
  }

  #watch({ log, replica, record: { id } }: UserTenant): void {
    replica.onPolicyChange = () => this.#announceStatus(id);
    log.onStateChanged(() => this.announce(id));
    log.onCommitted(() => {
      for (const listener of this.#commitListeners) listener(id);
    });
  }

  /** By name or id, open or not. */
  replica(tenant: string | TenantId): HostedReplica | undefined {
    const id = typeof tenant === 'string' ? this.#ids.get(tenant) : tenant;
    return id === undefined ? undefined : this.#replicas.get(id);
  }

  find(name: string): UserTenant | undefined {
    return this.replica(name)?.userTenant;
  }

  /**
   * Returns the tenant for an operation and marks it as in demand. Throws OBS_SERVER_NO_SUCH_TENANT,
   * OBS_SERVER_TENANT_BUSY or OBS_SERVER_TENANT_NOT_OPENED.
   */
  get(name: string): UserTenant {
    const userTenant = this.find(name);
    this.want(name, 'client');
    if (userTenant !== undefined) return userTenant;
    throw this.absence(name) ?? new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
  }

  /** Marks the tenant as in demand. Its replica is opened if dormant, and gets priority in every queue. */
  want(tenant: string | TenantId, demand: Demand): void {
    const replica = this.replica(tenant);
    if (replica === undefined) return;
    if (demand === 'peer') this.#host.cold().noteProbe(replica.id);
    void this.#dormant.want(replica, demand);
    replica.userTenant?.want(demand);
  }

  /** Wants the tenant for a client, and waits for the end of its wake (`wake.ts`). */
  async whenAwake(tenant: string | TenantId): Promise<void> {
    const replica = this.replica(tenant);
    if (replica === undefined) return;
    await this.#dormant.want(replica, 'client');
    await replica.userTenant?.whenAwake();
  }

  /** `DormantReplicas.read` */
  whileCold<Result>(
    id: TenantId,
    read: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Result | undefined> {
    return this.#dormant.read(id, read);
  }

  get replicas(): readonly HostedReplica[] {
    return [...this.#replicas.values()];
  }

  /** Tenants that did not open. */
  get failed(): readonly FailedTenant[] {
    return this.replicas.flatMap(({ failed }) => failed ?? []);
  }

  findFailed(name: string): FailedTenant | undefined {
    return this.replica(name)?.failed;
  }

  /** Explains why a local replica's tenant is unavailable. Undefined if it is available or is not local. */
  absence(name: string): ObError | undefined {
    const replica = this.replica(name);
    if (replica === undefined || replica.kind === 'open' || replica.file.state === 'DROPPING')
      return undefined;
    if (replica.kind === 'failed') return notOpened(name, must(replica.failure, 'a failure'));
    return new ObError('OBS_SERVER_TENANT_BUSY', { tenant: name });
  }

  /**
   * Finds every local replica. A few are opened now, and those that fail are listed as failed; many are left
   * dormant. A replica that a crash left partly created or partly removed is erased; it was never reported to
   * exist.
   */
  async openAll(): Promise<void> {
    // Commands may arrive meanwhile. Their replicas are skipped here, and the others are marked busy.
    const isTaken = (id: TenantId): boolean => this.#isTaken(id);
    const here = await findReplicas(this.#host, { isTaken, erase: id => this.#erase(id) });
    const found = here.filter(({ tenant: { id } }) => !isTaken(id));
    for (const file of found) {
      this.#learn(file);
      this.#busy.add(file.tenant.id);
    }
    if (this.#isClosed) return;
    const files = found.filter(({ cold }) => cold === undefined);
    const { budget } = this.#host.pool;
    const isCrowded = budget !== undefined && files.length > 0 && isTight(budget.resources, files.length);
    const ids = files.map(({ tenant }) => tenant.id);
    this.#dormant.add(found);
    const [first] = found;
    if (first !== undefined && found.length >= startPhaseReplicasMin) this.#beginStartPhase(first);
    if (ids.length > eagerReplicasMax || isCrowded) {
      this.#dormant.openInBackground(ids).catch(this.#host.onFatal);
      return;
    }
    const openEngine = async (id: TenantId): Promise<void> =>
      this.replica(id)?.userTenant?.replica.engineAttempted();
    this.#started = this.#dormant.openNow(ids).then(() => Promise.all(ids.map(openEngine)));
    // A member of a cluster may be elected as soon as it is open, and clients must then be able to reach it.
    if (this.#host.cluster === null) await this.#started;
  }

  /** No client can ask a single server before it has opened its tenants, so all of those are awaited. */
  #beginStartPhase({ tenant }: ReplicaFile): void {
    const host = this.#host;
    const isKnown = unlessFailed(host.store.role(tenant.id)).then(() => this.#started);
    const isAwaited = ({ userTenant, urgency, dormant }: HostedReplica): boolean => {
      if (userTenant === undefined) return dormant !== undefined && urgency.has('client');
      const { replica, log } = userTenant;
      if (replica.wasServedRecently || log.state().accessMode !== 'APPEND') return false;
      return (host.cluster === null || urgency.has('client')) && replica.leadership?.isOpening !== false;
    };
    startPhaseOf(host)
      .begin(isKnown, () => this.#replicas.values().some(isAwaited))
      .catch(host.onFatal);
  }

  /** Resolves when the replicas that `openAll` does not leave dormant have opened, or have failed to. */
  get started(): Promise<unknown> {
    return this.#started;
  }

  async #openFirst(file: ReplicaFile & ReplicaBirth, wake: Wake): Promise<void> {
    await this.#step(() => this.#open(file, wake));
    this.#busy.delete(file.tenant.id);
  }

  /**
   * Immediately stops admitting requests to an open replica, and closes it after `others` settles. Throws
   * OBS_SERVER_TENANT_BUSY.
   */
  async cool(id: TenantId, given: ColdMark, others: Promise<unknown>): Promise<void> {
    const replica = this.replica(id);
    if (replica?.userTenant === undefined || this.#busy.has(id))
      throw new ObError('OBS_SERVER_TENANT_BUSY', { tenant: id });
    const { userTenant, file } = replica;
    const logins = this.#host.coldLogins(userTenant.engine);
    const mark = logins === undefined ? given : { ...given, logins };
    const closed = Promise.withResolvers<void>();
    this.#step(async () => {
      const dormancy = newDormancy(file.priority, this.#host.clock.now());
      this.#busy.add(id);
      replica.beginCooling(dormancy, mark);
      this.announce(id);
      await others;
      await userTenant.close().catch(this.#host.onFatal);
      closed.resolve();
      const cold = { ...mark, fingerprint: await fingerprintOf(this.#host, id) };
      try {
        await this.#write({ ...replica.file, cold });
      } catch (error) {
        // Without the mark, the next start wakes the tenant.
        if (!isObError(error) && !isNoRoom(error)) this.#host.onFatal(error);
      }
      replica.becomeCold(dormancy, cold);
      this.#dormant.watch(replica, dormancy);
    }).catch(closed.reject);
    await closed.promise;
  }

  /** Tries a failed tenant again, after its files were repaired; nothing to do for one that is open. */
  async openAgain(name: string): Promise<void> {
    const known = this.findFailed(name);
    if (known === undefined) return;
    const { id } = known.record;
    await this.#untilRetried(id);
    const replica = this.replica(id);
    if (replica?.failed !== undefined) await this.#alone(replica.file, () => this.#open(replica.file));
  }

  /** Keeps a replica closed while `change` works on its files, and then opens it, whatever the outcome. */
  reopenAfter(file: ReplicaFile, change: () => Promise<void>): Promise<void> {
    return this.#alone(file, async () => {
      await this.#write(file);
      await this.#close(file.tenant.id);
      try {
        await change();
      } finally {
        await this.#open(file);
      }
    });
  }

  /**
   * Creates and opens a replica, after removing any older one of that tenant. If it fails to open, it is
   * removed and the error is thrown, because an existing replica counts as created.
   */
  async create(spec: ReplicaSpec): Promise<void> {
    const { id } = spec.tenant;
    if (this.#replicas.has(id)) await this.drop(id);
    await this.#alone(spec, async () => {
      // Unidentified files in the directory must not become part of the new replica.
      const { disk, dataDirectory } = this.#host;
      if ((await disk.list(tenantPaths(dataDirectory, id).directory)).length > 0) await this.#erase(id);
      const file: ReplicaFile = { ...spec, state: 'HERE', hasLog: false };
      await this.#write(file);
      await this.#open(file);
      try {
        this.#mustBeOpen(id);
      } catch (error) {
        await this.#erase(id);
        throw error;
      }
      // Its first election must not wait behind a recovery.
      this.replica(id)?.userTenant?.log.want();
    });
  }

  /** Throws why a new replica failed to open. Lack of disk space for it is not fatal to the server. */
  #mustBeOpen(id: TenantId): void {
    const failed = this.replica(id)?.failed;
    if (failed === undefined) return;
    const { failure, record } = failed;
    throw failure.kind === 'disk'
      ? notOpened(record.name, failure, 'Check the disk and its free space, then create the tenant again.')
      : failure;
  }

  /**
   * Creates a replica from a copy. `make` writes its database and log, and returns their identity. The
   * replica is removed if that fails, or if it is dropped meanwhile, in which case `make` is aborted by its
   * signal.
   */
  async adopt(
    spec: ReplicaSpec,
    make: (signal: AbortSignal) => Promise<Pick<StoredTenant, 'incarnation' | 'pageBytes'>>,
  ): Promise<UserTenant> {
    const { id } = spec.tenant;
    const abort = new AbortController();
    const { signal } = abort;
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    const making = this.#reserve(spec, async () => {
      this.#copying.set(id, { replicaId: spec.replicaId, abort, ended });
      await this.#step(() => this.#write({ ...spec, state: 'MAKING', hasLog: false }));
      try {
        // This can take hours, so a shutdown does not wait for it. The next start removes its remains.
        const made = await make(signal);
        signal.throwIfAborted();
        const file: ReplicaFile = {
          ...spec,
          tenant: { ...spec.tenant, ...made },
          state: 'HERE',
          hasLog: true,
        };
        await this.#step(async () => {
          await this.#write(file);
          await this.#open(file);
        });
        this.#mustBeOpen(id);
      } catch (error) {
        // Another process may have the directory by now.
        if (!this.#isClosed) await this.#step(() => this.#erase(id));
        signal.throwIfAborted();
        throw error;
      }
    });
    try {
      await making;
    } finally {
      if (this.#copying.get(id)?.abort === abort) this.#copying.delete(id);
      end();
    }
    return must(this.replica(id)?.userTenant, 'a replica that has just opened');
  }

  /** Cancels the copy that is creating this replica, if any, and resolves when it has stopped. */
  async endCopy(id: TenantId, replicaId: number): Promise<void> {
    const copying = this.#copying.get(id);
    if (copying?.replicaId !== replicaId) return;
    copying.abort.abort(new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: id }));
    await copying.ended;
  }

  /** Closes a replica and removes its files. */
  async drop(id: TenantId): Promise<void> {
    const replica = this.replica(id);
    if (replica === undefined) return;
    await this.#dormant.want(replica, 'client');
    await this.#untilRetried(id);
    if (this.replica(id) !== replica) return;
    await this.#alone(replica.file, async () => {
      try {
        await this.#write({ ...replica.file, state: 'DROPPING' });
      } catch (error) {
        if (!isNoRoom(error)) throw error;
        await this.#close(id);
        await hideLog(this.#host.disk, this.#host.dataDirectory, id);
      }
      await this.#erase(id);
    });
  }

  /** Assigns an id to a replica that predates replica ids. */
  async number(id: TenantId, replicaId: number): Promise<void> {
    const file = this.replica(id)?.file;
    if (file !== undefined) await this.#write({ ...file, replicaId });
  }

  /** Waits for running work. Later work is refused with OBS_SERVER_CLOSING. */
  async closeAll(): Promise<void> {
    this.#isClosed = true;
    this.#retry?.cancel();
    this.#dormant.close();
    await Promise.allSettled(this.#steps);
    await Promise.all(this.userTenants.map(each => each.close()));
    for (const replica of this.#replicas.values()) replica.becomeStored();
  }

  // --- opening ---

  /** Opens a replica, or records why it failed. A broken invariant is rethrown and ends the process. */
  async #open(file: ReplicaFile & ReplicaBirth, wake?: Wake): Promise<void> {
    const { cluster, disk, dataDirectory, logger } = this.#host;
    const { id, name } = file.tenant;
    const record: StoredTenant = { ...file.tenant, status: 'NORMAL' };
    const replica = must(this.#replicas.get(id), 'a replica to open');
    const before = replica.failure;
    let userTenant: UserTenant | undefined;
    replica.beginOpening();
    try {
      await requireLog(disk, dataDirectory, file);
      // The engine would fail the same way. If no other replica needs the log, this check avoids opening the
      // log at every retry.
      if (cluster === null) refuseForeignHolders(databasePath(tenantPaths(dataDirectory, id).directory));
      userTenant = await UserTenant.open(this.#host, record, file, replica.urgency);
      if (!file.hasLog) await this.#write({ ...replica.file, hasLog: true });
      if (before !== null) logger.info({ tenant: name }, 'tenant opened after an earlier failure');
      if (wake !== undefined) userTenant.follow(wake);
      replica.becomeOpen(userTenant);
      this.#watch(userTenant);
    } catch (error) {
      if (!isObError(error) || error.kind === 'bug') throw error;
      await userTenant?.close();
      replica.becomeFailed({ record, row: await this.#lastRow(id), failure: error });
      wake?.end(error);
      if (before?.code !== error.code)
        logger.error(
          { tenant: name, ...error.toJSON() },
          'tenant failed to open; other tenants are not affected',
        );
      this.#retryLater();
    }
    this.announce(id);
  }

  #retryLater(): void {
    if (this.#isClosed || this.#retry !== null) return;
    const retryMs = Math.min(
      ...this.failed.map(({ failure }) => retryMsOf(failure) ?? Number.POSITIVE_INFINITY),
    );
    if (retryMs === Number.POSITIVE_INFINITY) return;
    this.#retry = this.#host.clock.after(retryMs, () => {
      this.#retryAll().catch(this.#host.onFatal);
    });
  }

  /** Retries one replica at a time, because many failed replicas usually share one cause. */
  async #retryAll(): Promise<void> {
    for (const { id, file, failure } of this.#replicas.values()) {
      if (this.#isClosed || failure === null || this.#busy.has(id) || retryMsOf(failure) === null) continue;
      const ended = this.#alone(file, () => this.#open(file));
      this.#retried = { id, ended };
      await ended;
      this.#retried = null;
    }
    this.#retry = null;
    this.#retryLater();
  }

  /** Waits for an automatic retry, which must not cause a command to be refused. */
  async #untilRetried(id: TenantId): Promise<void> {
    if (this.#retried?.id === id) await this.#retried.ended;
  }

  /** Reads only a standalone server's own tables, so that a failed open never waits for another server. */
  async #lastRow(id: TenantId): Promise<RoleRow | null> {
    if (this.#host.cluster !== null) return null;
    return this.#host.store.role(id).catch((error: unknown) => {
      if (isObError(error)) return null;
      throw error;
    });
  }

  /** True if a command is working on the replica, or has already opened it. */
  #isTaken(id: TenantId): boolean {
    return this.#busy.has(id) || this.#replicas.has(id);
  }

  // --- files ---

  async #write(file: ReplicaFile): Promise<void> {
    const { disk, dataDirectory } = this.#host;
    await writeReplicaFile(disk, dataDirectory, file);
    if (file.state !== 'MAKING') this.#learn(file);
  }

  #learn(file: ReplicaFile): void {
    const { id, name } = file.tenant;
    const replica = this.replica(id) ?? new HostedReplica(file, new Urgency(this.#host.clock));
    replica.file = file;
    this.#replicas.set(id, replica);
    this.announce(id);
    if ((this.#ids.get(name) ?? 0) < id) this.#ids.set(name, id);
  }

  #forget(id: TenantId): void {
    const name = this.replica(id)?.file.tenant.name;
    this.#replicas.delete(id);
    this.announce(id);
    if (name === undefined || this.#ids.get(name) !== id) return;
    this.#ids.delete(name);
    for (const { file } of this.#replicas.values()) if (file.tenant.name === name) this.#learn(file);
  }

  async #close(id: TenantId): Promise<void> {
    const userTenant = this.replica(id)?.userTenant;
    this.replica(id)?.becomeStored();
    await userTenant?.close();
  }

  async #erase(id: TenantId): Promise<void> {
    await this.#close(id);
    await eraseReplica(this.#host.disk, this.#host.dataDirectory, id);
    this.#forget(id);
  }

  #alone(of: Pick<ReplicaSpec, 'tenant'>, work: () => Promise<void>): Promise<void> {
    return this.#reserve(of, () => this.#step(work));
  }

  async #step(work: () => Promise<void>): Promise<void> {
    if (this.#isClosed) throw new ObError('OBS_SERVER_CLOSING');
    const step = work();
    this.#steps.add(step);
    try {
      await step;
    } finally {
      this.#steps.delete(step);
    }
  }

  /** Allows one change to each tenant at a time. */
  async #reserve(
    { tenant: { id, name } }: Pick<ReplicaSpec, 'tenant'>,
    work: () => Promise<void>,
  ): Promise<void> {
    if (this.#busy.has(id)) throw new ObError('OBS_SERVER_TENANT_BUSY', { tenant: name });
    this.#busy.add(id);
    try {
      await work();
    } finally {
      this.#busy.delete(id);
    }
  }
}

const notOpened = (tenant: string, failure: ObError, next = adviceOn(tenant, failure)): ObError => {
  const { code, message: why } = failure;
  return new ObError('OBS_SERVER_TENANT_NOT_OPENED', { tenant, code, why, next }, failure);
};
