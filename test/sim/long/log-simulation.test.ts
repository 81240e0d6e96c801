import { expect, test } from 'vitest';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { longSeeds, seedCounts } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { LogWorld, type RunResult } from '../sites/world.ts';
import { unreached } from '../situations.ts';

const run = (seed: number): Promise<RunResult> =>
  new LogWorld(seed, LogStream.open).run(seed).catch((error: unknown) => {
    throw new Error(`replay: npm run sim -- --seed ${seed}`, { cause: error });
  });

test(`${seedCounts.sites.long} seeds keep every invariant, and the sites become equal when the faults stop`, async () => {
  expect(unreached('sites', ...(await runSeeds('sites', longSeeds('sites'))))).toEqual([]);
});

test('a seed decides everything: 20 seeds run twice are the same', async () => {
  for (let seed = 1_001; seed <= 1_020; seed++) expect(await run(seed)).toEqual(await run(seed));
});
