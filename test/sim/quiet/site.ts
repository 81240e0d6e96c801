/**
 * One server of the `quiet` swarm: the real log server, links, pullers and apply loops around logs in memory.
 * Its logs survive a kill. Roles and leases are modelled by flags, which the world sets.
 */
import { ObError } from '../../../src/base/errors.ts';
import type { LogChunk, LogPosition } from '../../../src/base/log-access.ts';
import { type Lsn, roleEpoch, scn, scnUnlimited } from '../../../src/base/scalars.ts';
import { Urgency } from '../../../src/base/urgency.ts';
import { decodeChunk } from '../../../src/codec/clog.ts';
import { decodeEntries } from '../../../src/codec/clog-entry.ts';
import { scramVerifierOf } from '../../../src/codec/scram.ts';
import type { Clock } from '../../../src/platform/clock.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import type { Net } from '../../../src/platform/net.ts';
import { FollowerApply } from '../../../src/standby/follower-apply.ts';
import { LogServer } from '../../../src/standby/network/log-server.ts';
import type { PeerConnection } from '../../../src/standby/network/peer-connection.ts';
import type { PeerTenant } from '../../../src/standby/network/peer-tenant.ts';
import { SourceServers } from '../../../src/standby/network/source-servers.ts';
import { PeerNetworkSource } from '../../../src/standby/network-source.ts';
import { StandbyPuller } from '../../../src/standby/puller.ts';
import { staleSince } from '../../../src/standby/sync-status.ts';
import { MemoryClog } from '../../support/memory-clog.ts';
import { simClock } from '../../support/sim/clock.ts';
import type { SimRandom } from '../../support/sim/random.ts';
import type { Network } from '../clusters/network.ts';
import { freeProcessor } from '../clusters/process.ts';
import type { Scheduler } from '../clusters/scheduler.ts';

const keys = {
  salt: new Uint8Array(16).fill(1),
  iterations: 4_096,
  clientKey: new Uint8Array(32).fill(2),
  serverKey: new Uint8Array(32).fill(3),
};
const closedMarginMicros = 250_000;

/** A tenant's replica at one site. */
export class Copy extends MemoryClog {
  readonly name: string;
  /** On a primary, this is false while another server of the site may be leader. */
  holdsLease = true;
  isDropped = false;
  /** The archive that a primary reports, or that was reported to a standby. */
  archive: string | null = null;
  revision = 0;
  delayMs = 0;
  /** New log must be read from the disk, which takes this long. */
  diskReadMs = 0;
  applied = { lsn: this.state().end.lsn, scn: scn(0) };
  puller: StandbyPuller | null = null;
  connection: PeerConnection | null = null;
  readonly #chunks = new Map<Lsn, LogChunk>();
  readonly #scheduler: Scheduler;

  constructor(name: string, scheduler: Scheduler) {
    super();
    this.name = name;
    this.#scheduler = scheduler;
  }

  /** Commits one entry. */
  write(body: Uint8Array, at: number): void {
    const start = this.state().end;
    const end = this.append('redo', body, at);
    this.#chunks.set(start.lsn, { start, end, bytes: this.lastGroup() });
    this.commit();
  }

  readRecent(from: Lsn): LogChunk | undefined {
    return this.diskReadMs > 0 ? undefined : this.#chunks.get(from);
  }

  override async read(from: Lsn, bytesMax: number): Promise<LogChunk> {
    if (this.diskReadMs > 0) await this.#scheduler.sleep(this.diskReadMs);
    return super.read(from, bytesMax);
  }

  async rawWrite(chunk: LogChunk): Promise<LogPosition> {
    await this.#scheduler.sleep(3);
    // A write of a killed process may have got there first.
    for (const group of decodeChunk(chunk))
      if (group.start.lsn === this.state().end.lsn) this.write(decodeEntries(group)[0].body, group.end.scn);
    return chunk.end;
  }
}

export interface Surroundings {
  readonly scheduler: Scheduler;
  readonly network: Network;
  readonly random: SimRandom;
  readonly traffic: { connections: number; frames: number; timers: number };
}

export class Site {
  readonly name: string;
  readonly copies: readonly Copy[];
  readonly #source: string | null;
  readonly #world: Surroundings;
  #server: LogServer | null = null;
  #kill: (() => void) | null = null;

  /** @param source the site that it pulls from; null for the primary */
  constructor(name: string, source: string | null, tenants: readonly string[], world: Surroundings) {
    this.name = name;
    this.#source = source;
    this.#world = world;
    this.copies = tenants.map(tenant => new Copy(tenant, world.scheduler));
  }

  get isUp(): boolean {
    return this.#kill !== null;
  }

  async start(): Promise<void> {
    const { scheduler, random } = this.#world;
    const platform = { ...this.#process(), random, onFatal: (error: unknown) => scheduler.fail(error) };
    const tenants = new Map(
      this.copies.map(copy => [copy.name, { copy, peer: this.#tenant(copy, platform.clock) }]),
    );
    const identity = { cluster: this.name, site: this.name };
    this.#server = new LogServer({
      ...platform,
      ...identity,
      address: { host: this.name, port: 1 },
      advertise: () => null,
      directory: {
        find: name => (tenants.get(name)?.copy.isDropped ? undefined : tenants.get(name)?.peer),
        verifier: () => Promise.resolve(scramVerifierOf(keys)),
      },
      logger: silentLogger,
    });
    await this.#server.start();
    if (this.#source === null) return;
    const servers = new SourceServers(platform);
    for (const copy of this.copies) {
      const network = new PeerNetworkSource({
        ...platform,
        ...identity,
        addresses: [{ host: this.#source, port: 1 }],
        advertise: null,
        localTenant: copy.name,
        tenant: copy.name,
        incarnation: copy.name,
        credential: { kind: 'keys', user: 'root', ...keys },
        inTurn: (address, login) => servers.login(address, login, new Urgency(platform.clock)),
        onTold: (_nodes, archive) => {
          if (archive !== copy.archive) copy.revision += 1;
          copy.archive = archive;
        },
      });
      const connect = network.connect.bind(network);
      network.connect = async (...parameters) => (copy.connection = await connect(...parameters));
      const apply = new FollowerApply({
        ...platform,
        log: copy,
        apply: async ({ end }) => {
          await scheduler.sleep(2);
          copy.applied = end;
          return { appliedLsn: end.lsn, readableScn: end.scn };
        },
        applied: () => copy.applied,
        delayMs: copy.delayMs,
        logger: silentLogger,
      });
      apply.start();
      copy.puller = new StandbyPuller({
        ...platform,
        log: copy,
        apply,
        sources: { network, archive: null },
        recoveryUntil: scnUnlimited,
        knownEpoch: roleEpoch(1),
        sourceEnd: null,
        bandwidthBytesPerSecond: 0,
        logger: silentLogger,
        onSourceEnd: () => {},
        onEpoch: () => {},
      });
      copy.puller.start();
    }
  }

  kill(): void {
    this.#kill?.();
    this.#kill = null;
    for (const copy of this.copies) {
      copy.puller = null;
      copy.forgetListeners();
    }
  }

  drop(copy: Copy): void {
    copy.isDropped = true;
    if (this.isUp) this.#server?.forget(copy.name);
  }

  /** A clock and a network that stop with the process, and count what it does. */
  #process(): { clock: Clock; net: Net } {
    const { scheduler, network, traffic } = this.#world;
    const listeners = new Set<() => void>();
    const real = simClock(scheduler.loop);
    const after: Clock['after'] = (ms, run) =>
      real.after(ms, () => {
        if (!process.isAlive) return;
        traffic.timers += 1;
        run();
      });
    const process = {
      isAlive: true,
      clock: { ...real, after },
      processor: freeProcessor,
      onKill: (listener: () => void) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    };
    this.#kill = () => {
      process.isAlive = false;
      for (const listener of listeners) listener();
    };
    const net = network.netOf(this.name, process);
    const connect: Net['connect'] = async (...parameters) => {
      const connection = await net.connect(...parameters);
      const write = connection.write.bind(connection);
      connection.write = parts => {
        traffic.frames += 1;
        write(parts);
      };
      traffic.connections += 1;
      const forget = process.onKill(() => (traffic.connections -= 1));
      connection.onClose(() => {
        forget();
        traffic.connections -= 1;
      });
      return connection;
    };
    return { clock: process.clock, net: { ...net, connect } };
  }

  #tenant(copy: Copy, clock: Clock): PeerTenant {
    const isPrimary = this.#source === null;
    const closedEnd = () => copy.puller?.closed(copy.state().end) ?? copy.state().end;
    const closedScn = () => {
      if (!isPrimary) return closedEnd().scn;
      if (copy.holdsLease) copy.closedAt = clock.wall() - closedMarginMicros;
      return copy.closedScn();
    };
    const staleMicros = () => {
      if (!isPrimary) return staleSince(copy.puller?.sourceEnd() ?? null, closedEnd(), clock.wall());
      return copy.holdsLease ? 0 : Math.max(1, clock.wall() - closedScn());
    };
    return {
      name: copy.name,
      incarnation: copy.name,
      log: copy,
      state: () => ({
        role: isPrimary ? 'PRIMARY' : 'STANDBY',
        switchoverStatus: 'NORMAL',
        roleEpoch: roleEpoch(1),
        staleMicros: staleMicros(),
        closedScn: closedScn(),
        pageBytes: 4_096,
        blockBytes: 65_536,
        sealed: null,
        archive: copy.archive,
      }),
      quiet: { revision: () => copy.revision, closedScn, staleMicros, isAsynchronous: () => true },
      // As a closed leader does, for a standby that logged in just before the drop.
      refusal: () =>
        copy.isDropped
          ? new ObError('OBS_PEER_NOT_READY', { tenant: copy.name, why: 'it was dropped' })
          : null,
      openSnapshot: () => Promise.reject(new Error('no snapshot in this swarm')),
      control: () => Promise.resolve(null),
      epochSeen: () => {},
      peerSeen: () => Promise.resolve(),
    };
  }
}
