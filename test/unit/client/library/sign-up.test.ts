import { afterEach, expect, test, vi } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { ApiClient } from '../../../../src/client/api-client.ts';
import { signUp } from '../../../../src/client/library/entry.ts';

const sites = [1, 2].map(port => ({ urls: [`http://127.0.0.1:${port}`], token: 'token' }));
const options = { sites, name: 'acme', template: 'starter' };
const made = { tenant: 'acme', token: 'obt' };
const lost = new ObError('OBS_API_OUTCOME_UNKNOWN', { verb: 'tenant-sign-up' });
const standby = new ObError('OBS_SIGN_UP_NOT_PRIMARY', { template: 'starter' });
const unauthorized = new ObError('OBS_API_UNAUTHORIZED');

afterEach(() => void vi.restoreAllMocks());

/** The calls fail with these errors in turn, and then succeed. */
function failing(...errors: ObError[]) {
  const call = vi.spyOn(ApiClient.prototype, 'call').mockResolvedValue(made);
  for (const error of errors) call.mockRejectedValueOnce(error);
  return call;
}

test('a sign-up goes round the sites with one secret until a failover has finished', async () => {
  const call = failing(lost, unauthorized, lost, standby, lost);
  expect(await signUp(options)).toEqual(made);
  expect(call.mock.contexts.map(({ url }) => url.at(-1)).join('')).toBe('121212');
  expect(new Set(call.mock.calls.map(([, { secret }]) => secret)).size).toBe(1);
});

test.each([[[new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: 'acme' })]], [[unauthorized, unauthorized]]])(
  'a refusal that cannot change is not retried',
  async errors => {
    failing(...errors);
    await expect(signUp(options)).rejects.toBe(errors[0]);
  },
);

test('at the deadline, an unknown outcome is reported even if that server has refused since', async () => {
  vi.spyOn(ApiClient.prototype, 'call').mockRejectedValue(standby).mockRejectedValueOnce(lost);
  await expect(signUp({ ...options, timeoutMs: 600 })).rejects.toBe(lost);
});

test('a standby that lacks the token does not speak for a primary that is down', async () => {
  const down = new ObError('OBS_API_UNREACHABLE', { url: 'primary' });
  vi.spyOn(ApiClient.prototype, 'call').mockImplementation(function () {
    return Promise.reject(this.url.endsWith(':21') ? unauthorized : down);
  });
  const sites = [21, 22].map(port => ({ urls: [`http://127.0.0.1:${port}`], token: 'token' }));
  await expect(signUp({ ...options, sites, timeoutMs: 600 })).rejects.toBe(down);
});

test('silent servers do not use up the deadline, and the next call begins where the last one succeeded', async () => {
  const call = vi.spyOn(ApiClient.prototype, 'call').mockImplementation(function () {
    return this.url.endsWith(':14') ? Promise.resolve(made) : new Promise(() => {});
  });
  const sites = [[11, 12, 13], [14]].map(ports => ({
    urls: ports.map(port => `http://127.0.0.1:${port}`),
    token: 'token',
  }));
  for (const _ of [1, 2]) expect(await signUp({ ...options, sites, timeoutMs: 4_000 })).toEqual(made);
  expect(call.mock.contexts.map(({ url }) => url.slice(-2))).toEqual(['11', '14', '14']);
});
