/** The seeds that the tests run. `npm test` runs the kept and quick seeds, `npm run test:long` the long ones; none is in both. */
import keptSeeds from './kept-seeds.json' with { type: 'json' };

export const seedCounts = {
  group: { quick: 30, long: 300 },
  arbitration: { quick: 24, long: 100 },
  harsh: { quick: 12, long: 48 },
  crowded: { quick: 6, long: 30 },
  overload: { quick: 1, long: 6 },
  sites: { quick: 30, long: 300 },
  switchovers: { quick: 30, long: 300 },
  failovers: { quick: 30, long: 300 },
  overrides: { quick: 100, long: 1_000 },
  protection: { quick: 30, long: 300 },
  quiet: { quick: 2, long: 20 },
  clusters: { quick: 5, long: 30 },
  planned: { quick: 0, long: 3 },
} as const;

export type Swarm = keyof typeof seedCounts;

/** The long run of `group` goes on up to this many seeds while it has time left. */
export const groupSeedsMax = 1_000;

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
