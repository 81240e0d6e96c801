/**
 * All replicas on this server, as addressed by root service commands: the user tenants in the registry, and
 * the sys tenant's replica, which is held separately. Must never leave open a replica that finished opening
 * during shutdown.
 */
import { join } from 'node:path';
import { ChangeCursor } from '../../base/change-cursor.ts';
import { ObError } from '../../base/errors.ts';
import type { LogState } from '../../base/log-access.ts';
import { lsn, proposalId, scn, sysTenantId, type TenantId } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { failureInfo } from './failed-tenant.ts';
import type { ReplicaHost } from '../host.ts';
import type { HostedReplica } from './hosted-replica.ts';
import { sweptReplicas } from '../limits.ts';
import type { LocalReplica, LocalReplicas, ReplicaSpec } from './local-replicas.ts';
import { transferAfterWrites } from '../planned-transfer.ts';
import {
  eraseReplica,
  type ReplicaFile,
  readReplicaFile,
  requireLog,
  writeReplicaFile,
} from '../storage/replica-file.ts';
import { sysLogStream, userLogStream } from '../storage/replica-log.ts';
import type { SysTenant } from '../sys-tenant.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';
import type { TenantRegistry } from './tenant-registry.ts';
import type { TenantReplica } from '../tenant-replica.ts';

export interface ReplicaSetOptions {
  readonly host: ReplicaHost;
  readonly registry: TenantRegistry;
  readonly openSys: (file: ReplicaFile) => Promise<SysTenant>;
}

export class ReplicaSet implements LocalReplicas {
  readonly #options: ReplicaSetOptions;
  #sys: { file: ReplicaFile; readonly sysTenant: SysTenant } | null = null;
  /** Serializes work on the sys tenant's replica, because commands can arrive while it is being opened. */
  readonly #turns = new SerialQueue();
  readonly #sysListeners: ((id: TenantId) => void)[] = [];
  #isClosed = false;

  constructor(options: ReplicaSetOptions) {
    this.#options = options;
  }

  /** Null if this server has no replica of the sys tenant. */
  get sys(): SysTenant | null {
    return this.#sys?.sysTenant ?? null;
  }

  /**
   * Opens the local replica of the sys tenant. `first` describes the one to create on a bootstrap or
   * standalone server.
   */
  openSys(first: ReplicaSpec | null): Promise<void> {
    return this.#inTurn(() => this.#openFirst(first));
  }

  async #openFirst(first: ReplicaSpec | null): Promise<void> {
    const { cluster, disk, dataDirectory, logger } = this.#options.host;
    const known = await readReplicaFile(disk, dataDirectory, sysTenantId);
    if (known !== null) {
      // The remains of a removed replica are erased. The root service may request a new one.
      if (known.state === 'HERE') await this.#openSys(known);
      else await this.#eraseSys();
      return;
    }
    const mark = await this.#readMark();
    if (mark === 'removed') {
      await this.#eraseSys();
      return;
    }
    if (first === null) return;
    const { log } = tenantPaths(dataDirectory, sysTenantId);
    const hasLog = (await disk.list(log)).length > 0;
    // It is created only once: a voter that lost its log must not start over under its old name (C4).
    if (mark === 'made' && (cluster !== null || !hasLog)) {
      const missing = new ObError('OBS_REPLICA_LOG_MISSING', { tenant: 'sys', path: log });
      if (cluster === null) throw missing;
      logger.error({ ...missing.toJSON() }, 'continuing without a replica of the sys tenant');
      return;
    }
    const file: ReplicaFile = { ...first, state: 'HERE', hasLog };
    await this.#write(file);
    await this.#openSys(file);
  }

  find(id: TenantId): LocalReplica | undefined {
    if (id === sysTenantId) return this.#sysReplica();
    const replica = this.#options.registry.replica(id);
    return replica === undefined ? undefined : localReplica(replica, this.#options.host);
  }

  all(): readonly LocalReplica[] {
    const sys = this.#sysReplica();
    const others = this.#options.registry.replicas.map(replica => localReplica(replica, this.#options.host));
    return sys === undefined ? others : [sys, ...others];
  }

  ids(): readonly TenantId[] {
    return [...(this.#sys === null ? [] : [sysTenantId]), ...this.#options.registry.ids()];
  }

  want(id: TenantId): void {
    this.#options.registry.want(id, 'client');
  }

  changes(): () => Iterable<TenantId> {
    const { registry } = this.#options;
    const cursor = new ChangeCursor(() => registry.ids(), sweptReplicas, { slowsDown: true });
    for (const id of registry.ids()) cursor.mark(id);
    registry.onChange(id => cursor.mark(id));
    return () => [sysTenantId, ...cursor.take()];
  }

  onChange(listener: (id: TenantId) => void): void {
    this.#sysListeners.push(listener);
    this.#options.registry.onChange(listener);
  }

  #announceSys(): void {
    for (const listener of this.#sysListeners) listener(sysTenantId);
  }

  async create(spec: ReplicaSpec): Promise<void> {
    if (spec.tenant.id !== sysTenantId) {
      await this.#options.registry.create(spec);
      return;
    }
    await this.#inTurn(async () => {
      await this.#dropSys();
      await this.#eraseSys();
      const file: ReplicaFile = { ...spec, state: 'HERE', hasLog: false };
      await this.#write(file);
      await this.#openSys(file);
    });
  }

  endCopy(id: TenantId, replicaId: number): Promise<void> {
    return this.#options.registry.endCopy(id, replicaId);
  }

  async drop(id: TenantId): Promise<void> {
    if (id !== sysTenantId) {
      await this.#options.registry.drop(id);
      return;
    }
    await this.#inTurn(() => this.#dropSys());
  }

  async #dropSys(): Promise<void> {
    const sys = this.#sys;
    if (sys === null) return;
    await this.#write({ ...sys.file, state: 'DROPPING' });
    this.#sys = null;
    this.#announceSys();
    await sys.sysTenant.close();
    await this.#eraseSys();
  }

  async number(id: TenantId, replicaId: number): Promise<void> {
    if (id !== sysTenantId) {
      await this.#options.registry.number(id, replicaId);
      return;
    }
    if (this.#sys === null) return;
    this.#sys.file = { ...this.#sys.file, replicaId };
    await this.#write(this.#sys.file);
  }

  /** Waits for running work. Later work is refused with OBS_SERVER_CLOSING. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#options.registry.closeAll();
    await this.#turns.settled;
    await this.#sys?.sysTenant.close();
    this.#sys = null;
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    return this.#turns.run(() => {
      if (this.#isClosed) throw new ObError('OBS_SERVER_CLOSING');
      return work();
    });
  }

  /** This file outlives the sys replica. It records that one was created here, and whether it was removed. */
  get #markPath(): string {
    return join(this.#options.host.dataDirectory, 'tenants', 'sys.made');
  }

  async #readMark(): Promise<'made' | 'removed' | null> {
    const bytes = await this.#options.host.disk.readFile(this.#markPath);
    if (bytes === undefined) return null;
    return bytes.length === 0 ? 'made' : 'removed';
  }

  async #writeMark(mark: 'made' | 'removed'): Promise<void> {
    if ((await this.#readMark()) === mark) return;
    const text = mark === 'made' ? '' : 'removed\n';
    await this.#options.host.disk.replaceFile(this.#markPath, Buffer.from(text));
  }

  /** Opens a replica whose `replica.json` exists. The mark is written before it can promise anything. */
  async #openSys(file: ReplicaFile): Promise<void> {
    const { disk, dataDirectory } = this.#options.host;
    await this.#writeMark('made');
    await requireLog(disk, dataDirectory, file);
    const sysTenant = await this.#options.openSys(file);
    this.#sys = { file: { ...file, hasLog: true }, sysTenant };
    sysTenant.replica.log.onStateChanged(() => this.#announceSys());
    this.#announceSys();
    if (!file.hasLog) await this.#write(this.#sys.file);
  }

  #sysReplica(): LocalReplica | undefined {
    if (this.#sys === null) return undefined;
    const { file, sysTenant } = this.#sys;
    return openReplica(sysTenantId, file.replicaId, sysTenant.replica);
  }

  #write(file: ReplicaFile): Promise<void> {
    const { disk, dataDirectory } = this.#options.host;
    return writeReplicaFile(disk, dataDirectory, file);
  }

  async #eraseSys(): Promise<void> {
    const { disk, dataDirectory } = this.#options.host;
    if ((await this.#readMark()) !== null) await this.#writeMark('removed');
    await eraseReplica(disk, dataDirectory, sysTenantId);
  }
}

function localReplica(hosted: HostedReplica, host: ReplicaHost): LocalReplica {
  const { id, file, userTenant, failure, dormant } = hosted;
  if (dormant !== undefined) {
    const setPriority = (priority: number): void => {
      dormant.priority = priority;
    };
    const closed = { ...closedReplica(file, null), setPriority };
    const speaker = host.cold().standing(id)?.speaker;
    if (speaker === undefined) return { ...closed, isDormant: true };
    const cold = { speaker, speaks: speaker === host.self };
    return { ...closed, cold, state: () => hosted.coldLog ?? closed.state() };
  }
  if (userTenant === undefined) return closedReplica(file, failure);
  const { replica, wake } = userTenant;
  const open = openReplica(id, file.replicaId, replica, to => transferAfterWrites(replica, to, host));
  return { ...open, wasJustCold: wake?.wasCold === true && wake.isUnderWay && wake.isOnTime };
}

function openReplica(
  id: TenantId,
  replicaId: number,
  replica: TenantReplica,
  transfer: LocalReplica['transfer'] = to => replica.log.transfer(to),
): LocalReplica {
  const { log } = replica;
  return {
    tenantId: id,
    replicaId,
    blockBytes: log.blockBytes,
    failure: null,
    damage: replica.damageInfo,
    isDormant: log.isDormant,
    state: () => log.state(),
    changeConfig: (change, expected) => log.changeConfig(change, expected),
    transfer,
    setPriority: priority => replica.setPriority(priority),
    recycle: () => log.recycle(),
    inform: news => log.inform(news),
  };
}

/** Stands in for a replica that is not open, and takes part in nothing. */
function closedReplica(file: ReplicaFile, failure: ObError | null): LocalReplica {
  const nothing = { lsn: lsn(0), scn: scn(0), checksum: 0 };
  const state: LogState = {
    stream: file.tenant.id === sysTenantId ? sysLogStream : userLogStream,
    role: 'follower',
    leader: null,
    isActive: false,
    isImpaired: true,
    isStuck: false,
    noRoom: null,
    config: {
      version: { proposalId: proposalId(0), sequence: 0 },
      members: [],
      learners: [],
      degraded: [],
      arbiter: null,
    },
    proposalId: proposalId(0),
    accessMode: 'RAW_WRITE',
    modeVersion: 0,
    baseLsn: nothing.lsn,
    beginLsn: nothing.lsn,
    end: nothing,
    maxLsn: nothing.lsn,
    maxScn: nothing.scn,
    proposalHistory: [],
  };
  const closed = (): Promise<never> =>
    Promise.reject(new ObError('OBS_TENANT_NOT_OPEN', { tenant: file.tenant.name, state: 'closed' }));
  return {
    tenantId: file.tenant.id,
    replicaId: file.replicaId,
    blockBytes: file.blockBytes,
    failure: failure === null ? null : failureInfo(file.tenant.name, failure),
    state: () => state,
    changeConfig: closed,
    transfer: closed,
    setPriority: () => {},
    recycle: () => {},
    inform: () => {},
  };
}
