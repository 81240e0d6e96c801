import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { connectApi } from '../../../src/client/http-request.ts';

test('nothing was sent to what is no address, so nobody has to ask what came of it', async () => {
  const api = connectApi({ url: 'http://::1:2883', token: 'token' });
  await expect(api.call('tenant-list', {})).rejects.toMatchObject({ code: 'OBS_API_UNREACHABLE' });
});

test.each([
  [403, { error: 'Forbidden' }, 'OBS_API_UNREACHABLE'],
  [429, { error: { code: 'RateLimited', message: 'Slow down' } }, 'OBS_API_UNREACHABLE'],
  [404, { error: null }, 'OBS_API_UNREACHABLE'],
  [502, { error: { code: 502 } }, 'OBS_API_GATEWAY'],
  [504, { message: 'Endpoint request timed out' }, 'OBS_API_OUTCOME_UNKNOWN'],
])("a gateway's status %i is shown with its text %j", async (status, body, code) => {
  const gateway = createServer((_, response) => response.writeHead(status).end(JSON.stringify(body)));
  await once(gateway.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => gateway.close().closeAllConnections());
  const api = connectApi({ url: `http://127.0.0.1:${gateway.address().port}`, token: 'token' });
  const error = await api.call('tenant-list', {}).catch(thrown => thrown);
  expect(error.code).toBe(code);
  expect(`${error.message} ${error.hint}`).toContain(
    `status ${status} from something other than obstandby: ${JSON.stringify(body)}`,
  );
});

test('a request that the server would cut off is not sent', async () => {
  const api = connectApi({ url: 'http://::1:2883', token: 'token' });
  await expect(api.call('tenant-sql', { name: 'shop', sql: 'é'.repeat(600_000) })).rejects.toMatchObject({
    code: 'OBS_API_BAD_REQUEST',
  });
});
