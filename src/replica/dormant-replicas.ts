/**
 * The replicas that a server with many of them has not opened since it started. Each opens on its first request, or on a message from
 * another member. The rest follow in the background (`open-queue.ts`). The tenants that were in use go first, because their log may
 * not have reached their standbys and archives. A tenant with a protection mode or an unfinished role change opens as soon as the sys
 * tenant has named it.
 *
 * A dormant replica must never vote, acknowledge log, or be reported as missing.
 */
import { join } from 'node:path';
import { pipelined } from '../archive/store/pipeline.ts';
import { isObError, isSurvivable } from '../base/errors.ts';
import { type MonoMs, type NodeId, type TenantId, tenantId } from '../base/scalars.ts';
import { blockIdOfFileName } from '../codec/block-header.ts';
import { decodePalfMessage } from '../codec/palf-message-codec.ts';
import type { LateOpen } from '../logstream/log-stream-options.ts';
import { sleep } from '../platform/clock.ts';
import type { RoleSummary } from '../sys/sys-store.ts';
import type { TenantHost } from './host.ts';
import { inUseBeforeStartMs, leadRetryMs, startFileReadsMax } from './limits.ts';
import { type Demand, OpenQueue } from './open-queue.ts';
import type { ReplicaFile } from './replica-file.ts';
import { userLogStream } from './replica-log.ts';
import { tenantPaths } from './tenant-paths.ts';

const unreadableMs = Number.MAX_SAFE_INTEGER;

export interface DormantReplica {
  /** The election priority with which it will open. */
  priority: number;
  /** Null until the sys tenant has been read. */
  role: RoleSummary | null;
}

interface Entry extends DormantReplica {
  readonly messages: Map<NodeId, Uint8Array>;
  readonly opened: PromiseWithResolvers<void>;
  leaveNet: () => void;
  /** The highest demand for its leader. */
  demand: Demand | null;
}

export interface DormantOptions {
  readonly host: TenantHost;
  /** Opens the log, or records why that failed. */
  readonly open: (id: TenantId, priority: number, late: LateOpen) => Promise<void>;
  /** Called next. Resolves when the database has opened too, or has failed to. */
  readonly onOpened: (id: TenantId, demand: Demand | null) => Promise<void>;
}

export class DormantReplicas {
  readonly #options: DormantOptions;
  readonly #entries = new Map<TenantId, Entry>();
  readonly #queue: OpenQueue;
  /** The server has held the lock on its data directory since before this time. */
  readonly #closedSince: MonoMs;

  constructor(options: DormantOptions, files: readonly ReplicaFile[]) {
    const { clock, cluster, onFatal } = options.host;
    this.#options = options;
    this.#closedSince = clock.now();
    this.#queue = new OpenQueue(clock, id => this.#open(id).catch(onFatal));
    for (const { tenant, priority } of files) {
      const { id } = tenant;
      const key = { tenantId: id, stream: userLogStream };
      this.#queue.add(id);
      this.#entries.set(id, {
        priority,
        role: null,
        messages: new Map(),
        opened: Promise.withResolvers(),
        leaveNet:
          cluster?.links.onMessages(key, (from, bytes) => this.#receive(id, from, bytes)) ?? (() => {}),
        demand: null,
      });
    }
    Promise.all([this.#openInBackground(), this.#readRoles()]).catch(onFatal);
  }

  /** A replica is dormant until its log has opened, or has failed to. */
  get(id: TenantId): DormantReplica | undefined {
    return this.#entries.get(id);
  }

  /** Has the replica opened and its leader elected. Resolves when it is no longer dormant. */
  async want(id: TenantId, demand: Demand): Promise<void> {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    if (entry.demand !== 'client') entry.demand = demand;
    this.#queue.want(id, demand);
    await entry.opened.promise;
  }

  close(): void {
    this.#queue.close();
    for (const { leaveNet, opened } of this.#entries.values()) {
      leaveNet();
      opened.resolve();
    }
    this.#entries.clear();
  }

  #receive(id: TenantId, from: NodeId, bytes: Uint8Array): void {
    const { kind } = decodePalfMessage(bytes);
    // A pre-vote promises nothing, so it may be answered late. That saves its sender a round.
    if (kind === 'canvass') this.#entries.get(id)?.messages.set(from, Uint8Array.from(bytes));
    // A leader that only renews its lease has a majority without this replica.
    this.#queue.want(id, kind === 'renew' ? 'owed' : 'peer');
  }

  async #open(id: TenantId): Promise<void> {
    const entry = this.#entries.get(id);
    if (entry === undefined) return;
    const { messages, priority } = entry;
    const late: LateOpen = { closedSince: this.#closedSince, messages, onListening: entry.leaveNet };
    try {
      await this.#options.open(id, priority, late);
    } finally {
      entry.leaveNet();
      this.#entries.delete(id);
      entry.opened.resolve();
    }
    await this.#options.onOpened(id, entry.demand);
  }

  /** The server that opens a tenant first usually wins its election, so each begins with the idle tenants that it should lead. */
  async #openInBackground(): Promise<void> {
    const withTime = async (id: TenantId) => ({ id, writtenMs: await this.#writtenMs(id) });
    const all = [];
    for await (const each of pipelined(this.#entries.keys(), startFileReadsMax, withTime)) all.push(each);
    all.sort((one, other) => other.writtenMs - one.writtenMs);
    const lastMs = all.find(({ writtenMs }) => writtenMs < unreadableMs)?.writtenMs ?? 0;
    const inUse = all.filter(({ writtenMs }) => writtenMs > lastMs - inUseBeforeStartMs);
    const priorityOf = (id: TenantId): number => this.#entries.get(id)?.priority ?? 0;
    const idle = all.slice(inUse.length).sort((one, other) => priorityOf(one.id) - priorityOf(other.id));
    this.#queue.openInBackground([...inUse, ...idle].map(({ id }) => id));
  }

  /** When the last log block was written. A replica that cannot be read goes first, so that its failure is reported soon. */
  async #writtenMs(id: TenantId): Promise<number> {
    const { disk, dataDirectory } = this.#options.host;
    const { log } = tenantPaths(dataDirectory, id);
    try {
      const last = (await disk.list(log)).findLast(name => blockIdOfFileName(name) !== undefined);
      return (await disk.modifiedMs?.(join(log, last ?? ''))) ?? 0;
    } catch {
      return unreadableMs;
    }
  }

  async #readRoles(): Promise<void> {
    const { store, clock } = this.#options.host;
    for (let after = tenantId(1); this.#entries.size > 0; ) {
      try {
        const page = await store.roleSummaries(after);
        if (page.length === 0) return;
        for (const role of page) {
          after = role.id;
          const entry = this.#entries.get(role.id);
          if (entry !== undefined) entry.role = role;
          if (role.isProtected || role.switchoverStatus !== 'NORMAL') void this.want(role.id, 'owed');
        }
      } catch (error) {
        if (!isSurvivable(error)) throw error;
        // A server of an earlier release leads the sys tenant. It has opened all its replicas, and their messages open these.
        if (isObError(error, 'OBS_NODE_BAD_REQUEST')) return;
        await sleep(clock, leadRetryMs);
      }
    }
  }
}
