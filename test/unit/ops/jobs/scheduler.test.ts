import { expect, test } from 'vitest';
import { EmbeddedQueue } from '../../../../src/ops/jobs/embedded.ts';
import type { Changes } from '../../../../src/ops/jobs/schedule-core.ts';
import { Scheduler, type SchedulerOptions } from '../../../../src/ops/jobs/scheduler.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { VirtualTime } from '../../../support/sim/virtual-time.ts';

test('the problems of the jobs are reported while a commit of the sys tenant hangs', async () => {
  const tenants = [{ id: 1002, name: 'shop', status: 'NORMAL', createTime: 0 }];
  const hanging = Promise.withResolvers<void>();
  const store = {
    load: () => Promise.resolve({ rows: [], lastRunId: 0 }),
    archivedTenants: () => Promise.resolve(new Set([1002])),
    save: ({ rows }: Changes) => {
      if (!rows.some(row => row.paused)) return Promise.resolve();
      hanging.resolve();
      return new Promise(() => {});
    },
  };
  const clock = new ManualClock();
  const scheduler = new Scheduler({
    store,
    queue: new EmbeddedQueue(() => Promise.resolve()),
    tenants: () => tenants,
    concurrency: 1,
    clock,
  } as unknown as SchedulerOptions);
  await scheduler.page({ tenant: null, problemsOnly: true }, 0);
  void scheduler.setPaused({ kind: 'verify', tenant: null }, true);
  await hanging.promise;

  clock.advance(3 * 86_400_000);
  const { jobs } = await scheduler.page({ tenant: 'shop', problemsOnly: true }, 0);
  expect(jobs).toMatchObject([
    { kind: 'backup', overdue: true },
    { kind: 'expire-cells', overdue: true },
  ]);
});

test.for(['the recovery ends', 'an operation needs them'])(
  'the schedules are not read until %s',
  async end => {
    let [loads, isRecovering] = [0, true];
    const store = {
      load: async () => ((loads += 1), { rows: [], lastRunId: 0 }),
      archivedTenants: async () => new Set(),
      save: async () => {},
    };
    const clock = new VirtualTime();
    const scheduler = new Scheduler({
      store,
      queue: new EmbeddedQueue(() => Promise.resolve()),
      tenants: () => [],
      isRecovering: () => isRecovering,
      concurrency: 1,
      clock,
    } as unknown as SchedulerOptions);
    await clock.run(10_000);
    expect(loads).toBe(0);
    if (end === 'the recovery ends') isRecovering = false;
    else await scheduler.page({ tenant: null, problemsOnly: true }, 0);
    await clock.run(1_000);
    expect(loads).toBe(1);
  },
);
