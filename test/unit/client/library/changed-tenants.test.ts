import { afterEach, expect, test, vi } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { ApiClient } from '../../../../src/client/api-client.ts';
import { changedTenants } from '../../../../src/client/library/entry.ts';

const sites = [1, 2].map(port => ({ urls: [`http://127.0.0.1:${port}`], token: 'token' }));
const down = new ObError('OBS_API_UNREACHABLE', { url: 'rome' });

afterEach(() => void vi.restoreAllMocks());

test('the next site gets the same cursor if the first is down', async () => {
  const changed = { tenants: ['acme'], cursor: 'next', unknown: [] };
  const call = vi.spyOn(ApiClient.prototype, 'call').mockResolvedValue(changed).mockRejectedValueOnce(down);
  expect(await changedTenants({ sites, since: 'last' })).toEqual(changed);
  expect(call.mock.contexts.map(({ url }) => url.at(-1))).toEqual(['1', '2']);
  expect(call).toHaveBeenLastCalledWith('tenant-list-changed', { since: 'last' });
});

test.for([[[]], [['acme']]])(
  'a fenced site gives way to one whose unknown tenants are %j',
  async ([unknown]) => {
    const changed = { tenants: ['shop'], cursor: 'next', unknown };
    const fenced = { tenants: [], cursor: 'last', unknown: ['acme', 'shop'] };
    vi.spyOn(ApiClient.prototype, 'call').mockResolvedValue(changed).mockResolvedValueOnce(fenced);
    expect(await changedTenants({ sites, since: 'last' })).toEqual(changed);
  },
);

test.for([
  [down, 2],
  [new ObError('OBS_API_UNAUTHORIZED'), 1],
] as const)('%s is thrown after %i calls', async ([error, calls]) => {
  const call = vi.spyOn(ApiClient.prototype, 'call').mockRejectedValue(error);
  await expect(changedTenants({ sites })).rejects.toBe(error);
  expect(call).toHaveBeenCalledTimes(calls);
});
