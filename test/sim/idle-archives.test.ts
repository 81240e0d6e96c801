import { expect, test } from 'vitest';
import { IdleArchiveWorld } from './idle-archives/world.ts';

test.for([1, 2, 3, 4])('archives of idle tenants vouch only for what they have (seed %i)', async seed => {
  const { vouched, watched } = await new IdleArchiveWorld(seed).run();
  expect(vouched).toBeGreaterThan(0);
  expect(watched).toBeGreaterThan(0);
});
