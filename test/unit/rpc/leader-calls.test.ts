import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { type MonoMs, type NodeId, nodeId, tenantId } from '../../../src/base/scalars.ts';
import type { Clock } from '../../../src/platform/clock.ts';
import { type LeaderCallOptions, LeaderCalls } from '../../../src/rpc/leader-calls.ts';
import { leaderCallPauseMs } from '../../../src/rpc/limits.ts';
import type { NodeCalls } from '../../../src/rpc/node-calls.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const tenant = tenantId(1002);
const [a, b, c] = ['a', 'b', 'c'].map(nodeId) as [NodeId, NodeId, NodeId];
const notLeader = (self: NodeId, leader: NodeId | null): ObError =>
  new ObError('OBS_CLUSTER_NOT_LEADER', { what: 'it', self, node: leader });

/** What each server answers, in turn; the last answer stays. */
function calls(script: Record<string, (ObError | string)[]>, answerMs = 0) {
  const asked: string[] = [];
  let now = 0;
  const clock = {
    now: () => now as MonoMs,
    after: (ms: number, callback: () => void) => {
      now += ms;
      queueMicrotask(callback);
      return { cancel: () => {} };
    },
  } as unknown as Clock;
  const port = {
    request: (to: NodeId) => {
      asked.push(to);
      now += answerMs;
      const answers = script[to] ?? [];
      const answer = answers.length > 1 ? answers.shift() : answers[0];
      if (answer === undefined) return Promise.reject(new ObError('OBS_NODE_UNKNOWN', { node: to }));
      return answer instanceof ObError ? Promise.reject(answer) : Promise.resolve(answer);
    },
  } as unknown as NodeCalls;
  let local: NodeId | null | undefined;
  const leaders = new LeaderCalls({
    calls: port,
    clock,
    localLeader: () => local,
    replicaNodes: () => [a, b, c],
  });
  const options = { findMs: 1_000, timeoutMs: 1_000, repeatable: false };
  return {
    asked,
    leaders,
    ask: (differences: Partial<typeof options> = {}) =>
      leaders.ask(tenant, "tenant 'shop'", 'op', {}, { ...options, ...differences }),
    know: (leader: NodeId | null) => {
      local = leader;
    },
  };
}

test('a server that does not lead names the one that does, and it is remembered', async () => {
  const { ask, asked, leaders } = calls({ a: [notLeader(a, c)], c: ['done'] });
  expect(await ask()).toBe('done');
  expect(await ask()).toBe('done');
  expect(asked).toEqual(['a', 'c', 'c']);
  expect(leaders.leaderOf(tenant)).toBe(c);
});

test('the replica here knows best', async () => {
  const { ask, asked, know } = calls({ b: ['done'] });
  know(b);
  await ask();
  expect(asked).toEqual(['b']);
});

test('a server that is down is passed over, and during an election all are asked again', async () => {
  const down = new ObError('OBS_NODE_UNREACHABLE', { node: a, address: 'x', why: 'down' });
  const { ask, asked } = calls({
    a: [down],
    b: [notLeader(b, null), 'done'],
    c: [notLeader(c, null)],
  });
  expect(await ask()).toBe('done');
  expect(asked).toEqual(['a', 'b', 'c', 'a', 'b']);
});

test('how long a leader worked until it led no more is no time of looking for the next one', async () => {
  const script = { a: [notLeader(a, null)], b: [notLeader(b, null), 'done'], c: [notLeader(c, null)] };
  expect(await calls(script, 2_000).ask()).toBe('done');
});

test('two that name each other are not believed for ever', async () => {
  const { ask } = calls({ a: [notLeader(a, b)], b: [notLeader(b, a)], c: [notLeader(c, null)] });
  await expect(ask()).rejects.toMatchObject({ code: 'OBS_CLUSTER_NO_LEADER' });
});

test('what may have been done is not asked of another server, unless it can be repeated', async () => {
  const lost = new ObError('OBS_NODE_LOST', { node: a, op: 'op', why: 'cut' });
  const script = () => ({ a: [lost], b: ['done'] });
  await expect(calls(script()).ask()).rejects.toMatchObject({
    code: 'OBS_CLUSTER_OUTCOME_UNKNOWN',
    kind: 'unknown',
  });
  expect(await calls(script()).ask({ repeatable: true })).toBe('done');
});

test('what the leader throws is what the caller gets, also when it is a standby', async () => {
  const standby = new ObError('OBS_TENANT_READ_ONLY', { tenant: 'shop' });
  await expect(calls({ a: [standby] }).ask()).rejects.toBe(standby);
});

test('a request that failed at the leader is reported as that, and repeated only if it may be', async () => {
  const failed = new ObError('OBS_NODE_FAILED', { node: a, why: 'ENOSPC: no space left on device' });
  const script = () => ({ a: [failed], b: [notLeader(b, null)], c: [notLeader(c, null)] });
  const once = calls(script());
  await expect(once.ask()).rejects.toBe(failed);
  expect(once.asked).toEqual(['a']);
  await expect(calls(script()).ask({ repeatable: true })).rejects.toBe(failed);
  expect(await calls({ a: [failed], b: ['done'] }).ask({ repeatable: true })).toBe('done');
});

test('a replica that knows why it cannot lead gives the cause of the missing leader', async () => {
  const cause = 'the file system has no free space';
  const full = new ObError('OBS_TENANT_NOT_LEADER', { tenant: 'shop', leader: '', node: null, cause });
  await expect(calls({ a: [full], b: [notLeader(b, null)] }).ask()).rejects.toMatchObject({
    code: 'OBS_CLUSTER_NO_LEADER',
    message: `could not reach a leader of tenant 'shop': ${cause}`,
  });
});

/** `a` leads and never responds. The others respond with their names. */
function stalled(options: Partial<LeaderCallOptions>) {
  const clock = new ManualClock();
  const asked: NodeId[] = [];
  const known: { leader: NodeId | null | undefined; silent: NodeId[] } = { leader: a, silent: [] };
  const port = {
    request: (to: NodeId) => (asked.push(to) && to === a ? new Promise(() => {}) : Promise.resolve(to)),
    isSilent: (node: NodeId) => known.silent.includes(node),
  } as unknown as NodeCalls;
  const leaders = new LeaderCalls({
    calls: port,
    clock,
    localLeader: () => known.leader,
    replicaNodes: () => [a, b, c],
  });
  const limits = { findMs: 1_000, timeoutMs: 10_000, repeatable: false, ...options };
  let outcome: unknown = 'waiting';
  return {
    asked,
    known,
    ask: async () => {
      outcome = await leaders.ask(tenant, 'it', 'op', {}, limits).catch(({ code }: ObError) => code);
    },
    outcome: async () => {
      clock.advance(leaderCallPauseMs);
      await new Promise(setImmediate);
      return outcome;
    },
  };
}

test.for([
  [{ repeatable: true }, b],
  [{ isRepeatedByCaller: true }, 'OBS_CLUSTER_OUTCOME_UNKNOWN'],
  [{}, 'waiting'],
] as const)('a request with %o to a silent server that is then replaced: %s', async ([options, expected]) => {
  const { ask, known, outcome } = stalled(options);
  void ask();
  known.silent = [a];
  expect(await outcome()).toBe('waiting');
  known.leader = b;
  expect(await outcome()).toBe(expected);
});

test.for([
  { leader: b, silent: [] },
  { leader: null, silent: [a] },
  { leader: b, silent: [a, b] },
])('a server is waited for while the replica here knows %o', async now => {
  const { ask, known, outcome } = stalled({ repeatable: true });
  void ask();
  Object.assign(known, now);
  expect(await outcome()).toBe('waiting');
});

test.for([null, undefined])('with the leader %s, a silent server is not asked first', async leader => {
  const { ask, asked, known } = stalled({});
  Object.assign(known, { leader, silent: [a] });
  await ask();
  expect(asked).toEqual([b]);
});
