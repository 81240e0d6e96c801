/** S3 through an HTTP proxy that the test starts. The proxy sends every request to the test's own store. */
import { once } from 'node:events';
import { createServer, request as forward } from 'node:http';
import { connect } from 'node:net';
import { createServer as createTlsServer, getCACertificates, setDefaultCACertificates } from 'node:tls';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { proxyAgents } from '../../../src/archive/s3/http-proxy.ts';
import { openObjectStore } from '../../../src/archive/store/open.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { makeCertificate } from '../../support/certificate.ts';
import { FakeS3 } from '../../support/fake-s3.ts';

let s3, storePort, proxy, proxyAddress, seen, onTunnel;

const listen = async server => (
  await once(server.listen(0, '127.0.0.1'), 'listening'), server.address().port
);
function relay(socket, port) {
  const other = connect(port, '127.0.0.1');
  for (const [from, to] of [
    [socket, other],
    [other, socket],
  ])
    from.on('error', () => to.destroy()).pipe(to);
}

beforeEach(async () => {
  s3 = new FakeS3();
  s3.buckets.add('bucket');
  storePort = new URL(await s3.listen()).port;
  seen = [];
  proxy = createServer((request, response) => {
    const { method, url: path, headers } = request;
    seen.push({ method, login: headers['proxy-authorization'] });
    request.pipe(
      forward({ host: '127.0.0.1', port: storePort, method, path, headers, agent: false }, answer =>
        answer.pipe(response.writeHead(answer.statusCode, answer.headers)),
      ),
    );
  }).on('connect', (request, socket) => onTunnel(request, socket));
  proxyAddress = `127.0.0.1:${await listen(proxy)}`;
});
afterEach(async () => {
  proxy.close().closeAllConnections();
  await s3.close();
});

async function open(endpoint, variables, timing = { requestMs: 20_000, operationMs: 20_000 }) {
  const location = `s3://bucket/prefix?endpoint=${endpoint}&region=us-east-1&access_id=test-key&access_key=secret`;
  const environment = { clock: nodeClock, random: nodeRandom, dataDirectory: null, access: 'read' };
  const store = await openObjectStore(location, { ...environment, variables, timing });
  onTestFinished(() => store.close());
  return store;
}

/** The SDK sends an upload of 2 MiB or more in another way. */
const large = new Uint8Array(3 << 20).fill(7);

test('every request to an http endpoint goes through HTTP_PROXY, with its login', async () => {
  const store = await open(`http://127.0.0.1:${storePort}`, {
    HTTP_PROXY: `http://me:p%40ss@${proxyAddress}`,
  });
  await store.put('large', large);
  expect(Buffer.compare(await store.get('large'), large)).toBe(0);
  const login = `Basic ${btoa('me:p@ss')}`;
  expect(seen).toEqual(s3.requests.map(({ method }) => ({ method, login })));
});

test('every connection to an https endpoint is a tunnel through HTTPS_PROXY', async () => {
  const { certificate: cert, key } = makeCertificate();
  const trusted = getCACertificates('default');
  setDefaultCACertificates([cert]);
  onTestFinished(() => setDefaultCACertificates(trusted));
  let connections = 0;
  const secure = createTlsServer({ cert, key }, socket => (connections++, relay(socket, storePort)));
  const port = await listen(secure);
  onTestFinished(() => void secure.close());
  onTunnel = (request, socket) => {
    seen.push(request.url);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    relay(socket, port);
  };
  const store = await open(`https://127.0.0.1:${port}`, { https_proxy: proxyAddress });
  await store.put('large', large);
  expect(Buffer.compare(await store.get('large'), large)).toBe(0);
  expect(seen).toEqual(Array(connections).fill(`127.0.0.1:${port}`));
});

test.each([
  ['127.0.0.1', false],
  ['other.example, 127.0.0.1', false],
  ['127.0.0.0/8', false],
  ['*', false],
  ['127.0.0.2/31', true],
  ['other.example', true],
])('with NO_PROXY=%s, the proxy is used: %s', async (NO_PROXY, isUsed) => {
  await open(`http://127.0.0.1:${storePort}`, { HTTP_PROXY: proxyAddress, NO_PROXY });
  expect([s3.requests.length, seen.length]).toEqual([1, Number(isUsed)]);
});

test.each([
  ['refuses the tunnel', socket => socket.write('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n')],
  ['never responds', () => {}],
])('a proxy that %s causes an error without its password, and keeps no connection', async (_, respond) => {
  const sockets = [];
  onTunnel = (_request, socket) => {
    sockets.push(
      socket
        .on('error', () => {})
        .on('end', () => socket.destroy())
        .resume(),
    );
    respond(socket);
  };
  const variables = { HTTPS_PROXY: `http://me:hidden@${proxyAddress}` };
  const timing = { requestMs: 500, operationMs: 500 };
  const error = await open(`https://127.0.0.1:${storePort}`, variables, timing).catch(thrown => thrown);
  expect(error.code).toBe('OBS_ARCHIVE_UNAVAILABLE');
  expect(error.message).toContain('HTTPS_PROXY');
  expect(error.message).not.toContain('hidden');
  await expect.poll(() => sockets.length > 0 && sockets.every(socket => socket.closed)).toBe(true);
});

test.each(['http://me:hidden@[', 'http://me:hidden%@127.0.0.1:1', 'http://127.0.0.1:1/hidden@127.0.0.1:2'])(
  'the proxy %s is refused',
  async HTTPS_PROXY => {
    const error = await open(`http://127.0.0.1:${storePort}`, { HTTPS_PROXY }).catch(thrown => thrown);
    expect(error.code).toBe('OBS_ARCHIVE_PROXY_INVALID');
    expect(error.message).not.toContain('hidden');
  },
);

test('a login may have a Windows domain', async () => {
  await open(`http://127.0.0.1:${storePort}`, { HTTP_PROXY: `http://DOMAIN\\me:word@${proxyAddress}` });
  expect(seen).toEqual([{ method: 'GET', login: `Basic ${btoa('DOMAIN\\me:word')}` }]);
});

test.each([
  ['[::1]', '::1', false],
  ['[::1]:PORT', '::1', false],
  ['[::2]', '::1', true],
  ['store.test:PORT', 'bucket.store.test', false],
  ['.store.test:PORT', 'bucket.store.test', false],
  ['store.test:1', 'bucket.store.test', true],
])('with NO_PROXY=%s, a request to %s uses the proxy: %s', async (exception, host, isUsed) => {
  const variables = { HTTP_PROXY: proxyAddress, NO_PROXY: exception.replace('PORT', storePort) };
  const { httpAgent: agent } = proxyAgents(variables, 20_000, `http://store.test:${storePort}`);
  onTestFinished(() => agent.destroy());
  const lookup = (_name, _options, done) => done(null, [{ address: '127.0.0.1', family: 4 }]);
  // Nothing listens at ::1, so a direct request there fails.
  await new Promise(resolve =>
    forward({ host, port: storePort, agent, lookup }, resolve).on('error', resolve).end(),
  );
  expect(seen.length).toBe(Number(isUsed));
});
