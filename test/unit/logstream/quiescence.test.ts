/** Many log streams on three simulated servers. What happens to a single stream under faults is in `test/sim/group`. */
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { logStreamId, type NodeId, nodeId, tenantId } from '../../../src/base/scalars.ts';
import { decodeServerLease, encodeServerLease } from '../../../src/codec/server-lease-message.ts';
import { electionsMax } from '../../../src/logstream/limits.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { streamServices } from '../../../src/logstream/stream-services.ts';
import { palfSettingsDefault } from '../../../src/palf/settings.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { heardLeaderMs } from '../../../src/replica/limits.ts';
import { redo } from '../../support/log-place.ts';
import { simClock } from '../../support/sim/clock.ts';
import { SimDisk } from '../../support/sim/disk.ts';
import { EventLoop } from '../../support/sim/event-loop.ts';
import { SimMemberNet } from '../../support/sim/member-net.ts';
import { ProcessTime } from '../../support/sim/process-time.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { outsidePromises } from '../../support/sim/settle.ts';

const { leaseMs, renewMs } = palfSettingsDefault;
const members = ['a', 'b', 'c'].map(nodeId);

class Server {
  readonly id: NodeId;
  readonly time: ProcessTime;
  readonly disk: SimDisk;
  readonly logs: LogStream[] = [];
  readonly open: (index: number) => void;

  constructor(fleet: Fleet, id: NodeId, isOld: boolean) {
    this.id = id;
    this.time = new ProcessTime(fleet.loop);
    const { net } = fleet.net.attach(id, this.time);
    const clock = simClock(this.time);
    this.disk = new SimDisk(this.time, new SimRandom(1));
    const disk = this.disk.attach();
    const timing = isOld ? {} : { quiesceAfterMs: leaseMs };
    const isConnected = (other: NodeId) => !fleet.net.isCut(id, other);
    const services = streamServices({ clock, net, timing, isConnected, boot: id, logger: silentLogger });
    this.open = index =>
      void LogStream.open({
        disk,
        clock,
        directory: `log${index}`,
        stream: logStreamId(1001),
        incarnation: 'test',
        limits: { blockBytes: 16_384, diskBytesMax: 1_048_576 },
        self: id,
        key: { tenantId: tenantId(1002 + index), stream: logStreamId(1001) },
        net,
        initialConfig: { members, learners: [] },
        priority: members.indexOf(id),
        timing,
        ...(isOld ? {} : { services }),
        onFatal: error => expect.fail(error.message),
      }).then(log => {
        this.logs[index] = log;
      });
  }

  log(index: number): LogStream {
    return must(this.logs[index], 'an open log');
  }
}

/** Server `a` leads every stream. */
class Fleet {
  readonly loop = new EventLoop();
  readonly net = new SimMemberNet(this.loop, new SimRandom(1));
  readonly a: Server;
  readonly b: Server;
  readonly c: Server;

  constructor(streams: number, { isThirdOld = false } = {}) {
    const [a, b, c] = members.map(id => new Server(this, id, isThirdOld && id === 'c'));
    [this.a, this.b, this.c] = [must(a, 'a'), must(b, 'b'), must(c, 'c')];
    for (let index = 0; index < streams; index++)
      for (const server of [this.a, this.b, this.c]) server.open(index);
    this.pass(15_000);
  }

  pass(ms: number): void {
    this.until(ms, () => false);
  }

  /** False if `ms` pass first. */
  until(ms: number, isReached: () => boolean): boolean {
    const end = this.loop.now + ms;
    while (this.loop.now < end) {
      if (isReached()) return true;
      let isDue = false;
      this.loop.after(10, () => (isDue = true));
      while (!isDue) this.loop.turn();
    }
    return false;
  }

  /** The pairs of servers between which messages of streams pass within `ms`, and the number of all messages. */
  traffic(ms: number): { readonly pairs: string[]; readonly messages: number } {
    const pairs = new Set<string>();
    const { sent } = this.net;
    this.net.onSend = (from, to, payload) => {
      if (decodeServerLease(payload).kind === 'problem') pairs.add(`${from}>${to}`);
    };
    this.pass(ms);
    this.net.onSend = undefined;
    return { pairs: [...pairs].sort(), messages: this.net.sent - sent };
  }

  isolate({ id }: Server): void {
    for (const other of members) {
      this.net.cut(id, other);
      this.net.cut(other, id);
    }
  }
}

const simulated = (name: string, run: () => void) => test(name, () => outsidePromises(run));
const leads = (log: LogStream) => log.holdsLease();

simulated('idle streams share two heartbeats, and the first append commits in one round trip', () => {
  const fleet = new Fleet(20);
  expect(fleet.traffic(10 * renewMs)).toEqual({ pairs: [], messages: 40 });
  expect(fleet.a.logs.every(log => log.holdsLease() && log.isQuiet)).toBe(true);
  const log = fleet.a.log(3);
  const { endLsn } = log.append(redo('first'));
  expect(fleet.until(30, () => log.state().end.lsn === endLsn)).toBe(true);
  fleet.pass(leaseMs);
  expect(fleet.b.logs.filter(each => !each.isParked)).toEqual([fleet.b.log(3)]);
  fleet.pass(2 * leaseMs);
  expect(fleet.traffic(leaseMs).pairs).toEqual([]);
});

simulated('a closed replica no longer supports its leader, though its server does', () => {
  const fleet = new Fleet(3);
  void fleet.b.log(1).close();
  void fleet.c.log(1).close();
  fleet.pass(leaseMs);
  expect(fleet.a.logs.map(leads)).toEqual([true, false, true]);
  expect([0, 2].map(index => fleet.b.log(index).isParked)).toEqual([true, true]);
  fleet.b.open(1);
  fleet.pass(4 * leaseMs);
  expect(leads(fleet.a.log(1)) || leads(fleet.b.log(1))).toBe(true);
});

simulated('a leader that closes is replaced, even if its resignation is lost', () => {
  const fleet = new Fleet(2);
  fleet.net.loses = (from, _to, payload) => from === 'a' && decodeServerLease(payload).kind === 'problem';
  void fleet.a.log(0).close();
  expect(fleet.until(2_000, () => leads(fleet.b.log(0)))).toBe(true);
  expect(leads(fleet.a.log(1))).toBe(true);
});

simulated('the closed SCN of a quiet leader that is cut off stays below the entries of its successor', () => {
  const fleet = new Fleet(1);
  const [old, next] = [fleet.a.log(0), fleet.b.log(0)];
  expect(old.closedScn()).toBeGreaterThan(old.state().end.scn);
  fleet.isolate(fleet.a);
  expect(fleet.until(2_000, () => leads(next))).toBe(true);
  const { scn } = next.append(redo('new'));
  fleet.pass(leaseMs);
  expect(old.closedScn()).toBeLessThan(scn);
});

simulated('a server of an earlier release keeps its renewals', () => {
  const fleet = new Fleet(3, { isThirdOld: true });
  expect(fleet.traffic(leaseMs).pairs).toEqual(['a>c', 'c>a']);
  fleet.isolate(fleet.c);
  fleet.pass(4 * leaseMs);
  expect(fleet.traffic(leaseMs).pairs).not.toContain('a>c');
  fleet.net.heal();
  fleet.pass(leaseMs);
  expect(fleet.traffic(leaseMs).pairs).toEqual(['a>c', 'c>a']);
  expect(fleet.a.logs.every(leads)).toBe(true);
});

simulated('a follower whose process was stalled wakes nobody', () => {
  const fleet = new Fleet(3);
  fleet.b.time.pauseFor(0.7 * leaseMs);
  expect(fleet.traffic(3 * leaseMs).pairs).toEqual([]);
});

simulated('when a server dies its streams elect a few at a time, first those that clients wait for', () => {
  const streams = 2 * electionsMax;
  const fleet = new Fleet(streams);
  const order: number[] = [];
  const electing = new Set<number>();
  let electingMax = 0;
  for (const [index, log] of fleet.b.logs.entries())
    log.onStateChanged(() => {
      if (leads(log) && !order.includes(index)) order.push(index);
      if (log.state().leader === null) electing.add(index);
      else electing.delete(index);
      electingMax = Math.max(electingMax, electing.size);
    });
  fleet.isolate(fleet.a);
  const wanted = [7, 40, 77, 100, 127];
  for (const index of wanted) fleet.b.log(index).expedite();
  expect(fleet.until(2_000, () => wanted.every(index => order.includes(index)))).toBe(true);
  expect(fleet.until(8_000, () => order.length === streams)).toBe(true);
  expect(order.slice(0, electionsMax)).toEqual(expect.arrayContaining(wanted));
  expect(electingMax).toBeLessThanOrEqual(electionsMax);
  expect(fleet.a.logs.some(leads)).toBe(false);
  fleet.pass(4 * leaseMs);
  expect(fleet.b.logs.every(log => log.isQuiet)).toBe(true);
});

simulated('idle leaders outside their primary zone go quiet and return in turn, and one that is written at once', () => {
  const fleet = new Fleet(60);
  for (const log of fleet.a.logs) log.setPriority(5);
  fleet.pass(leaseMs);
  const waiting = fleet.a.logs.filter(log => leads(log) && log.isQuiet);
  expect(waiting.length).toBeGreaterThan(40);
  waiting.at(-1).append(redo('wanted'));
  expect(fleet.until(leaseMs, () => !leads(waiting.at(-1)))).toBe(true);
  expect(fleet.a.logs.filter(leads).length).toBeGreaterThan(30);
  expect(fleet.until(30_000, () => !fleet.a.logs.some(leads))).toBe(true);
});

simulated('a stream that waits for its turn is dormant, until a request at any replica elects it', () => {
  const fleet = new Fleet(60);
  fleet.isolate(fleet.a);
  fleet.pass(leaseMs + renewMs);
  for (const [index, asked] of [[58, fleet.b], [59, fleet.c]] as const) {
    const replicas = [fleet.b.log(index), fleet.c.log(index)];
    expect(replicas.map(log => log.isDormant)).toEqual([true, true]);
    asked.log(index).expedite();
    expect(fleet.until(100, () => replicas.some(leads))).toBe(true);
    expect(replicas.map(log => log.isDormant)).toEqual([false, false]);
  }
});

simulated('most streams keep their leader when its server stalls for several leases', () => {
  const streams = 300;
  const fleet = new Fleet(streams);
  for (const { disk } of [fleet.b, fleet.c]) disk.latency = [80, 100];
  const before = fleet.a.logs.map(log => log.state().proposalId);
  fleet.a.time.pauseFor(2.5 * leaseMs);
  fleet.pass(3.5 * leaseMs);
  const kept = fleet.a.logs.filter((log, index) => leads(log) && log.state().proposalId === before[index]);
  expect(kept.length).toBeGreaterThan(streams / 2);
  expect(kept.filter(log => log.isQuiet).length).toBeGreaterThan(streams / 2);
  expect(fleet.until(30_000, () => fleet.a.logs.every(log => leads(log) && log.isQuiet))).toBe(true);
});

simulated('no leader resumes its term after the whole site was frozen for long', () => {
  const fleet = new Fleet(3);
  const terms = () => fleet.a.logs.map(log => (leads(log) ? log.state().proposalId : null));
  const freeze = (ms: number) => {
    for (const { time } of [fleet.a, fleet.b, fleet.c]) time.pauseFor(ms);
    fleet.pass(ms + 5 * leaseMs);
  };
  const before = terms();
  freeze(3 * leaseMs);
  expect(terms()).toEqual(before);
  // Another site may have been promoted by now, and only a new term runs the restart check.
  freeze(heardLeaderMs);
  expect(terms().map((term, index) => term > before[index])).toEqual([true, true, true]);
});

simulated('the heartbeat that wakes a follower does not confirm that it was parked', () => {
  const fleet = new Fleet(2);
  const follower = fleet.b.log(0);
  let stirredAt = Infinity;
  fleet.net.onSend = (from, to) => {
    if (from !== 'a' || to !== 'b') return;
    fleet.net.onSend = undefined;
    // This heartbeat is granted after the leader has woken.
    fleet.b.time.pauseFor(renewMs / 3);
    fleet.loop.after(1, () => {
      stirredAt = fleet.loop.now;
      fleet.a.log(0).stir();
    });
  };
  expect(fleet.until(leaseMs, () => !follower.isParked)).toBe(true);
  expect(follower.parkedAsOf.at).toBeLessThanOrEqual(stirredAt);
  expect(follower.parkedAsOf.at).toBeGreaterThan(stirredAt - leaseMs);
});

simulated(
  'a server that is cut off wakes its leaders a few at a time, first those that clients wait for',
  () => {
    const streams = 300;
    const fleet = new Fleet(streams);
    const leaders = () => fleet.a.logs.filter(log => log.state().role === 'leader');
    fleet.isolate(fleet.a);
    fleet.pass(leaseMs + renewMs);
    expect(fleet.a.logs.some(leads)).toBe(false);
    const quiet = fleet.a.logs.filter(log => log.isQuiet);
    expect(quiet.length).toBeGreaterThan(streams / 4);
    quiet.at(-1).expedite();
    expect(quiet.at(-1).isQuiet).toBe(false);
    expect(fleet.until(4 * leaseMs, () => leaders().length === 0)).toBe(true);
  },
);

simulated('a slow voter does not start all elections at once', () => {
  const streams = 300;
  const fleet = new Fleet(streams);
  const before = fleet.b.log(0).state().proposalId;
  for (const { disk } of [fleet.b, fleet.c]) disk.latency = [10, 20];
  fleet.isolate(fleet.a);
  fleet.isolate(fleet.c);
  fleet.pass(1.5 * leaseMs);
  fleet.net.heal();
  fleet.isolate(fleet.a);
  fleet.c.time.pauseFor(2 * leaseMs);
  let candidatesMax = 0;
  const countCandidates = () => {
    const candidates = fleet.b.logs.filter(
      log => log.state().proposalId > before && log.state().leader === null,
    );
    candidatesMax = Math.max(candidatesMax, candidates.length);
    return fleet.b.logs.every(log => ['b', 'c'].includes(log.state().leader));
  };
  expect(fleet.until(40_000, countCandidates)).toBe(true);
  expect(candidatesMax).toBeLessThanOrEqual(2 * electionsMax);
});

test.for(['', '{', 'null', '{"kind":"grant"}', '{"kind":"heartbeat","boot":"b","session":-1}'])(
  'a malformed heartbeat is a problem: %s',
  text => expect(decodeServerLease(Buffer.from(text)).kind).toBe('problem'),
);

test('a heartbeat cannot bind a server for longer than the longest lease', () => {
  const heartbeat = (leaseMs: number) =>
    ({
      kind: 'heartbeat',
      boot: 'b',
      session: 0,
      sentAt: 0,
      leaseMs,
      stamp: null,
      first: 0,
      orders: [],
      acknowledged: 0,
    }) as never;
  expect(decodeServerLease(encodeServerLease(heartbeat(1_200))).kind).toBe('heartbeat');
  expect(decodeServerLease(encodeServerLease(heartbeat(60_000))).kind).toBe('problem');
});
