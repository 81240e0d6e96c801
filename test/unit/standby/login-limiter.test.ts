import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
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
  return { started, add };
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

test('after a login without a response all that wait begin, and later ones wait again', async () => {
  const { started, add } = rig(20);
  started[0].reject(new ObError('OBS_PEER_UNREACHABLE', { address: 'one', why: 'refused' }));
  await turn();
  expect(started).toHaveLength(20);
  add('one');
  expect(started).toHaveLength(20);
  for (const login of started) login.resolve();
  await turn();
  expect(started).toHaveLength(21);
});
