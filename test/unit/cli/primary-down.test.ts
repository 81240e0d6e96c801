import { expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { failOverAsking } from '../../../src/cli/primary-down.ts';
import { ask } from '../../../src/cli/question.ts';

vi.mock('../../../src/cli/question.ts', () => ({ ask: vi.fn() }));

const unproven = new ObError('OBS_ROLE_STOP_UNPROVEN', { tenant: 'shop' });
const hasWord = ({ overrides }): boolean => overrides.includes('primary');
const one = async request => (hasWord(request) ? request : Promise.reject(unproven));
const many = async request => [
  hasWord(request) ? { state: 'done' } : { state: 'failed', error: unproven.toJSON() },
];

test('the operator confirms, and the failover is repeated with the other overrides', async () => {
  vi.mocked(ask).mockResolvedValue('down');
  expect(await failOverAsking({ overrides: ['archive'] }, one)).toEqual({
    overrides: ['primary', 'archive'],
  });
  expect(await failOverAsking({ overrides: [] }, many, all => all)).toEqual([{ state: 'done' }]);
  expect(ask).toHaveBeenLastCalledWith([
    expect.stringContaining('may still be running'),
    expect.stringContaining('Type "down"'),
  ]);
});

test.each(['', 'y'])('the answer "%s" leaves the refusal', async answer => {
  vi.mocked(ask).mockResolvedValue(answer);
  await expect(failOverAsking({ overrides: [] }, one)).rejects.toBe(unproven);
  expect(await failOverAsking({ overrides: [] }, many, all => all)).toMatchObject([{ state: 'failed' }]);
});

test('no question is asked about a primary that is alive', async () => {
  vi.mocked(ask).mockClear();
  const alive = new ObError('OBS_ROLE_PRIMARY_ALIVE');
  await expect(failOverAsking({}, () => Promise.reject(alive))).rejects.toBe(alive);
  expect(ask).not.toHaveBeenCalled();
});
