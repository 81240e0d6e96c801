import { expect, test } from 'vitest';
import { Urgency } from '../../../src/base/urgency.ts';
import { Wake } from '../../../src/replica/lifecycle/wake.ts';
import { Pressure } from '../../../src/replica/pressure.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('a tenant that opens at once has 10 s to reconnect before it needs attention', () => {
  const clock = new ManualClock();
  const wake = new Wake({ clock, pressure: new Pressure(clock, {}) }, 'acme', new Urgency(clock));
  wake.beginOpening();
  wake.follow({
    problem: null,
    leadership: null,
    waits: { until: () => new Promise(() => {}), changed() {} },
  });
  wake.end('following');
  clock.advance(9_999);
  expect([wake.stage, wake.isOnTime]).toEqual(['reconnecting', true]);
  clock.advance(1);
  expect(wake.isOnTime).toBe(false);
});
