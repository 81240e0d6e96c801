import { afterEach, expect, test } from 'vitest';
import type { ServerOperations } from '../../../src/api/operations.ts';
import { hashToken } from '../../../src/ops/api-tokens.ts';
import { HttpApi } from '../../../src/ops/http-api.ts';
import { apiAliveMs } from '../../../src/ops/limits.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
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
  },
);
