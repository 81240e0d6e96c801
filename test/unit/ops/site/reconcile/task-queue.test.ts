import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ObError } from '../../../../../src/base/errors.ts';
import { reconcileMs, reconcileParallel } from '../../../../../src/ops/site/limits.ts';
import { TaskQueue } from '../../../../../src/ops/site/reconcile/task-queue.ts';
import { silentLogger } from '../../../../../src/platform/logger.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';

test('the queue is bounded, and a failing task is reported and waits while others run', async () => {
  const names = Array.from({ length: reconcileParallel + 1 }, (_, n) => `t${n}`);
  const tasks = names.map(name => ({ kind: 'create-standby', name, source: '' }));
  const [clock, runs] = [new ManualClock(), []];
  const queue = new TaskQueue(
    { clock, logger: silentLogger, onFatal: expect.unreachable },
    ({ name }) => new Promise((resolve, reject) => void runs.push({ name, resolve, reject })),
  );
  const started = () => runs.map(({ name }) => name);
  queue.plan(tasks);
  queue.plan(tasks);
  expect(started()).toEqual(names.slice(0, -1));

  runs[0].reject(new ObError('OBS_SERVER_CLOSING'));
  runs[1].resolve();
  await setImmediate();
  queue.plan([tasks[0]]);
  expect(started()).toEqual(names);
  expect(queue.findings).toMatchObject([{ subject: 't0', problem: expect.stringContaining('its standby') }]);

  clock.advance(reconcileMs);
  queue.plan([tasks[0]]);
  expect(started()).toEqual([...names, 't0']);
  runs.at(-1).resolve();
  await setImmediate();
  expect(queue.findings).toEqual([]);
});
