/**
 * What a run is like, all of it drawn from its seed: how many members, which timing, which faults exist and
 * how strong they are. Every run turns a random part of them on.
 */
import type { DegradationPolicy } from '../../../src/palf/inputs.ts';
import { palfSettingsDefault } from '../../../src/palf/settings.ts';
import type { NetFaults } from '../../support/sim/member-net.ts';
import type { SimRandom } from '../../support/sim/random.ts';
import type { GroupWorld } from './world.ts';

/** A run with an arbiter. */
interface ArbitrationOptions {
  readonly timeoutMs: number;
  readonly policy: DegradationPolicy;
  /** Whether the initial membership includes the arbiter. If not, an operator adds it. */
  readonly isBorn: boolean;
  /** The mean time between rounds of probes. */
  readonly probeEveryMs: number;
  /** Per thousand probes, how many are inconclusive and how many report a live node as dead. */
  readonly unknown: number;
  readonly wrong: number;
  readonly arbiterCrashEveryMs: number;
  readonly hasWipe: boolean;
  readonly stopEveryMs: number;
  readonly rootCutEveryMs: number;
}

export interface SwarmOptions {
  readonly arbitration: ArbitrationOptions | null;
  /** The initial numbers of members, learners and spare nodes. */
  readonly members: number;
  readonly learners: number;
  readonly spares: number;
  /** The zone priority of each node. Lower values are preferred. */
  readonly priorities: readonly number[];
  readonly leaseMs: number;
  /** Some processes are configured with a shorter lease. */
  readonly hasShortLeases: boolean;
  readonly renewMs: number;
  /** Unlike `sys`, a user tenant spreads its first leaders, and requests its transfers itself, after a delay. */
  readonly isUserStream: boolean;
  /** A process opens its log some time after startup, as for a dormant replica. */
  readonly opensLate: boolean;
  /** Each process keeps a record of durable ends, as a server does, unless this is false. */
  readonly recordsEnds?: boolean;
  /** Replaces the random faults, operators and clients (`director.ts`). Never chosen at random. */
  readonly script?: (world: GroupWorld) => void;
  readonly blockBytes: number;
  /** The length of the fault phase, in simulated milliseconds. */
  readonly chaosMs: number;
  /** The length of the quiet phase after the group has recovered (G6). */
  readonly quietMs: number;
  readonly net: NetFaults;
  readonly disk: {
    readonly latencyMs: readonly [number, number];
    readonly hasFull: boolean;
    readonly hasFailing: boolean;
    readonly hasStalls: boolean;
    readonly hasRot: boolean;
  };
  readonly process: {
    /** The mean time between crashes of a node. 0 disables them. */
    readonly crashEveryMs: number;
    readonly hasPowerLoss: boolean;
    /** Crashes can occur during a write or between two effects of one step. */
    readonly hasPreciseCrashes: boolean;
    readonly restartMsMax: number;
    readonly pauseEveryMs: number;
    readonly hasWipe: boolean;
  };
  readonly clock: {
    /** The maximum clock drift, in parts per million. A lease tolerates 10 000. */
    readonly driftPpm: number;
    /** The drift exceeds what a lease tolerates, so leases guarantee nothing in this run (E3). */
    readonly isOutOfBound: boolean;
    readonly hasWallJumps: boolean;
  };
  readonly links: {
    /** The mean time between partitions. 0 disables them. */
    readonly partitionEveryMs: number;
    readonly partitionMsMax: number;
    readonly clogEveryMs: number;
    readonly hasSwizzle: boolean;
  };
  readonly operator: {
    readonly configEveryMs: number;
    readonly transferEveryMs: number;
    readonly priorityEveryMs: number;
    /** The interval for access mode changes and flashbacks. */
    readonly modeEveryMs: number;
  };
  readonly load: {
    readonly pauseMsMax: number;
    readonly bodyBytesMax: number;
    readonly burstMax: number;
    readonly keys: number;
    readonly checkpointEveryMs: number;
  };
  /** Changes the log's roles often and at the worst moments. Null in most runs. */
  readonly upheaval: Upheaval | null;
  /** Drops messages by kind. Null in most runs. */
  readonly muffling: Muffled | null;
  /** Null with `palf.quiescence: off`, which only some mutants choose. */
  readonly quiescence: QuiescenceOptions | null;
  /** Set only in the harsh swarm. */
  readonly harsh?: Harsh;
  /** Set only in the crowded swarm. */
  readonly crowded?: Crowded;
  readonly buggify: {
    /** The capacity of a disk, in log blocks. */
    readonly diskBlocks: number;
    /** State machines lag behind their logs. */
    readonly slowApply: boolean;
  };
}

/** What is to be other than the seed has drawn it. */
export type Alteration = (drawn: SwarmOptions) => Partial<SwarmOptions>;

/** What makes changes of roles and members hard: somebody does not hear of them, or hears of them late. */
export interface Upheaval {
  /**
   * mean time between the departures of members that are away for long, and come back when it suits nobody
   */
  readonly awayEveryMs: number;
  readonly awayMsMax: number;
  /**
   * mean time in which a node begins to get none but small messages: votes and leases, but no log; 0: never
   */
  readonly holeEveryMs: number;
  readonly holeMsMax: number;
  /** Disks are slow when a flashback truncates the log. */
  readonly hasSlowCuts: boolean;
}

/** Idle streams go quiet (`quiescence.ts`). */
interface QuiescenceOptions {
  readonly afterMs: number;
  /** One in this many client calls is followed by an idle period. */
  readonly lullEvery: number;
  /** Some processes never go quiet, and answer no heartbeats of the leases between servers. */
  readonly hasNodesWithoutLeases: boolean;
  readonly hasSmallSkew: boolean;
}

/** Each server has many other log streams (`crowd.ts`). */
export interface Crowded {
  readonly streams: number;
  /** The maximum duration of one stream's election. */
  readonly turnMsMax: number;
}

/** Messages of some kinds are lost, and what comes of it (`muffling.ts`). */
export interface Muffled {
  /** The mean time between episodes of message loss. */
  readonly everyMs: number;
  /** The access mode changes while a replica is absent. */
  readonly changesModes: boolean;
}

/**
 * Faults that are rare in life, and common ones at their worst (`harsh.ts`). A bound of 0: there is no such
 * fault.
 */
export interface Harsh {
  /** The mean time between faults of the same kind. */
  readonly everyMs: number;
  readonly pauseMsMax: number;
  readonly suspendMsMax: number;
  readonly stallMsMax: number;
  /** The maximum latency of each call while a disk is slow. */
  readonly latencyMsMax: number;
  /** The upper bound on the mean message delay while the network is slow. */
  readonly delayMsMeanMax: number;
  readonly wallJumpMsMax: number;
  readonly damages: readonly ('misdirect' | 'failingRead' | 'lostPage')[];
}

/**
 * What is configured instead of a lease where it is another: the shortest that outlives two lost renewals.
 */
export const shortLeaseMs = ({ leaseMs }: SwarmOptions): number => leaseMs * 0.75;

/** A run with another lease keeps the proportions of the servers' defaults. */
export const scaled = (setting: 'renewMs' | 'canvassMs', leaseMs: number): number =>
  (palfSettingsDefault[setting] * leaseMs) / palfSettingsDefault.leaseMs;

/** Above this mean time between faults of one kind, relative to the lease, there are none. */
const never = 0;

function drawSwarm(random: SimRandom): SwarmOptions {
  const common = drawCommon(random);
  const options = random.chance(1, 5) ? inUpheaval(common, random) : common;
  return {
    ...options,
    hasShortLeases: random.chance(1, 5),
    muffling: drawMuffled(options, random),
    quiescence: {
      afterMs: options.leaseMs * random.pick([0.1, 0.25, 1]),
      lullEvery: random.pick([16, 64, 128, 1_000]),
      hasNodesWithoutLeases: random.chance(1, 6),
      hasSmallSkew: random.chance(1, 2),
    },
    isUserStream: random.chance(1, 2),
    opensLate: random.chance(1, 4),
  };
}

function drawMuffled({ leaseMs }: SwarmOptions, random: SimRandom): Muffled | null {
  if (!random.chance(1, 5)) return null;
  return { everyMs: leaseMs * random.pick([1, 3]), changesModes: random.chance(1, 2) };
}

function inUpheaval(options: SwarmOptions, random: SimRandom): SwarmOptions {
  const { leaseMs, operator, load, process } = options;
  return {
    ...options,
    members: random.pick([3, 3, 4, 5, 5]),
    chaosMs: leaseMs * 40,
    operator: {
      ...operator,
      modeEveryMs: leaseMs * random.pick([0.5, 1, 2, 6]),
      configEveryMs: random.chance(1, 2) ? leaseMs * random.pick([1, 3]) : operator.configEveryMs,
    },
    // A flashback goes no further back than the databases of a quorum.
    load: { ...load, checkpointEveryMs: leaseMs * random.pick([10, 40]) },
    process: { ...process, crashEveryMs: random.chance(1, 2) ? never : process.crashEveryMs },
    upheaval: {
      awayEveryMs: leaseMs * random.pick([3, 6]),
      awayMsMax: leaseMs * random.pick([8, 16]),
      holeEveryMs: random.chance(2, 3) ? leaseMs * random.pick([3, 6]) : never,
      holeMsMax: leaseMs * random.pick([3, 12]),
      hasSlowCuts: random.chance(1, 2),
    },
  };
}

function drawCommon(random: SimRandom): SwarmOptions {
  const members = random.pick([3, 3, 3, 3, 3, 3, 5, 5, 4, 2, 1]);
  const learners = random.pick([0, 0, 0, 1]);
  const spares = random.pick([0, 1, 1, 2]);
  const leaseMs = random.pick([200, 400, palfSettingsDefault.leaseMs]);
  const often = (leases: number) => random.between(leases, leases * 3) * leaseMs;
  const some = (one: number, outOf: number, leases: number) =>
    random.chance(one, outOf) ? often(leases) : never;
  const chaosMs = leaseMs * random.pick([10, 15, 30]);
  const calm = random.chance(1, 12);
  const delayMsMean = random.pick([0.3, 1, 5, 20]) * (leaseMs / 1_200);
  return {
    arbitration: null,
    members,
    learners,
    spares,
    priorities: Array.from({ length: members + learners + spares }, () =>
      random.chance(1, 2) ? 1 : random.between(1, 3),
    ),
    leaseMs,
    hasShortLeases: false,
    renewMs: scaled('renewMs', leaseMs),
    isUserStream: false,
    opensLate: false,
    blockBytes: random.pick([16_384, 16_384, 65_536]),
    chaosMs,
    quietMs: leaseMs * random.pick([10, 10, 10, 50]),
    net: {
      lost: random.chance(1, 2) ? 0 : random.pick([5, 50, 150, 300]),
      doubled: random.chance(1, 2) ? 0 : random.pick([20, 200, 500]),
      doubledLate: random.pick([0, 100, 500]),
      slow: random.chance(2, 3) ? 0 : random.pick([2, 20]),
      slowMsMax: leaseMs * 8,
      lateMsMax: leaseMs * 50,
      flipped: random.chance(2, 3) ? 0 : random.pick([5, 50]),
      delayMsMin: random.pick([0.05, 0.2, 1]),
      delayMsMean,
      isOrdered: random.chance(2, 3),
    },
    disk: {
      latencyMs: random.pick([
        [0.02, 0.1],
        [0.05, 0.5],
        [0.2, 4],
      ] as const),
      hasFull: random.chance(1, 5),
      hasFailing: random.chance(1, 4),
      hasStalls: random.chance(1, 3),
      hasRot: random.chance(1, 4),
    },
    process: {
      crashEveryMs: calm ? never : some(3, 4, 5),
      hasPowerLoss: random.chance(2, 3),
      hasPreciseCrashes: random.chance(1, 2),
      restartMsMax: random.pick([leaseMs / 4, leaseMs * 2, leaseMs * 6]),
      pauseEveryMs: some(1, 4, 8),
      hasWipe: random.chance(1, 4),
    },
    clock: {
      driftPpm: random.pick([0, 200, 200, 10_000]),
      isOutOfBound: random.chance(1, 12),
      hasWallJumps: random.chance(1, 4),
    },
    links: {
      partitionEveryMs: calm ? never : some(1, 2, 4),
      partitionMsMax: leaseMs * random.pick([1, 4, 10]),
      clogEveryMs: some(1, 4, 3),
      hasSwizzle: random.chance(1, 6),
    },
    operator: {
      configEveryMs: some(1, 2, 3),
      transferEveryMs: some(1, 3, 3),
      priorityEveryMs: some(1, 6, 6),
      modeEveryMs: some(1, 5, 4),
    },
    load: {
      // The number of calls in a run is about twice the divisor times the burst size.
      pauseMsMax: Math.ceil(chaosMs / random.pick([40, 80, 160])),
      bodyBytesMax: random.pick([40, 400, 3_000]),
      burstMax: random.pick([1, 4, 16]),
      keys: random.pick([1, 3, 8]),
      checkpointEveryMs: random.pick([2, 10]) * leaseMs,
    },
    upheaval: null,
    muffling: null,
    quiescence: null,
    buggify: {
      diskBlocks: random.pick([4, 4, 16]),
      slowApply: random.chance(1, 6),
    },
  };
}

/**
 * Two or four replicas and an arbiter. Time is long enough for silences that are, and faults are rarer, so
 * that replicas are degraded and come back more than once.
 */
function drawArbitration(random: SimRandom): SwarmOptions {
  const base = drawSwarm(random.fork());
  const { leaseMs } = base;
  const members = random.pick([2, 2, 2, 4, 4]);
  const learners = random.pick([0, 0, 1]);
  const spares = random.pick([0, 1, 1, 2]);
  const chaosMs = leaseMs * random.pick([25, 40, 60]);
  const often = (leases: number) => random.between(leases, leases * 3) * leaseMs;
  const some = (one: number, outOf: number, leases: number) =>
    random.chance(one, outOf) ? often(leases) : never;
  const options: SwarmOptions = {
    ...base,
    arbitration: {
      timeoutMs: leaseMs * random.pick([2, 2, 3]),
      policy: random.chance(1, 4) ? 'CLUSTER_POLICY' : 'LS_POLICY',
      isBorn: random.chance(3, 4),
      probeEveryMs: (leaseMs * random.pick([1, 3])) / 10,
      unknown: random.pick([0, 0, 20, 200]),
      wrong: random.pick([0, 0, 0, 30]),
      arbiterCrashEveryMs: some(1, 2, 6),
      hasWipe: random.chance(1, 6),
      stopEveryMs: some(1, 4, 6),
      rootCutEveryMs: some(2, 3, 4),
    },
    members,
    learners,
    spares,
    priorities: Array.from({ length: members + learners + spares }, () =>
      random.chance(1, 2) ? 1 : random.between(1, 3),
    ),
    chaosMs,
    net: { ...base.net, lost: random.pick([0, 0, 0, 5, 50]) },
    process: {
      ...base.process,
      crashEveryMs: some(3, 4, 10),
      restartMsMax: leaseMs * random.pick([2, 10, 16]),
    },
    links: {
      ...base.links,
      partitionEveryMs: some(3, 4, 6),
      partitionMsMax: leaseMs * random.pick([6, 10, 16]),
    },
    operator: {
      ...base.operator,
      configEveryMs: some(1, 2, 4),
      transferEveryMs: some(1, 3, 6),
      modeEveryMs: some(1, 4, 6),
    },
    load: { ...base.load, pauseMsMax: Math.ceil(chaosMs / random.pick([40, 80, 160])) },
  };
  return { ...options, muffling: drawMuffled(options, random) };
}

const commonFaultsRarer = 4;

/**
 * A run of the group that is long enough for a stall of a minute. Seconds are those of a lease of 1.2 s, and
 * shrink with it.
 */
function drawHarsh(random: SimRandom): SwarmOptions {
  const base = drawSwarm(random.fork());
  const { leaseMs } = base;
  const chaosMs = leaseMs * random.pick([40, 80]);
  const some = (seconds: readonly number[]) =>
    random.chance(1, 2) ? Math.ceil((random.pick(seconds) * 1_000 * leaseMs) / 1_200) : never;
  return {
    ...base,
    chaosMs,
    // With the common faults at their usual strength besides, nobody would lead for long enough to be hurt.
    net: { ...base.net, lost: random.pick([0, 0, 5, 50]), slow: random.pick([0, 0, 2]) },
    process: { ...base.process, crashEveryMs: base.process.crashEveryMs * commonFaultsRarer },
    links: {
      ...base.links,
      partitionEveryMs: base.links.partitionEveryMs * commonFaultsRarer,
      clogEveryMs: base.links.clogEveryMs * commonFaultsRarer,
    },
    // Its own jumps would undo those that leave a clock behind.
    clock: { ...base.clock, hasWallJumps: false },
    load: { ...base.load, pauseMsMax: Math.ceil(chaosMs / random.pick([80, 160, 320])) },
    harsh: {
      everyMs: leaseMs * random.pick([10, 20, 40]),
      pauseMsMax: some([5, 30]),
      suspendMsMax: some([2, 5, 30]),
      stallMsMax: some([10, 60]),
      latencyMsMax: some([0.05, 0.2, 2]),
      delayMsMeanMax: some([0.03, 0.1]),
      wallJumpMsMax: random.pick([never, 10_000, 36_000_000]),
      damages: (['misdirect', 'failingRead', 'lostPage'] as const).filter(() => random.chance(1, 2)),
    },
  };
}

/**
 * A run of the group that is often quiet, with pauses and partitions that outlast a lease, but not the
 * withdrawal of all tickets.
 */
function drawCrowded(random: SimRandom): SwarmOptions {
  const base = drawSwarm(random.fork());
  const { leaseMs } = base;
  return {
    ...base,
    chaosMs: leaseMs * 20,
    quietMs: leaseMs * 4,
    net: { ...base.net, lost: random.pick([0, 0, 5, 50]) },
    process: {
      ...base.process,
      crashEveryMs: base.process.crashEveryMs * commonFaultsRarer,
      pauseEveryMs: leaseMs * random.pick([8, 16]),
    },
    links: { ...base.links, partitionMsMax: leaseMs * random.pick([2, 3]) },
    quiescence: {
      afterMs: leaseMs * random.pick([0.1, 0.25, 1]),
      lullEvery: random.pick([2, 8]),
      hasNodesWithoutLeases: random.chance(1, 12),
      hasSmallSkew: random.chance(1, 2),
    },
    crowded: { streams: random.pick([40, 100, 160]), turnMsMax: leaseMs * random.pick([0.1, 0.25, 0.5]) },
  };
}

export const swarmDraws = {
  group: drawSwarm,
  arbitration: drawArbitration,
  harsh: drawHarsh,
  crowded: drawCrowded,
};
