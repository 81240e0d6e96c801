/** The bound on what a cold standby's failover loses. Times are in seconds. */
import { expect, test } from 'vitest';
import { wallMicros } from '../../../src/base/scalars.ts';
import { coldLagMs } from '../../../src/role/failover/failover-loss.ts';

const at = (seconds: number) => wallMicros(seconds * 1e6);

test.for([
  ['is judged as of the decision', 10, 12, 90, 2_000],
  ['is judged again if the primary has been heard since', 30, 12, 90, 60_000],
  ['is unknown if the clock was set back', 30, 12, 12, null],
] as const)('the lag %s', ([, heard, decided, now, lagMs]) => {
  expect(coldLagMs(at(heard), at(decided), at(now))).toBe(lagMs);
});
