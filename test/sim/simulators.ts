/** Runs one seed of any simulator. Each is loaded on demand, so that a variant can set its limits first. */
import { directionOf } from './direction.ts';
import type { Alteration } from './group/swarm.ts';

export type Counts = Readonly<Record<string, number>>;

export interface RunOptions {
  readonly trace?: ((line: string) => void) | undefined;
  /** Overrides what the seed draws, in the swarms of one log stream. */
  readonly alter?: Alteration | undefined;
  /** A mistake in the model of a site, in the swarms of `role/seeded-mutants.ts`. */
  readonly inModel?: unknown;
}

/** Resolves with counts of what happened. Rejects when an invariant breaks. */
export type Simulator = (seed: number, options?: RunOptions) => Promise<Counts>;

const logStream =
  (swarm: 'group' | 'arbitration' | 'harsh' | 'crowded'): Simulator =>
  async (seed, { trace, alter } = {}) => {
    const { GroupWorld } = await import('./group/world.ts');
    const world = new GroupWorld(seed, trace, alter, swarm);
    const { hash: _, seed: __, ...counts } = await world.run();
    return {
      ...counts,
      'clocks out of bound': Number(world.options.clock.isOutOfBound),
      ...world.faults.harsh?.counts,
      ...world.quiescence.crowd?.counts,
    };
  };

const roleChanges =
  (failover: boolean): Simulator =>
  async (seed, { trace, inModel: mutant } = {}) => {
    const counts = {};
    (await import('./role/random-run.ts')).runRandom({ seed, failover, trace, mutant, counts });
    return counts;
  };

/** The seed also decides which of the two sites ran `init`. */
const twoSites =
  (run: (seed: number, trace: RunOptions['trace'], isReversed: boolean) => Promise<Counts>): Simulator =>
  (drawn, { trace } = {}) => {
    const { seed, isReversed } = directionOf(drawn);
    return run(seed, trace, isReversed);
  };

/** The seed decides the whole run. */
const repeatable = {
  group: logStream('group'),
  arbitration: logStream('arbitration'),
  harsh: logStream('harsh'),
  crowded: logStream('crowded'),
  async sites(seed, { trace } = {}) {
    const { LogStream } = await import('../../src/logstream/log-stream.ts');
    const { LogWorld } = await import('./sites/world.ts');
    if (trace !== undefined) process.env['OBSTANDBY_SIM_TRACE'] = '1';
    const { hash: _, seed: __, ...counts } = await new LogWorld(seed, LogStream.open).run(seed);
    return counts;
  },
  switchovers: roleChanges(false),
  failovers: roleChanges(true),
  stalls: async (seed, { trace } = {}) => (await import('./role/stalls.ts')).runStalls(seed, trace),
  absent: async seed => (await import('./role/absent.ts')).runAbsent(seed),
  mistaken: async seed => (await import('./role/mistaken.ts')).runMistaken(seed),
  overrides: async (seed, { trace, inModel: mutant } = {}) =>
    (await import('./role/override-run.ts')).runOverrides({ seed, trace, mutant }),
  protection: async (seed, { trace, inModel: mutant } = {}) =>
    (await import('./role/protection-run.ts')).runProtection({ seed, trace, mutant }),
  observer: async (seed, { trace } = {}) => (await import('./observer/random-run.ts')).runRandom(seed, trace),
  'archive-observer': async (seed, { trace } = {}) =>
    (await import('./observer/archive-run.ts')).runWithArchive(seed, trace),
  manual: async (seed, { trace } = {}) => (await import('./observer/manual-run.ts')).runManual(seed, trace),
  rearming: async (seed, { trace } = {}) =>
    (await import('./observer/second-run.ts')).runSecondDisaster(seed, trace),
  'tenant-groups': async seed => (await import('./tenant-groups/runs.ts')).runRandom(seed),
  overload: async (seed, { trace } = {}) =>
    new (await import('./overload/world.ts')).OverloadWorld(seed, trace).run(),
  leases: async seed => new (await import('./leases/world.ts')).LeaseWorld(seed).run(),
  quiet: async (seed, { trace } = {}) => new (await import('./quiet/world.ts')).QuietWorld(seed, trace).run(),
  pruning: async seed => new (await import('./pruning/world.ts')).PruningWorld(seed).run(),
  'idle-archives': async (seed, { trace } = {}) =>
    new (await import('./idle-archives/world.ts')).IdleArchiveWorld(seed, trace).run(),
} satisfies Record<string, Simulator>;

/** The seed decides the schedule, but real time or real I/O can change the course of a run. */
const withRealIo = {
  sessions: async (seed, { trace } = {}) =>
    new (await import('./sessions/world.ts')).SessionWorld(seed, trace).run(),
  'large-commits': async (seed, { trace } = {}) =>
    new (await import('./large-commits/world.ts')).LargeCommitWorld(seed, trace).run(),
  'lost-workers': async (seed, { trace } = {}) =>
    new (await import('./lost-workers/world.ts')).LostWorkerWorld(seed, trace).run(),
  // The rest are whole sites. Nothing may run beside one: it takes over the console, the exit code and all
  // file archives, and watches every pending immediate.
  clusters: twoSites(async (seed, trace, isReversed) =>
    new (await import('./clusters/world.ts')).ClusterWorld(seed, trace).reversed(isReversed).run(),
  ),
  'lost-site-workers': twoSites(async (seed, trace, isReversed) =>
    new (await import('./lost-workers/sites.ts')).LostWorkerSites(seed, trace).reversed(isReversed).run(),
  ),
  'archive-ids': twoSites(async (...run) =>
    (await import('./clusters/archive-id-runs.ts')).runArchiveIds(...run),
  ),
  planned: twoSites(async (seed, trace, isReversed) =>
    new (await import('./clusters/planned.ts')).PlannedWorld(seed, trace).reversed(isReversed).run(),
  ),
  survivor: async (seed, { trace } = {}) =>
    new (await import('./clusters/survivor.ts')).SurvivorWorld(seed, trace).run(),
  async cold(drawn, { trace } = {}) {
    const { ColdWorld } = await import('./clusters/cold.ts');
    const { seed, isReversed } = directionOf(drawn);
    return new ColdWorld(seed, trace).reversed(isReversed).run();
  },
  protected: twoSites(async (...run) => (await import('./clusters/protected-runs.ts')).runProtected(...run)),
  stops: twoSites(async (...run) => (await import('./clusters/stop-runs.ts')).runStops(...run)),
  'two-of-three': twoSites(async (...run) =>
    (await import('./clusters/two-of-three.ts')).runTwoOfThree(...run),
  ),
  'half-failures': twoSites(async (...run) =>
    (await import('./half-failures/swarm.ts')).runHalfFailures(...run),
  ),
  'site-roles': twoSites(async (...run) =>
    (await import('./clusters/site-role-runs.ts')).runSiteRoles(...run),
  ),
  'moved-root': twoSites(async (...run) =>
    (await import('./clusters/moved-root-runs.ts')).runMovedRoot(...run),
  ),
  'warm-set': twoSites(async (...run) => (await import('./clusters/warm-set-runs.ts')).runWarmSet(...run)),
  demand: twoSites(async (...run) => (await import('./clusters/demand-runs.ts')).runDemand(...run)),
  'equal-sites': async (seed, { trace } = {}) =>
    (await import('./clusters/equal-sites-runs.ts')).runEqualSites(seed, trace),
  'split-entries': async (seed, { trace } = {}) =>
    (await import('./clusters/split-entry-runs.ts')).runSplitEntries(seed, trace),
  transports: async (seed, { trace } = {}) =>
    (await import('./clusters/transport-runs.ts')).runTransports(seed, trace),
  moves: async (seed, { trace } = {}) => (await import('./clusters/move-runs.ts')).runMoves(seed, trace),
  overview: async (seed, { trace } = {}) =>
    (await import('./clusters/overview-runs.ts')).runOverview(seed, trace),
} satisfies Record<string, Simulator>;

export const simulators = { ...repeatable, ...withRealIo };

export type SwarmName = keyof typeof simulators;

export const isRepeatable = (swarm: SwarmName): boolean => swarm in repeatable;

/** The counts of the seeds that have passed in this process. */
const passed = new Map<string, Counts>();

/**
 * Resolves with the counts of each seed. A failure says how to replay it. A seed runs only once in a process,
 * so no patch may be in force.
 */
export async function runSeeds(swarm: SwarmName, seeds: Iterable<number>): Promise<Counts[]> {
  const runs: Counts[] = [];
  for (const seed of seeds) {
    try {
      const key = `${swarm} ${seed}`;
      const counts = passed.get(key) ?? (await simulators[swarm](seed));
      passed.set(key, counts);
      runs.push(counts);
    } catch (error) {
      throw new Error(`replay: npm run sim -- --swarm ${swarm} --seed ${seed}`, { cause: error });
    }
  }
  return runs;
}
