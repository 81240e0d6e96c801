import { expect, test } from 'vitest';
import { concernsTenant } from '../../../../src/api/cluster/changed-tenants.ts';
import {
  type OperationName,
  operations,
  runOperation,
  type ServerOperations,
} from '../../../../src/api/operations.ts';
import { ObError } from '../../../../src/base/errors.ts';
import { eventText } from '../../../../src/client/event-text.ts';
import { audited } from '../../../../src/ops/events/audit.ts';
import type { NewEvent } from '../../../../src/ops/events/event-log.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';

/** Runs an operation, and returns its audit records and everything that was logged or recorded. */
async function run(
  name: OperationName,
  input: object,
  method = (): Promise<unknown> => Promise.resolve('result'),
) {
  const [events, lines]: [NewEvent[], object[]] = [[], []];
  const target = audited(
    new Proxy({} as ServerOperations, { get: () => method }),
    { via: 'token', name: 'deploy', from: '10.0.0.7' },
    { record: event => events.push(event), logger: { ...silentLogger, info: line => lines.push(line) } },
  );
  const result = await runOperation(target, name, operations[name].input.parse(input), () => {}).catch(
    (error: unknown) => error,
  );
  return { events, result, text: JSON.stringify([events, lines]) };
}

test('a record names the caller, the operation, its arguments and its outcome', async () => {
  expect(await run('tenant-drop', { name: 'shop', force: true })).toMatchObject({
    result: 'result',
    events: [
      {
        module: 'AUDIT',
        event: 'tenant-drop',
        tenant: 'shop',
        detail: {
          caller: 'deploy',
          via: 'token',
          from: '10.0.0.7',
          arguments: 'shop force=true ifExists=false',
          outcome: 'OK',
        },
      },
    ],
  });
  expect((await run('token-create', { name: 'shop' })).events).toMatchObject([{ tenant: null }]);
});

test.each([
  [2, 1],
  [500, 1],
  [1, 500],
])('a role change of %i tenants does not concern the %i that it has skipped', async (done, skipped) => {
  const outcomes = Object.entries({ done, skipped }).flatMap(([state, length]) =>
    Array.from({ length }, (_, index) => ({ tenant: `${state}-${index}`, state })),
  );
  const { events } = await run('site-role-change', { kind: 'switchover' }, async () => outcomes);
  const concerned = outcomes.filter(({ tenant }) => concernsTenant(events[0], tenant));
  expect(concerned).toEqual(outcomes.slice(0, done));
});

test('a failure reaches the caller, and is recorded by its code alone', async () => {
  const error = new ObError('OBS_API_BAD_REQUEST', { what: 'hunter2' });
  const { events, result, text } = await run('failover', { name: 'shop' }, () => Promise.reject(error));
  expect(result).toBe(error);
  expect(events).toMatchObject([{ detail: { outcome: 'OBS_API_BAD_REQUEST' } }]);
  expect(text).not.toContain('hunter2');
});

test.each([
  ['tenant-list', {}],
  ['switchover', { name: 'shop', planOnly: true }],
  ['failover', { name: 'shop', verify: true }],
] as const)('%s %j changes nothing and is not recorded', async (name, input) => {
  expect(await run(name, input)).toMatchObject({ events: [], result: 'result' });
});

test.each([
  ['SERVICE=10.0.0.1:2882;[::1]:2882 USER=rep@shop PASSWORD=hunter2', 'SERVICE=10.0.0.1:2882;[::1]:2882'],
  ["PASSWORD='a SERVICE=hunter2' SERVICE=h:1", '***'],
  ['SERVICE=h:1,PASSWORD=hunter2', '***'],
  [
    'LOCATION=s3://bucket/prefix?access_id=a&access_key=hunter2 BINDING=Optional',
    'LOCATION=s3://bucket/prefix',
  ],
  ['s3://id:hunter2@bucket/prefix', '***'],
  ['s3://hunter2@bucket/prefix', '***'],
  ['file:///backups/shop', 'file:///backups/shop'],
  ['hunter2', '***'],
  ['', '""'],
])('the location %j is recorded as %s by every operation', async (location, shown) => {
  const takers = Object.entries(operations).flatMap(([name, { input }]) =>
    ['source', 'dest', 'from']
      .filter(key => key in input.shape)
      .map(key => [name as OperationName, key] as const),
  );
  expect(takers.length).toBeGreaterThanOrEqual(5);
  for (const [name, key] of takers) {
    // An operation on a whole site has no tenant name, and takes no empty location.
    const isOfTenant = 'name' in operations[name].input.shape;
    if (!isOfTenant && location === '') continue;
    const { events, text } = await run(name, { ...(isOfTenant ? { name: 'shop' } : {}), [key]: location });
    expect(String(events[0]?.detail['arguments']).replace(`${key}=`, '').split(' ')).toContain(shown);
    expect(text).not.toContain('hunter2');
  }
});

test('a password, and a location in the wrong place, are removed', async () => {
  const input = { name: 'shop', rootPassword: 'hunter2', locality: 's3://b?access_key=hunter2' };
  const { events } = await run('tenant-create', input);
  expect(events[0]?.detail['arguments']).toBe('shop ifNotExists=false rootPassword=*** locality=s3://b');
});

test('the record of a move names its destination, also if it fails', async () => {
  const rolledBack = new ObError('OBS_MOVE_ROLLED_BACK', { tenant: 'shop', site: 'paris', why: 'why' });
  for (const method of [() => Promise.resolve({ site: 'paris' }), () => Promise.reject(rolledBack)]) {
    const [event] = (await run('tenant-move', { name: 'shop', secret: 'x' }, method)).events;
    expect(eventText(event).what).toBe('tenant-move shop secret=*** destination=paris');
  }
});

test('the record of a pairing by invitation names the other site', async () => {
  const { events } = await run('standby-follow', { secret: 'x' }, async () => ({ site: 'oslo' }));
  expect(eventText(events[0]).what).toContain('source=oslo');
});
