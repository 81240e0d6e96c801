import { once } from 'node:events';
import { get } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { startLibsql } from '../../support/libsql-port.ts';

test("a request that offers HTTP/2, as Java's client does, is served", async () => {
  const port = await startLibsql(1);
  onTestFinished(port.stop);
  const request = get(`${port.url}/v2`, { headers: { connection: 'Upgrade', upgrade: 'h2c' }, agent: false });
  const [response] = await Promise.race([once(request, 'response'), once(request, 'upgrade')]);
  response.socket.destroy();
  expect(response.statusCode).toBe(200);
});
