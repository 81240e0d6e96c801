/** The sign-up at a proxy's libSQL port, in front of two sites that are played by HTTP servers. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { signUp } from '../../../src/client/library/entry.ts';
import { nodeClock } from '../../../src/platform/clock.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { SignUpRelay } from '../../../src/proxy/sign-up-relay.ts';
import { startLibsql } from '../../support/libsql-port.ts';
import { tableOf } from '../../support/test-proxy.ts';

const request = { name: 'acme', template: 'starter', secret: 'the secret of this sign-up' };

/** `refusals` are the first responses of a site. `roles` has the role and the epoch of its template. */
async function start(roles: Record<string, [string, number]>, refusals: Record<string, ObError[]> = {}) {
  const calls: string[] = [];
  const servers = await Promise.all(
    Object.keys(roles).map(async site => {
      const server = createServer(({ url, headers }, response) => {
        calls.push(`${site} ${url} ${headers.authorization}`);
        const error = refusals[site]?.shift()?.toJSON();
        const last = error
          ? { kind: 'error', error }
          : { kind: 'result', value: { tenant: 'acme', token: site } };
        response.end(`{"kind":"alive"}\n${JSON.stringify(last)}\n`);
      });
      await once(server.listen(0, '127.0.0.1'), 'listening');
      onTestFinished(() => void server.close());
      return { site, url: `http://127.0.0.1:${server.address().port}`, isUp: true };
    }),
  );
  const sketches = servers.map(({ site }) => ({
    cluster: site,
    addresses: [`${site}:1`],
    tenants: { starter: 'one' },
  }));
  const table = () => {
    const { sites, tenants } = tableOf(...sketches);
    return {
      sites,
      tenants: tenants.map(each => ({ ...each, role: roles[each.site][0], epoch: roles[each.site][1] })),
    };
  };
  const routes = () => ({ table, configServers: () => servers });
  const relay = new SignUpRelay({
    routes,
    pairs: () => new Map(),
    resultFor() {},
    clock: nodeClock,
    logger: silentLogger,
  });
  const port = await startLibsql(1, { signUp: (...call) => void relay.serve(...call) });
  onTestFinished(port.stop);
  const post = (body: string, headers: object = { authorization: 'Bearer backend' }) =>
    fetch(`${port.url}/api/v1/tenant-sign-up`, { method: 'POST', headers, body });
  return {
    calls,
    servers,
    post,
    signUp: () => signUp({ ...request, sites: [{ urls: [port.url], token: 'backend' }] }),
  };
}

test('only the newest primary gets the call, with the token of the caller', async () => {
  const { calls, signUp } = await start({ a: ['PRIMARY', 1], b: ['PRIMARY', 2] });
  expect(await signUp()).toEqual({ tenant: 'acme', token: 'b' });
  expect(calls).toEqual(['b /api/v1/tenant-sign-up Bearer backend']);
});

test('the call follows a switchover, and waits for the new site to accept the token', async () => {
  const roles = { a: ['PRIMARY', 1], b: ['STANDBY', 1] };
  const moved = () => {
    Object.assign(roles, { a: ['STANDBY', 2], b: ['PRIMARY', 2] });
    return new ObError('OBS_SIGN_UP_NOT_PRIMARY', request).toJSON();
  };
  const { post } = await start(roles, { a: [{ toJSON: moved }], b: [new ObError('OBS_API_UNAUTHORIZED')] });
  expect(await (await post(JSON.stringify(request))).json()).toMatchObject({ value: { token: 'b' } });
});

test('refusals have their code and status, and a malformed call reaches no site', async () => {
  const refusals = [
    new ObError('OBS_API_UNAUTHORIZED'),
    new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: 'acme' }),
  ];
  const { calls, post } = await start({ a: ['PRIMARY', 1] }, { a: refusals });
  const outcome = async (...call) => {
    const response = await post(...call);
    return `${response.status} ${(await response.json()).error.code}`;
  };
  expect(await outcome(JSON.stringify(request), {})).toBe('401 OBS_API_UNAUTHORIZED');
  expect(await outcome('{')).toBe('400 OBS_API_BAD_REQUEST');
  expect(await outcome(' '.repeat(10_000))).toBe('413 OBS_LIBSQL_BODY_TOO_LARGE');
  expect(calls).toEqual([]);
  expect(await outcome(JSON.stringify(request))).toBe('401 OBS_API_UNAUTHORIZED');
  expect(await outcome(JSON.stringify(request))).toBe('200 OBS_SERVER_TENANT_EXISTS');
});

test('a replaced primary is not called although the proxy has no access to the new one', async () => {
  const { calls, servers, post } = await start({ a: ['PRIMARY', 1], b: ['PRIMARY', 2] });
  servers.pop();
  expect((await (await post(JSON.stringify(request))).json()).error.hint).toContain('Add that site');
  expect(calls).toEqual([]);
});
