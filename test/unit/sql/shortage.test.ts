/** A server that is short of descriptors tells its clients so. */
import { createConnection } from 'mysql2/promise';
import { expect, onTestFinished, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { loginTimeoutMs } from '../../../src/mysql/limits.ts';
import { rootPassword, startTestFrontEnd } from '../../support/front-end.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { until } from '../../support/wait.ts';

test('a new connection is refused, and a login that waits is kept until it times out with an error', async () => {
  const clock = new ManualClock();
  const waiting = Promise.withResolvers<void>();
  const lack = new ObError('OBS_SERVER_EXHAUSTED', { lack: 'file descriptors' });
  const server = await startTestFrontEnd({
    clock,
    budget: { refuseConnection: count => (count === 0 ? null : lack) },
    directory: { wake: () => new Promise(() => waiting.resolve()) },
  });
  onTestFinished(() => server.stop());
  const logIn = () =>
    createConnection({ host: '127.0.0.1', port: server.port, user: 'root@acme', password: rootPassword });
  const first = logIn();
  await waiting.promise;
  await expect(logIn()).rejects.toMatchObject({
    errno: 1040,
    message: expect.stringContaining(lack.message),
  });
  clock.advance(loginTimeoutMs);
  await expect(first).rejects.toMatchObject({
    errno: 1040,
    message: expect.stringContaining('did not open in time'),
  });
  await until(() => expect(server.frontEnd.connectionCount).toBe(0));
});
