/**
 * Registry of the user tenant replicas on this server. Opens them from their directories, at startup or on demand
 * (`dormant-replicas.ts`), finds them by name or id, and creates and removes them. Changes to one tenant are serialised.
 *
 * A tenant is identified by its id. Two replicas can share a name if a tenant was dropped and re-created while this server
 * was down. Until the server learns of the drop, the name refers to the newer one.
 *
 * A replica that fails to open (damaged log, files of another tenant or a newer release) never blocks the others. It is
 * listed with its error, its files are left unchanged, and it can be reopened or dropped. Transient failures
 * (`closed-tenant.ts`) are retried here, one replica at a time. Must never leave open a replica that finished opening during
 * shutdown.
 */
import { join } from 'node:path';
import { pipelined } from '../archive/store/pipeline.ts';
import { must } from '../base/assert.ts';
import { isObError, ObError } from '../base/errors.ts';
import { isTight } from '../base/resource-plan.ts';
import { sysTenantId, type TenantId, tenantId } from '../base/scalars.ts';
import type { Timer } from '../platform/clock.ts';
import { isNoRoom } from '../platform/disk.ts';
import type { RoleRow } from '../role/row.ts';
import type { StoredTenant } from '../sys/sys-store.ts';
import { databasePath } from '../tenant/database-path.ts';
import { refuseForeignHolders } from '../tenant/pages/recovery-guard.ts';
import { adviceOn, type ClosedTenant, retryMsOf } from './closed-tenant.ts';
import { type DormantOptions, type DormantReplica, DormantReplicas } from './dormant-replicas.ts';
import type { TenantHost } from './host.ts';
import { eagerReplicasMax, openingsAtOnce, quickStartReplicasMax, startFileReadsMax } from './limits.ts';
import type { ReplicaSpec } from './local-replicas.ts';
import { askerOf, type Demand } from './open-queue.ts';
import {
  eraseReplica,
  hideLog,
  type ReplicaFile,
  readReplicaFile,
  requireLog,
  writeReplicaFile,
} from './replica-file.ts';
import type { ReplicaBirth } from './replica-log.ts';
import { tenantPaths } from './tenant-paths.ts';
import { UserTenant } from './user-tenant.ts';

/** A server that is starting ranks with a stopped one. */
const startingPriority = 1_000;

/** A replica here, open or not. */
export interface RegisteredReplica {
  readonly file: ReplicaFile;
  /** Undefined if the replica is dormant, is being opened, or failed to open. */
  readonly userTenant: UserTenant | undefined;
  /** Why it failed to open. */
  readonly failure: ObError | null;
  readonly dormant: DormantReplica | undefined;
}

/** A replica that is being made from a copy. */
interface Copying {
  readonly replicaId: number;
  readonly abort: AbortController;
  /** Resolves when the copy has stopped. */
  readonly ended: Promise<void>;
}

export class TenantRegistry {
  readonly #host: TenantHost;
  readonly #tenants = new Map<TenantId, UserTenant>();
  /** The replicas that are being opened, or are dormant. */
  readonly #opening = new Set<TenantId>();
  readonly #closed = new Map<TenantId, ClosedTenant>();
  #dormant: DormantReplicas | null = null;
  readonly #files = new Map<TenantId, ReplicaFile>();
  /** Maps each name to the tenant that has it now. */
  readonly #ids = new Map<string, TenantId>();
  readonly #busy = new Set<TenantId>();
  readonly #copying = new Map<TenantId, Copying>();
  /** The running operations on replicas and their files. */
  readonly #steps = new Set<Promise<unknown>>();
  /** The timer of the next or current retry of closed replicas, or null if there is none to retry. */
  #retry: Timer | null = null;
  /** The closed replica that is being retried automatically. */
  #retried: { readonly id: TenantId; readonly ended: Promise<void> } | null = null;
  readonly #changeListeners: ((id: TenantId) => void)[] = [];
  readonly #commitListeners: ((id: TenantId) => void)[] = [];
  #isClosed = false;

  constructor(host: TenantHost) {
    this.#host = host;
  }

  get userTenants(): readonly UserTenant[] {
    return [...this.#tenants.values()];
  }

  /** Returns the ids of all replicas, open or not. The iterator stays valid while replicas come and go. */
  ids(): MapIterator<TenantId> {
    return this.#files.keys();
  }

  /** Calls `listener` when a replica is opened, numbered or removed, and when the state of its log changes. */
  onChange(listener: (id: TenantId) => void): void {
    this.#changeListeners.push(listener);
  }

  /** Calls `listener` when a replica's log grows. This is on the path of every commit. */
  onCommit(listener: (id: TenantId) => void): void {
    this.#commitListeners.push(listener);
  }

  #changed(id: TenantId): void {
    for (const listener of this.#changeListeners) listener(id);
  }

  #watch({ log, record: { id } }: UserTenant): void {
    log.onStateChanged(() => this.#changed(id));
    log.onCommitted(() => {
      for (const listener of this.#commitListeners) listener(id);
    });
  }

  find(name: string): UserTenant | undefined {
    const id = this.#ids.get(name);
    return id === undefined ? undefined : this.#tenants.get(id);
  }

  /** For an operation, so the tenant is hurried. Throws OBS_SERVER_NO_SUCH_TENANT, OBS_SERVER_TENANT_BUSY, OBS_SERVER_TENANT_NOT_OPENED. */
  get(name: string): UserTenant {
    const userTenant = this.find(name);
    this.want(name, 'client');
    if (userTenant !== undefined) return userTenant;
    throw this.absence(name) ?? new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
  }

  /** The tenant is in demand: its replica is opened if it is dormant, and goes before others in every queue. */
  want(tenant: string | TenantId, demand: Demand): void {
    const id = typeof tenant === 'string' ? this.#ids.get(tenant) : tenant;
    if (id === undefined) return;
    void this.#dormant?.want(id, demand);
    this.#tenants.get(id)?.hurry(askerOf(demand));
  }

  /** Opens a dormant replica for a client or an operator, and waits for its first election (`UserTenant.whenElected`). */
  async wake(name: string): Promise<void> {
    const id = this.#ids.get(name);
    if (id === undefined) return;
    await this.#dormant?.want(id, 'client');
    await this.#tenants.get(id)?.whenElected();
  }

  /** By id, open or not. */
  replica(id: TenantId): RegisteredReplica | undefined {
    const file = this.#files.get(id);
    return file === undefined ? undefined : this.#registered(file);
  }

  get replicas(): readonly RegisteredReplica[] {
    return [...this.#files.values()].map(file => this.#registered(file));
  }

  #registered(file: ReplicaFile): RegisteredReplica {
    const { id } = file.tenant;
    const failure = this.#closed.get(id)?.failure ?? null;
    const userTenant = this.#tenants.get(id);
    const dormant = userTenant === undefined && failure === null ? this.#dormant?.get(id) : undefined;
    return { file, userTenant, failure, dormant };
  }

  /** Tenants that did not open. */
  get closed(): readonly ClosedTenant[] {
    return [...this.#closed.values()];
  }

  closedReplica(id: TenantId): ClosedTenant | undefined {
    return this.#closed.get(id);
  }

  findClosed(name: string): ClosedTenant | undefined {
    const id = this.#ids.get(name);
    return id === undefined ? undefined : this.#closed.get(id);
  }

  /** Explains why a local replica's tenant is unavailable. Undefined if it is available, or has no replica here. */
  absence(name: string): ObError | undefined {
    const id = this.#ids.get(name);
    if (id === undefined) return undefined;
    if (this.#opening.has(id)) return new ObError('OBS_SERVER_TENANT_BUSY', { tenant: name });
    const failure = this.#closed.get(id)?.failure;
    return failure && notOpened(name, failure);
  }

  /**
   * Finds every local replica. A few are opened now, and those that fail are listed as closed; many are left dormant. A replica
   * that a crash left partly created or partly removed is erased; it was never reported to exist.
   */
  async openAll(): Promise<void> {
    // Commands may arrive meanwhile. Their replicas are skipped here, and the others are marked busy.
    const files = (await this.#filesHere()).filter(({ tenant: { id } }) => !this.#isTaken(id));
    for (const file of files) {
      this.#learn(file);
      this.#opening.add(file.tenant.id);
      this.#busy.add(file.tenant.id);
    }
    const { budget } = this.#host.pool;
    const isCrowded = budget !== undefined && files.length > 0 && isTight(budget.resources, files.length);
    if (files.length > eagerReplicasMax || isCrowded) return this.#leaveDormant(files);
    // A leader here would be out of its clients' reach until all are open. The first heartbeat sets the real priorities.
    const penalty =
      this.#host.cluster !== null && files.length > quickStartReplicasMax ? startingPriority : 0;
    const open = async (): Promise<void> => {
      for (let file = files.shift(); file !== undefined && !this.#isClosed; file = files.shift()) {
        await this.#openFirst({ ...file, priority: file.priority + penalty });
        await this.#tenants.get(file.tenant.id)?.replica.engineAttempted();
      }
    };
    await Promise.all(Array.from({ length: openingsAtOnce.start }, open));
  }

  #leaveDormant(files: readonly ReplicaFile[]): void {
    if (this.#isClosed) return;
    const open: DormantOptions['open'] = (id, priority, late) =>
      this.#openFirst({ ...must(this.#files.get(id), 'the file of a dormant replica'), priority, late });
    const onOpened = async (id: TenantId, demand: Demand | null): Promise<void> => {
      const userTenant = this.#isClosed ? undefined : this.#tenants.get(id);
      if (demand !== null) userTenant?.hurry(askerOf(demand));
      await userTenant?.replica.engineAttempted();
    };
    this.#dormant = new DormantReplicas({ host: this.#host, open, onOpened }, files);
  }

  async #openFirst(file: ReplicaFile & ReplicaBirth): Promise<void> {
    await this.#step(() => this.#open(file));
    this.#busy.delete(file.tenant.id);
  }

  /** Tries a closed tenant again, after its files were repaired; nothing to do for one that is open. */
  async openAgain(name: string): Promise<void> {
    const known = this.findClosed(name);
    if (known === undefined) return;
    const { id } = known.record;
    await this.#untilRetried(id);
    if (!this.#closed.has(id)) return;
    const file = must(this.#files.get(id), 'the file of a closed replica');
    await this.#alone(file, () => this.#open(file));
  }

  /**
   * Creates and opens a replica, after removing any older one of that tenant. If it fails to open, it is removed and
   * the error is thrown, because an existing replica counts as created.
   */
  async create(spec: ReplicaSpec): Promise<void> {
    const { id } = spec.tenant;
    if (this.#files.has(id)) await this.drop(id);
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
      this.#tenants.get(id)?.log.expedite();
    });
  }

  /** Throws the reason why a new replica is closed. A disk without space for it is not fatal to the server. */
  #mustBeOpen(id: TenantId): void {
    const closed = this.#closed.get(id);
    if (closed === undefined) return;
    const { failure, record } = closed;
    throw failure.kind === 'disk'
      ? notOpened(record.name, failure, 'Check the disk and its free space, then create the tenant again.')
      : failure;
  }

  /**
   * Creates a replica from a copy. `make` writes its database and log, and returns their identity. The replica is
   * removed if that fails, or if it is dropped meanwhile, in which case `make` is aborted by its signal.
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
    return must(this.#tenants.get(id), 'a replica that has just opened');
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
    await this.#dormant?.want(id, 'client');
    await this.#untilRetried(id);
    const file = this.#files.get(id);
    if (file === undefined) return;
    await this.#alone(file, async () => {
      try {
        await this.#write({ ...file, state: 'DROPPING' });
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
    const file = this.#files.get(id);
    if (file !== undefined) await this.#write({ ...file, replicaId });
  }

  /** Waits for running work. Later work is refused with OBS_SERVER_CLOSING. */
  async closeAll(): Promise<void> {
    this.#isClosed = true;
    this.#retry?.cancel();
    this.#dormant?.close();
    await Promise.allSettled(this.#steps);
    await Promise.all(this.userTenants.map(each => each.close()));
    this.#tenants.clear();
  }

  // --- opening ---

  /** Opens a replica, or records why it stays closed. A broken invariant is rethrown, and ends the process. */
  async #open(file: ReplicaFile & ReplicaBirth): Promise<void> {
    const { cluster, disk, dataDirectory, logger } = this.#host;
    const { id, name } = file.tenant;
    const record: StoredTenant = { ...file.tenant, status: 'NORMAL' };
    const before = this.#closed.get(id)?.failure;
    this.#opening.add(id);
    try {
      await requireLog(disk, dataDirectory, file);
      // The engine would fail the same way. If no other replica needs the log, this avoids opening it at every retry.
      if (cluster === null) refuseForeignHolders(databasePath(tenantPaths(dataDirectory, id).directory));
      const userTenant = await UserTenant.open(this.#host, record, file);
      if (before !== undefined) logger.info({ tenant: name }, 'tenant opened after an earlier failure');
      this.#closed.delete(id);
      this.#tenants.set(id, userTenant);
      this.#watch(userTenant);
      this.#changed(id);
      if (!file.hasLog) await this.#write({ ...must(this.#files.get(id), 'its file'), hasLog: true });
    } catch (error) {
      if (!isObError(error) || error.kind === 'bug') throw error;
      this.#closed.set(id, { record, row: await this.#lastRow(id), failure: error });
      if (before?.code !== error.code)
        logger.error(
          { tenant: name, ...error.toJSON() },
          'tenant failed to open; other tenants are not affected',
        );
      this.#retryLater();
    } finally {
      this.#opening.delete(id);
    }
  }

  #retryLater(): void {
    if (this.#isClosed || this.#retry !== null) return;
    const retryMs = Math.min(
      ...this.closed.map(({ failure }) => retryMsOf(failure) ?? Number.POSITIVE_INFINITY),
    );
    if (retryMs === Number.POSITIVE_INFINITY) return;
    this.#retry = this.#host.clock.after(retryMs, () => {
      this.#retryAll().catch(this.#host.onFatal);
    });
  }

  /** Retries one replica at a time, because many closed replicas usually share one cause. */
  async #retryAll(): Promise<void> {
    for (const { record, failure } of this.closed) {
      const { id } = record;
      const file = this.#files.get(id);
      // A command may be working on it, or may have changed it meanwhile.
      const isWanted = file !== undefined && this.#closed.has(id) && !this.#busy.has(id);
      if (this.#isClosed || !isWanted || retryMsOf(failure) === null) continue;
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

  /** Reads the replica files. Those of an older release are completed from this server's own tables. */
  async #filesHere(): Promise<ReplicaFile[]> {
    const { cluster, disk, dataDirectory, logger, store } = this.#host;
    const old = new Map((cluster === null ? await store.tenants() : []).map(row => [row.id, row]));
    const read = async (entry: string): Promise<ReplicaFile | null> => {
      if (!/^\d+$/.test(entry) || Number(entry) === sysTenantId) return null;
      const id = tenantId(Number(entry));
      if (this.#isTaken(id)) return null;
      const row = old.get(id);
      try {
        const file = await readReplicaFile(disk, dataDirectory, id);
        const isLeft = file === null ? row !== undefined && row.status !== 'NORMAL' : file.state !== 'HERE';
        if (isLeft) await this.#erase(id);
        else if (file !== null) return file;
        else if (row !== undefined) return await this.#complete(row);
        else logger.error({ directory: entry }, 'ignoring a tenant directory without replica.json');
      } catch (error) {
        if (!isObError(error) || error.kind !== 'corrupt') throw error;
        logger.error({ directory: entry, ...error.toJSON() }, 'replica failed to open');
      }
      return null;
    };
    const entries = await disk.list(join(dataDirectory, 'tenants'));
    const files: ReplicaFile[] = [];
    for await (const file of pipelined(entries, startFileReadsMax, read)) if (file !== null) files.push(file);
    return files;
  }

  /** True if a command is working on the replica, or has already opened it. */
  #isTaken(id: TenantId): boolean {
    return this.#busy.has(id) || this.#tenants.has(id) || this.#closed.has(id);
  }

  async #complete(tenant: StoredTenant): Promise<ReplicaFile> {
    const { self, settings } = this.#host;
    const file: ReplicaFile = {
      replicaId: 0,
      tenant,
      blockBytes: settings.blockBytes,
      priority: 0,
      birth: { members: [self], learners: [] },
      state: 'HERE',
      hasLog: true,
    };
    await this.#write(file);
    return file;
  }

  // --- files ---

  async #write(file: ReplicaFile): Promise<void> {
    const { disk, dataDirectory } = this.#host;
    await writeReplicaFile(disk, dataDirectory, file);
    if (file.state === 'HERE') this.#learn(file);
  }

  #learn(file: ReplicaFile): void {
    const { id, name } = file.tenant;
    this.#files.set(id, file);
    this.#changed(id);
    if ((this.#ids.get(name) ?? 0) < id) this.#ids.set(name, id);
  }

  #forget(id: TenantId): void {
    const name = this.#files.get(id)?.tenant.name;
    this.#files.delete(id);
    this.#changed(id);
    if (name === undefined || this.#ids.get(name) !== id) return;
    this.#ids.delete(name);
    for (const file of this.#files.values()) if (file.tenant.name === name) this.#learn(file);
  }

  async #close(id: TenantId): Promise<void> {
    const userTenant = this.#tenants.get(id);
    this.#tenants.delete(id);
    this.#closed.delete(id);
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
