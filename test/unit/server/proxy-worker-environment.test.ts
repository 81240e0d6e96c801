/** A worker verifies the servers' certificates, so it must trust what its supervisor trusts. */
import { fork } from 'node:child_process';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startOwnWorker } from '../../../src/server/proxy/versions.ts';

vi.mock('node:child_process', () => ({ fork: vi.fn(() => ({ unref() {} })) }));

test('a worker inherits the names of CAs, and neither secrets nor other options', () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  const named = { NODE_EXTRA_CA_CERTS: '/a.pem', OBSTANDBY_CA_FILE: '/b.pem', SSL_CERT_FILE: '/c.pem' };
  const others = { OBSTANDBY_TOKEN: 'secret', NODE_OPTIONS: '--inspect --use-system-ca' };
  for (const [name, value] of Object.entries({ ...named, ...others })) vi.stubEnv(name, value);
  startOwnWorker();
  const { env } = vi.mocked(fork).mock.calls[0][2];
  expect(env).toMatchObject({ ...named, NODE_OPTIONS: '--use-system-ca' });
  expect(env).not.toHaveProperty('OBSTANDBY_TOKEN');
});
