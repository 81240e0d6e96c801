import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { ConfigServer } from '../../../../src/ops/config-server/config-server.ts';
import {
  changeBurst,
  changeGapMs,
  registrationPauseMs,
  registrationsAtOnceMax,
  sweptTenants,
} from '../../../../src/ops/config-server/limits.ts';
import { roundedLagMs } from '../../../../src/ops/config-server/records-core.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { nodeRandom } from '../../../../src/platform/random.ts';
import { LoneCalls } from '../../../../src/rpc/node-calls.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { link, route } from '../../../support/route-records.ts';

/** Each round of sampling schedules the next after its promises have settled. */
async function advance(clock: ManualClock, ms: number) {
  await setImmediate();
  clock.advance(ms);
  await setImmediate();
}

/** A single server that leads `count` tenants, with ids from 1002. */
function start({
  count = 1,
  exchange = null,
  isPutOff = (_id: number) => false,
  sourceOf = () => exchange && { site: 'b', state: '', exchange },
} = {}) {
  const clock = new ManualClock();
  const tenants = Array.from({ length: count }, (_, n) => ({
    tenantId: 1002 + n,
    name: `t${n}`,
    incarnation: n === 0 ? 'first' : `identity${n}`,
    status: 'NORMAL',
    replicas: [{ node: 's1', type: 'F' }],
  }));
  const addresses = {
    address: '127.0.0.1:2885',
    peerAddress: 'a.example.com:2882',
    sqlAddress: '0.0.0.0:2881',
    httpAddress: null,
  };
  const servers = [{ nodeId: 's1', zone: 'z', region: 'r', status: 'ACTIVE', stopTime: null, ...addresses }];
  const topology = { clusterId: 'a', revision: { epoch: 1, number: 1 }, root: 's1', servers, tenants };
  const leader = { state: { role: 'PRIMARY', writable: true, epoch: 1, term: 1, lagMs: 0 } };
  const sampled = new Set<number>();
  const server = new ConfigServer({
    self: 's1',
    clusterName: 'a',
    clock,
    random: nodeRandom,
    logger: silentLogger,
    onFatal: error => expect.unreachable(String(error)),
    calls: new LoneCalls('s1'),
    key: new Uint8Array(32),
    proxyKeys: {
      issue: () => 'a'.repeat(64),
      seal: (_, key) => `sealed ${key}`,
      open: (_, sealed) => sealed.slice(7),
    },
    knownServers: [],
    proxies: { load: async () => {} },
    topology: () => topology,
    leaderState: ({ tenantId }) => (sampled.add(tenantId), leader[tenantId] ?? leader.state),
    progress: () => [],
    isPutOff,
    sourceOf,
  });
  server.start();
  return { clock, server, leader, sampled, routes: server.feed.routes };
}

test.for([
  [0, 5],
  [55, 20],
])('a change %i ms after the notice reaches a watcher within %i ms', async ([afterMs, withinMs]) => {
  const { clock, server, leader } = start();
  const { cursor } = await server.feed.watch({ cursor: null, waitMs: 0 });
  const watching = server.feed.watch({ cursor, waitMs: 5_000 });
  server.publisher.changed(1002);
  await advance(clock, afterMs);
  leader.state = null;
  await advance(clock, withinMs);
  expect(await watching).toMatchObject({
    catalog: null,
    tenants: [{ leader: null, writable: false, term: 1 }],
  });
});

test('a watcher gets a long run of changes in few responses, and misses none', async () => {
  const { clock, server, leader } = start();
  const terms = [];
  let { cursor } = await server.feed.watch({ cursor: null, waitMs: 0 });
  const watching = (async () => {
    while (terms.at(-1) !== 501) {
      const response = await server.feed.watch({ cursor, waitMs: 5_000 });
      terms.push(...response.tenants.map(({ term }) => term));
      ({ cursor } = response);
    }
  })();
  for (let term = 2; term <= 501; term += 1) {
    leader.state = { ...leader.state, term };
    server.publisher.changed(1002);
    await advance(clock, 10);
  }
  await advance(clock, changeGapMs);
  await watching;
  expect(terms.length).toBeLessThan(changeBurst + 5_000 / changeGapMs + 5);
});

test('tenants whose first reports are put off are listed, and reported once, afterwards', async () => {
  let isRecovering = true;
  const isPutOff = id => isRecovering && id !== 1002;
  const { clock, server, leader, sampled, routes } = start({ count: 1_000, isPutOff });
  const led = () => routes.all().tenants.filter(each => each.leader !== null).length;
  for (let second = 0; second < 3; second++) await advance(clock, 1_000);
  expect([routes.all().tenants.length, led(), sampled.size]).toEqual([1_000, 1, 1]);

  const { version } = routes;
  isRecovering = false;
  await advance(clock, 1_000);
  expect([led(), routes.version - version]).toEqual([1_000, 999]);

  // A route that has been reported must not go stale.
  isRecovering = true;
  leader[1_500] = { ...leader.state, epoch: 2 };
  server.publisher.touched(1_500);
  await advance(clock, 1_000);
  expect(routes.route(1_500).epoch).toBe(2);
});

test('1,000 idle tenants cause no updates', async () => {
  const { clock, leader, routes } = start({ count: 1_000 });
  const { version } = routes;
  for (const lagMs of [10, 990, 300]) {
    leader.state = { ...leader.state, lagMs };
    await advance(clock, 1_000);
  }
  expect(routes.version).toBe(version);
  expect(routes.site.servers[0].sqlAddress).toBe('a.example.com:2881');
});

test('at rest only a few tenants are sampled, and a change that they show is then looked for in all', async () => {
  const { clock, server, leader, sampled, routes } = start({ count: 1_000 });
  await advance(clock, 1_000);
  sampled.clear();
  server.publisher.touched(1_900);
  await advance(clock, 1_000);
  expect([sampled.size, sampled.has(1_900)]).toEqual([sweptTenants + 1, true]);

  leader.state = { ...leader.state, lagMs: 5_000 };
  for (let second = 0; second < 2; second++) await advance(clock, 1_000);
  expect(new Set(routes.all().tenants.map(({ replicas }) => replicas[0].lagMs))).toEqual(new Set([5_000]));
});

test('one unannounced change does not cause all tenants to be sampled', async () => {
  const { clock, leader, sampled, routes } = start({ count: 1_000 });
  await advance(clock, 1_000);
  leader[1_500] = { ...leader.state, writable: false };
  for (let second = 0; second < 12; second++) {
    sampled.clear();
    await advance(clock, 1_000);
    expect(sampled.size).toBeLessThanOrEqual(sweptTenants + 1);
  }
  expect(routes.route(1_500).writable).toBe(false);
});

test('lag is rounded up to one digit', () => {
  expect([null, 999, 1_000, 1_001, 9_500, 10_001, 123_456].map(roundedLagMs)).toEqual([
    null,
    0,
    1_000,
    2_000,
    10_000,
    20_000,
    200_000,
  ]);
});

test('a link counts only for the same identity, hides its key, and expires', async () => {
  const { clock, server, routes } = start();
  const key = 'b'.repeat(64);
  server.links.receive(1002, {
    links: [link(7, route('b'), { key }), link(7, route('c', { identity: 'other' }))],
  });
  expect(routes.all().links).toMatchObject([{ tenantId: 1002, site: { id: 'b' }, key: `sealed ${key}` }]);
  const keys = withKeys => server.links.message(1002, withKeys).links.map(each => each.key);
  expect([keys(true), keys(false)]).toEqual([
    ['a'.repeat(64), key],
    [null, null],
  ]);
  expect(() => server.links.receive(1002, { links: [{}] })).toThrow(/malformed routes/);
  const wall = clock.wall();
  clock.wall = () => wall + 2 * 86_400e6;
  await advance(clock, 1_000);
  expect(routes.all().links).toEqual([]);
});

test.each([
  ['an older version', 1, new ObError('OBS_PEER_BAD_REQUEST', { what: 'unknown' })],
  ['an unreachable source', 7, new ObError('OBS_PEER_UNREACHABLE', { address: 'b', why: 'down' })],
])('within 50 s, %s gets %i registrations', async (_, expected, error) => {
  let attempts = 0;
  const { clock } = start({ exchange: () => Promise.reject(((attempts += 1), error)) });
  for (let second = 0; second < 50; second++) await advance(clock, 1_000);
  expect(attempts).toBe(expected);
});

test("a tenant registers again for a downstream site's link, but not for its source's own", async () => {
  let attempts = 0;
  const { clock, server } = start({
    exchange: async () => ((attempts += 1), { links: [link(7, route('b'))] }),
  });
  for (let second = 0; second < 3; second++) await advance(clock, 1_000);
  expect(attempts).toBe(1);
  server.links.receive(1002, { links: [link(7, route('c'))] });
  for (let second = 0; second < 3; second++) await advance(clock, 1_000);
  expect(attempts).toBe(2);
});

test('a registration is repeated soon if the source had no route for the tenant yet', async () => {
  const responses = [{ links: [] }, { links: [link(7, route('b'))] }];
  const { clock, routes } = start({ exchange: async () => responses.shift() });
  for (let second = 0; second < 3; second++) await advance(clock, 1_000);
  expect([responses, routes.linksOf(1002).length]).toEqual([[], 1]);
});

test('many registrations are spread over time', async () => {
  let attempts = 0;
  const { clock } = start({
    count: 100,
    exchange: async () => ((attempts += 1), { links: [link(7, route('b'))] }),
  });
  await advance(clock, 0);
  expect(attempts).toBe(registrationsAtOnceMax);
  for (let round = 0; round < 25; round++) await advance(clock, registrationPauseMs);
  expect(attempts).toBe(100);
});

test('a source that hangs delays neither other sources nor a tenant that has left it', async () => {
  const registered = new Set<string>();
  const moved = new Set(['t9']);
  const sourceOf = (tenant: string) =>
    moved.has(tenant)
      ? { site: 'c', state: 'c', exchange: async () => (registered.add(tenant), { links: [] }) }
      : { site: 'b', state: 'b', exchange: () => new Promise(() => {}) };
  const { clock } = start({ count: 10, sourceOf });
  await advance(clock, 0);
  expect([...registered]).toEqual(['t9']);
  moved.add('t8');
  await advance(clock, 1_000);
  expect([...registered]).toEqual(['t9', 't8']);
});
