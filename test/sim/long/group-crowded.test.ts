/** One log stream among many on each server (`group/crowd.ts`). `npm run sim -- --mutants --swarm crowded` tries all its mutants. */
import { expect, test } from 'vitest';
import { crowdMutants } from '../group/crowd-mutants.ts';
import { GroupWorld } from '../group/world.ts';
import { tryMutant } from '../mutation.ts';
import { longSeeds, seedCounts } from '../seeds.ts';

test(`${seedCounts.crowded.long} crowded seeds keep every invariant, and leaders resume after an expired lease`, async () => {
  const totals: Record<string, number> = {};
  for (const seed of longSeeds('crowded')) {
    const world = new GroupWorld(seed, undefined, {}, 'crowded');
    await world.run().catch((error: unknown) => {
      throw new Error(`replay: npm run sim -- --swarm crowded --seed ${seed}`, { cause: error });
    });
    for (const [name, count] of Object.entries(world.quiescence.crowd.counts))
      totals[name] = (totals[name] ?? 0) + count;
  }
  expect(Object.keys(totals).filter(name => totals[name] === 0)).toEqual([]);
  expect(totals['resumptions']).toBeGreaterThan(0);
});

test.for(crowdMutants.filter(({ isQuick }) => isQuick === true))(
  'the crowded simulation notices that $mistake',
  async mutant => {
    const { seed, said, isCaught } = await tryMutant(mutant, 'crowded');
    expect({ seed, said, isCaught }).toMatchObject({ isCaught: true });
  },
);
