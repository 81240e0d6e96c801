/** Which failed logins show a process that may be dying. */
import { expect, test } from 'vitest';
import { wasReset } from '../../../src/base/silence.ts';
import { connectLeader } from '../../../src/standby/network/leader-connect.ts';

const systemError = (code: string): Error => Object.assign(new Error(code), { code });
const [timedOut, reset] = ['ETIMEDOUT', 'ECONNRESET'].map(systemError);

function failureAt(errors: readonly Error[]) {
  const connect = ({ port }) => Promise.reject(errors[port]);
  const addresses = errors.map((_, port) => ({ host: 'site', port }));
  const options = { addresses, net: { connect }, clock: { now: () => 0 }, timeoutMs: 1_000 };
  return connectLeader(options).catch(error => error);
}

test('a reset is told from a timeout', async () => {
  expect([wasReset(await failureAt([reset])), wasReset(await failureAt([timedOut]))]).toEqual([true, false]);
});
