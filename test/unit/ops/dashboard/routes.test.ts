import { afterEach, beforeEach, expect, test } from 'vitest';
import { ApiClient } from '../../../../src/client/api-client.ts';
import { LagHistory } from '../../../../src/ops/dashboard/lag-history.ts';
import { Monitor } from '../../../../src/ops/dashboard/monitor.ts';
import { HttpApi } from '../../../../src/ops/http-api.ts';
import { loginCodeMs, sessionMs } from '../../../../src/ops/limits.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

const token = 'a token';
let api, backend, clock, url, ran;

beforeEach(async () => {
  clock = new ManualClock();
  ran = [];
  const operations = {
    tenants: async () => [tenantInfo()],
    cluster: async () => ({
      clusterName: 'rome',
      servers: [],
      tenants: [],
      replicas: [],
      silent: [],
      problem: null,
    }),
    jobs: () => new Promise(() => {}),
    site: () => new Promise(() => {}),
    resume: async () => ran.push('resume'),
    reinstate: async () => ran.push('reinstate'),
    switchoverToStandby: async () => ran.push('first half'),
    switchoverToPrimary: async () => ran.push('second half'),
    dropTenant: async () => ran.push('drop'),
  };
  const common = { clock, logger: silentLogger };
  const monitor = new Monitor({
    proxies: () => [],
    meter: { site: async () => ({}), tenant: async () => ({}) },
    lags: async () => [],
    ...common,
    operations,
    siteNames: () => ({}),
    registered: () => [],
    pastFailovers: { read: async () => [] },
    history: new LagHistory(),
    save: async () => {},
  });
  const servingRole = name => ({ t1: 'primary', t2: 'replica' })[name] ?? null;
  backend = { state: 'SERVING', operations, monitor, servingRole, tenantsNotOpen: () => 0 };
  api = new HttpApi({ ...common, host: '127.0.0.1', port: 0, token, backend, onFatal: expect.unreachable });
  url = `http://127.0.0.1:${await api.start()}`;
});
afterEach(() => api.stop());

const get = (path, headers = {}, init = {}) => fetch(url + path, { headers, ...init });
const post = (path, body, headers = {}) =>
  get(
    path,
    { 'content-type': 'application/json', origin: url, ...headers },
    { method: 'POST', body: JSON.stringify(body) },
  );
const refusal = async response => [(await response).status, (await (await response).json()).error.code];

const newCode = async () => (await new ApiClient({ url, token }).loginUrl()).url.split('#login=')[1];
async function logIn() {
  const response = await post('/dashboard/session', { code: await newCode() });
  return { cookie: response.headers.get('set-cookie').split(';')[0] };
}

test('the page is public, has a strict policy, and all its files are served by the server', async () => {
  const page = await get('/');
  expect(page.headers.get('content-security-policy')).toMatch(/^default-src 'none'; script-src 'self';/);
  const paths = [...(await page.text()).matchAll(/(?:src|href)="([^"]+)"/g)].map(match => match[1]);
  expect(paths).toEqual(['assets/icon.svg', 'assets/style.css', 'assets/main.js']);
  for (const path of paths) expect((await get(`/${path}`)).status).toBe(200);
  expect((await get('/assets/..%2F..%2Fpackage.json')).status).toBe(404);
});

test.each(['overview', 'lag', 'load', 'tenants/t1', 'activity/t1'].map(path => `/dashboard/${path}`))(
  '%s needs a valid session',
  async path => {
    const { cookie } = await logIn();
    const extended = cookie.replace(/=\d/, '=9');
    for (const headers of [{}, { cookie: extended }, { authorization: 'Bearer wrong' }])
      expect(await refusal(get(path, headers))).toEqual([401, 'OBS_API_UNAUTHORIZED']);
    expect((await get(path, { cookie })).status).toBe(200);
    clock.stall(sessionMs);
    expect((await get(path, { cookie })).status).toBe(401);
  },
);

test('a login code works once, and not after it has expired', async () => {
  const [code, late] = [await newCode(), await newCode()];
  const response = await post('/dashboard/session', { code });
  expect(response.headers.get('set-cookie')).toMatch(/; HttpOnly; SameSite=Strict$/);
  expect(await refusal(post('/dashboard/session', { code }))).toEqual([401, 'OBS_API_LOGIN_EXPIRED']);
  clock.stall(loginCodeMs + 1);
  expect(await refusal(post('/dashboard/session', { code: late }))).toEqual([401, 'OBS_API_LOGIN_EXPIRED']);
  expect(await refusal(post('/dashboard/session', { code: 7 }))).toEqual([400, 'OBS_API_BAD_REQUEST']);
});

test('a session under a path prefix has its own cookie, whatever other cookies come with it', async () => {
  const response = await post('/dashboard/session', { code: await newCode(), path: '/db/rome' });
  const [cookie, , path] = response.headers.get('set-cookie').split('; ');
  expect(path).toBe('Path=/db/rome');
  const another = cookie.replace(/=\d/, '=9');
  expect((await get('/dashboard/overview', { cookie: `${another}; ${cookie}` })).status).toBe(200);
  for (const bad of ['db', '/a; Domain=b', '/a\nb'])
    expect(await refusal(post('/dashboard/session', { code: 'a', path: bad }))).toEqual([
      400,
      'OBS_API_BAD_REQUEST',
    ]);
});

test('a session says whose it is, and a logout ends it, also for a copy of its cookie', async () => {
  const session = await logIn();
  clock.stall(1);
  const other = await logIn();
  expect(await (await get('/dashboard/session', session)).json()).toEqual({
    name: '(http.token)',
    scope: 'operate',
  });
  const foreign = { ...session, origin: 'http://127.0.0.1:1' };
  expect(await refusal(post('/dashboard/logout', {}, foreign))).toEqual([403, 'OBS_API_FORBIDDEN']);
  const response = await post('/dashboard/logout', { path: '/db' }, session);
  expect(response.headers.get('set-cookie')).toMatch(/^obstandby_session_\d+=; Max-Age=0; Path=\/db;/);
  expect(await refusal(get('/dashboard/overview', session))).toEqual([401, 'OBS_API_UNAUTHORIZED']);
  expect((await get('/dashboard/session', other)).status).toBe(200);
});

test('a session changes roles from its own page, and nothing else', async () => {
  const session = await logIn();
  const forbidden = [403, 'OBS_API_FORBIDDEN'];
  expect(await refusal(post('/api/v1/tenant-drop', { name: 't1' }, session))).toEqual(forbidden);
  expect(await refusal(post('/dashboard/logins', {}, session))).toEqual(forbidden);
  for (const origin of ['http://127.0.0.1:1', 'null', ''])
    expect(await refusal(post('/api/v1/resume', { name: 't1' }, { ...session, origin }))).toEqual(forbidden);
  const elsewhere = { name: 't1', source: 'LOCATION=file:///other' };
  expect(await refusal(post('/api/v1/reinstate', elsewhere, session))).toEqual(forbidden);
  for (const verb of ['resume', 'reinstate', 'switchover-to-standby', 'switchover-to-primary'])
    await (await post(`/api/v1/${verb}`, { name: 't1' }, session)).text();
  expect(ran).toEqual(['resume', 'reinstate', 'first half', 'second half']);
});

test('an unknown tenant, range or selection is refused', async () => {
  const session = await logIn();
  expect(await refusal(get('/dashboard/tenants/nope', session))).toEqual([404, 'OBS_SERVER_NO_SUCH_TENANT']);
  for (const path of ['tenants/t1?range=1y', 'overview?limit=-1', 'overview?lacking=luck'])
    expect(await refusal(get(`/dashboard/${path}`, session))).toEqual([400, 'OBS_API_BAD_REQUEST']);
});

test('probes need no token, and fail until the server serves', async () => {
  const paths = [
    '/ready',
    ...['t1', 't2', 'nope'].flatMap(name => [`/tenants/${name}/primary`, `/tenants/${name}/replica`]),
  ];
  const statuses = () => Promise.all(paths.map(async path => (await get(path)).status));
  expect(await statuses()).toEqual([200, 200, 503, 503, 200, 503, 503]);
  expect((await get('/tenants/t1/primary', {}, { method: 'OPTIONS' })).status).toBe(200);
  api.serve({ state: 'STARTING', tenantsNotOpen: () => 0 });
  expect(new Set(await statuses())).toEqual(new Set([503]));
  expect(await refusal(get('/dashboard/overview', await logIn()))).toEqual([503, 'OBS_SERVER_STARTING']);
});
