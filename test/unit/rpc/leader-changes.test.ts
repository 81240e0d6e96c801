/** A command that outlives the leader it was given to. */
import { expect, test, vi } from 'vitest';
import type { ErrorCode } from '../../../src/base/catalogue.ts';
import { ObError } from '../../../src/base/errors.ts';
import { acrossLeaderChanges, leaderChangesMax } from '../../../src/rpc/leader-changes.ts';

function failing(...codes: ErrorCode[]) {
  return vi.fn(() => {
    const code = codes.shift();
    return code === undefined ? Promise.resolve('done') : Promise.reject(new ObError(code));
  });
}

test('it is given to the next leader', async () => {
  expect(await acrossLeaderChanges(failing('OBS_ROLE_STOPPED', 'OBS_CLUSTER_OUTCOME_UNKNOWN'))).toBe('done');
});

test('a refusal is not retried', async () => {
  const run = failing('OBS_ROLE_PRIMARY_ALIVE');
  await expect(acrossLeaderChanges(run)).rejects.toMatchObject({ code: 'OBS_ROLE_PRIMARY_ALIVE' });
  expect(run).toHaveBeenCalledTimes(1);
});

test('if no leader follows, the outcome stays unknown', async () => {
  const run = failing('OBS_ROLE_STOPPED', 'OBS_CLUSTER_NO_LEADER');
  await expect(acrossLeaderChanges(run)).rejects.toMatchObject({ code: 'OBS_ROLE_STOPPED' });
});

test('the number of attempts is bounded', async () => {
  const run = failing(...Array<ErrorCode>(10).fill('OBS_ROLE_STOPPED'));
  await expect(acrossLeaderChanges(run)).rejects.toMatchObject({ code: 'OBS_ROLE_STOPPED' });
  expect(run).toHaveBeenCalledTimes(leaderChangesMax + 1);
});
