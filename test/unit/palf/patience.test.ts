import { expect, test } from 'vitest';
import { patienceHalfLifeMs, patienceMsMax, serverLeaseGapMsMax } from '../../../src/palf/limits.ts';
import { Patience } from '../../../src/palf/patience.ts';
import { PalfRig } from '../../support/palf-rig.ts';

test('patience follows the longest recent delay, is bounded, and fades', () => {
  const patience = new Patience(300);
  const after = (delayMs, now) => (patience.note(delayMs, now), patience.ms(now));
  expect([after(299, 0), after(serverLeaseGapMsMax + 1, 0)]).toEqual([0, 0]);
  expect([after(800, 0), after(400, 0)]).toEqual([3_200, 3_200]);
  expect([patience.ms(patienceHalfLifeMs), patience.ms(2 * patienceHalfLifeMs)]).toEqual([1_600, 0]);
  expect(after(5_000, 20_000)).toBe(patienceMsMax);
});

test.for([1_200, 2_500])(
  'a patient leader with a lease of %i ms orders nothing outside it, and ends its term in time (Q6)',
  leaseMs => {
    const rig = new PalfRig(1, ['a', 'b', 'c'], [], { settings: { leaseMs, renewMs: 50, canvassMs: 5 } });
    const leader = rig.bootAll().elect();
    const step = leader.core.step.bind(leader.core);
    leader.core.step = (input, now) => step(input, now, undefined, undefined, patienceMsMax);
    const cutAt = rig.now;
    rig.isCut = (from, to) => from === leader.id || to === leader.id;
    rig.until(() => !leader.view.isActive, 'the end of the lease');
    expect(rig.now - cutAt).toBeLessThanOrEqual(leaseMs + rig.settings.renewMs);
    expect(rig.propose(leader)).toMatchObject({ refusal: { why: 'no-lease' } });
    rig.until(() => leader.view.role === 'follower', 'a step down');
    expect(rig.now - cutAt).toBeGreaterThan(leaseMs + patienceMsMax);
    expect(rig.now - cutAt).toBeLessThanOrEqual(serverLeaseGapMsMax + rig.settings.renewMs);
  },
);
