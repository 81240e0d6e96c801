import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { parseConfig } from '../../../../src/server/config/server-config.ts';
import { ServerSettings } from '../../../../src/server/config/shared-settings.ts';
import { postWebhook } from '../../../../src/server/network/webhook.ts';

async function receiver(respond) {
  const requests = [];
  const server = createServer((request, response) => {
    void text(request).then(body => {
      requests.push({ url: request.url, headers: request.headers, body });
      respond(response);
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return { url: `http://user:s3cret@127.0.0.1:${server.address().port}/hooks/s3cret`, requests };
}
const running = new AbortController().signal;

test('the JSON is posted with the login of the URL, and an endless response is not read', async () => {
  const { url, requests } = await receiver(response => response.write('ok'));
  expect(await postWebhook(url, '{}', running)).toBeNull();
  const headers = { 'content-type': 'application/json', authorization: `Basic ${btoa('user:s3cret')}` };
  expect(requests).toMatchObject([{ url: '/hooks/s3cret', headers, body: '{}' }]);
});

test.each([
  [302, false],
  [400, true],
  [429, false],
  [503, false],
])('status %i is a failure, and no redirect is followed', async (status, isFinal) => {
  const { url, requests } = await receiver(response => response.writeHead(status, { location: '/' }).end());
  expect(await postWebhook(url, '{}', running)).toEqual({ why: `HTTP status ${status}`, isFinal });
  expect(requests).toHaveLength(1);
});

test('a broken connection is reported by its code alone, and a stop ends the wait', async () => {
  const broken = await receiver(response => response.destroy());
  expect(await postWebhook(broken.url, '{}', running)).toEqual({ why: 'ECONNRESET', isFinal: false });
  const stop = new AbortController();
  const silent = await receiver(() => stop.abort());
  expect(await postWebhook(silent.url, '{}', stop.signal)).toMatchObject({ isFinal: false });
});

test('neither an error of the configuration nor the shared settings show the URL', () => {
  const parse = url => parseConfig(`clusterName: a\ndataDirectory: d\nnotify:\n  url: ${url}\n`, '/base');
  expect(() => parse('ftp://chat.example/s3cret')).toThrow(/notify\.url: must be an http(?!.*s3cret)/s);
  const { compared } = new ServerSettings(parse('https://chat.example/s3cret'));
  expect(compared['notify.url']).toBe('set');
});
