import { expect, test } from 'vitest';
import { z } from 'zod';
import { nodeId, tenantId } from '../../../src/base/scalars.ts';
import { anything, atLeader, atServer, CallTable, toLeader, toServer } from '../../../src/rpc/call-table.ts';
import { LoneCalls } from '../../../src/rpc/node-calls.ts';

const self = nodeId('self');
const table = new CallTable({
  'test.double': atServer(10, z.object({ n: z.int().default(21) }), z.int().max(100)),
  'test.cells': { ...atServer(10, anything, anything), hasCells: true },
  'test.led': atLeader({ findMs: 1, timeoutMs: 2, repeatable: true }, anything, anything),
});

function server() {
  const calls = new LoneCalls(self);
  const stop = table.serve(calls, { 'test.double': ({ n }) => 2 * n, 'test.cells': cells => cells });
  return { route: toServer(calls, self), stop };
}

test('the handler and the caller each get a validated body', async () => {
  const { route } = server();
  expect(await table.ask(route, 'test.double', {})).toBe(42);
  for (const n of [0.5, 51])
    await expect(table.ask(route, 'test.double', { n })).rejects.toMatchObject({
      code: 'OBS_NODE_BAD_REQUEST',
    });
});

test('a row with cells carries bytes and big integers', async () => {
  const cells = [new Uint8Array([0, 255]), 2n ** 62n, 'text', null];
  expect(await table.ask(server().route, 'test.cells', cells)).toEqual(cells);
});

test('one function removes all handlers of an owner', async () => {
  const { route, stop } = server();
  stop();
  for (const name of ['test.double', 'test.cells'] as const)
    await expect(table.ask(route, name, {})).rejects.toMatchObject({ code: 'OBS_NODE_UNKNOWN' });
});

test('a call has the limits of its row, except for those that its caller sets', async () => {
  const route = toLeader({ ask: async (...call) => call }, tenantId(1_002), 'shop');
  const limits = { findMs: 1, timeoutMs: 5, repeatable: true };
  const sent = await table.ask(route, 'test.led', 7, { timeoutMs: 5 });
  expect(sent).toEqual([1_002, "tenant 'shop'", 'test.led', 7, limits]);
});
