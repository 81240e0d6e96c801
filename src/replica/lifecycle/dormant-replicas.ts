/**
 * The replicas that a server with many of them has not opened since it started. Each opens on its first
 * request, or on a message from another member. The rest follow in the background (`open-queue.ts`). The
 * tenants that were in use go first, because their log may not have reached their standbys and archives. A
 * tenant with a protection mode or an unfinished role change moves ahead once the sys tenant has named it.
 *
 * A cold replica waits here too, but has no turn in the background. A wake leaves the cold mark on disk, so
 * some of those were warm before the restart. Once that is noticed, the same kinds of tenants move ahead.
 *
 * A dormant replica must never vote, acknowledge log, or be reported as missing.
 */
import { join } from 'node:path';
import { pipelined } from '../../archive/store/pipeline.ts';
import { isObError, isSurvivable, ObError } from '../../base/errors.ts';
import { type NodeId, type TenantId, tenantId } from '../../base/scalars.ts';
import { blockIdOfFileName } from '../../codec/block-header.ts';
import { decodePalfMessage } from '../../codec/palf-message-codec.ts';
import { sleep } from '../../platform/clock.ts';
import { fingerprintOf } from '../cold/files.ts';
import type { TenantHost } from '../host.ts';
import { type Dormancy, type HostedReplica, newDormancy } from './hosted-replica.ts';
import { inUseBeforeStartMs, leadRetryMs, startFileReadsMax } from '../limits.ts';
import { type Demand, OpenQueue } from './open-queue.ts';
import { Wake } from './wake.ts';
import type { ReplicaFile } from '../storage/replica-file.ts';
import { type ReplicaBirth, userLogStream } from '../storage/replica-log.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';

const unreadableMs = Number.MAX_SAFE_INTEGER;

export interface DormantOptions {
  readonly host: TenantHost;
  readonly replicas: ReadonlyMap<TenantId, HostedReplica>;
  /** Opens the log, or records why that failed. */
  readonly open: (file: ReplicaFile & ReplicaBirth) => Promise<void>;
}

export class DormantReplicas {
  readonly #options: DormantOptions;
  readonly #queue: OpenQueue;
  readonly #reads = new Map<
    TenantId,
    { readonly abort: AbortController; readonly ended: Promise<unknown> }
  >();
  /** The replicas that had a cold mark at the start, and have not opened since. */
  readonly #foundCold = new Set<TenantId>();
  /** Those of them that have not been ranked, and those that are about to be. */
  readonly #unranked = new Set<TenantId>();
  readonly #toRank: TenantId[] = [];
  /** The latest write before the restart, among the replicas that have been inspected. */
  #lastWriteMs = 0;
  #urgentRoles: Promise<ReadonlySet<TenantId>> | null = null;
  #isClosed = false;

  constructor(options: DormantOptions) {
    const { clock, onFatal } = options.host;
    this.#options = options;
    this.#queue = new OpenQueue({
      clock,
      isBusy: () => options.host.load.isBusy,
      isStrained() {
        const { load, takeovers } = options.host;
        return load.wasSaturated || (load.isBusy && takeovers.running > 0);
      },
      backlog() {
        const { sysDelays, checkLogins } = options.host;
        if (sysDelays.isSlow) return 'sys';
        return sysDelays.isLateAtOtherSite || checkLogins.hasBacklog ? 'other site' : null;
      },
      open: id => this.#open(id).catch(onFatal),
      wakeEnded: id => this.#dormancyOf(id)?.wake?.ended ?? Promise.resolve(),
    });
  }

  /** Takes the replicas that a starting server has found, and begins to open those that were not cold. */
  start(files: readonly ReplicaFile[]): void {
    const { host, replicas } = this.#options;
    for (const replica of files.flatMap(({ tenant }) => replicas.get(tenant.id) ?? [])) {
      const { priority, cold } = replica.file;
      const dormancy = newDormancy(priority, host.clock.now());
      if (cold === undefined) replica.becomeDormant(dormancy);
      else {
        replica.becomeCold(dormancy, cold);
        this.#foundCold.add(replica.id);
        this.#unranked.add(replica.id);
      }
      this.watch(replica, dormancy);
    }
    const ids = files.flatMap(({ tenant, cold }) => (cold === undefined ? tenant.id : []));
    if (ids.length === 0) return;
    this.#urgentRoles = this.#readRoles();
    Promise.all([this.#openInBackground(ids), this.#urgentRoles]).catch(host.onFatal);
  }

  /** Has a dormant replica opened and its leader elected. Resolves when it is no longer dormant. */
  async want(replica: HostedReplica, demand: Demand): Promise<void> {
    const { id, file, kind, dormant } = replica;
    if (dormant === undefined) return;
    this.#noteLogins(replica);
    dormant.wake ??= new Wake(this.#options.host, file.tenant.name, demand);
    dormant.wake.want(demand);
    if (kind === 'opening') dormant.wake.beginOpening();
    this.#queue.want(id, demand);
    if (demand === 'owed' && this.#unranked.delete(id)) this.#rankSoon(id);
    await dormant.opened.promise;
  }

  /**
   * Lets `read` use the files of a cold replica. Closing the database file would drop the locks of a worker
   * that has it open, so an open first aborts `read`, and waits for it. Undefined if the replica is not free.
   */
  async read<Result>(
    id: TenantId,
    read: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Result | undefined> {
    if (this.#options.replicas.get(id)?.kind !== 'cold' || this.#reads.has(id)) return undefined;
    const abort = new AbortController();
    const result = read(abort.signal).finally(() => this.#reads.delete(id));
    this.#reads.set(id, { abort, ended: Promise.allSettled([result]) });
    return result;
  }

  close(): void {
    this.#isClosed = true;
    for (const { abort } of this.#reads.values()) abort.abort();
    this.#queue.close();
    for (const { dormant } of this.#options.replicas.values()) {
      dormant?.leaveNet();
      dormant?.wake?.end(new ObError('OBS_SERVER_CLOSING'));
      dormant?.opened.resolve();
    }
  }

  /** Begins to wait for demand for a replica whose log is closed. */
  watch({ id }: HostedReplica, dormancy: Dormancy): void {
    if (this.#isClosed) return;
    const { clock, cluster } = this.#options.host;
    const key = { tenantId: id, stream: userLogStream };
    dormancy.closedSince = clock.now();
    if (cluster !== null)
      dormancy.leaveNet = cluster.links.onMessages(key, (from, bytes) => this.#receive(id, from, bytes));
    this.#queue.add(id);
    if (dormancy.wake !== null) this.#queue.want(id, dormancy.wake.demand);
  }

  /** Without its record, the tenant may have woken elsewhere and changed its users. */
  #noteLogins({ id, cold, dormant }: HostedReplica): void {
    if (cold === undefined || dormant === undefined || dormant.logins !== undefined) return;
    if (this.#options.host.cold().standing(id) !== null) dormant.logins = cold.logins;
  }

  #dormancyOf(id: TenantId): Dormancy | undefined {
    return this.#options.replicas.get(id)?.dormant;
  }

  #receive(id: TenantId, from: NodeId, bytes: Uint8Array): void {
    const message = decodePalfMessage(bytes);
    const { kind } = message;
    const proposal = 'proposal' in message ? message.proposal : 0;
    // The last messages of the term in which it cooled are no demand.
    if (kind !== 'canvass' && proposal <= (this.#options.replicas.get(id)?.cold?.proposalId ?? -1)) return;
    // A pre-vote promises nothing, so it may be answered late. That saves its sender a round.
    if (kind === 'canvass') this.#dormancyOf(id)?.messages.set(from, Uint8Array.from(bytes));
    // A leader that only renews its lease has a majority without this replica.
    this.#queue.want(id, kind === 'renew' ? 'owed' : 'peer');
  }

  /** Resolves when the database has opened too, or has failed to. */
  async #open(id: TenantId): Promise<void> {
    this.#unranked.delete(id);
    const wasWarm = this.#foundCold.delete(id) && (await this.#hasWokenSinceMark(id));
    if (this.#isClosed) return;
    for (let read = this.#reads.get(id); read !== undefined; read = this.#reads.get(id)) {
      read.abort.abort();
      await read.ended;
      if (this.#isClosed) return;
    }
    const replica = this.#options.replicas.get(id);
    if (replica?.dormant === undefined) return;
    const { dormant, file } = replica;
    const { messages, priority, closedSince, leaveNet } = dormant;
    dormant.wake?.beginOpening();
    this.#noteLogins(replica);
    const mark = file.cold && { cold: { ...file.cold, logins: dormant.logins } };
    try {
      await this.#options.open({
        ...file,
        ...mark,
        priority,
        late: { closedSince, messages, onListening: leaveNet },
      });
      const { userTenant, failure } = replica;
      if (wasWarm) userTenant?.noteVisit();
      if (userTenant === undefined || this.#isClosed)
        dormant.wake?.end(failure ?? new ObError('OBS_SERVER_CLOSING'));
      else if (dormant.wake !== null) userTenant.continueWake(dormant.wake);
    } finally {
      leaveNet();
      dormant.opened.resolve();
    }
    if (!this.#isClosed) await replica.userTenant?.replica.engineAttempted();
  }

  /** A wake leaves the mark on disk, so only the files show that a tenant was warm before the restart. */
  async #hasWokenSinceMark(id: TenantId): Promise<boolean> {
    const { host, replicas } = this.#options;
    const marked = replicas.get(id)?.cold?.fingerprint;
    return marked !== undefined && marked !== (await fingerprintOf(host, id));
  }

  /**
   * The first server to open a tenant usually wins its election, so each server starts with the idle tenants
   * that it should lead.
   */
  async #openInBackground(ids: readonly TenantId[]): Promise<void> {
    const { inUse, idle } = await this.#byLastWrite(ids);
    const priorityOf = (id: TenantId): number => this.#dormancyOf(id)?.priority ?? 0;
    idle.sort((one, other) => priorityOf(one) - priorityOf(other));
    this.#queue.openInBackground(idle, inUse);
  }

  /** The first read of the cold records reveals most stale marks together, so they are ranked together. */
  #rankSoon(id: TenantId): void {
    // A tenant whose record stands has not woken.
    if (this.#options.host.cold().standing(id) !== null || this.#toRank.push(id) > 1) return;
    Promise.resolve()
      .then(() => this.#rank(this.#toRank.splice(0)))
      .catch(this.#options.host.onFatal);
  }

  async #rank(marked: readonly TenantId[]): Promise<void> {
    const ifWarm = async (id: TenantId) =>
      !this.#isClosed && (await this.#hasWokenSinceMark(id)) ? [id] : [];
    const warm: TenantId[] = [];
    for await (const ids of pipelined(marked, startFileReadsMax, ifWarm)) warm.push(...ids);
    const { inUse, idle } = await this.#byLastWrite(warm);
    // A replica may have opened meanwhile, and even have cooled again.
    for (const id of inUse) if (this.#foundCold.has(id)) this.#queue.hurry(id);
    if (idle.length === 0) return;
    this.#urgentRoles ??= this.#readRoles();
    const urgent = await this.#urgentRoles;
    for (const id of idle) if (urgent.has(id) && this.#foundCold.has(id)) this.#queue.hurry(id);
  }

  /** Both lists begin with the latest write. A replica that has opened since the start is left out. */
  async #byLastWrite(ids: readonly TenantId[]): Promise<Record<'inUse' | 'idle', TenantId[]>> {
    const withTime = async (id: TenantId) => ({ id, writtenMs: await this.#inspect(id) });
    const all = [];
    for await (const each of pipelined(ids, startFileReadsMax, withTime))
      if (this.#queue.has(each.id)) all.push(each);
    all.sort((one, other) => other.writtenMs - one.writtenMs);
    const lastMs = all.find(({ writtenMs }) => writtenMs < unreadableMs)?.writtenMs ?? 0;
    this.#lastWriteMs = Math.max(this.#lastWriteMs, lastMs);
    const inUse = all.filter(({ writtenMs }) => writtenMs > this.#lastWriteMs - inUseBeforeStartMs);
    return { inUse: inUse.map(({ id }) => id), idle: all.slice(inUse.length).map(({ id }) => id) };
  }

  /**
   * Notes the size of the database, and returns when the last log block was written. A replica that cannot be
   * read goes first, so that its failure is reported soon.
   */
  async #inspect(id: TenantId): Promise<number> {
    const { disk, dataDirectory } = this.#options.host;
    const { log, databaseFile } = tenantPaths(dataDirectory, id);
    const dormancy = this.#dormancyOf(id);
    if (dormancy) dormancy.databaseBytes = (await disk.stat?.(databaseFile).catch(() => undefined))?.bytes;
    try {
      const last = (await disk.list(log)).findLast(name => blockIdOfFileName(name) !== undefined);
      return (await disk.stat?.(join(log, last ?? '')))?.modifiedMs ?? 0;
    } catch {
      return unreadableMs;
    }
  }

  /** Returns the tenants with protection or an unfinished role change. Opens those without a cold mark. */
  async #readRoles(): Promise<ReadonlySet<TenantId>> {
    const { store, clock } = this.#options.host;
    const urgent = new Set<TenantId>();
    for (let after = tenantId(1); !this.#isClosed; ) {
      try {
        const page = await store.roleSummaries(after);
        if (page.length === 0) break;
        for (const role of page) {
          after = role.id;
          if (role.isProtected || role.switchoverStatus !== 'NORMAL') urgent.add(role.id);
          const replica = this.#options.replicas.get(role.id);
          if (replica?.dormant === undefined || replica.cold !== undefined) continue;
          replica.dormant.role = role;
          if (role.switchoverStatus !== 'NORMAL') void this.want(replica, 'peer');
          else if (role.isProtected) {
            void this.want(replica, 'owed');
            this.#queue.hurry(role.id);
          }
        }
      } catch (error) {
        if (!isSurvivable(error)) throw error;
        // The sys tenant's leader runs an earlier release. It has opened all its replicas, and their messages
        // will open the local ones.
        if (isObError(error, 'OBS_NODE_BAD_REQUEST')) break;
        await sleep(clock, leadRetryMs);
      }
    }
    return urgent;
  }
}
