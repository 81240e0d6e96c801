import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { GroupClock } from '../../../../src/replica/group/group-clock.ts';
import { LeaseHold } from '../../../../src/replica/leader/lease-hold.ts';
import { clockWaitMs } from '../../../../src/role/group/order.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const turn = (): Promise<void> => new Promise(resolve => setImmediate(resolve));

const groupOf = (name: string) => ({ name, members: [{ name, incarnation: name }] });

/** The first server leads a member. Its requests wait until the test delivers them. */
function cluster(...names: string[]) {
  const clock = new ManualClock();
  const handlers = new Map();
  const requests = [];
  const servers = names.map(name => {
    const calls = {
      onRequest: (_, handler) => handlers.set(name, handler),
      request: (to, _, body) =>
        new Promise((resolve, reject) =>
          requests.push({ deliver: () => resolve(handlers.get(to)(body)), reject }),
        ),
    };
    return new GroupClock({
      clock,
      calls,
      others: () => names.filter(each => each !== name),
      onFatal: expect.unreachable,
    });
  });
  const [own, ...others] = servers.map(server => server.of(groupOf('shop')));
  const released = [];
  const reply = (scn: number): void =>
    own.before({ isOpen: true }, () => scn).hold(0, { release: () => released.push(scn) });
  return { clock, servers, handlers, own, others, requests, released, reply };
}

test('a single server raises its floor and replies at once', () => {
  const { own, released, reply } = cluster('a');
  reply(7);
  expect([released, own.floor, own.before({ isOpen: true }, () => 7).isOpen]).toEqual([[7], 7, true]);
});

test('a reply leaves when the other server has raised its floor, and later replies share one request', async () => {
  const { others, requests, released, reply } = cluster('a', 'b');
  for (const scn of [7, 8, 9]) reply(scn);
  expect([requests.length, released]).toEqual([1, []]);
  requests[0].deliver();
  await turn();
  expect([others[0].floor, released]).toEqual([7, [7]]);
  requests[1].deliver();
  await turn();
  expect([others[0].floor, released, requests.length]).toEqual([9, [7, 8, 9], 2]);
});

test('a reply waits out the clocks if a server is down', async () => {
  const { clock, requests, released, reply } = cluster('a', 'b', 'c');
  reply(7);
  requests[0].deliver();
  requests[1].reject(new ObError('OBS_CLUSTER_NO_LEADER'));
  await turn();
  clock.advance(clockWaitMs - 1);
  expect(released).toEqual([]);
  clock.advance(1);
  expect(released).toEqual([7]);
});

test('a write is refused without the lease of its site, although its leader steps down during the wait', () => {
  const { clock, own } = cluster('a', 'b');
  const waiting = [];
  let isDeposed = false;
  const leaseHold = new LeaseHold({
    lease: { isRequired: true, isHeld: false, interruptions: 1, wait: each => waiting.push(each) },
    protection: { isOpen: true, hold: (_, waiter) => waiter.release() },
    row: () => ({ tenant: 'orders', epoch: 1, role: 'PRIMARY', fenced: null }),
    isClosed: () => isDeposed,
    isFollower: () => isDeposed,
  });
  const outcomes = [];
  own
    .before(leaseHold, () => 7)
    .hold(0, { release: refusal => outcomes.push(refusal?.code ?? 'acknowledged') });
  isDeposed = true;
  clock.advance(clockWaitMs);
  for (const { retry } of waiting) retry();
  expect(outcomes).toEqual(['OBS_FAILOVER_LEASE_LOST']);
});

test('the next hold is asked again when the reply leaves', () => {
  const { clock, own } = cluster('a', 'b');
  const held = [];
  const next = { isOpen: true, hold: (_, waiter) => held.push(waiter) };
  const waiter = { release: expect.unreachable };
  own.before(next, () => 7).hold(0, waiter);
  next.isOpen = false;
  clock.advance(clockWaitMs);
  expect(held).toEqual([waiter]);
});

test('while one member is ahead of the clock, an idle one on another server appends above it', async () => {
  const { clock, servers, own, others, requests } = cluster('a', 'b');
  const ahead = clock.wall() + 60_000_000;
  let holds = 0;
  const keepAwake = () => {
    holds += 1;
    return () => void (holds -= 1);
  };
  others[0].join({ scn: () => 1, keepAwake });
  clock.advance(1_000);
  expect([holds, requests]).toEqual([0, []]);

  own.join({ scn: () => ahead, keepAwake });
  clock.advance(clockWaitMs);
  requests[0].deliver();
  await turn();
  clock.advance(clockWaitMs);
  expect([holds, others[0].floor]).toEqual([2, ahead]);
  expect(servers.map(server => server.of(groupOf('blog')).floor)).toEqual([0, 0]);

  clock.advance(60_000);
  expect([holds, clock.dueWithin(60_000)]).toEqual([0, 0]);
});

test('a server of release 0.3.0 raises the floor of every group', async () => {
  const { servers, handlers, own } = cluster('a', 'b');
  await handlers.get('a')({ scn: 7 });
  expect([own.floor, servers[0].of(groupOf('blog')).floor]).toEqual([7, 7]);
});
