import { expect, test, vi } from 'vitest';
import { PolledQueries, reuseMsMax } from '../../../src/sys/polled-queries.ts';
import { ManualClock } from '../../support/manual-clock.ts';

function setUp() {
  const clock = new ManualClock();
  const log = { appliedLsn: 1, holdsLease: true };
  const engine = { state: () => log, leads: true, modeChanges: 0, damage: null as Error | null };
  const query = vi.fn(async (_sql: string, after: number) => [{ after, lsn: log.appliedLsn }]);
  const polled = new PolledQueries({ session: { query }, engine, clock, holdsLease: () => log.holdsLease });
  return { clock, log, engine, query, poll: (after = 0) => polled.query('SELECT', after) };
}

test('a result is reused for the same parameters', async () => {
  const { poll, query } = setUp();
  const results = [await poll(0), await poll(1), await poll(0), await poll(1)];
  expect(results.flat().map(({ after }) => after)).toEqual([0, 1, 0, 1]);
  expect(query).toHaveBeenCalledTimes(2);
});

test.for<[string, (world: ReturnType<typeof setUp>) => unknown]>([
  ['a commit', ({ log }) => (log.appliedLsn += 1)],
  ['the end of the lease', ({ log }) => (log.holdsLease = false)],
  ['the end of the leadership', ({ engine }) => (engine.leads = false)],
  ['a change of mode', ({ engine }) => (engine.modeChanges += 1)],
  ['damage', ({ engine }) => (engine.damage = new Error('a damaged page'))],
  ['some time', ({ clock }) => clock.advance(reuseMsMax)],
])('the query runs again after %s', async ([, change]) => {
  const world = setUp();
  await world.poll();
  change(world);
  world.query.mockRejectedValueOnce(new Error('refused'));
  await expect(world.poll()).rejects.toThrow('refused');
});

test('a result is not reused if a commit has passed its query', async () => {
  const { poll, log } = setUp();
  const first = poll();
  log.appliedLsn = 2;
  expect([await first, await poll()]).toMatchObject([[{ lsn: 1 }], [{ lsn: 2 }]]);
});
