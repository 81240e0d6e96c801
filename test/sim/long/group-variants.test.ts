/** The same log stream with limits so small that rare paths are the rule. The hunt runs more seeds. */
import { expect, test } from 'vitest';
import { runSeedRange } from '../command.ts';
import { variants } from '../variants.ts';

test.for(Object.keys(variants))('seeds keep every invariant with the limits of "%s"', async name => {
  expect(await runSeedRange('group', [1, 8], '--variant', name)).toMatchObject({ seeds: 8, violations: 0 });
});
