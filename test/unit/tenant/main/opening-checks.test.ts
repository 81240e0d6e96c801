/** The order of the page checks of opened databases, and what a database does before its check is over. */
import { setImmediate } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { scn } from '../../../../src/base/scalars.ts';
import { nodeClock } from '../../../../src/platform/clock.ts';
import { ReplayTap } from '../../../../src/replica/storage/replay-tap.ts';
import { databasePath } from '../../../../src/tenant/database-path.ts';
import { openingCheckLookMs, openingCheckYieldMsMax } from '../../../../src/tenant/limits.ts';
import { OpeningChecks, openingChecksOf } from '../../../../src/tenant/main/opening-checks.ts';
import { verifyRun } from '../../../../src/tenant/worker/page-runs.ts';
import { flipIn } from '../../../support/checked-replica.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { outcomeOf, runOnce, TenantSite } from '../../../support/tenant-site.ts';
import { until } from '../../../support/wait.ts';

describe('the order', () => {
  let clock: ManualClock;
  let checks: OpeningChecks;
  /** The steps that are running, by the name of their check. */
  let steps: Map<string, PromiseWithResolvers<boolean>>;
  let awaited: Set<string>;

  beforeEach(() => {
    [clock, checks, steps, awaited] = [
      new ManualClock(),
      new OpeningChecks(),
      new Map(),
      new Set(['leader']),
    ];
  });

  const open = (name: string) =>
    checks.run({
      clock,
      isAwaited: () => awaited.has(name),
      step: () => steps.getOrInsert(name, Promise.withResolvers()).promise.finally(() => steps.delete(name)),
    });
  const running = () => setImmediate().then(() => [...steps.keys()]);

  test('followers take turns after the leaders, and give way to a new one', async () => {
    for (const name of ['old', 'young', 'leader']) void open(name);
    expect(await running()).toEqual(['old', 'leader']);
    steps.get('old').resolve(false);
    expect(await running()).toEqual(['leader']);
    steps.get('leader').resolve(false);
    expect(await running()).toEqual(['leader']);
    steps.get('leader').resolve(true);
    expect(await running()).toEqual(['old']);
    steps.get('old').resolve(true);
    expect(await running()).toEqual(['young']);
    expect(clock.dueWithin(Number.POSITIVE_INFINITY)).toBe(0);
  });

  test('a step that never ends holds back no awaited check, and the others only for a time', async () => {
    for (const name of ['leader', 'elected', 'follower']) void open(name);
    awaited.add('elected');
    clock.advance(openingCheckLookMs);
    expect(await running()).toEqual(['leader', 'elected']);
    clock.advance(openingCheckYieldMsMax);
    expect(await running()).toEqual(['leader', 'elected', 'follower']);
  });

  test('a check that fails gives up its turn', async () => {
    const failing = open('damaged');
    void open('next');
    steps.get('damaged').reject(new Error('damaged'));
    await expect(failing).rejects.toThrow('damaged');
    expect(await running()).toEqual(['next']);
  });
});

test('the runs of a worker take turns, skip no slice, and let other work in between', async () => {
  const seen: string[] = [];
  const database = (name: string, damagedPage = 0) => ({
    verifyPages: async (first: number) => {
      if (first === damagedPage) throw new Error('damaged');
      seen.push(`${name}${first}`);
      void setImmediate().then(() => seen.push('-'));
      return { pages: 2, bytes: 10, isLast: first === 7 };
    },
  });
  const runs = await Promise.allSettled([
    verifyRun(database('a'), 1, 20),
    verifyRun(database('b', 3), 1, 100),
    verifyRun(database('c'), 5, 100),
  ]);
  expect(seen.join('')).toBe('a1-a3-b1-c5-c7');
  expect(runs).toMatchObject([
    { value: { pages: 4, bytes: 20, isLast: false } },
    { reason: { message: 'damaged' } },
    { value: { pages: 4, bytes: 20, isLast: true } },
  ]);
});

describe('a damaged follower whose check waits for its turn', () => {
  const damaged = 'OBS_TENANT_PAGE_DAMAGED';
  let leader: TenantSite;
  let follower: TenantSite;
  let role: 'leader' | 'follower';
  let otherCheck: PromiseWithResolvers<boolean>;

  beforeEach(async () => {
    leader = await TenantSite.open();
    await runOnce(leader, 'CREATE TABLE filler AS SELECT zeroblob(2200000) AS a');
    await runOnce(leader, "CREATE TABLE account AS SELECT 'BALANCE=1000' AS a");
    await runOnce(leader, 'CREATE TABLE last(a)');
    follower = await TenantSite.open({ mode: 'follower', pool: leader.pool });
    await follower.follow(leader);
    await follower.engine.checkpoint();
    await follower.engine.close();
    flipIn(databasePath(follower.directory), 'BALANCE=1');
    role = 'follower';
    vi.spyOn(follower.log, 'state').mockImplementation(() => ({ ...follower.stream.state(), role }));
    otherCheck = Promise.withResolvers();
    const step = () => otherCheck.promise;
    void openingChecksOf(leader.pool).run({ clock: nodeClock, isAwaited: () => true, step });
    await follower.openEngine();
    await runOnce(leader, 'INSERT INTO last VALUES (1)');
    expect(follower.engine.damage).toBeNull();
  });

  afterEach(async () => {
    otherCheck.resolve(true);
    await follower.close();
    await leader.close();
    expect([...leader.fatal, ...follower.fatal]).toEqual([]);
  });

  const read = () => outcomeOf(runOnce(follower, 'SELECT a FROM account'));

  test('refuses a read', async () => {
    expect(await read()).toBe(damaged);
  });

  test('refuses a copy for a backup or another replica', async () => {
    expect(await outcomeOf(follower.engine.snapshot())).toBe(damaged);
  });

  test('gives a columnstore no snapshot', async () => {
    const tap = new ReplayTap({ engine: follower.engine, scns: { probe: () => scn(0) } }, nodeClock);
    tap.isOpen = true;
    const snapshot = vi.fn(async () => {});
    expect(await tap.watch(async () => {}).take(snapshot)).toBeNull();
    expect(snapshot).not.toHaveBeenCalled();
  });

  test.for([
    ['a promotion', () => follower.engine.promote()],
    ['a checkpoint', () => follower.engine.checkpoint()],
    ['a role change', () => follower.engine.whenVerified()],
  ] as const)('finds the damage before %s', async ([, work]) => {
    await work();
    expect(follower.engine.damage?.code).toBe(damaged);
    expect(await read()).toBe(damaged);
  });

  test('is verified once it is elected', async () => {
    role = 'leader';
    await until(() => expect(follower.engine.damage?.code).toBe(damaged));
  });

  test('replays nothing before its turn, and is not closed as idle', async () => {
    const { appliedLsn } = follower.engine.state();
    const apply = vi.spyOn(follower.engine, 'apply');
    const following = follower.follow(leader);
    await until(() => expect(apply).toHaveBeenCalled());
    await leader.drained();
    expect(await follower.engine.channel.suspend()).toBe('in-use');
    expect(follower.engine.state().appliedLsn).toBe(appliedLsn);
    expect(follower.engine.damage).toBeNull();
    otherCheck.resolve(true);
    await following;
    expect(follower.engine.damage?.code).toBe(damaged);
  });

  test('refuses its waiting replay and checkpoint when it begins to close, and does not check', async () => {
    const apply = vi.spyOn(follower.engine, 'apply');
    const following = outcomeOf(follower.follow(leader));
    await until(() => expect(apply).toHaveBeenCalled());
    follower.engine.beginClose();
    const checkpoint = outcomeOf(follower.engine.checkpoint());
    expect([await following, await checkpoint]).toEqual(['OBS_TENANT_NOT_OPEN', 'OBS_TENANT_NOT_OPEN']);
    expect(await read()).toBe('OBS_TENANT_NOT_OPEN');
    expect(follower.engine.damage).toBeNull();
  });

  test('closes without a check', async () => {
    await follower.engine.close();
    expect(follower.engine.damage).toBeNull();
  });
});
