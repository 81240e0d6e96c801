/** Sign-ups and reports of a proxy with two unrelated pairs, whose sites are played by HTTP servers. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { signUpMs } from '../../../src/proxy/limits.ts';
import { findingsFor, lacksPair, pairsOf } from '../../../src/proxy/pairs-core.ts';
import { SignUpNames } from '../../../src/proxy/sign-up-names.ts';
import { SignUpRelay } from '../../../src/proxy/sign-up-relay.ts';
import { route, site } from '../../support/route-records.ts';
import { tableOf } from '../../support/test-proxy.ts';

vi.mock('../../../src/proxy/limits.ts', async original => ({ ...(await original()), signUpsMax: 2 }));

const pairs = pairsOf([{ id: 'rome' }, { id: 'oslo' }, { id: 'paris', pair: 'second' }]);
const named = (id: string, name: string, fields = {}) => route(id, { name, identity: name, ...fields });
const tableWith = (...tenants) => ({
  sites: ['rome', 'oslo', 'paris'].map(id => site(id)),
  tenants: [named('rome', 'italy'), named('paris', 'france'), ...tenants],
});

async function listen(serve): Promise<string> {
  const server = createServer((...call) => void serve(...call));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

/** Each site accepts its own name as a token. */
async function start(table, hung = new Map()) {
  const calls: string[] = [];
  const serverOf = async (id: string) => ({
    site: id,
    isUp: true,
    url: await listen(async (request, response) => {
      const [token, { name }] = [request.headers.authorization.slice(7), await json(request)];
      calls.push(`${id} got ${token} for ${name ?? 'nothing'}`);
      await hung.get(id);
      const code = token === id ? name === undefined && 'OBS_API_ARGUMENTS' : 'OBS_API_UNAUTHORIZED';
      response.end(JSON.stringify(code ? { error: new ObError(code) } : { kind: 'result', value: id }));
    }),
  });
  const servers = await Promise.all(['rome', 'paris'].map(serverOf));
  // Each reading is a second later, so a wait for routes takes a few polls.
  let now = 0;
  const relay = new SignUpRelay({
    routes: () => ({ table: () => table, configServers: () => servers }),
    pairs: () => pairs,
    resultFor: ({ secret }, identity) => (secret === identity ? { repeated: true } : undefined),
    clock: { ...nodeClock, now: () => (now += 1_000) },
    logger: silentLogger,
  });
  const url = await listen((...call) => relay.serve(...call));
  const signUp = async (name: string, template: string, token: string, secret = 'secret') => {
    const body = JSON.stringify({ name, template, secret });
    const response = await fetch(url, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}` },
      body,
    });
    const { value, error } = await response.json();
    return value ?? error;
  };
  return { calls, signUp };
}

test("only the template's pair gets the token, also while another has a copy that has not reported", async () => {
  const { calls, signUp } = await start(tableWith(named('rome', 'france', { epoch: 0, role: 'STANDBY' })));
  expect(await signUp('acme', 'france', 'paris')).toBe('paris');
  expect(await signUp('globex', 'france', 'wrong')).toMatchObject({ code: 'OBS_API_UNAUTHORIZED' });
  expect(calls).toEqual(['paris got paris for acme', 'paris got wrong for globex']);
});

test('no pair gets the token for an unknown template, whose refusal is that of a wrong token', async () => {
  const { calls, signUp } = await start(tableWith());
  const refusal = await signUp('acme', 'frnace', 'paris');
  expect(calls).toEqual([]);
  expect(refusal).toEqual(await signUp('acme', 'france', 'wrong'));
});

test('a name of another pair is refused, and only a valid token learns that', async () => {
  const { calls, signUp } = await start(tableWith(named('oslo', 'acme')));
  expect(await signUp('acme', 'france', 'paris')).toMatchObject({
    code: 'OBS_SERVER_TENANT_EXISTS',
    hint: expect.stringContaining('Another pair behind this proxy has'),
  });
  expect(await signUp('acme', 'france', 'wrong')).toMatchObject({ code: 'OBS_API_UNAUTHORIZED' });
  expect(calls).toEqual(['paris got paris for nothing', 'paris got wrong for nothing']);
});

test('a repeated sign-up has its result after the tenant has moved to another pair', async () => {
  const { calls, signUp } = await start(tableWith(named('paris', 'acme', { identity: 'first secret' })));
  expect(await signUp('acme', 'italy', 'rome', 'first secret')).toEqual({ repeated: true });
  expect(calls).toEqual(['rome got rome for nothing']);
});

test('a name is reserved for one pair until its route can have arrived', () => {
  const timers = [];
  const names = new SignUpNames({ after: (ms, end) => timers.push({ ms, end }) });
  const view = { table: tableWith(), pairs, isUp: () => true };
  const [first, again, other] = ['', '', 'second'].map(pair => ({ name: 'acme', pair, resultFor() {} }));
  const busy = { code: 'OBS_SERVER_TENANT_BUSY' };
  expect([names.claim(view, first), names.claim(view, again)]).toEqual([null, null]);
  names.release(view.table, again, false);
  expect(names.claim(view, other)).toMatchObject(busy);
  names.release(view.table, other, true);
  names.release(view.table, first, true);
  expect(names.claim(view, other)).toMatchObject(busy);
  expect(timers.map(({ ms }) => ms)).toEqual([signUpMs]);
  timers[0].end();
  expect(names.claim(view, other)).toBeNull();
});

test('one site stands for its pair', () => {
  const lacks = (...ids: string[]) => lacksPair({ sites: ids.map(id => site(id)), tenants: [] }, pairs);
  expect([lacks('oslo', 'paris'), lacks('rome', 'oslo'), lacks('paris', 'linked')]).toEqual([
    false,
    true,
    true,
  ]);
});

test('a site whose tenants are still arriving does not stand for its pair', () => {
  const lacks = (...sites) => lacksPair({ sites: [site('paris'), ...sites], tenants: [] }, pairs);
  const receiving = site('rome', { isReceiving: true });
  expect([lacks(receiving), lacks(receiving, site('oslo'))]).toEqual([true, false]);
});

test("a pair is told nothing of another's servers and tenants", () => {
  const table = tableOf(
    { cluster: 'rome', addresses: ['rome:1'], tenants: { acme: 'one', moving: 'two' } },
    { cluster: 'paris', addresses: ['paris:1'], tenants: { globex: 'three', moving: 'two' } },
  );
  const [atRome, atParis] = ['rome:1', 'paris:1'].map(address => ({ address }));
  const found = { twoPrimaries: ['acme', 'globex', 'moving'], blocklist: [atRome, atParis] };
  expect(['', 'second'].map(pair => findingsFor(table, pairs, pair, found))).toEqual([
    { twoPrimaries: ['acme', 'moving'], blocklist: [atRome] },
    { twoPrimaries: ['globex', 'moving'], blocklist: [atParis] },
  ]);
});

test('a hung pair uses up only its own limit of sign-ups', async () => {
  const { promise, resolve } = Promise.withResolvers();
  const { calls, signUp } = await start(tableWith(), new Map([['rome', promise]]));
  const waiting = ['one', 'two'].map(name => signUp(name, 'italy', 'rome'));
  await vi.waitUntil(() => calls.length === 2, 30_000);
  expect(await signUp('three', 'italy', 'rome')).toMatchObject({ code: 'OBS_LIBSQL_FULL' });
  expect(await signUp('acme', 'france', 'paris')).toBe('paris');
  resolve();
  expect(await Promise.all(waiting)).toEqual(['rome', 'rome']);
  expect(await signUp('three', 'italy', 'rome')).toBe('rome');
});
