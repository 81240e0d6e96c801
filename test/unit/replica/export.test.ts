/** Whether an export warns that it may lack commits. */
import { expect, test } from 'vitest';
import { scnUnlimited } from '../../../src/base/scalars.ts';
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

test.each([
  ['a restored copy', null, 5, null],
  ['a standby that has lost its source', null, scnUnlimited, expect.stringContaining('behind or cut off')],
  ['a standby with a recovery target', {}, 5, expect.stringContaining('behind or cut off')],
])('%s whose log ended long ago', async (_, source, recoveryUntilScn, warning) => {
  const clock = new ManualClock();
  const replica = {
    engine: { leads: false, state: () => ({ appliedLsn: 7 }) },
    log: { state: () => ({ end: { lsn: 7 } }) },
    scns: { probe: () => 5 },
    apply: { hurry() {} },
  };
  const leadership = { pull: { source }, role: { view: () => ({ row: { recoveryUntilScn } }) } };
  const result = catchUp({ clock }, { replica, leadership });
  clock.advance(60_000);
  expect(await result).toEqual(warning);
});
