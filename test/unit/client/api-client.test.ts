import { subscribe, unsubscribe } from 'node:diagnostics_channel';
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

test('a connection is free again once its response has ended, also if the caller stopped at the result', async () => {
  const responses = [];
  const server = createServer((_, response) => {
    responses.push(response);
    response.write('{"kind":"result","value":[]}\n');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const sent = [];
  const record = ({ request }) => sent.push(request);
  subscribe('http.client.request.start', record);
  onTestFinished(() => void unsubscribe('http.client.request.start', record));

  await connectApi({ url: `http://127.0.0.1:${server.address().port}`, token: 'token' }).call(
    'tenant-list',
    {},
  );
  responses[0].end();
  // A socket that is still in use would keep a command's process alive.
  await expect.poll(() => Object.values(sent[0].agent.freeSockets).flat()).toContain(sent[0].socket);
});
