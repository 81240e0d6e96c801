/** Requests to servers while Node's proxy variables apply, with a web proxy that refuses everything. */
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { z } from 'zod';
import { connectApi } from '../../../src/client/http-request.ts';
import { signUp } from '../../../src/client/library/sign-up.ts';
import { askConfigServer } from '../../../src/client/route-request.ts';
import { names } from '../../../src/platform/name-cache.ts';
import { makeCertificate } from '../../support/certificate.ts';

const token = 'the-token';
const { certificate: cert, key } = makeCertificate({ host: 'db.test' });
const serve = (_request, response) => response.end('{"kind":"result","value":"served"}\n');
const [plain, secure] = [http.createServer(serve), https.createServer({ cert, key }, serve)];
const proxy = http.createServer();
const undo: (() => void)[] = [];
let seen: string[];
let closed: Promise<unknown>;

const portOf = (server: http.Server): number => server.address().port;
const call = (url: string, isLocal = false) => connectApi({ url, token }, isLocal).call('tenant-list', {});
const routes = (url: string) =>
  askConfigServer({ url, path: '/', token, body: {}, signal: new AbortController().signal }, z.unknown());

beforeAll(async () => {
  for (const server of [plain, secure, proxy]) await once(server.listen(0, '127.0.0.1'), 'listening');
  const refuse = request => {
    seen.push(`${request.method} ${request.headers.authorization}`);
    closed = once(request.socket.resume(), 'end');
    request.socket.write('HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n');
  };
  proxy.on('request', refuse).on('connect', refuse);
  const url = `http://me:hidden@127.0.0.1:${portOf(proxy)}`;
  const [authorities, { resolve }] = [getCACertificates(), names];
  setDefaultCACertificates([cert]);
  names.resolve = async () => [{ address: '127.0.0.1', family: 4 }];
  undo.push(
    http.setGlobalProxyFromEnv({ HTTP_PROXY: url, HTTPS_PROXY: url }),
    () => setDefaultCACertificates(authorities),
    () => Object.assign(names, { resolve }),
  );
});
beforeEach(() => {
  seen = [];
});
afterAll(() => {
  for (const each of undo) each();
  for (const server of [plain, secure, proxy]) server.close().closeAllConnections();
});

test.each(['127.0.0.1', 'db.test'])('a plain request to %s goes straight there', async host => {
  const url = `http://${host}:${portOf(plain)}`;
  expect(await call(url)).toBe('served');
  expect(await routes(url)).toMatchObject({ value: 'served' });
  expect(await signUp({ sites: [{ urls: [url], token }], name: 'a', template: 'b' })).toBe('served');
  expect(seen).toEqual([]);
});

test('TLS goes straight to a local server, whatever its name, and to loopback', async () => {
  expect(await call(`https://db.test:${portOf(secure)}`, true)).toBe('served');
  await expect(call(`https://127.0.0.1:${portOf(secure)}`)).rejects.toThrow('ALTNAME');
  expect(seen).toEqual([]);
});

test.each([call, routes])('TLS to another machine uses the proxy, and a failure names it', async send => {
  const error = await send(`https://db.test:${portOf(secure)}`).catch(thrown => thrown);
  expect(error.code).toBe('OBS_API_UNREACHABLE');
  expect(error.message).toContain(
    `127.0.0.1:${portOf(proxy)} of HTTPS_PROXY gave no connection (status 403)`,
  );
  expect(error.message).not.toContain('hidden');
  expect(seen).toEqual(['CONNECT undefined']);
  // An open connection would keep a command from ending.
  await closed;
});
