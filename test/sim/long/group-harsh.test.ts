/** One log stream on several nodes under faults that are rare or long (`group/harsh.ts`). */
import { expect, test } from 'vitest';
import { longSeeds, seedCounts } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';

test(`${seedCounts.harsh.long} harsh seeds keep every invariant, and each of their faults happens`, async () => {
  expect(unreached('harsh', ...(await runSeeds('harsh', longSeeds('harsh'))))).toEqual([]);
});
