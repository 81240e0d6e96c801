/**
 * The seeds that the tests run: the fewest that reach every situation of `situations.ts`. The volume is the
 * hunt's.
 */
import { type Counts, runSeeds } from './simulators.ts';
import { unreached } from './situations.ts';

/** How many seeds `npm test` runs, only to show that these simulators still fit the product. */
export const quickCounts = {
  group: 2,
  arbitration: 1,
  leases: 1,
  sites: 2,
  switchovers: 5,
  failovers: 5,
  stalls: 5,
  absent: 5,
  mistaken: 5,
  overrides: 10,
  protection: 5,
  observer: 10,
  'archive-observer': 5,
  manual: 5,
  rearming: 1,
  'tenant-groups': 2,
  quiet: 1,
  sessions: 1,
} as const;

/** In these swarms, each of the first seeds runs another script or layout. */
const scriptCounts = {
  overload: 7,
  'site-roles': 26,
  'moved-root': 6,
  'equal-sites': 16,
  transports: 3,
  'split-entries': 6,
  'warm-set': 8,
  demand: 1,
  overview: 4,
} as const;

/** In these, the seeds draw their faults. A situation that so many seeds do not reach has become too rare. */
const seedBounds = {
  group: 320,
  arbitration: 120,
  harsh: 60,
  crowded: 40,
  leases: 20,
  sites: 300,
  switchovers: 300,
  failovers: 300,
  stalls: 100,
  absent: 100,
  mistaken: 100,
  overrides: 1_000,
  protection: 1_000,
  observer: 2_000,
  'archive-observer': 1_000,
  manual: 200,
  rearming: 50,
  'tenant-groups': 300,
  quiet: 20,
  'idle-archives': 10,
  sessions: 50,
  'lost-workers': 40,
  'lost-site-workers': 10,
  clusters: 40,
  planned: 6,
  cold: 6,
  survivor: 8,
} as const;

export type DrawingSwarm = keyof typeof seedBounds;

/** Above every long seed. */
const firstQuickSeed = 10_001;

export const seedsFrom = (first: number, length: number): number[] =>
  Array.from({ length }, (_, index) => first + index);

export const quickSeeds = (swarm: keyof typeof quickCounts): number[] =>
  seedsFrom(firstQuickSeed, quickCounts[swarm]);

export const longSeeds = (swarm: keyof typeof scriptCounts): number[] => seedsFrom(1, scriptCounts[swarm]);

/**
 * Runs `chosen`, and then the seeds from 1 on until every situation has occurred, so no change of the product
 * makes the selection stale. Resolves with the counts of each run, and rejects at the swarm's bound.
 */
export async function reachSituations(
  swarm: DrawingSwarm,
  chosen: readonly number[] = [],
): Promise<Counts[]> {
  const runs = await runSeeds(swarm, chosen);
  for (let seed = 1; ; seed += 1) {
    const missing = unreached(swarm, ...runs);
    if (missing.length === 0) return runs;
    if (seed > seedBounds[swarm])
      throw new Error(`${seedBounds[swarm]} seeds of ${swarm} reach too little: ${missing.join('; ')}`);
    runs.push(...(await runSeeds(swarm, [seed])));
  }
}
