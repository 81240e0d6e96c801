/** Whether an export warns that it may lack commits. */
import { expect, test } from 'vitest';
import { catchUp } from '../../../src/replica/transfer/export.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test.each([
  [true, true, null],
  [false, false, null],
  [true, false, expect.stringContaining('the other site may be primary')],
])('writable: %s, with the lease of the site: %s', async (leads, isHeld, warning) => {
  const clock = new ManualClock();
  const replica = { engine: { leads }, log: { holdsLease: () => true }, scns: { probe: () => clock.wall() } };
  expect(await catchUp({ clock, siteLease: { isHeld } }, { replica })).toEqual(warning);
});
