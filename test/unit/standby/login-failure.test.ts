/** Which failed logins show that nothing listens at a site. */
import { expect, test } from 'vitest';
import { wasRefused, wasReset } from '../../../src/base/silence.ts';
import { connectLeader } from '../../../src/standby/network/leader-connect.ts';

const systemError = (code: string): Error => Object.assign(new Error(code), { code });
const [refused, timedOut, reset] = ['ECONNREFUSED', 'ETIMEDOUT', 'ECONNRESET'].map(systemError);

/** Each attempt takes `attemptMs` of the 1,000 ms that the login has. */
function failureAt(errors: readonly Error[], attemptMs = 0) {
  let now = 0;
  const connect = ({ port }) => {
    now += attemptMs;
    return Promise.reject(errors[port]);
  };
  const addresses = errors.map((_, port) => ({ host: 'site', port }));
  const options = { addresses, net: { connect }, clock: { now: () => now }, timeoutMs: 1_000 };
  return connectLeader(options).catch(error => error);
}

test.each([
  ['all servers refuse', [refused, refused], true],
  ['the first server is silent', [timedOut, refused], false],
  ['the last server is silent', [refused, timedOut], false],
  ['a server resets the connection', [refused, reset], false],
  ['all addresses of a name refuse', [new AggregateError([refused, refused])], true],
  ['one address of a name is silent', [new AggregateError([refused, timedOut])], false],
])('whether a site has refused if %s', async (_, errors, expected) => {
  expect(wasRefused(await failureAt(errors))).toBe(expected);
});

test('a server that was not tried has not refused', async () => {
  expect(wasRefused(await failureAt([refused, refused], 1_000))).toBe(false);
});

test('a reset is told from a timeout', async () => {
  expect([wasReset(await failureAt([reset])), wasReset(await failureAt([timedOut]))]).toEqual([true, false]);
});
