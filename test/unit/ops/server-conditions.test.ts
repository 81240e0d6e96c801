import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { ServerConditions } from '../../../src/ops/server-conditions.ts';
import { MachineClock } from '../../support/machine-clock.ts';

const hourMs = 3_600_000;

/** Three servers whose clocks start with these errors. Those without one are down. */
async function cluster(errorsMs: number[], shortage: string | null = null) {
  const servers = ['a', 'b', 'c'].map(nodeId => ({ nodeId, address: `${nodeId}:1` }));
  const handlers = new Map();
  const machines = errorsMs.map(errorMs => Object.assign(new MachineClock(), { errorMs }));
  const clocks = await Promise.all(machines.map(machine => machine.startServer()));
  const configurations = clocks.map(() => ({ compared: { 'jobs.retentionMs': hourMs }, unapplied: null }));
  const freeBytes = clocks.map(() => 2 ** 40);
  const all = clocks.map((clock, index) => {
    const self = servers[index].nodeId;
    const calls = {
      onRequest: (op, handler) => handlers.set(self + op, handler),
      request: (to, op) => handlers.get(to + op)?.() ?? Promise.reject(new ObError('OBS_NODE_BAD_REQUEST')),
    };
    return new ServerConditions({
      self,
      calls,
      clock,
      budget: { shortage },
      freeBytes: async () => freeBytes[index],
      configuration: configurations[index],
      servers: () => servers,
      onFatal: expect.unreachable,
    });
  });
  for (const each of all) each.start();
  const pass = () => Promise.all(machines.toReversed().map(machine => machine.pass(1_000)));
  return { machines, configurations, freeBytes, conditions: all.at(-1), pass };
}

test('advice names a server with other settings, and one with an edit that is not in force', async () => {
  const { configurations, conditions } = await cluster([0, 0]);
  expect(await conditions.advice()).toEqual([]);
  configurations[0].compared['jobs.retentionMs'] = 48 * hourMs;
  configurations[1].unapplied = 'a restart is required for archive.location';
  expect(await conditions.advice()).toMatchObject([
    { subject: 'server a:1', problem: expect.stringContaining('jobs.retentionMs (2d there, 1h here)') },
    { subject: 'server b:1', problem: expect.stringContaining('archive.location') },
  ]);
});

test('advice names a server whose disk is filling up, and no finding does', async () => {
  const { freeBytes, conditions } = await cluster([0, 0]);
  freeBytes[0] = 2.5 * 2 ** 30;
  expect(await conditions.advice()).toMatchObject([
    { subject: 'server a:1', problem: expect.stringContaining('only 2.5 GiB free') },
  ]);
  expect(await conditions.findings()).toEqual([]);
});

test('a full disk is a finding, and no longer advice', async () => {
  const { freeBytes, conditions } = await cluster([0, 0]);
  freeBytes[0] = 0;
  expect(await conditions.findings()).toMatchObject([{ subject: 'server a:1', cause: 'disk' }]);
  expect(await conditions.advice()).toEqual([]);
});

test('a step is reported at every server, until the operator accepts it', async () => {
  const { machines, conditions, pass } = await cluster([0, 0]);
  machines[0].errorMs = hourMs;
  await pass();
  expect(await conditions.findings()).toEqual([
    {
      subject: 'server a:1',
      problem: expect.stringContaining('jumped 60.0 min forward'),
      nextStep: expect.stringContaining('obstandby cluster accept-clock a:1'),
    },
  ]);
  await expect(conditions.acceptClock('d:1')).rejects.toMatchObject({ code: 'OBS_CLUSTER_NO_SUCH_SERVER' });
  await conditions.acceptClock('a:1');
  expect(await conditions.findings()).toEqual([]);
});

test.for([
  ['the others have that time', [hourMs, 0, 0], 0],
  ['one has that time and one is down', [hourMs, 0], 0],
  ['one disagrees', [hourMs, 0, hourMs], 1],
  ['all step together', [hourMs, hourMs, hourMs], 3],
  ['the others are down', [hourMs], 1],
])('the other servers confirm a step or not: %s', async ([, errorsMs, held]) => {
  const { machines, conditions, pass } = await cluster(errorsMs);
  for (const machine of machines.slice(0, Math.max(1, held))) machine.errorMs = 0;
  await pass();
  expect(await conditions.findings()).toHaveLength(held);
});

test('a server that refuses work is reported with what it lacks', async () => {
  const { conditions } = await cluster([0], 'memory');
  expect(await conditions.findings()).toMatchObject([
    { problem: expect.stringContaining('short of memory') },
  ]);
});
