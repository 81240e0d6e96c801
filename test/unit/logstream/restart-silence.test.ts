/** From when the silence of a restarted voter counts (E4), on three simulated servers. */
import { expect, test } from 'vitest';
import { logStreamId, type NodeId, nodeId, tenantId } from '../../../src/base/scalars.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { palfSettingsDefault } from '../../../src/palf/settings.ts';
import { simClock } from '../../support/sim/clock.ts';
import { SimDisk } from '../../support/sim/disk.ts';
import { EventLoop } from '../../support/sim/event-loop.ts';
import { SimMemberNet } from '../../support/sim/member-net.ts';
import { ProcessTime } from '../../support/sim/process-time.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { outsidePromises } from '../../support/sim/settle.ts';

const { leaseMs } = palfSettingsDefault;
const members = ['a', 'b', 'c'].map(nodeId);
const stream = logStreamId(1001);

/** Three servers whose log has had a leader. */
class Group {
  readonly #loop = new EventLoop();
  readonly #net = new SimMemberNet(this.#loop, new SimRandom(1));
  readonly #servers = members.map(id => this.#serverOf(id));
  #logs: LogStream[] = [];

  constructor() {
    this.open();
    this.pass(3 * leaseMs);
    expect(this.hasLeader).toBe(true);
  }

  get hasLeader(): boolean {
    return this.#logs.some(log => log.state().leader !== null);
  }

  open(): void {
    for (const server of this.#servers) void LogStream.open(server).then(log => this.#logs.push(log));
  }

  close(): void {
    let open = this.#logs.length;
    for (const log of this.#logs.splice(0)) void log.close().then(() => (open -= 1));
    while (open > 0) this.pass(1);
  }

  pass(ms: number): void {
    let isDue = false;
    this.#loop.after(ms, () => (isDue = true));
    while (!isDue) this.#loop.turn();
  }

  #serverOf(self: NodeId): Parameters<typeof LogStream.open>[0] {
    const time = new ProcessTime(this.#loop);
    const clock = simClock(time);
    return {
      disk: new SimDisk(time, new SimRandom(1)).attach(),
      clock,
      directory: 'log',
      stream,
      incarnation: 'test',
      limits: { blockBytes: 16_384, diskBytesMax: 1_048_576 },
      self,
      key: { tenantId: tenantId(1002), stream },
      net: this.#net.attach(self, time).net,
      initialConfig: { members, learners: [] },
      lastClose: { at: clock.now() },
      onFatal: error => expect.fail(error.message),
    };
  }
}

test('logs that have been closed for a lease elect a leader at once', () =>
  outsidePromises(() => {
    const group = new Group();
    group.close();
    group.pass(leaseMs);
    group.open();
    group.pass(leaseMs / 2);
    expect(group.hasLeader).toBe(true);
  }));

test('logs that have just closed stay silent for a lease, however long their processes have run', () =>
  outsidePromises(() => {
    const group = new Group();
    group.close();
    group.open();
    group.pass(leaseMs - 100);
    expect(group.hasLeader).toBe(false);
    group.pass(leaseMs / 2);
    expect(group.hasLeader).toBe(true);
  }));
