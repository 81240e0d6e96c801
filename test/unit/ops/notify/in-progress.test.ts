import { expect, test } from 'vitest';
import { inProgressMsMax, settleMs } from '../../../../src/ops/notify/limits.ts';
import { NotifyCore } from '../../../../src/ops/notify/notify-core.ts';

const cause = (problem, severity) => ({ code: 'other', severity, problem, since: null, nextStep: null });
const [old, fresh] = [cause('old', 'critical'), cause('fresh', 'warning')];

/** Returns a function that looks for `ms`, and returns the kind and the causes of each message. */
function watching() {
  const core = new NotifyCore('rome');
  let now = 0;
  return (ms, causes, isInProgress) => {
    const posted = [];
    for (const end = now + ms; now < end; now += 1_000) {
      const pauseMs = core.looked({ time: 0, causes, isInProgress, tenants: [], autoFailover: null }, now);
      expect(pauseMs).toBeGreaterThan(0);
      for (; core.next; core.posted(core.next, 'delivered'))
        posted.push([core.next.kind, ...core.next.causes.map(({ problem }) => problem)].join(' '));
    }
    return posted;
  };
}

test('a state in progress gives no all-clear, and a new cause is still posted', () => {
  const watch = watching();
  expect(watch(2 * settleMs, [old], false)).toContain('causes old');
  expect(watch(2 * settleMs, [], true)).toEqual([]);
  expect(watch(2 * settleMs, [fresh], true)).toEqual(['causes old fresh']);
  expect(watch(2 * settleMs, [], false)).toEqual(['causes']);
});

test('a state in progress holds the heartbeat for a bounded time', () => {
  const watch = watching();
  expect(watch(inProgressMsMax, [], true)).toEqual([]);
  expect(watch(1_000, [], true)).toEqual(['heartbeat']);
});
