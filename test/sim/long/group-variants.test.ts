/** The same log stream with limits so small that rare paths are the rule. */
import { expect, test } from 'vitest';
import { runSeedRange } from '../command.ts';
import { variants } from '../variants.ts';

test.for(Object.keys(variants))('seeds keep every invariant with the limits of "%s"', async name => {
  expect(await runSeedRange('group', [1, 40], '--variant', name)).toMatchObject({
    seeds: 40,
    violations: 0,
  });
});

test('a copy of another branch whose process dies in its last write is judged by that branch', async () => {
  expect(await runSeedRange('group', [99], '--variant', 'coarse', '--awake')).toMatchObject({
    seeds: 1,
    violations: 0,
  });
});
