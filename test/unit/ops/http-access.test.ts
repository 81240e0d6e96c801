/** What each credential may do, through a real listener. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { operations } from '../../../src/api/operations.ts';
import { ObError } from '../../../src/base/errors.ts';
import { connectApi } from '../../../src/client/http-request.ts';
import { hashToken } from '../../../src/ops/api-tokens.ts';
import { HttpApi } from '../../../src/ops/http-api.ts';
import { anonymousBodiesBytesMax } from '../../../src/ops/limits.ts';
import { httpBodyBytesMax } from '../../../src/base/limits.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { filesBelow, readSource } from '../../house/source-tree.ts';
import { ManualClock } from '../../support/manual-clock.ts';

let api, url, tokens, callers;
const stored = (name, scope, secret = name) => ({ name, scope, hash: hashToken(secret) });

beforeEach(async () => {
  tokens = { current: [stored('reader', 'read'), stored('operator', 'operate')] };
  callers = [];
  const succeeding = new Proxy({}, { get: () => async () => null });
  const operationsFor = caller => {
    callers.push(caller);
    return succeeding;
  };
  const openExport = async (name, _until, caller) => {
    callers.push(caller);
    throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
  };
  api = new HttpApi({
    host: '127.0.0.1',
    port: 0,
    token: 'own',
    backend: {
      state: 'SERVING',
      tokens,
      operationsFor,
      transfers: { openExport },
      metrics: async () => 'up 1',
      serverInfo: () => ({}),
    },
    clock: new ManualClock(),
    logger: silentLogger,
    onFatal: expect.unreachable,
  });
  url = `http://127.0.0.1:${await api.start()}`;
});
afterEach(() => api.stop());

const bearer = token => ({ authorization: `Bearer ${token}` });
const send = (path, headers, body) =>
  fetch(url + path, {
    headers: { 'content-type': 'application/json', origin: url, ...headers },
    ...(body === undefined
      ? {}
      : { method: 'POST', body: typeof body === 'string' ? body : JSON.stringify(body) }),
  });
async function outcome(...request) {
  const response = await send(...request);
  const text = await response.text();
  return response.ok ? 'OK' : `${response.status} ${JSON.parse(text).error.code}`;
}
const codeFor = async token => (await connectApi({ url, token }).loginUrl()).url.split('#login=')[1];
async function sessionOf(token) {
  const response = await send('/dashboard/session', {}, { code: await codeFor(token) });
  return { cookie: response.headers.get('set-cookie').split(';')[0] };
}

test.each(['/metrics', '/api/v1', '/api/v1/openapi.json'])('%s needs a token of any scope', async path => {
  for (const token of ['own', 'reader', 'operator']) expect(await outcome(path, bearer(token))).toBe('OK');
  for (const headers of [{}, bearer('wrong'), bearer(hashToken('reader')), { authorization: 'reader' }])
    expect(await outcome(path, headers)).toBe('401 OBS_API_UNAUTHORIZED');
});

test('a read token is refused exactly the operations that change something', async () => {
  for (const [name, { changes }] of Object.entries(operations)) {
    const refused = (await outcome(`/api/v1/${name}`, bearer('reader'), {})) === '403 OBS_API_SCOPE';
    expect([name, refused]).toEqual([name, changes]);
  }
});

test("only the server's own token may set the password of root@sys", async () => {
  const setting = token => outcome('/api/v1/sys-password-set', bearer(token), { password: 'new' });
  expect([await setting('operator'), await setting('own')]).toEqual(['403 OBS_API_OWN_TOKEN', 'OK']);
});

test('a body with a byte that is not UTF-8 is refused', async () => {
  const response = await fetch(`${url}/api/v1/tenant-create`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...bearer('own') },
    body: Buffer.from('{"name": "shop", "rootPassword": "wälnut"}', 'latin1'),
  });
  expect([response.status, await response.text()]).toEqual([400, expect.stringContaining('not UTF-8')]);
});

test('an export needs a token that may operate, and names it for the audit record', async () => {
  const exporting = headers => outcome('/api/v1/files/export', headers, { name: 'shop' });
  expect(await exporting(bearer('reader'))).toBe('403 OBS_API_SCOPE');
  expect(await exporting(await sessionOf('operator'))).toBe('403 OBS_API_FORBIDDEN');
  expect(await exporting(bearer('operator'))).toBe('404 OBS_SERVER_NO_SUCH_TENANT');
  expect(callers).toEqual([{ via: 'token', name: 'operator', from: '127.0.0.1' }]);
});

test('a session has the scope of its token, and cannot obtain a token or another login', async () => {
  const [reader, operator] = [await sessionOf('reader'), await sessionOf('operator')];
  expect(await outcome('/api/v1/tenant-list', reader, {})).toBe('OK');
  expect(await outcome('/api/v1/failover', reader, { name: 'shop' })).toBe('403 OBS_API_SCOPE');
  expect(await outcome('/api/v1/failover', operator, { name: 'shop' })).toBe('OK');
  expect(await outcome('/api/v1/token-create', operator, { name: 'x' })).toBe('403 OBS_API_FORBIDDEN');
  expect(await outcome('/dashboard/logins', operator, {})).toBe('403 OBS_API_FORBIDDEN');
  const renamed = { cookie: reader.cookie.replace('reader', 'operator') };
  expect(await outcome('/api/v1/tenant-list', renamed, {})).toBe('401 OBS_API_UNAUTHORIZED');
});

test("a session may run every operation that the dashboard's pages call", async () => {
  const session = await sessionOf('operator');
  const pages = filesBelow('src/dashboard').map(readSource).join();
  const called = Array.from(pages.matchAll(/\.call\(\s*'([\w-]+)'/g), ([, name]) => name);
  expect(called).toContain('switchover');
  for (const name of called) expect(await outcome(`/api/v1/${name}`, session, {}), name).not.toMatch(/^403/);
});

test('sessions and login URLs end with their token, even if its name is used again', async () => {
  const [session, code] = [await sessionOf('reader'), await codeFor('reader')];
  tokens.current = [stored('reader', 'operate', 'another secret')];
  for (const headers of [session, bearer('reader')])
    expect(await outcome('/api/v1/tenant-list', headers, {})).toBe('401 OBS_API_UNAUTHORIZED');
  expect(await outcome('/dashboard/session', {}, { code })).toBe('401 OBS_API_LOGIN_EXPIRED');
});

test('the audit learns the credential and the address of the connection', async () => {
  await outcome('/api/v1/resume', { ...bearer('own'), 'x-forwarded-for': '10.0.0.9' }, { name: 'shop' });
  await outcome('/api/v1/resume', await sessionOf('operator'), { name: 'shop' });
  expect(callers).toEqual([
    { via: 'token', name: '(http.token)', from: '127.0.0.1' },
    { via: 'dashboard', name: 'operator', from: '127.0.0.1' },
  ]);
});

test('malformed requests get a catalogued error and run nothing', async () => {
  const create = body => outcome('/api/v1/token-create', bearer('own'), body);
  expect(await create('{"name":')).toBe('400 OBS_API_BAD_REQUEST');
  expect(await create({ name: 'x'.repeat(httpBodyBytesMax) })).toBe('413 OBS_API_BAD_REQUEST');
  expect(await create({ name: '(http.token)' })).toBe('400 OBS_API_ARGUMENTS');
  expect(await create({ name: 'x', scope: 'admin' })).toBe('400 OBS_API_ARGUMENTS');
  expect(await outcome('/api/v1/%zz', bearer('own'), {})).toBe('400 OBS_API_BAD_REQUEST');
  expect(callers).toEqual([]);
});

test('a client that expects TLS is told that the server has none', async () => {
  const client = connectApi({ url: url.replace('http', 'https'), token: 'own' });
  await expect(client.call('resume', { name: 'shop' })).rejects.toMatchObject({ code: 'OBS_API_TLS' });
});

/** Sends the head of a request, and never its body. */
function stall(line, header = `Content-Length: ${httpBodyBytesMax}`) {
  const socket = connect(new URL(url).port, '127.0.0.1').on('error', () => {});
  socket.write(`${line} HTTP/1.1\r\nHost: site\r\nContent-Type: application/json\r\n${header}\r\n\r\n`);
  return socket;
}

test.each([
  ['POST /api/v1/tenant-sign-up', 401],
  ['POST /api/v1/tenant-list', 401],
  ['POST /api/v1/unknown-operation', 401],
  ['POST /api/v1/routes/watch', 401],
  ['POST /api/v1/files/uploads', 401],
  ['POST /dashboard/logins', 401],
  ['POST /unknown/path', 404],
  ['PUT /health', 404],
  ['POST /dashboard/session', 413],
  ['POST /api/v1/routes/fleet-join', 413],
  ['OPTIONS /tenants/shop/primary', 413],
])('without a token, %s is refused before its body arrives', async (line, status) => {
  expect(String(await once(stall(line), 'data'))).toMatch(`HTTP/1.1 ${status} `);
});

test('a sign-up is small, even with a token', async () => {
  const signUp = secret =>
    outcome('/api/v1/tenant-sign-up', bearer('own'), { name: 'a', template: 'b', secret });
  expect(await signUp('x'.repeat(256))).toBe('OK');
  expect(await signUp('x'.repeat(9_000))).toBe('413 OBS_API_BAD_REQUEST');
});

test.each([undefined, 'Transfer-Encoding: chunked'])(
  'large bodies without a token share a limit, and the oldest make room (%s)',
  async header => {
    const fitting = anonymousBodiesBytesMax / httpBodyBytesMax;
    const sockets = [];
    for (let count = 0; count < fitting + 3; count++) {
      sockets.push(stall(`POST /api/v1/routes/${count % 2 ? 'fleet' : 'watch-linked'}`, header).resume());
      await once(api.server, 'request');
    }
    expect(await outcome('/api/v1/routes/watch-linked', {}, {})).toBe('503 OBS_SERVER_STARTING');
    await expect.poll(() => sockets.flatMap((socket, at) => (socket.closed ? at : []))).toEqual([0, 1, 2]);
  },
);
