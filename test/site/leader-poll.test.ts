/**
 * What followers are told by their leader: the log that is kept for others, and how late a delayed standby
 * shows it.
 */
import { afterEach, expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { ObError } from '../../src/base/errors.ts';
import { followerHoldMs, recycleAtShare } from '../../src/base/limits.ts';
import type { LogState } from '../../src/base/log-access.ts';
import { lsn, type NodeId, nodeId, tenantId } from '../../src/base/scalars.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { housekeepingMs } from '../../src/platform/tick.ts';
import { type LeaderPolicy, LeaderPoll } from '../../src/replica/follower/leader-poll.ts';
import { type Moment, momentOf } from '../../src/replica/moment.ts';
import { leaderPollMs, leaderPollsMax, sweepsAfterTouch, sweptReplicas } from '../../src/replica/limits.ts';
import { PollScheduler } from '../../src/replica/follower/poll-scheduler.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { rows, run, type TenantNode, TenantNodes, weakly } from '../support/tenant-nodes.ts';

const hourMs = 3_600_000;
const clusters: TenantNodes[] = [];

afterEach(async () => {
  for (const cluster of clusters.splice(0).reverse()) await cluster.close();
});

async function start(options: Parameters<typeof TenantNodes.start>[0] = {}): Promise<TenantNodes> {
  const cluster = await TenantNodes.start(options);
  clusters.push(cluster);
  return cluster;
}

/** A guide in virtual time, before a log that is what the test says. */
class GuideRig {
  readonly clock = new ManualClock();
  readonly holds = new Set<{ readonly from: number }>();
  role: 'leader' | 'follower' = 'follower';
  leader: NodeId | null = null;
  end = 6_000;
  answer: unknown = new ObError('OBS_TENANT_NOT_LEADER', { tenant: 'shop', leader: 'n', node: 'n' });
  readonly asked: NodeId[] = [];
  delayMs: number | null = null;
  serves: boolean | null = null;
  isParked = false;
  parkedAsOf: Moment | null = null;
  policy: LeaderPolicy | null = null;
  served: Moment | null = null;
  stirs = 0;
  readonly guide: LeaderPoll;
  #onChanged = () => {};
  readonly #onCommitted = new Set<(end: { lsn: number }) => void>();
  #seen = 'follower null false';

  constructor() {
    const state = () =>
      ({ role: this.role, leader: this.leader, beginLsn: lsn(100), maxLsn: lsn(this.end) }) as LogState;
    this.guide = new LeaderPoll({
      host: {
        self: nodeId('self'),
        clock: this.clock,
        settings: { logDiskBytesMax: 10_000 },
        onFatal: error => this.#fatal.push(error),
      },
      links: {
        request: to => {
          this.asked.push(to);
          return this.answer instanceof Error ? Promise.reject(this.answer) : Promise.resolve(this.answer);
        },
      },
      tenant: { id: tenantId(1001), incarnation: 'i' },
      log: Object.assign(this, {
        state,
        hold: (_name: string, from: number) => {
          const hold = { from };
          this.holds.add(hold);
          return { advance: () => {}, release: () => this.holds.delete(hold) };
        },
        onStateChanged: (listener: () => void) => {
          this.#onChanged = listener;
          return () => {};
        },
        onCommitted: (listener: (end: { lsn: number }) => void) => {
          this.#onCommitted.add(listener);
          return () => this.#onCommitted.delete(listener);
        },
        stir: () => {
          this.stirs += 1;
        },
      }),
      polls: new PollScheduler(this.clock),
      policy: () => this.policy,
      onServed: moment => {
        this.served = moment;
      },
      onTold: ({ delayMs, serves }) => {
        this.delayMs = delayMs;
        this.serves = serves;
      },
    });
  }

  readonly #fatal: unknown[] = [];

  async pass(ms: number): Promise<void> {
    for (let at = 0; at < ms; at += 100) {
      const now = `${this.role} ${this.leader} ${this.isParked}`;
      if (now !== this.#seen) this.#onChanged();
      this.#seen = now;
      this.clock.advance(100);
      for (const listener of this.#onCommitted) listener({ lsn: this.end });
      await new Promise(setImmediate);
    }
    expect(this.#fatal).toEqual([]);
  }

  get kept(): number[] {
    return [...this.holds].map(({ from }) => from);
  }
}

test('a replica keeps all its log until its leader says what is needed, and for a while when it leads itself', async () => {
  const rig = new GuideRig();
  await rig.pass(1_000);
  expect(rig.asked).toEqual([]);
  rig.leader = nodeId('other');
  await rig.pass(1_000);
  expect({ kept: rig.kept, delayMs: rig.delayMs }).toEqual({ kept: [100], delayMs: null });
  rig.answer = { keptFrom: 5_000, delayMs: 70 };
  await rig.pass(400);
  expect({ kept: rig.kept, delayMs: rig.delayMs }).toEqual({ kept: [5_000], delayMs: 70 });
  const asked = rig.asked.length;
  expect(rig.serves).toBe(false);
  // An older place: somebody came back who is far behind.
  rig.answer = { keptFrom: 300, delayMs: 0, serves: true };
  await rig.pass(6_000);
  expect(rig.asked.length - asked).toBeLessThanOrEqual(3);
  expect(rig.serves).toBe(true);
  expect({ kept: rig.kept, delayMs: rig.delayMs }).toEqual({ kept: [300], delayMs: 0 });
  // No more than there is room for.
  rig.end = 10_500;
  await rig.pass(3_000);
  expect(rig.kept).toEqual([500]);
  rig.end = 6_000;
  await rig.pass(3_000);
  // Words that make no sense change nothing.
  rig.answer = { keptFrom: -1 };
  await rig.pass(3_000);
  expect(rig.kept).toEqual([300]);
  rig.role = 'leader';
  await rig.pass(followerHoldMs - 2_500);
  expect(rig.kept).toEqual([300]);
  await rig.pass(5_000);
  expect(rig.kept).toEqual([]);
  rig.role = 'follower';
  rig.leader = null;
  await rig.pass(3_000);
  expect(rig.kept).toEqual([100]);
  rig.role = 'leader';
  await rig.pass(3_000);
  expect(rig.kept).toEqual([100]);
  rig.end = 9_500;
  await rig.pass(200);
  expect(rig.kept).toEqual([]);
  rig.guide.close();
});

test('a leader that was never a follower keeps nothing on a guess', async () => {
  const rig = new GuideRig();
  rig.role = 'leader';
  await rig.pass(300);
  expect(rig.kept).toEqual([]);
  rig.guide.close();
});

test('a parked follower polls once more and then has no timer, until its leader wakes it', async () => {
  const rig = new GuideRig();
  rig.leader = nodeId('other');
  rig.answer = { keptFrom: 300, delayMs: 0, serves: true };
  await rig.pass(200);
  rig.isParked = true;
  rig.answer = { keptFrom: 400, delayMs: 0, serves: true };
  await rig.pass(10_000);
  expect({ polls: rig.asked.length, kept: rig.kept, timers: rig.clock.dueWithin(hourMs) }).toEqual({
    polls: 2,
    kept: [400],
    timers: 0,
  });
  // The heartbeats between the servers show that the leader went on serving.
  rig.parkedAsOf = momentOf(rig.clock);
  rig.isParked = false;
  rig.answer = { keptFrom: 200, delayMs: 5, serves: false };
  await rig.pass(100);
  expect(rig.served?.at).toBe(rig.parkedAsOf.at - leaderPollMs);
  expect({ kept: rig.kept, delayMs: rig.delayMs }).toEqual({ kept: [200], delayMs: 5 });
  // They show nothing of a leader that does not serve.
  rig.isParked = true;
  await rig.pass(5_000);
  rig.served = null;
  rig.guide.reportServed();
  expect(rig.served).toBeNull();
  rig.guide.close();
});

test('a parked follower whose log grows polls only when it retains more than its quota', async () => {
  const rig = new GuideRig();
  rig.leader = nodeId('other');
  rig.isParked = true;
  rig.answer = { keptFrom: 300, delayMs: 0, serves: true };
  await rig.pass(200);
  rig.end = 10_300;
  await rig.pass(10_000);
  expect({ polls: rig.asked.length, kept: rig.kept }).toEqual({ polls: 1, kept: [300] });
  rig.end = 10_500;
  await rig.pass(10_000);
  expect({ polls: rig.asked.length, kept: rig.kept }).toEqual({ polls: 2, kept: [500] });
  rig.guide.close();
});

test('a leader wakes its followers when its policy changes, also if it changes back between two sweeps', async () => {
  const rig = new GuideRig();
  const policy = { keptFrom: lsn(300), delayMs: 0, serves: true };
  rig.role = 'leader';
  rig.policy = policy;
  await rig.pass(5_000);
  expect(rig.stirs).toBe(1);
  rig.guide.notePolicy({ ...policy, delayMs: 9 });
  await rig.pass(5_000);
  expect(rig.stirs).toBe(3);
  rig.policy = { ...policy, serves: false };
  await rig.pass(leaderPollMs);
  expect(rig.stirs).toBe(4);
  rig.guide.close();
});

test('polls of one server wait for each other, and not for those of another', async () => {
  const polls = new PollScheduler(new ManualClock());
  const stuck = Promise.withResolvers<void>();
  let begun = 0;
  const poll = () => {
    begun += 1;
    return stuck.promise;
  };
  const all = Array.from({ length: 3 * leaderPollsMax }, () => polls.inTurn(nodeId('a'), poll));
  await polls.inTurn(nodeId('b'), () => Promise.resolve());
  expect(begun).toBe(leaderPollsMax);
  stuck.resolve();
  await Promise.all(all);
  expect(begun).toBe(3 * leaderPollsMax);
});

const beginOf = ({ userTenant }: TenantNode): number => userTenant.log.state().beginLsn;
const endOf = ({ userTenant }: TenantNode): number => userTenant.log.state().end.lsn;

test('log that the leader keeps for others is there in every replica', async () => {
  const logDiskBytesMax = 1_048_576;
  const cluster = await start({ settings: { logDiskBytesMax } });
  const leader = await cluster.writable();
  leader.userTenant.log.hold('an archive that is behind', lsn(0));
  await run(leader, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  // A majority writes before the last of them has its engine.
  await cluster.settled();
  const checkpoint = () =>
    Promise.all(cluster.running.map(({ userTenant }) => userTenant.engine.checkpoint()));
  // Enough for a replica to recycle, and not so much that a leader lets go of what others need.
  for (let id = 1; endOf(leader) < logDiskBytesMax * (recycleAtShare + 0.02); id += 1) {
    await run(leader, `INSERT INTO t VALUES (${id}, '${'x'.repeat(20_000)}')`);
    if (id % 10 === 0) await checkpoint();
  }
  await cluster.settled();
  await checkpoint();
  expect(cluster.running.map(beginOf)).toEqual([0, 0, 0]);
  // Whoever leads next still has it.
  const next = must(cluster.followersOf(leader)[0], 'a follower');
  await cluster.leadAt(next);
  expect(beginOf(next)).toBe(0);
});

/** A primary of three replicas with three rows, and a delayed standby of three with all of its log. */
async function startDelayed() {
  const here = await start({ site: 'here' });
  const leader = await here.writable();
  await run(leader, 'CREATE TABLE t (id INTEGER PRIMARY KEY)');
  const createdAt = Date.now();
  const there = await start({ site: 'there', standbyOf: here, delayMs: hourMs });
  // Three more nodes at once are much for a small machine: it may lead elsewhere by now.
  const writer = await here.writable();
  const heldBackMs = Date.now() - createdAt;
  await run(writer, 'INSERT INTO t VALUES (1), (2), (3)');
  const end = endOf(writer);
  await there.until('a standby with all of the log', () => there.running.every(node => endOf(node) >= end));
  return { here, there, heldBackMs };
}

const shows = (node: TenantNode): Promise<string> =>
  weakly(node, 'SELECT count(*) FROM t').then(
    ([row]) => `${Number(row?.[0])} rows`,
    () => 'no table',
  );

test('a delayed standby is delayed in all its replicas, over restarts and changes of leaders', async () => {
  const { there } = await startDelayed();
  const all = async () => Promise.all(there.running.map(shows));
  expect(await all()).toEqual(['no table', 'no table', 'no table']);
  const leader = await there.led();
  const [follower, other] = there.followersOf(leader);
  await there.restart(must(follower, 'a follower'));
  await leader.userTenant.log.transfer(must(other, 'another follower').id);
  await there.until('another leader', () => there.running.some(node => node !== leader && node.leads));
  await there.restart(leader);
  // A strong read asks the leader for the delay, and waits until the replica has applied all that is due.
  for (const node of there.running)
    await expect
      .poll(() => rows(node, 'SELECT count(*) FROM t').catch(error => error.code))
      .toBe('OBS_SQL_NO_SUCH_TABLE');
  expect(await all()).toEqual(['no table', 'no table', 'no table']);
  const led = await there.led();
  const source = must(led.userTenant.pull.source, 'a source');
  await led.userTenant.pull.setSource({ ...source, delayMs: 0 });
  await there.until('replicas that show all', () =>
    there.running.every(
      ({ userTenant }) => userTenant.replica.hasEngine && userTenant.engine.state().appliedLsn >= endOf(led),
    ),
  );
  expect(await all()).toEqual(['3 rows', '3 rows', '3 rows']);
});

test('a failover of a delayed standby takes back what other replicas have shown', async () => {
  const { here, there, heldBackMs } = await startDelayed();
  const leader = await there.led();
  const [early] = there.followersOf(leader);
  // Its clock is an hour ahead, as it were.
  await there.until('a follower ahead', () => {
    const { replica } = must(early, 'a follower').userTenant;
    replica.apply.setDelay(0);
    return replica.hasEngine && replica.engine.state().appliedLsn >= endOf(leader);
  });
  expect(await shows(must(early, 'a follower'))).toBe('3 rows');
  await Promise.all(here.running.map(node => node.close()));
  const order = {
    kind: 'activate',
    operationId: nodeRandom.uuid(),
    verify: false,
    overrides: ['primary', 'unapplied'],
  } as const;
  // The log that the delay holds back counts as lag.
  const maxLagMs = heldBackMs - 1;
  const bounded = leader.userTenant.role.command({ ...order, maxLagMs, force: false });
  await expect(bounded).rejects.toMatchObject({ code: 'OBS_ROLE_LAG_EXCEEDED' });
  await leader.userTenant.role.command({ ...order, maxLagMs: null, force: false });
  const writable = await there.writable();
  await run(writable, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  await run(writable, "INSERT INTO t VALUES (7, 'new')");
  expect(new Set(await there.digests()).size).toBe(1);
  expect(await rows(writable, 'SELECT id FROM t')).toEqual([[7]]);
});

test('a sweep visits the leaders that are awake or were touched, and only a few of the quiet ones', () => {
  const clock = new ManualClock();
  const polls = new PollScheduler(clock);
  const visited = new Set<number>();
  const leaders = Array.from({ length: 1_000 }, (_, n) => ({ sweep: () => visited.add(n) && n !== 998 }));
  for (const leader of leaders) polls.add(leader);
  clock.advance(sweepsAfterTouch * housekeepingMs);
  visited.clear();
  polls.touch(leaders[999]);
  clock.advance(housekeepingMs);
  expect([visited.size, visited.has(998), visited.has(999)]).toEqual([sweptReplicas + 2, true, true]);
  clock.advance((leaders.length / sweptReplicas) * housekeepingMs);
  expect(visited.size).toBe(leaders.length);
});
