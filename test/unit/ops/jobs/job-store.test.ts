import { expect, onTestFinished, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { wallMicros } from '../../../../src/base/scalars.ts';
import { failed, type RunReport, skipped, succeeded } from '../../../../src/ops/jobs/assignment.ts';
import { JobStore } from '../../../../src/ops/jobs/job-store.ts';
import { ScheduleCore } from '../../../../src/ops/jobs/schedule-core.ts';
import { cachedCalendars } from '../../../../src/platform/calendar.ts';
import { sysAdditions } from '../../../../src/sys/sys-schema.ts';
import { SysSession } from '../../../../src/sys/sys-session.ts';
import { DirectEngine } from '../../../support/direct-engine.ts';

test('the history omits repeated skips and old routine runs, and keeps the newest runs however far apart their ids are', async () => {
  const direct = new DirectEngine();
  onTestFinished(() => direct.close());
  const session = new SysSession(direct.engine);
  for (const sql of sysAdditions) if (sql.includes('__obs_schedule')) await session.run(sql);
  let now = wallMicros(1e15);
  /** Each night has a new leader, and one run. */
  const night = async (report: RunReport): Promise<number[]> => {
    const store = new JobStore(session);
    const core = new ScheduleCore(
      { ...(await store.load()), concurrency: 1, calendarOf: cachedCalendars() },
      now,
    );
    core.setTenants([{ id: 1, name: 'shop', createTime: 0 }], now);
    core.setPaused(1, ['verify'], true);
    now = wallMicros(now + 90_000e6);
    core.step(new Set(), now);
    const [id = 0] = core.dispatched;
    core.begin(id, { node: 'a', address: 'a:1' }, now);
    core.finish(id, 1, report, now);
    await store.save(core.takeChanges(), 3);
    return (await store.history({ tenant: null, kind: null, before: null, limit: 20 })).map(each => each.id);
  };
  await night(succeeded(''));
  for (let count = 0; count < 4; count += 1) expect(await night(skipped('unchanged'))).toEqual([2, 1]);
  expect(await night(skipped('put off'))).toEqual([6, 2, 1]);
  expect(await night(succeeded(''))).toEqual([7, 6, 2]);
  expect(await night(failed(new ObError('OBS_SERVER_CLOSING')))).toEqual([8, 7, 6]);
  now = wallMicros(now + 30 * 86_400e6);
  expect(await night(succeeded(''))).toEqual([9, 8]);
});
