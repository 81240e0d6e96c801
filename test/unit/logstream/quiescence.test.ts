/**
 * Many log streams on three simulated servers. What happens to a single stream under faults is in
 * `test/sim/group`.
 */
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { logStreamId, type NodeId, nodeId, tenantId } from '../../../src/base/scalars.ts';
import { decodePalfMessage } from '../../../src/codec/palf-message-codec.ts';
import { decodeServerLease, encodeServerLease } from '../../../src/codec/server-lease-message.ts';
import {
  electionsMax,
  electionsOverloaded,
  noticeDelayMsMax,
  pushDelayMsMax,
  streamTickMs,
} from '../../../src/logstream/limits.ts';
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

  constructor(fleet: Fleet, id: NodeId, hasLeases: boolean) {
    this.id = id;
    this.time = new ProcessTime(fleet.loop);
    const { net } = fleet.net.attach(id, this.time);
    const clock = simClock(this.time);
    this.disk = new SimDisk(this.time, new SimRandom(1));
    const disk = this.disk.attach();
    const timing = hasLeases ? { quiesceAfterMs: leaseMs } : {};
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
        ...(hasLeases ? { services } : {}),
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

  constructor(streams: number, { thirdHasLeases = true } = {}) {
    const [a, b, c] = members.map(id => new Server(this, id, id !== 'c' || thirdHasLeases));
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

  /**
   * The pairs of servers between which messages of streams pass within `ms`, and the number of all messages.
   */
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

  /** Counts the messages of streams, by kind and direction, that are sent during `action`. */
  count(action: () => void): Record<string, number> {
    const counts: Record<string, number> = {};
    this.net.onSend = (from, to, payload) => {
      const { kind } = decodePalfMessage(payload);
      if (kind !== 'problem') counts[`${kind} ${from}>${to}`] = (counts[`${kind} ${from}>${to}`] ?? 0) + 1;
    };
    action();
    this.net.onSend = undefined;
    return counts;
  }

  /** Appends to the first stream every 100 ms. */
  write(times: number): void {
    for (let count = 0; count < times; count++) {
      this.a.log(0).append(redo('entry'));
      this.pass(100);
    }
  }

  /** Appends to every stream every 40 ms. Returns the number of rounds in which some did not commit. */
  writeAll(rounds: number): number {
    let late = 0;
    for (let round = 0; round < rounds; round++) {
      for (const log of this.a.logs) log.append(redo('entry'));
      this.pass(40);
      if (!this.a.logs.every(isCommitted)) late += 1;
    }
    return late;
  }

  isolate({ id }: Server): void {
    for (const other of members) {
      this.net.cut(id, other);
      this.net.cut(other, id);
    }
  }
}

const simulated = (name: string, run: () => void) => test(name, () => outsidePromises(run));
const isCommitted = (log: LogStream) => log.state().end.lsn === log.state().maxLsn;
const leads = (log: LogStream) => log.holdsLease();

simulated('idle streams share two heartbeats, and the first append commits in one round trip', () => {
  const fleet = new Fleet(20);
  expect(fleet.traffic(10 * renewMs)).toEqual({ pairs: [], messages: 40 });
  expect(fleet.a.logs.every(log => log.holdsLease() && log.isQuiet)).toBe(true);
  const log = fleet.a.log(3);
  const { endLsn } = log.append(redo('first'));
  expect(fleet.until(30, () => log.state().end.lsn === endLsn)).toBe(true);
});

/** The messages of so many writes to one follower. */
const writesTo = (node: string, writes: number) => ({
  [`push a>${node}`]: writes,
  [`ack ${node}>a`]: writes,
  [`commit a>${node}`]: writes,
});

simulated('one write to an idle stream takes six messages, and the checkpoints after it two', () => {
  const fleet = new Fleet(2);
  const written = fleet.count(() => {
    fleet.write(1);
    fleet.pass(5 * leaseMs);
  });
  expect(written).toEqual({ ...writesTo('b', 1), ...writesTo('c', 1) });
  const end = fleet.a.log(0).state().maxLsn;
  const checkpointed = fleet.count(() => {
    for (const server of [fleet.a, fleet.b, fleet.c]) void server.log(0).advanceBase(end);
    fleet.pass(5 * leaseMs);
  });
  expect(checkpointed).toEqual({ 'ack b>a': 1, 'ack c>a': 1 });
});

simulated('a busy stream sends no renewals, also if it was never idle', () => {
  const fleet = new Fleet(1);
  // A new record wakes the followers.
  const log = fleet.a.log(0);
  void log.changeConfig({ kind: 'demote', node: fleet.c.id }, log.state().config.version);
  expect(fleet.count(() => fleet.write(30))['renew a>b']).toBeGreaterThan(0);
  expect(fleet.count(() => fleet.write(100))).toEqual({ ...writesTo('b', 100), ...writesTo('c', 100) });
});

simulated('a commit of a busy server takes three messages, and the last is announced in bounded time', () => {
  const fleet = new Fleet(50);
  fleet.writeAll(4);
  const counts = fleet.count(() => expect(fleet.writeAll(20)).toBe(0));
  expect(Object.values(counts).reduce((sum, count) => sum + count)).toBeLessThanOrEqual(2_900);
  const ends = (server: Server) => server.logs.map(log => log.state().end.lsn);
  fleet.pass(noticeDelayMsMax);
  expect([ends(fleet.b), ends(fleet.c)]).toEqual([ends(fleet.a), ends(fleet.a)]);
  // The server is no longer busy.
  fleet.a.log(49).append(redo('alone'));
  fleet.pass(3 * streamTickMs);
  expect(ends(fleet.b)).toEqual(ends(fleet.a));
});

for (const lost of ['b', 'c'] as const)
  simulated(`the loss of follower ${lost} delays the commits of a busy server once, and briefly`, () => {
    const fleet = new Fleet(50);
    fleet.writeAll(10);
    fleet.isolate(fleet[lost]);
    for (const log of fleet.a.logs) log.append(redo('entry'));
    expect(fleet.until(pushDelayMsMax + 3 * streamTickMs, () => fleet.a.logs.every(isCommitted))).toBe(true);
    expect(fleet.writeAll(50)).toBe(0);
  });

simulated('news for the followers wakes them for a moment, and takes no message of the stream', () => {
  const fleet = new Fleet(1);
  // A grant that is on its way no longer counts after the news, and one renewal replaces it.
  fleet.pass(10);
  let changes = 0;
  fleet.b.log(0).onStateChanged(() => (changes += 1));
  const counts = fleet.count(() => {
    for (let stirs = 0; stirs < 10; stirs++) {
      fleet.a.log(0).stir();
      expect(fleet.until(1_030, () => !leads(fleet.a.log(0)))).toBe(false);
    }
  });
  expect({ counts, changes, isParked: fleet.b.log(0).isParked }).toEqual({
    counts: {},
    changes: 10,
    isParked: true,
  });
});

simulated('a busy stream sends no renewals to a server that is down, and catches it up afterwards', () => {
  const fleet = new Fleet(1);
  fleet.isolate(fleet.c);
  fleet.write(50);
  expect(Object.keys(fleet.count(() => fleet.write(50))).filter(name => name.startsWith('renew'))).toEqual(
    [],
  );
  fleet.net.heal();
  fleet.pass(leaseMs);
  expect(fleet.c.log(0).state().end).toEqual(fleet.a.log(0).state().end);
});

simulated('a leader whose disk is stuck is replaced, though its server is alive', () => {
  const fleet = new Fleet(2);
  fleet.write(10);
  fleet.a.disk.stalledUntil = fleet.loop.now + 10 * leaseMs;
  fleet.a.log(0).append(redo('stuck'));
  expect(fleet.until(leaseMs, () => leads(fleet.b.log(0)) || leads(fleet.c.log(0)))).toBe(true);
  expect(fleet.a.logs.map(leads)).toEqual([false, true]);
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

simulated('a connected server that answers no heartbeats keeps its renewals', () => {
  const fleet = new Fleet(3, { thirdHasLeases: false });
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
  for (const index of wanted) fleet.b.log(index).want();
  expect(fleet.until(2_000, () => wanted.every(index => order.includes(index)))).toBe(true);
  expect(fleet.until(8_000, () => order.length === streams)).toBe(true);
  expect(order.slice(0, electionsMax)).toEqual(expect.arrayContaining(wanted));
  expect(electingMax).toBeLessThanOrEqual(electionsMax);
  expect(fleet.a.logs.some(leads)).toBe(false);
  fleet.pass(4 * leaseMs);
  expect(fleet.b.logs.every(log => log.isQuiet)).toBe(true);
});

simulated(
  'idle leaders outside their primary zone go quiet and return in turn, and one that is written at once',
  () => {
    const fleet = new Fleet(60);
    for (const log of fleet.a.logs) log.setPriority(5);
    fleet.pass(leaseMs);
    const waiting = fleet.a.logs.filter(log => leads(log) && log.isQuiet);
    expect(waiting.length).toBeGreaterThan(40);
    waiting.at(-1).append(redo('wanted'));
    expect(fleet.until(leaseMs, () => !leads(waiting.at(-1)))).toBe(true);
    expect(fleet.a.logs.filter(leads).length).toBeGreaterThan(30);
    expect(fleet.until(30_000, () => !fleet.a.logs.some(leads))).toBe(true);
  },
);

simulated('a stream that waits for its turn is dormant, until a request at any replica elects it', () => {
  const fleet = new Fleet(60);
  fleet.isolate(fleet.a);
  fleet.pass(leaseMs + renewMs);
  for (const [index, asked] of [
    [58, fleet.b],
    [59, fleet.c],
  ] as const) {
    const replicas = [fleet.b.log(index), fleet.c.log(index)];
    expect(replicas.map(log => log.isDormant)).toEqual([true, true]);
    asked.log(index).want();
    expect(fleet.until(100, () => replicas.some(leads))).toBe(true);
    expect(replicas.map(log => log.isDormant)).toEqual([false, false]);
  }
});

simulated('a slow write moves its leader only if no other write on that disk completes', () => {
  const keepsLeaders = (streams: number) => {
    const fleet = new Fleet(streams);
    for (const log of fleet.a.logs) log.append(redo('allocates the file'));
    fleet.pass(renewMs);
    for (let round = 0; round < 40 && fleet.a.logs.every(leads); round++) {
      const latencyMs = Math.min(0.8 * leaseMs, 50 * (round + 1));
      fleet.a.disk.latency = [latencyMs, latencyMs];
      fleet.a.log(round % streams).append(redo('slow'));
      fleet.pass(renewMs / 2);
    }
    return fleet.a.logs.every(leads);
  };
  expect([keepsLeaders(1), keepsLeaders(8)]).toEqual([false, true]);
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
  let asOf: number | undefined;
  follower.onStateChanged(() => (asOf ??= follower.parkedAsOf.at));
  expect(fleet.until(leaseMs, () => asOf !== undefined)).toBe(true);
  expect(asOf).toBeLessThanOrEqual(stirredAt);
  expect(asOf).toBeGreaterThan(stirredAt - leaseMs);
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
    quiet.at(-1).want();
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
  expect(fleet.until((streams / electionsOverloaded) * leaseMs, countCandidates)).toBe(true);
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
