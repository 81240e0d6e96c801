import { expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { FailureLog, sameFailureLoggedMs } from '../../../src/platform/failure-log.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('a cause is logged once for all tenants, and again if it lasts; a bug is thrown', async () => {
  const [clock, warn] = [new ManualClock(), vi.fn()];
  const failures = new FailureLog({ clock, logger: { ...silentLogger, warn } }, 'cold tenants');
  const fail = (error: Error) => failures.attempt('cool a tenant', Promise.reject(error));
  const busy = (tenant: string) => new ObError('OBS_SERVER_TENANT_BUSY', { tenant });
  for (const error of [busy('one'), new ObError('OBS_SERVER_CLOSING'), busy('two')]) await fail(error);
  expect(warn.mock.calls.map(([{ code }]) => code)).toEqual(['OBS_SERVER_TENANT_BUSY', 'OBS_SERVER_CLOSING']);
  clock.advance(sameFailureLoggedMs);
  await fail(busy('one'));
  expect(warn).toHaveBeenCalledTimes(3);
  await expect(fail(new TypeError('a bug'))).rejects.toThrow('a bug');
});

test('the first tenant that has a failure is named in its record', () => {
  const warn = vi.fn();
  const logger = { ...silentLogger, warn };
  const failures = new FailureLog({ clock: new ManualClock(), logger }, 'role manager');
  for (const tenant of ['one', 'two']) failures.note('start', new ObError('OBS_SERVER_CLOSING'), tenant);
  expect(warn.mock.calls).toEqual([
    [expect.objectContaining({ code: 'OBS_SERVER_CLOSING', tenant: 'one' }), 'role manager: failed to start'],
  ]);
});
