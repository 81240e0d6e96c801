/**
 * One simulated node: a machine with clocks that may be wrong, a disk, a port of the network, and while it is
 * up a process with a real log stream and the checksum machine that follows its committed log. It may die at
 * any event and come back; what an earlier life of it had under way never completes.
 */
import { isObError, type ObError } from '../../../src/base/errors.ts';
import type { LogChunk, LogMembership, LogPosition } from '../../../src/base/log-access.ts';
import { type Lsn, logStreamId, lsn, type MonoMs, type NodeId, tenantId } from '../../../src/base/scalars.ts';
import { isProblem } from '../../../src/codec/clog.ts';
import type { ConfigRecord } from '../../../src/codec/config-record.ts';
import { EntryAssembler, type LogEntry } from '../../../src/codec/entry-assembler.ts';
import { DurableEnds } from '../../../src/logstream/durable-ends.ts';
import type { LogStream } from '../../../src/logstream/log-stream.ts';
import type { LogStreamOptions } from '../../../src/logstream/log-stream-options.ts';
import type { PalfView } from '../../../src/palf/view.ts';
import type { Clock } from '../../../src/platform/clock.ts';
import { codeOf, type Disk } from '../../../src/platform/disk.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import type { StreamKey } from '../../../src/rpc/member-net.ts';
import { type ClockFaults, driftingClock } from '../../support/sim/clock.ts';
import { SimDisk } from '../../support/sim/disk.ts';
import type { EventLoop, SimTime } from '../../support/sim/event-loop.ts';
import type { SimMemberNet } from '../../support/sim/member-net.ts';
import { ProcessTime } from '../../support/sim/process-time.ts';
import type { SimRandom } from '../../support/sim/random.ts';
import {
  decodeImages,
  imageAt,
  loadImages,
  Machine,
  type MachineImage,
  type MachineImages,
  type MachineSnapshot,
  machineFile,
  saveImages,
} from './machine.ts';
import { logDirectory, logStart, Platter } from './platter.ts';
import type { Quiescence } from './quiescence.ts';
import { scaled, shortLeaseMs, type SwarmOptions } from './swarm.ts';

export const streamKey: StreamKey = { tenantId: tenantId(1002), stream: logStreamId(1001) };

export type OpenLogStream = (typeof LogStream)['open'];

/** What a node tells the world, in the tick it happens. */
export interface NodeWatcher {
  readonly quiescence: Pick<Quiescence, 'optionsOf'>;
  opened(node: GroupNode): void;
  committed(node: GroupNode, end: LogPosition): void;
  applied(node: GroupNode, entry: LogEntry, machine: Machine, serial: number | undefined): void;
  /** The node could not read the log that its state machine needs. */
  cannotRead(node: GroupNode, error: unknown): void;
  /** No replica still has the log that the node needs, so it requests a copy of `peer`'s state machine. */
  rebuildWanted(node: GroupNode, peer: NodeId): void;
  /** The node's log stream terminated its process. */
  failed(node: GroupNode, error: ObError): void;
  /** The node's log failed to open. */
  refusedToOpen(node: GroupNode, error: unknown): void;
  /** Reports an error that a simulated process must never throw. */
  broke(error: unknown): void;
  died(node: GroupNode): void;
}

/** One process of a node. */
export interface Life {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: LogStream;
  machine: Machine;
  /** The durable state last reported to the log. */
  told: MachineImage | undefined;
  /** Undefined until the state machine has read from its own position. */
  assembler: EntryAssembler | undefined;
  isApplying: boolean;
  /** Counts resets of the state machine. */
  restarts: number;
  isCheckpointing: boolean;
  /** Whether a copy of another node's state machine is in progress. */
  isRebuilding: boolean;
  /** Callbacks waiting for the state machine to reach an LSN. */
  waiters: { readonly lsn: Lsn; readonly run: () => void }[];
}

/** How a node's replica begins: as one of the first members, or with nothing, to be added as a learner. */
export type Birth =
  | { readonly kind: 'members'; readonly members: readonly NodeId[]; readonly arbiter: NodeId | null }
  | { readonly kind: 'learner' }
  /** Replaces a replica that was removed from this node. */
  | { readonly kind: 'anew'; readonly record: LogMembership };

export class GroupNode {
  readonly id: NodeId;
  readonly disk: SimDisk;
  readonly time: ProcessTime;
  readonly platter: Platter;
  readonly clockFaults: ClockFaults;
  readonly birth: Birth;
  priority: number;
  life: Life | undefined;
  isBooting = false;
  /** The node's volume is lost, so it never returns under this id. */
  isGone = false;
  /** One of the node's files has a flipped bit that has not been repaired yet. */
  isRotten = false;
  /** The flipped bit is in a block header, which is reread when log is written to that block. */
  hasRottenHeader = false;
  /** The node is not restarted before this time. */
  awayUntil = 0;
  /** Writes to the node's disk fail, so the process is allowed to exit. */
  hasFailed = false;
  /** The monotonic clock of the current process, or undefined while the node is down. */
  clock: Clock | undefined;
  /** The view of the current process's core. */
  view: PalfView | undefined;
  /** When this server last granted a lease to the leader's server while the replica was parked. */
  parkedGrantAt: MonoMs | undefined;
  /** The record most recently submitted to the disk. */
  decided: ConfigRecord | undefined;
  /** The number of boundaries on disk that were observed as committed. */
  verified = 0;
  isCutting = false;
  /** The number of core effects to execute before crashing. 0 disables this crash. */
  effectsUntilCrash = 0;
  readonly #random: SimRandom;
  readonly #net: SimMemberNet;
  readonly #options: SwarmOptions;
  readonly #open: OpenLogStream;
  readonly #watcher: NodeWatcher;
  #incarnation = 0;
  #startedAt = 0;
  /** The clock reading of the current process when its host was last suspended. */
  #suspendedAt: MonoMs | undefined;
  #closePort: (() => void) | undefined;
  #decoded: { readonly version: number; readonly images: MachineImages } | undefined;

  constructor(
    parts: {
      readonly id: NodeId;
      readonly birth: Birth;
      readonly priority: number;
      readonly clock: ClockFaults;
      readonly loop: EventLoop;
      readonly random: SimRandom;
      readonly net: SimMemberNet;
      readonly options: SwarmOptions;
      readonly open: OpenLogStream;
    },
    watcher: NodeWatcher,
  ) {
    this.id = parts.id;
    this.birth = parts.birth;
    this.priority = parts.priority;
    this.clockFaults = parts.clock;
    this.#random = parts.random;
    this.#net = parts.net;
    this.#options = parts.options;
    this.#open = parts.open;
    this.#watcher = watcher;
    this.time = new ProcessTime(parts.loop);
    this.disk = new SimDisk(this.time, parts.random.fork());
    this.platter = new Platter(this.disk, parts.options.blockBytes);
  }

  get isUp(): boolean {
    return this.life !== undefined || this.isBooting;
  }

  /** The LSN of the oldest log byte on disk. */
  get begin(): Lsn {
    return this.life?.log.state().beginLsn ?? lsn(0);
  }

  /** When its monotonic clock shows `at`, in simulated time. */
  simulatedTimeOf(at: MonoMs): number {
    return this.#startedAt + at / this.clockFaults.rate + (this.time.now - this.time.awake);
  }

  /** The machine stands still, and its clocks with it. */
  suspendFor(ms: number): void {
    this.#suspendedAt = this.clock?.now();
    this.time.suspendFor(ms);
  }

  /**
   * Its lease was asked for before its machine was suspended: others count it as over, and it cannot know
   * (E3).
   */
  get hasSleptOnLease(): boolean {
    if (this.#suspendedAt === undefined || this.view === undefined) return false;
    return this.view.leaseUntil <= this.#suspendedAt + this.#options.leaseMs;
  }

  /** Tells what the present process does from what earlier ones did. */
  get incarnation(): number {
    return this.#incarnation;
  }

  /** Starts the process. */
  boot(): void {
    this.isBooting = true;
    this.time.resume();
    const incarnation = ++this.#incarnation;
    const isCurrent = () => incarnation === this.#incarnation;
    const disk = this.disk.attach();
    const clock = driftingClock(this.#timeOf(isCurrent), this.clockFaults);
    const port = this.#net.attach(this.id, this.time);
    this.clock = clock;
    this.#startedAt = this.time.awake;
    this.#suspendedAt = undefined;
    this.parkedGrantAt = undefined;
    this.view = undefined;
    this.isCutting = false;
    this.#closePort = port.close;
    this.platter.restart(this.platter.meta()?.base ?? logStart);
    this.verified = 0;
    const { leaseMs, hasShortLeases, renewMs, blockBytes, buggify, arbitration } = this.#options;
    const isShort = hasShortLeases && this.#random.chance(1, 2);
    const drainAndTransfer = (node: NodeId): void => {
      // A refused transfer is named again.
      const transfer = () => void this.life?.log.transfer(node, { isOptional: true }).catch(() => {});
      if (isCurrent()) clock.after(this.#random.between(0, renewMs), transfer);
    };
    const open = async () => {
      const late = { closedSince: clock.now(), messages: new Map(), onListening: () => {} };
      const { isUserStream, opensLate, recordsEnds = true } = this.#options;
      const durableEnds = recordsEnds
        ? new DurableEnds({ disk, clock, logger: silentLogger, dataDirectory: '.' })
        : undefined;
      if (durableEnds !== undefined) await durableEnds.load();
      if (opensLate)
        await new Promise<void>(resolve => clock.after(this.#random.between(0, leaseMs), resolve));
      const log = await this.#open({
        durableEnds,
        ...(opensLate && (incarnation % 2 === 0 ? { lastClose: { at: late.closedSince } } : { late })),
        disk,
        clock,
        directory: logDirectory,
        stream: streamKey.stream,
        incarnation: 'simulated',
        limits: { blockBytes, diskBytesMax: buggify.diskBlocks * blockBytes },
        self: this.id,
        key: streamKey,
        net: port.net,
        initialConfig: this.#initialConfig(),
        ...this.#watcher.quiescence.optionsOf(this, clock, port.net, {
          leaseMs: isShort ? shortLeaseMs(this.#options) : leaseMs,
          renewMs,
          canvassMs: scaled('canvassMs', leaseMs),
          spreadsFirstLeaders: isUserStream,
          ...(arbitration === null
            ? {}
            : { arbitrationTimeoutMs: arbitration.timeoutMs, degradationPolicy: arbitration.policy }),
        }),
        priority: this.priority,
        onRole: () => {},
        ...(isUserStream ? { onSuccessor: drainAndTransfer } : {}),
        onRebuild: ({ peer }) => {
          if (isCurrent()) this.#watcher.rebuildWanted(this, peer);
        },
        onFatal: error => {
          if (!isCurrent()) return;
          this.#watcher.failed(this, error);
          this.crash('process');
        },
      });
      const images = await loadImages(disk);
      const told = imageAt(images, this.view?.checkpointLsn ?? lsn(0));
      return { told, log };
    };
    open().then(
      ({ told, log }) => {
        if (!isCurrent()) return;
        this.isBooting = false;
        this.life = {
          disk,
          clock,
          log,
          machine: new Machine(told),
          told,
          assembler: undefined,
          isApplying: false,
          restarts: 0,
          isCheckpointing: false,
          isRebuilding: false,
          waiters: [],
        };
        log.onCommitted(end => {
          if (!isCurrent()) return;
          this.#watcher.committed(this, end);
          this.apply();
        });
        this.#watcher.opened(this);
        this.apply();
      },
      (error: unknown) => {
        if (!isCurrent()) return;
        this.isBooting = false;
        this.#watcher.refusedToOpen(this, error);
        this.crash('process');
      },
    );
  }

  #initialConfig(): NonNullable<LogStreamOptions['initialConfig']> {
    const { birth, id } = this;
    switch (birth.kind) {
      case 'members':
        return { members: birth.members, learners: [], arbiter: birth.arbiter };
      case 'learner':
        return { members: [], learners: [id] };
      case 'anew': {
        const { members, learners, version } = birth.record;
        return { members, learners: [...learners, id], since: version };
      }
    }
  }

  /** Time for one process: nothing of it runs once it is dead. */
  #timeOf(isAlive: () => boolean): SimTime {
    const { time } = this;
    return {
      get now() {
        return time.awake;
      },
      after: (delayMs, run) =>
        time.after(delayMs, () => {
          if (isAlive()) run();
        }),
    };
  }

  crash(kind: 'process' | 'power'): void {
    this.#incarnation += 1;
    this.isBooting = false;
    this.life = undefined;
    this.clock = undefined;
    this.view = undefined;
    this.effectsUntilCrash = 0;
    this.#closePort?.();
    this.disk.crash(kind);
    this.#watcher.died(this);
  }

  // --- the machine ---

  /** What its database would have if the power failed now. */
  get durableImages(): MachineImages {
    const file = this.disk.durableFile(machineFile);
    if (file === undefined) return [];
    if (this.#decoded?.version !== file.version)
      this.#decoded = { version: file.version, images: decodeImages(file.bytes) };
    return this.#decoded.images;
  }

  /** How far the machine has come in the log, in bytes. */
  get appliedLsn(): Lsn {
    const { life } = this;
    return life?.assembler?.position.lsn ?? life?.machine.lsn ?? lsn(0);
  }

  /** The machine begins again from what is durable: its log is cut below what it has applied. */
  setMachineBack(to: Lsn): void {
    // One that the log was not told of may be of a history that an earlier flashback cut off.
    const known = lsn(Math.min(to, this.view?.checkpointLsn ?? 0));
    this.setMachine(new Machine(imageAt(this.durableImages, known)));
  }

  /** Another machine in its place. */
  setMachine(machine: Machine): void {
    const { life } = this;
    if (life === undefined) return;
    life.machine = machine;
    life.assembler = undefined;
    life.isApplying = false;
    life.restarts += 1;
  }

  /** Runs `run` once the machine has everything that is committed now. */
  whenApplied(life: Life, run: () => void): void {
    const at = life.log.state().end.lsn;
    if (this.appliedLsn >= at) run();
    else life.waiters.push({ lsn: at, run });
  }

  /**
   * Applies committed log until its end, first from the machine's own position, which the log may not have
   * reached.
   */
  apply(): void {
    const { life } = this;
    if (life === undefined || life.isApplying || life.isRebuilding || this.isCutting) return;
    // What it has may be a copy's already, and not its log: a crash during a copy restarts the copy.
    if (life.log.isBeingRebuilt) return;
    const from = this.appliedLsn;
    if (from >= life.log.state().end.lsn) return;
    life.isApplying = true;
    const { restarts } = life;
    const isCurrent = () => this.life === life && life.restarts === restarts;
    const { buggify, leaseMs } = this.#options;
    if (!buggify.slowApply || this.#random.chance(1, 2)) return this.#applyFrom(life, from, isCurrent);
    this.time.after(this.#random.between(1, leaseMs / 8), () => {
      if (isCurrent()) this.#applyFrom(life, from, isCurrent);
    });
  }

  #applyFrom(life: Life, from: Lsn, isCurrent: () => boolean): void {
    life.log.read(from, this.#random.between(1, 16_000)).then(
      chunk => {
        if (!isCurrent()) return;
        life.isApplying = false;
        try {
          this.#applyChunk(life, chunk);
        } catch (error) {
          this.#watcher.broke(error);
          return;
        }
        if (isCurrent()) this.apply();
      },
      (error: unknown) => {
        if (!isCurrent()) return;
        life.isApplying = false;
        this.#watcher.cannotRead(this, error);
      },
    );
  }

  #applyChunk(life: Life, chunk: LogChunk): void {
    life.assembler ??= new EntryAssembler(chunk.start, life.machine.lsn);
    const entries = life.assembler.push(chunk.bytes);
    if (isProblem(entries)) throw new Error(`${this.id} cannot read its own log: ${entries.what}`);
    for (const entry of entries) {
      const write = life.machine.apply(entry);
      this.#watcher.applied(this, entry, life.machine, write?.serial);
    }
    const reached = life.assembler.position.lsn;
    const ready = life.waiters.filter(waiter => waiter.lsn <= reached);
    if (ready.length === 0) return;
    life.waiters = life.waiters.filter(waiter => waiter.lsn > reached);
    for (const { run } of ready) run();
  }

  /** Makes the machine durable and tells the log. One at a time. */
  async checkpoint(): Promise<void> {
    const { life } = this;
    if (life === undefined || life.isCheckpointing) return;
    // A database behind what it has stored already is one that was set back.
    const image = life.machine.image();
    const { restarts } = life;
    if (image.lsn > life.log.state().end.lsn) return;
    life.isCheckpointing = true;
    try {
      await saveImages(life.disk, [life.told ?? new Machine().image(), image]);
      if (this.life !== life || life.restarts !== restarts) return;
      await life.log.advanceBase(image.lsn);
      life.told = image;
    } catch (error) {
      // The machine's own file met the fault: it tries again later.
      if (isObError(error) || codeOf(error) === undefined) throw error;
    } finally {
      life.isCheckpointing = false;
    }
  }

  /** A copy for another replica to begin from. */
  async snapshot(): Promise<MachineSnapshot | undefined> {
    const { life } = this;
    if (life === undefined) return undefined;
    const machine = life.machine.image();
    if (machine.lsn > life.log.state().end.lsn) return undefined;
    const { start } = await life.log.read(machine.lsn, 1);
    return { machine, position: start, history: life.log.state().proposalHistory };
  }
}
