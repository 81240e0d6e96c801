/** Seeds that found a bug once. */
import { expect, test } from 'vitest';
import { inShards } from '../../support/shards.ts';
import { GroupWorld } from '../group/world.ts';
import { keptSeedsOf } from '../seeds.ts';

test.for(['group', 'arbitration'] as const)('seeds of %s that failed once do not fail again', async swarm => {
  for (const seed of inShards(swarm, keptSeedsOf(swarm))) {
    // As they ran when they failed: without quiescence, and perhaps before messages were dropped by kind.
    const isMuffled = new GroupWorld(seed, undefined, undefined, swarm).options.muffling !== null;
    for (const alter of isMuffled ? [{}, { muffling: null }] : [{}])
      await expect(
        new GroupWorld(seed, undefined, () => ({ quiescence: null, ...alter }), swarm).run(),
        `replay: npm run sim -- --swarm ${swarm} --seed ${seed} --awake${'muffling' in alter ? ' --unmuffled' : ''}`,
      ).resolves.toBeDefined();
  }
});
