import { afterEach, expect, test } from 'vitest';
import { operations, type ServerOperations } from '../../../src/api/operations.ts';
import { hashToken } from '../../../src/ops/api-tokens.ts';
import { HttpApi } from '../../../src/ops/http-api.ts';
import { apiAliveMs } from '../../../src/ops/limits.ts';
import { withTemplate } from '../../../src/ops/sign-up.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const token = 'a token';
let api: HttpApi;
afterEach(() => api.stop());

test('a call that takes long says that it is there, until it has its answer', async () => {
  const clock = new ManualClock();
  const restored = Promise.withResolvers<void>();
  const asked = Promise.withResolvers<void>();
  const restore = (): Promise<void> => {
    asked.resolve();
    return restored.promise;
  };
  api = new HttpApi({
    host: '127.0.0.1',
    port: 0,
    token,
    backend: {
      state: 'SERVING',
      operations: { restore } as unknown as ServerOperations,
      tenantsNotOpen: () => 0,
      metrics: () => Promise.resolve(''),
      serverInfo: () => ({}),
    },
    clock,
    logger: silentLogger,
    onFatal: error => {
      throw error;
    },
  });
  const port = await api.start();
  const answer = fetch(`http://127.0.0.1:${port}/api/v1/restore`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', authorization: `Bearer ${token}` },
    body: JSON.stringify({ name: 'shop', from: 'file:///backups' }),
  });
  await asked.promise;
  clock.advance(2 * apiAliveMs);
  restored.resolve();
  const lines = (await (await answer).text()).trim().split('\n');
  expect(lines.map(line => JSON.parse(line))).toEqual([
    { kind: 'alive' },
    { kind: 'alive' },
    { kind: 'result', value: null },
  ]);
  clock.advance(apiAliveMs);
});

test.each([
  [false, 200],
  [true, 403],
])(
  'with restrictTokens %s, a named token that deletes or widens its reach gets %i',
  async (restrictTokens, status) => {
    api = new HttpApi({
      host: '127.0.0.1',
      port: 0,
      token,
      restrictTokens,
      backend: {
        state: 'SERVING',
        operations: new Proxy({} as ServerOperations, { get: () => () => Promise.resolve() }),
        tokens: { current: [{ name: 'ci', scope: 'operate', hash: hashToken('named'), createTime: 0 }] },
        tenantsNotOpen: () => 0,
        metrics: () => Promise.resolve(''),
        serverInfo: () => ({}),
      },
      clock: new ManualClock(),
      logger: silentLogger,
      onFatal: error => {
        throw error;
      },
    });
    const port = await api.start();
    const statusOf = async (bearer: string, verb: string, input: object): Promise<number> => {
      const headers = { 'content-type': 'application/json', authorization: `Bearer ${bearer}` };
      const url = `http://127.0.0.1:${port}/api/v1/${verb}`;
      return (await fetch(url, { method: 'POST', headers, body: JSON.stringify(input) })).status;
    };
    const name = 'shop';
    for (const [verb, input] of Object.entries({
      'tenant-erase': { name, planOnly: false },
      'tenant-drop': { name },
      'archive-purge': { name, keepMs: 0 },
      'standby-credential': { site: 'other' },
      'token-create': { name },
    }))
      expect([await statusOf('named', verb, input), await statusOf(token, verb, input)], verb).toEqual([
        status,
        200,
      ]);
    for (const verb of ['tenant-show', 'backup', 'failover'])
      expect(await statusOf('named', verb, { name }), verb).toBe(200);
    for (const [verb, action] of [
      ['tenant-script', 'try'],
      ['tenant-migration-amend', 'replace'],
    ] as const)
      expect(await statusOf('named', verb, { name, migration: 'm', sql: 'SELECT 1', action }), verb).toBe(
        200,
      );
  },
);

test('a sign-up token can copy its template, and do nothing else', async () => {
  const stored = (name, hash) => ({ name, scope: 'read', hash, createTime: 0 });
  const current = [
    stored('backend', withTemplate(hashToken('backend'), 'starter', nodeRandom)),
    stored('reader', hashToken('reader')),
  ];
  api = new HttpApi({
    host: '127.0.0.1',
    port: 0,
    token,
    restrictTokens: true,
    backend: { state: 'SERVING', operations: { signUp: () => Promise.resolve() }, tokens: { current } },
    clock: new ManualClock(),
    logger: silentLogger,
  });
  const port = await api.start();
  const statusOf = async (bearer: string, path: string, input?: object): Promise<number> => {
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${bearer}` };
    const post = input && { method: 'POST', body: JSON.stringify(input) };
    return (await fetch(`http://127.0.0.1:${port}${path}`, { headers, ...post })).status;
  };
  const signUp = (bearer: string, changes = {}) =>
    statusOf(bearer, '/api/v1/tenant-sign-up', {
      name: 'acme',
      template: 'starter',
      secret: 's'.repeat(22),
      ...changes,
    });
  expect([await signUp('backend'), await signUp('reader')]).toEqual([200, 403]);
  expect(await signUp('backend', { secret: 'guessable' })).toBe(400);
  for (const changes of [{ template: 'customer' }, { rootPassword: 'mine' }, { untilScn: 1 }])
    expect([await signUp('backend', changes), await signUp(token, changes)]).toEqual([403, 200]);

  const verbs = Object.keys(operations).filter(verb => verb !== 'tenant-sign-up');
  for (const verb of [...verbs, 'files/export', 'files/uploads'])
    expect(await statusOf('backend', `/api/v1/${verb}`, {}), verb).toBe(403);
  expect(await statusOf('backend', '/dashboard/logins', {})).toBe(403);
  for (const path of ['/api/v1', '/metrics', '/services', '/dashboard/overview'])
    expect(await statusOf('backend', path), path).toBe(403);
});
