import { afterEach, expect, test, vi } from 'vitest';
import type { Movable } from '../../../../src/tenant/isolation/placement.ts';
import { moveLockWaitMs } from '../../../../src/tenant/isolation/limits.ts';
import { engineLimitsDefault } from '../../../../src/tenant/engine-limits.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { outcomeOf, run, runOnce, TenantSite } from '../../../support/tenant-site.ts';

let site: TenantSite;
afterEach(() => site.close());

test('a requested checkpoint does not fail with the short lock timeout of a move before it', async () => {
  const clock = new ManualClock();
  site = await TenantSite.open({ engine: { clock } });
  await runOnce(site, 'CREATE TABLE t(a)');
  const session = site.engine.openSession();
  await session.begin('write');
  await run(session, 'INSERT INTO t VALUES (1)');

  const checkpoint = outcomeOf(site.engine.checkpoint());
  const moved = (site.engine as unknown as Movable).move();
  await new Promise(setImmediate);
  clock.advance(moveLockWaitMs);
  expect(await moved).toBe(false);
  await session.commit();
  expect(await checkpoint).toBe('done');
});

test('a checkpoint that is due waits while checkpoints are deferred', async () => {
  const limits = { checkpointWalBytes: 1, checkpointSpacingMs: 0, checkpointIntervalMs: 0 };
  site = await TenantSite.open({ engine: { limits } });
  await site.engine.checkpoint();
  const { checkpointLsn } = site.engine.state();
  const resume = site.engine.deferCheckpoints();
  await runOnce(site, 'CREATE TABLE t(a)');
  for (let row = 0; row < 20; row++) await runOnce(site, 'INSERT INTO t VALUES (1)');
  expect(site.engine.state().checkpointLsn).toBe(checkpointLsn);
  resume();
  await runOnce(site, 'INSERT INTO t VALUES (2)');
  await expect.poll(() => site.engine.state().checkpointLsn).toBeGreaterThan(checkpointLsn);
});

test.for([
  { what: 'a small write', bytes: 10, noRoom: null, isEarly: false },
  { what: 'a large write', bytes: 100_000, noRoom: null, isEarly: true },
  { what: 'a write that filled the log', bytes: 10, noRoom: 'no space', isEarly: true },
])('after $what, a checkpoint before the interval: $isEarly', async ({ bytes, noRoom, isEarly }) => {
  const clock = new ManualClock();
  site = await TenantSite.open({
    engine: { clock, limits: { checkpointWalBytes: 65_536 } },
  });
  await site.engine.checkpoint();
  await runOnce(site, `CREATE TABLE t AS SELECT randomblob(${bytes}) AS a`);
  const state = { ...site.log.state(), noRoom };
  const full = vi.spyOn(site.log, 'state').mockReturnValue(state);
  const before = site.checkpoints.length;
  clock.advance(engineLimitsDefault.checkpointSpacingMs + 1_000);
  full.mockRestore();
  // This one follows any that has started.
  await site.engine.checkpoint();
  expect(site.checkpoints.length - before).toBe(isEarly ? 2 : 1);
});
