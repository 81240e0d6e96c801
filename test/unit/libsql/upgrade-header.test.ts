/** Node 24.5 to 24.8 cannot choose among upgrades, and give every one to a listener of `upgrade`. */
import { once } from 'node:events';
import { get } from 'node:http';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startLibsql } from '../../support/libsql-port.ts';

vi.mock('node:http', async original => {
  const http = await original();
  return {
    ...http,
    createServer(options) {
      const server = http.createServer({ ...options, shouldUpgradeCallback: undefined });
      const { shouldUpgradeCallback } = server;
      delete server.shouldUpgradeCallback;
      return server.once('listening', () => Object.assign(server, { shouldUpgradeCallback }));
    },
  };
});

test("a request that offers HTTP/2, as Java's client does, is served under an early Node 24", async () => {
  const port = await startLibsql(1);
  onTestFinished(port.stop);
  const request = get(`${port.url}/v2`, { headers: { connection: 'Upgrade', upgrade: 'h2c' }, agent: false });
  const [response] = await Promise.race([once(request, 'response'), once(request, 'upgrade')]);
  response.socket.destroy();
  expect(response.statusCode).toBe(200);
});
