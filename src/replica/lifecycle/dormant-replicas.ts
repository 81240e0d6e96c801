/**
 * The replicas that a server has not opened since it started. If there are many, each opens on its first
 * request, or on a message from another member. The rest follow in the background (`open-queue.ts`). The
 * tenants that were in use go first, because their log may not have reached their standbys and archives. A
 * tenant with a protection mode or an unfinished role change moves ahead once the sys tenant has named it.
 *
 * A cold replica waits here too, but has no turn in the background. A wake leaves the cold mark on disk, so
 * some of those were warm before the restart. Once that is noticed, the same kinds of tenants move ahead.
 *
 * A dormant replica must never vote, acknowledge log, or be reported as missing.
 */
import { pipelined } from '../../archive/store/pipeline.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { type NodeId, type TenantId, tenantId } from '../../base/scalars.ts';
import type { Demand } from '../../base/urgency.ts';
import { decodePalfMessage } from '../../codec/palf-message-codec.ts';
import { sleep } from '../../platform/clock.ts';
import { fingerprintOf } from '../cold/files.ts';
import type { TenantHost } from '../host.ts';
import { type Dormancy, type HostedReplica, newDormancy } from './hosted-replica.ts';
import { inUseBeforeStartMs, leadRetryMs, startFileReadsMax } from '../limits.ts';
import { type Opening, OpenQueue } from './open-queue.ts';
import { Wake } from './wake.ts';
import type { ReplicaFile } from '../storage/replica-file.ts';
import { type ReplicaBirth, userLogStream } from '../storage/replica-log.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';

const unreadableMs = Number.MAX_SAFE_INTEGER;

export interface DormantOptions {
  readonly host: TenantHost;
  readonly replicas: ReadonlyMap<TenantId, HostedReplica>;
  /** Opens the log, or records why that failed. */
  readonly open: (file: ReplicaFile & ReplicaBirth, wake: Wake) => Promise<void>;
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
    const { clock, pressure } = options.host;
    this.#options = options;
    this.#queue = new OpenQueue({ clock, pressure, open: id => this.#beginOpen(id) });
  }

  /** Takes the replicas that a starting server has found, and leaves them dormant or cold. */
  add(files: readonly ReplicaFile[]): void {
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
  }

  /** Opens all of these now, without waiting for any slot. Resolves when none of them is dormant. */
  async openNow(ids: readonly TenantId[]): Promise<void> {
    const opened = ids.flatMap(id => this.#dormancyOf(id)?.opened.promise ?? []);
    for (const id of ids) this.#queue.want(id, 'peer');
    await Promise.all(opened);
  }

  /** Has a dormant replica opened and its leader elected. Resolves when it is no longer dormant. */
  async want(replica: HostedReplica, demand: Demand): Promise<void> {
    const { id, dormant, urgency } = replica;
    if (dormant === undefined) return;
    urgency.ask(demand);
    this.#wakeOf(replica, dormant).want(demand);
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
    if (dormancy.wake?.demand) this.#queue.want(id, dormancy.wake.demand);
  }

  #wakeOf({ id, file, cold, urgency }: HostedReplica, dormant: Dormancy): Wake {
    const { host } = this.#options;
    dormant.wake ??= new Wake(host, file.tenant.name, urgency);
    // Without its record, the tenant may have woken elsewhere and changed its users.
    if (cold !== undefined && dormant.wake.logins === undefined && host.cold().standing(id) !== null)
      dormant.wake.logins = cold.logins;
    return dormant.wake;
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

  #beginOpen(id: TenantId): Opening {
    const { host, replicas } = this.#options;
    const replica = replicas.get(id);
    if (replica?.dormant === undefined) {
      const ended = Promise.resolve();
      return { wasCold: Promise.resolve(false), opened: ended, ended };
    }
    const wake = this.#wakeOf(replica, replica.dormant);
    wake.wasCold = replica.file.cold !== undefined;
    wake.beginOpening();
    this.#unranked.delete(id);
    const hasWoken = this.#foundCold.delete(id) ? this.#hasWokenSinceMark(id) : Promise.resolve(false);
    return {
      wasCold: hasWoken.then(
        isStale => wake.wasCold && !isStale,
        // `opened` reports the error.
        () => false,
      ),
      opened: hasWoken.then(isStale => this.#open(replica, wake, isStale)).catch(host.onFatal),
      ended: wake.ended,
    };
  }

  async #open(replica: HostedReplica, wake: Wake, isMarkStale: boolean): Promise<void> {
    const { id } = replica;
    for (let read = this.#reads.get(id); read !== undefined && !this.#isClosed; read = this.#reads.get(id)) {
      read.abort.abort();
      await read.ended;
    }
    const { dormant, file } = replica;
    if (this.#isClosed || dormant === undefined) return wake.end(new ObError('OBS_SERVER_CLOSING'));
    const { messages, priority, closedSince, leaveNet } = dormant;
    try {
      const late = { closedSince, messages, onListening: leaveNet };
      await this.#options.open({ ...file, priority, late }, wake);
      if (isMarkStale) replica.userTenant?.noteVisit();
    } finally {
      leaveNet();
      dormant.opened.resolve();
    }
  }

  /** A wake leaves the mark on disk, so only the files show that a tenant was warm before the restart. */
  async #hasWokenSinceMark(id: TenantId): Promise<boolean> {
    const { host, replicas } = this.#options;
    const marked = replicas.get(id)?.cold?.fingerprint;
    return marked !== undefined && marked !== (await fingerprintOf(host, id));
  }

  /**
   * The idle tenants wait until `sys` has responded. None could serve before, and the clients of the others
   * have had time to ask by then. The first server to open a tenant usually wins its election, so each server
   * starts with those that it should lead.
   */
  async openInBackground(ids: readonly TenantId[]): Promise<void> {
    this.#urgentRoles = this.#readRoles();
    const { inUse, idle } = await this.#byLastWrite(ids);
    for (const id of inUse) this.#openSoon(id);
    await this.#urgentRoles;
    const priorityOf = (id: TenantId): number => this.#dormancyOf(id)?.priority ?? 0;
    idle.sort((one, other) => priorityOf(one) - priorityOf(other));
    for (const id of idle) this.#queue.want(id, 'idle');
  }

  /** For a tenant whose log may be unshipped, or whose protection the restart has interrupted (N5). */
  #openSoon(id: TenantId): void {
    this.#options.replicas.get(id)?.urgency.setOwing(true);
    this.#queue.want(id, 'unshipped');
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
    for (const id of inUse) if (this.#foundCold.has(id)) this.#openSoon(id);
    if (idle.length === 0) return;
    this.#urgentRoles ??= this.#readRoles();
    const urgent = await this.#urgentRoles;
    for (const id of idle) if (urgent.has(id) && this.#foundCold.has(id)) this.#openSoon(id);
  }

  /** Both lists begin with the latest write. A replica that has opened since the start is left out. */
  async #byLastWrite(ids: readonly TenantId[]): Promise<Record<'inUse' | 'idle', TenantId[]>> {
    const withTime = async (id: TenantId) => ({ id, writtenMs: await this.#inspect(id) });
    const all = [];
    for await (const each of pipelined(ids, startFileReadsMax, withTime))
      if (this.#queue.has(each.id)) all.push(each);
    all.sort((one, other) => other.writtenMs - one.writtenMs);
    const lastMs = all.find(({ writtenMs }) => writtenMs < unreadableMs)?.writtenMs ?? 0;
    // The replicas that were written last may be those that have opened.
    this.#lastWriteMs = Math.max(this.#lastWriteMs, lastMs, this.#options.host.durableEnds?.lastSavedMs ?? 0);
    const inUse = all.filter(({ writtenMs }) => writtenMs > this.#lastWriteMs - inUseBeforeStartMs);
    return { inUse: inUse.map(({ id }) => id), idle: all.slice(inUse.length).map(({ id }) => id) };
  }

  /**
   * Notes the size of the database, and returns when it was last written. The log cannot tell that, because
   * every election writes to it. A replica without a readable database goes first, so that its failure is
   * reported soon.
   */
  async #inspect(id: TenantId): Promise<number> {
    const { disk, dataDirectory } = this.#options.host;
    const { databaseFile } = tenantPaths(dataDirectory, id);
    const stat = async (path: string) => disk.stat?.(path).catch(() => undefined);
    const [database, wal] = await Promise.all([stat(databaseFile), stat(`${databaseFile}-wal`)]);
    const dormancy = this.#dormancyOf(id);
    if (dormancy) dormancy.databaseBytes = database?.bytes;
    if (database === undefined) return unreadableMs;
    // Opening a database creates an empty WAL.
    return Math.max(database.modifiedMs, wal !== undefined && wal.bytes > 0 ? wal.modifiedMs : 0);
  }

  /** Returns the tenants with protection or an unfinished role change. Opens those without a cold mark. */
  async #readRoles(): Promise<ReadonlySet<TenantId>> {
    const { store, clock } = this.#options.host;
    const urgent = new Set<TenantId>();
    for (let after = tenantId(1); !this.#isClosed;) {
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
          else if (role.isProtected) this.#openSoon(role.id);
        }
      } catch (error) {
        if (!isSurvivable(error)) throw error;
        await sleep(clock, leadRetryMs);
      }
    }
    return urgent;
  }
}
