/** The timers are mocks, so that the limits pass at once. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { logInWithinLimits } from '../../../src/cli/sql-login.ts';
import { encodeGreeting } from '../../../src/mysql/handshake.ts';
import { PacketWriter } from '../../../src/mysql/packet-writer.ts';
import { serverCapabilities, serverVersion } from '../../../src/mysql/wire-constants.ts';

function greeting() {
  const writer = new PacketWriter().start(0);
  encodeGreeting(writer, {
    serverVersion,
    connectionId: 1,
    challenge: new Uint8Array(20).fill(1),
    capabilities: serverCapabilities,
    plugin: 'mysql_native_password',
  });
  return writer.take();
}

test.each([
  [false, 'did not send a greeting within 10 s'],
  [true, 'did not complete the login within 7860 s'],
])('a login to a frozen server ends (it has greeted: %s)', async (greets, message) => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => {
    vi.useRealTimers();
    server.close();
  });
  const endpoint = { host: '127.0.0.1', port: server.address().port, tls: false };
  const failure = logInWithinLimits(endpoint, 'root@acme', '').catch(error => error);
  const [socket] = await once(server, 'connection');
  if (greets) {
    socket.write(greeting());
    await once(socket, 'data');
  }
  vi.runAllTimers();
  expect(await failure).toMatchObject({
    code: 'OBS_CLI_LOGIN_TIMEOUT',
    message: expect.stringContaining(message),
  });
  await once(socket.resume(), 'close');
});
