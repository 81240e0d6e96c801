import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { StopHandover } from '../../../../src/ops/role-change/stop-handover.ts';
import { sleep } from '../../../../src/platform/clock.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { nodeRandom } from '../../../../src/platform/random.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

/** Site `b` takes `tenants` from `a`, one after another. */
function pair(tenants: number, msEach: number) {
  const clock = new ManualClock();
  const counts = { begun: 0, ended: 0 };
  const switchOver = async isOver => {
    while (counts.begun < tenants && !isOver()) {
      counts.begun += 1;
      await sleep(clock, msEach);
      counts.ended += 1;
    }
    return Array.from({ length: counts.ended }, () => ({ tenant: 't', state: 'done', detail: '', ms: 0 }));
  };
  const options = {
    clock,
    logger: silentLogger,
    random: nodeRandom,
    onFatal: expect.unreachable,
    switchOver,
  };
  const [a, b] = [new StopHandover(options), new StopHandover(options)];
  const startedAt = clock.now();
  const elapsedMs = () => clock.now() - startedAt;
  const settle = async work => {
    let result;
    void work.then(value => (result = { value, ms: elapsedMs(), ...counts }));
    for (await turn(); result === undefined; await turn()) clock.advance(50);
    return result;
  };
  return { a, b, clock, counts, elapsedMs, settle, toB: poll => b.take(poll) };
}

const never = () => false;

test('a handover that is too long ends in time, between two tenants', async () => {
  const { a, settle, toB } = pair(1_000, 9_000);
  const { value, ms, begun, ended } = await settle(a.give(toB, never));
  expect([value, begun, ended]).toEqual([{ state: 'ended', detail: '7 done' }, 7, 7]);
  expect(ms).toBeLessThanOrEqual(65_000);
});

test('a switchover that hangs does not hold the server beyond the limit', async () => {
  const { a, settle, toB } = pair(1, 600_000);
  expect(await settle(a.give(toB, never))).toMatchObject({ value: { state: 'running' }, ms: 65_000 });
});

test('a second signal lets the running switchover finish, and no other begin', async () => {
  const { a, settle, toB, elapsedMs } = pair(10, 3_000);
  expect(await settle(a.give(toB, () => elapsedMs() > 1_000))).toMatchObject({ begun: 1, ended: 1 });
});

test('if the other site is stopped too, both wait for the running switchover', async () => {
  const { a, b, clock, settle, toB } = pair(10, 3_000);
  const second = sleep(clock, 1_000).then(() => b.give(poll => a.take(poll), never));
  const { value, begun, ended } = await settle(Promise.all([a.give(toB, never), second]));
  expect([value.map(({ state }) => state), begun, ended]).toEqual([['stopping', 'stopping'], 1, 1]);
});

test('a site starts no more tenants for a server that has stopped asking', async () => {
  const { b, clock, settle } = pair(10, 3_000);
  void b.take({ id: 'one', mayStart: true });
  expect(await settle(sleep(clock, 30_000))).toMatchObject({ begun: 2 });
});

test.for([
  { error: new ObError('OBS_PEER_BAD_REQUEST', { what: 'the sys tenant is not replicated' }), ms: 0 },
  { error: new ObError('OBS_PEER_UNREACHABLE', { address: 'b', why: 'refused' }), ms: 0 },
  { error: new ObError('OBS_PEER_NOT_READY', { tenant: 'sys', why: 'starting' }), ms: 5_000 },
])('after $error.code the server waits for $ms ms', async ({ error, ms }) => {
  const { a, settle } = pair(1, 0);
  const refuse = () => Promise.reject(error);
  expect(await settle(a.give(refuse, never))).toMatchObject({ value: { state: 'running' }, ms });
});
