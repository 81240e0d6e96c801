import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { Urgency } from '../../../src/base/urgency.ts';
import { checkLoginsMax } from '../../../src/standby/limits.ts';
import { LoginLimiter } from '../../../src/standby/network/login-limiter.ts';

function rig(count: number) {
  const limiter = new LoginLimiter();
  const started: PromiseWithResolvers<void>[] = [];
  const add = (site: string) =>
    void limiter
      .run(site, () => {
        const login = Promise.withResolvers<void>();
        started.push(login);
        return login.promise;
      })
      .catch(() => {});
  for (let index = 0; index < count; index++) add('one');
  return { started, add, limiter };
}

test('a response lets one more login begin, and other sites do not wait', async () => {
  const { started, add } = rig(20);
  expect(started).toHaveLength(checkLoginsMax);
  started[0].resolve();
  started[1].reject(new ObError('OBS_PEER_BUSY', { what: 'logins', limit: 1 }));
  await turn();
  expect(started).toHaveLength(checkLoginsMax + 2);
  add('another');
  expect(started).toHaveLength(checkLoginsMax + 3);
});

const timeout = () => new ObError('OBS_PEER_TIMEOUT', { address: 'one', what: 'the login', timeoutMs: 1 });

test('at a dead site, a thousand logins have all begun after four timeouts', async () => {
  const { started } = rig(1_000);
  const counts = [];
  for (let round = 0; round < 4; round++) {
    for (const login of started) login.reject(timeout());
    await turn();
    counts.push(started.length);
  }
  expect(counts).toEqual([20, 84, 340, 1_000]);
});

test('a timeout at a site that responds to others starts only one more login', async () => {
  const { started } = rig(1_000);
  started[0].resolve();
  await turn();
  started[1].reject(timeout());
  await turn();
  expect(started).toHaveLength(checkLoginsMax + 2);
});

test('a site that responds after a stall gets no new login until the extra ones have ended', async () => {
  const { started } = rig(1_000);
  for (const login of started) login.reject(timeout());
  await turn();
  for (const login of started.slice(4, 16)) login.resolve();
  await turn();
  expect(started).toHaveLength(20);
});

test('the restart check of a tenant that is asked for goes before those that wait', async () => {
  const limiter = new LoginLimiter();
  const tenants = Array.from({ length: 50 }, (_, index) => ({
    index,
    urgency: new Urgency({ now: () => 0 }),
  }));
  const order = [];
  const all = Promise.all(
    tenants.map(tenant => limiter.run('a', async () => order.push(tenant.index), tenant.urgency)),
  );
  tenants[40].urgency.ask('client');
  await all;
  expect(order.indexOf(40)).toBe(checkLoginsMax);
});
