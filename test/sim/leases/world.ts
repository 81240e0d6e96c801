/**
 * Three servers whose leases stretch and shrink. Each round overloads them, cuts one off, and disturbs what
 * the others have promised it. A process without a ceiling negotiates as release 0.3.0 does.
 *
 * - E2: no two replicas hold a lease at one instant, whatever the lengths and however servers restart.
 * - N10: once the overload is over, leases and the silence after a restart have their ordinary length.
 * - N11: a stall of all disks costs no leader.
 * - N12: a leader that is cut off is replaced within the guaranteed time, also under a stretched lease.
 */
import { must } from '../../../src/base/assert.ts';
import { logStreamId, type NodeId, nodeId, tenantId } from '../../../src/base/scalars.ts';
import { LeaseCeiling } from '../../../src/logstream/lease-ceiling.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { streamServices } from '../../../src/logstream/stream-services.ts';
import { clockDrift, palfSettingsDefault, takeoverMsMax } from '../../../src/palf/settings.ts';
import { silentLogger as logger } from '../../../src/platform/logger.ts';
import { redo } from '../../support/log-place.ts';
import { driftingClock } from '../../support/sim/clock.ts';
import { SimDisk } from '../../support/sim/disk.ts';
import { EventLoop } from '../../support/sim/event-loop.ts';
import { SimMemberNet } from '../../support/sim/member-net.ts';
import { ProcessTime } from '../../support/sim/process-time.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { outsidePromises, settle } from '../../support/sim/settle.ts';
import { hold } from '../group/invariants/invariant.ts';

const { leaseMs } = palfSettingsDefault;
const members = ['a', 'b', 'c'].map(nodeId);
const stream = logStreamId(1001);
/** The first stream rests on the leases between servers, and the second renews its own. */
const timings = [{ quiesceAfterMs: leaseMs }, { quiesceAfterMs: null }];
const rounds = 4;

interface Server {
  readonly id: NodeId;
  readonly disk: SimDisk;
  readonly time: ProcessTime;
  readonly ceiling: LeaseCeiling | undefined;
  readonly logs: (LogStream | undefined)[];
  readonly open: (index: number) => Promise<void>;
}

export class LeaseWorld {
  readonly #loop = new EventLoop();
  readonly #random: SimRandom;
  readonly #net: SimMemberNet;
  readonly #servers = new Map<NodeId, Server>();
  readonly #counts = { stretchedLeases: 0, restarts: 0 };
  readonly #isMixed: boolean;
  /** A cut closes the connections, as the death of a process does. */
  #cutsClose = true;

  constructor(seed: number) {
    this.#random = new SimRandom(seed);
    this.#net = new SimMemberNet(this.#loop, this.#random.fork());
    this.#isMixed = seed % 3 === 0;
  }

  run(): Promise<Record<string, number>> {
    return outsidePromises(() => {
      for (const id of members) this.#start(id, new SimDisk(this.#loop, this.#random.fork()));
      settle();
      for (let round = 0; round < rounds; round++) {
        this.#pass(8_000);
        this.#overload();
        this.#isolateLeader();
      }
      this.#pass(30_000);
      for (const { id, ceiling } of this.#all)
        hold('N10', ceiling?.isInForce !== true, () => `${id} still has its ceiling`);
      if (!this.#isMixed) this.#stallDisks();
      return this.#counts;
    });
  }

  get #all(): Server[] {
    return [...this.#servers.values()];
  }

  #leaders(index: number): Server[] {
    return this.#all.filter(({ logs }) => logs[index]?.holdsLease() === true);
  }

  #start(id: NodeId, simDisk: SimDisk): void {
    const time = new ProcessTime(this.#loop);
    const clock = driftingClock(time, { rate: 1 + this.#random.between(-1, 1) * clockDrift, skewMicros: 0 });
    const { net } = this.#net.attach(id, time);
    const disk = simDisk.attach();
    // A restart may be an upgrade, but not a downgrade.
    const isOld = this.#isMixed && this.#servers.get(id)?.ceiling === undefined && this.#random.chance(2, 3);
    const ceiling = isOld ? undefined : new LeaseCeiling({ disk, clock, logger, directory: 'data' });
    const isConnected = (other: NodeId): boolean => !this.#cutsClose || !this.#net.isCut(id, other);
    const boot = this.#random.uuid();
    const services = streamServices({ clock, net, timing: {}, isConnected, boot, ceiling, logger });
    const loaded = ceiling?.load();
    const logs: Server['logs'] = [];
    const open = async (index: number): Promise<void> => {
      await loaded;
      await logs[index]?.close();
      logs[index] = await LogStream.open({
        disk,
        clock,
        net,
        services,
        stream,
        directory: `log${index}`,
        incarnation: 'leases',
        limits: { blockBytes: 16_384, diskBytesMax: 1_048_576 },
        self: id,
        key: { tenantId: tenantId(1002 + index), stream },
        initialConfig: { members, learners: [] },
        timing: timings[index],
        onFatal: error => {
          throw error;
        },
      });
    };
    this.#servers.set(id, { id, disk: simDisk, time, ceiling, logs, open });
    for (const index of timings.keys()) void open(index);
  }

  /** Some disks cannot store the ceiling in time, or at all. */
  #overload(): void {
    const trouble = this.#random.pick(['none', 'none', 'none', 'full', 'stalled']);
    const turnMsMax = this.#random.between(500, 1_100);
    for (let turns = this.#random.between(1, 6); turns > 0; turns--) {
      for (const { time, disk } of this.#all) {
        time.pauseFor(this.#random.between(turnMsMax / 2, turnMsMax));
        disk.isFull = trouble === 'full';
        if (trouble === 'stalled') disk.stalledUntil = this.#loop.now + 2 * turnMsMax;
      }
      this.#pass(turnMsMax);
    }
    this.#pass(this.#random.between(0, 1_500));
    for (const { disk } of this.#all) disk.isFull = false;
  }

  #isolateLeader(): void {
    const index = this.#random.between(0, timings.length - 1);
    const [leader] = this.#leaders(index);
    if (leader === undefined) return;
    this.#cutsClose = this.#random.chance(3, 4);
    const fault = this.#random.pick(['none', 'restart', 'reopen', 'wake']);
    for (const { id, disk, time, logs, open } of this.#all.filter(server => server !== leader)) {
      this.#net.cut(id, leader.id);
      this.#net.cut(leader.id, id);
      if (fault === 'reopen') void open(index);
      // A parked follower wakes by itself when its priority changes.
      if (fault === 'wake') for (const priority of [1, 0]) logs[index]?.setPriority(priority);
      if (fault !== 'restart') continue;
      time.pauseFor(Number.MAX_SAFE_INTEGER);
      disk.crash(this.#random.pick(['process', 'power']));
      this.#start(id, disk);
      this.#counts.restarts += 1;
    }
    this.#pass(leaseMs);
    if (this.#leaders(index).includes(leader)) this.#counts.stretchedLeases += 1;
    this.#pass(takeoverMsMax - leaseMs);
    const isReplaced = this.#leaders(index).some(server => server !== leader);
    hold('N12', isReplaced, () => `${leader.id} has no successor for stream ${index}; fault: ${fault}`);
    this.#net.heal();
  }

  #stallDisks(): void {
    const logs = timings.map((_, index) => must(this.#leaders(index)[0]?.logs[index], 'a leader'));
    const terms = (): string => logs.map(log => log.state().proposalId).join();
    const before = terms();
    for (const { disk } of this.#all) disk.stalledUntil = this.#loop.now + 3 * leaseMs;
    for (const log of logs) log.append(redo('row'));
    this.#pass(6 * leaseMs);
    hold('N11', terms() === before, () => `the terms ${before} became ${terms()}`);
  }

  #pass(ms: number): void {
    let isDue = false;
    this.#loop.after(ms, () => (isDue = true));
    while (!isDue) {
      this.#loop.turn();
      for (const index of timings.keys())
        hold(
          'E2',
          this.#leaders(index).length <= 1,
          () => `stream ${index} has two leases at ${this.#loop.now}`,
        );
    }
  }
}
