/**
 * A server with one replica of every tenant: the real cores, drivers, election queue and server leases, on a
 * `Processor`. Logs are kept in memory, and the layers above are a takeover that only costs time.
 */
import { must } from '../../../src/base/assert.ts';
import {
  type Lsn,
  logStreamId,
  lsn,
  monoMs,
  type NodeId,
  proposalId,
  scn,
  tenantId,
} from '../../../src/base/scalars.ts';
import { Urgency } from '../../../src/base/urgency.ts';
import { firstRecord, noVersion } from '../../../src/codec/config-record.ts';
import type { ClosedGroup } from '../../../src/codec/group-builder.ts';
import type { MetaImage } from '../../../src/codec/meta-image.ts';
import type { LogPosition } from '../../../src/base/log-access.ts';
import { LeaseCeiling } from '../../../src/logstream/lease-ceiling.ts';
import type { LogFiles } from '../../../src/logstream/log-files.ts';
import { logStart } from '../../../src/logstream/log-stream-options.ts';
import type { MetaFile } from '../../../src/logstream/meta-file.ts';
import { StreamDriver } from '../../../src/logstream/stream-driver.ts';
import { type StreamServices, streamServices } from '../../../src/logstream/stream-services.ts';
import { PalfCore } from '../../../src/palf/core.ts';
import { extendHistory } from '../../../src/palf/proposal-history.ts';
import { palfSettingsDefault } from '../../../src/palf/settings.ts';
import type { Clock } from '../../../src/platform/clock.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import type { MemberNet } from '../../../src/rpc/member-net.ts';
import { simClock } from '../../support/sim/clock.ts';
import { SimDisk } from '../../support/sim/disk.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { Processor } from './processor.ts';
import type { OverloadWorld } from './world.ts';

const timing = { ...palfSettingsDefault, quiesceAfterMs: palfSettingsDefault.leaseMs };
const stream = logStreamId(1001);
const firstTenant = 1002;
const diskThreads = 4;
const flushMs = 1;
/** Between two replicas that open in the background, before the slowdown. */
const openPauseMs = 6;
const networkMs = 0.3;
/** The calls to sys and the logins of a takeover, in pieces between which other work runs. */
const takeoverCalls = 10;

/** What survives a process. */
export interface Stored {
  meta: MetaImage;
  groups: ClosedGroup[];
  committed: LogPosition;
}

export const newStored = (self: NodeId, members: readonly NodeId[]): Stored => ({
  groups: [],
  committed: logStart,
  meta: {
    stream,
    incarnation: 'fleet',
    blockBytes: 67_108_864,
    self,
    promised: proposalId(0),
    leaseMs: 0,
    accepted: proposalId(0),
    config: firstRecord({ members, learners: [], arbiter: null, accessMode: 'APPEND', referenceScn: scn(0) }),
    cutApplied: noVersion,
    history: [],
    base: logStart,
    checkpointLsn: lsn(0),
    durableEnd: lsn(0),
    truncateTo: null,
    impaired: null,
    mendings: 0,
  },
});

class ChargedCore extends PalfCore {
  readonly #cpu: Processor;

  constructor(cpu: Processor, priority: number) {
    super({ ...timing, priority, spreadsFirstLeaders: true });
    this.#cpu = cpu;
  }

  override step(...parameters: Parameters<PalfCore['step']>): ReturnType<PalfCore['step']> {
    this.#cpu.charge('step');
    return super.step(...parameters);
  }
}

export class LoadedReplica {
  readonly urgency: Urgency;
  readonly driver: StreamDriver;
  readonly #server: LoadedServer;
  /** Counts role changes, so that a takeover notices the end of its term. */
  #term = 0;
  #isTakenOver = false;

  constructor(server: LoadedServer, tenant: number, stored: Stored) {
    const { cpu, clock, net, services, world, id } = server;
    const key = { tenantId: tenantId(firstTenant + tenant), stream };
    this.#server = server;
    this.urgency = new Urgency(clock);
    this.driver = new StreamDriver({
      core: new ChargedCore(cpu, world.priorityOf(tenant, id)),
      clock,
      stream,
      files: memoryFiles(server, stored) as LogFiles,
      metaFile: {
        write: async image => {
          await server.flush(2);
          stored.meta = image;
        },
      } as MetaFile,
      peers: { net, key },
      services,
      urgency: this.urgency,
      releaseAfterMs: undefined,
      logger: world.logger,
      events: {
        committed: end => {
          if (end.lsn <= (stored.groups.at(-1)?.end.lsn ?? 0)) stored.committed = end;
          world.committed(tenant, this, end.lsn);
        },
        roleChanged: change => change.kind === 'roleChanged' && this.#onRole(change.role),
        replied: () => {},
        successorFound: () => {},
        rebuildWanted: () => {},
        cutBack: () => {},
        failed: error => world.fail(error),
      },
    });
    net.onMessages(key, (from, payload) => this.driver.receive(from, payload));
    const { meta, groups, committed } = stored;
    this.driver.step({
      kind: 'boot',
      self: id,
      meta,
      end: groups.at(-1)?.end ?? logStart,
      history: groups.reduce(
        (eras, group) => extendHistory(eras, group.proposalId, group.start.lsn),
        meta.history,
      ),
      committed,
      tail: groups.map(({ end }) => end).filter(end => end.lsn > committed.lsn),
      closedSince: monoMs(0),
      corrupt: false,
    });
  }

  get holdsLease(): boolean {
    const { view } = this.driver;
    return view.isActive && (this.#server.clock.now() < view.leaseUntil || this.driver.holdsServerLease);
  }

  get serves(): boolean {
    return this.#isTakenOver && this.holdsLease;
  }

  /** Returns the end of the entry. */
  write(): Lsn {
    const entry = { kind: 'redo', body: [Buffer.alloc(32)] } as const;
    this.driver.step({ kind: 'propose', entry, wall: scn(this.#server.clock.wall()), token: 0 });
    return this.driver.view.maxLsn;
  }

  #onRole(role: 'leader' | 'follower'): void {
    const { cpu, world } = this.#server;
    const term = ++this.#term;
    this.#isTakenOver = false;
    cpu.charge('call');
    if (role === 'follower') return;
    world.tookOver();
    this.driver.step({ kind: 'takeover', isRunning: true });
    const call = (left: number): void => {
      if (term !== this.#term) return;
      cpu.charge('call');
      if (left > 1) return void cpu.after(2 * networkMs, () => call(left - 1));
      this.#isTakenOver = true;
      this.driver.step({ kind: 'takeover', isRunning: false });
    };
    cpu.after(0, () => call(takeoverCalls));
  }
}

const memoryFiles = (server: LoadedServer, stored: Stored): Partial<LogFiles> => ({
  async append(_start, groups) {
    await server.flush(1);
    stored.groups.push(...groups);
  },
  async truncate(to: LogPosition) {
    await server.flush(1);
    stored.groups = stored.groups.filter(({ end }) => end.lsn <= to.lsn);
  },
  recentGroups: (from, _bytesMax, to) => stored.groups.filter(({ end }) => end.lsn > from && end.lsn <= to),
  remember: () => {},
  waitAgain: () => {},
});

/** One process of a server. */
export class LoadedServer {
  readonly world: OverloadWorld;
  readonly id: NodeId;
  readonly cpu: Processor;
  readonly clock: Clock;
  readonly net: MemberNet;
  /** Holds only the ceiling of the leases. */
  readonly disk: SimDisk;
  readonly services: StreamServices;
  /** The replicas by tenant. An unopened one is missing. */
  readonly replicas: (LoadedReplica | undefined)[] = [];
  readonly #stored: readonly Stored[];
  readonly #handlers = new Map<number, (from: NodeId, payload: Uint8Array) => void>();
  readonly #diskFreeAt = Array.from({ length: diskThreads }, () => 0);

  constructor(
    world: OverloadWorld,
    id: NodeId,
    stored: readonly Stored[],
    disk = new SimDisk(world.loop, new SimRandom(1)),
  ) {
    this.disk = disk;
    this.world = world;
    this.id = id;
    this.#stored = stored;
    this.cpu = new Processor(world.loop, world.options.slowdown);
    this.clock = simClock(this.cpu);
    this.net = {
      send: (to, key, parts) => this.#send(to, key.tenantId, Buffer.concat(parts)),
      onMessages: (key, handler) => {
        this.#handlers.set(key.tenantId, handler);
        return () => this.#handlers.delete(key.tenantId);
      },
    };
    const ceiling = new LeaseCeiling({
      disk: disk.attach(),
      clock: this.clock,
      logger: silentLogger,
      directory: 'data',
    });
    void ceiling.load();
    this.services = streamServices({
      ceiling,
      clock: this.clock,
      net: this.net,
      timing,
      isConnected: other => !world.server(other).cpu.isDead,
      boot: `${id} ${world.loop.now}`,
      logger: silentLogger,
    });
    this.#openFrom(0);
  }

  /** Opens the replica if it is not open yet. */
  replica(tenant: number): LoadedReplica {
    if (this.replicas[tenant] === undefined) {
      this.cpu.charge('open');
      this.replicas[tenant] = new LoadedReplica(this, tenant, must(this.#stored[tenant], 'a stored replica'));
    }
    return this.replicas[tenant];
  }

  flush(count: number): Promise<void> {
    const thread = this.#diskFreeAt.indexOf(Math.min(...this.#diskFreeAt));
    for (let done = 0; done < count; done++) this.cpu.charge('flush');
    const doneAt = Math.max(this.#diskFreeAt[thread] ?? 0, this.cpu.now) + count * flushMs;
    this.#diskFreeAt[thread] = doneAt;
    const { cpu } = this;
    // A stall stops the threads that write, too.
    return new Promise(resolve =>
      cpu.at(doneAt, () => (doneAt < cpu.stalledUntil ? cpu.after(flushMs, resolve) : resolve())),
    );
  }

  #openFrom(tenant: number): void {
    if (tenant === this.#stored.length) return;
    this.cpu.after(openPauseMs * this.world.options.slowdown, () => {
      this.replica(tenant);
      this.#openFrom(tenant + 1);
    });
  }

  #send(to: NodeId, key: number, payload: Uint8Array): void {
    const target = this.world.server(to);
    this.cpu.charge('message');
    this.world.counts.messages += 1;
    target.cpu.at(this.cpu.now + networkMs, () => {
      target.cpu.charge('message');
      if (key >= firstTenant) target.replica(key - firstTenant);
      target.#handlers.get(key)?.(this.id, payload);
    });
  }
}
