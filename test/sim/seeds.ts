/**
 * The seeds that the tests run. `npm test` runs the quick seeds, `npm run test:long` the kept and long ones;
 * none is in both.
 */
import keptSeeds from './kept-seeds.json' with { type: 'json' };

export const seedCounts = {
  group: { quick: 10, long: 320 },
  arbitration: { quick: 4, long: 120 },
  harsh: { quick: 2, long: 58 },
  crowded: { quick: 2, long: 34 },
  overload: { quick: 0, long: 7 },
  leases: { quick: 12, long: 0 },
  sites: { quick: 30, long: 300 },
  switchovers: { quick: 30, long: 300 },
  failovers: { quick: 30, long: 300 },
  stalls: { quick: 100, long: 0 },
  absent: { quick: 30, long: 0 },
  mistaken: { quick: 30, long: 0 },
  overrides: { quick: 100, long: 1_000 },
  protection: { quick: 30, long: 300 },
  observer: { quick: 200, long: 2_000 },
  'archive-observer': { quick: 56, long: 1_000 },
  manual: { quick: 20, long: 200 },
  rearming: { quick: 20, long: 0 },
  'tenant-groups': { quick: 20, long: 300 },
  quiet: { quick: 2, long: 20 },
  clusters: { quick: 2, long: 33 },
  cold: { quick: 0, long: 2 },
  survivor: { quick: 0, long: 4 },
  'site-roles': { quick: 0, long: 26 },
  'moved-root': { quick: 0, long: 6 },
  'equal-sites': { quick: 0, long: 16 },
  transports: { quick: 0, long: 3 },
  'warm-set': { quick: 0, long: 8 },
  demand: { quick: 0, long: 1 },
  overview: { quick: 0, long: 4 },
  planned: { quick: 0, long: 3 },
} as const;

export type Swarm = keyof typeof seedCounts;

/** Above every long seed. */
const firstQuickSeed = 10_001;

/** Seeds that found a bug once. */
export const keptSeedsOf = (swarm: Swarm): readonly number[] =>
  swarm === 'group' || swarm === 'arbitration' ? keptSeeds[swarm] : [];

export const quickSeeds = (swarm: Swarm): number[] =>
  seedsFrom(swarm, firstQuickSeed, seedCounts[swarm].quick);

export const longSeeds = (swarm: Swarm, count: number = seedCounts[swarm].long): number[] =>
  seedsFrom(swarm, 1, count);

/** Skips the kept seeds, which have a test of their own. */
function seedsFrom(swarm: Swarm, first: number, count: number): number[] {
  const seeds: number[] = [];
  for (let seed = first; seeds.length < count; seed += 1)
    if (!keptSeedsOf(swarm).includes(seed)) seeds.push(seed);
  return seeds;
}
