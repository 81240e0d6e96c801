/** Setup file: reports the log of every `LocalProcess` when a test or a `beforeAll` hook fails. */
import { subscribe } from 'node:diagnostics_channel';
import { afterAll, beforeEach, type RunnerTask } from 'vitest';
import { keepFile, report } from './process-logs.ts';

const hasFailedHook = (task: RunnerTask): boolean =>
  task.type === 'suite' && (task.result?.errors !== undefined || task.tasks.some(hasFailedHook));

subscribe('obstandby:lab:launch', keepFile);

beforeEach(({ task, onTestFailed }) => {
  const startedMs = Date.now();
  onTestFailed(() => report(task.name, startedMs));
});

// oxlint-disable-next-line no-empty-pattern -- Vitest reads the fixtures that a hook needs from this pattern.
afterAll(({}, file) => {
  if (hasFailedHook(file)) report(file.name, 0);
});
