import { expect, test } from 'vitest';
import { runSeeds } from './simulators.ts';
import { unreached } from './situations.ts';

test('archives of idle tenants vouch only for what they have', async () => {
  const runs = await runSeeds('idle-archives', [1, 2, 3, 4]);
  expect(runs.filter(({ vouched, watched }) => vouched === 0 || watched === 0)).toEqual([]);
  expect(unreached('idle-archives', ...runs)).toEqual([]);
});
