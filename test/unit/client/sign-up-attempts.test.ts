import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { attemptSignUp } from '../../../src/client/sign-up-attempts.ts';

const unknown = new ObError('OBS_API_OUTCOME_UNKNOWN', { verb: 'tenant-sign-up' });
const busy = new ObError('OBS_SERVER_TENANT_BUSY', { tenant: 'acme' });
const gone = new ObError('OBS_API_UNREACHABLE', { url: 'a', why: 'ECONNREFUSED' });

/** The second error comes when the patience has ended. */
function attempt(calls: ObError[]): Promise<string> {
  return attemptSignUp({
    servers: () => [{ url: 'a', token: null }],
    async send() {
      const error = calls.shift();
      if (error === undefined) return 'token';
      if (calls.length === 0) await new Promise(resolve => setTimeout(resolve, 600));
      throw error;
    },
    timeoutMs: 60_000,
    patienceMs: 1_000,
  });
}

test.concurrent('a server that is still creating the tenant is awaited beyond the patience', async () => {
  expect(await attempt([unknown, busy])).toBe('token');
});

test.concurrent('a server that has gone is not', async () => {
  await expect(attempt([unknown, gone])).rejects.toBe(unknown);
});
