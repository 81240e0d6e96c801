/**
 * Quiescence in the group simulation: the leases between servers of each process, lulls in the load, and a
 * last phase in which a quiet group loses a member or a disk, and gets it back.
 */
import { must } from '../../../src/base/assert.ts';
import { closedScnMarginMs } from '../../../src/base/limits.ts';
import { logStreamId, type NodeId, tenantId } from '../../../src/base/scalars.ts';
import { replicasOf } from '../../../src/codec/config-record.ts';
import { decodeServerLease } from '../../../src/codec/server-lease-message.ts';
import { decodePalfMessage } from '../../../src/codec/palf-message-codec.ts';
import type { LogStreamOptions } from '../../../src/logstream/log-stream-options.ts';
import { streamServices } from '../../../src/logstream/stream-services.ts';
import { serverLeaseGapMsMax } from '../../../src/palf/limits.ts';
import type { Clock } from '../../../src/platform/clock.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import type { MemberNet } from '../../../src/rpc/member-net.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { Crowd } from './crowd.ts';
import { deadlineFromNow } from './ending.ts';
import { e9Resting } from './invariants/e9-no-renewal-on-a-stuck-disk.ts';
import { isConverged } from './invariants/l11-replicas-end-equal.ts';
import { q2 } from './invariants/q2-idle-is-silent.ts';
import { q3 } from './invariants/q3-quiet-recovers.ts';
import { q7 } from './invariants/q7-losses-are-repaired.ts';
import type { GroupNode } from './node.ts';
import type { GroupWorld } from './world.ts';

type Timing = NonNullable<LogStreamOptions['timing']>;

export class Quiescence {
  /** When a replica last received a message or was woken by its timer. */
  stirredAt = 0;
  readonly crowd: Crowd | undefined;
  readonly #world: GroupWorld;
  readonly #random: SimRandom;
  /** Nodes whose current process has no leases between servers. */
  readonly #withoutLeases = new Set<GroupNode>();
  readonly #patienceMs = new Map<GroupNode, () => number>();
  #down: GroupNode | undefined;
  /**
   * A leader notices a restart only by finding the connection closed at a heartbeat, or by the next grant. So
   * a node that restarts between two heartbeats keeps its leases, as every real server does.
   */
  #restartsAtOnce: GroupNode | undefined;

  constructor(world: GroupWorld) {
    this.#world = world;
    this.#random = new SimRandom(world.seed ^ 0x901e7);
    const { crowded } = world.options;
    this.crowd = crowded === undefined ? undefined : new Crowd(world, crowded);
  }

  /** All wall clocks stay within the margin of the closed SCN. */
  get hasSyncedClocks(): boolean {
    const { quiescence, clock, harsh } = this.#world.options;
    return quiescence?.hasSmallSkew === true && !clock.hasWallJumps && harsh === undefined;
  }

  skewMicros(drawn: number): number {
    return this.hasSyncedClocks ? drawn % (closedScnMarginMs * 1_000) : drawn;
  }

  /** The options of a log stream in a process that starts now. */
  optionsOf(node: GroupNode, clock: Clock, net: MemberNet, timing: Timing): Partial<LogStreamOptions> {
    const { quiescence } = this.#world.options;
    this.#withoutLeases.delete(node);
    this.#patienceMs.delete(node);
    const drawsNone = quiescence?.hasNodesWithoutLeases === true && this.#random.chance(1, 3);
    if (quiescence === null || (drawsNone && node !== this.#restartsAtOnce)) {
      this.#withoutLeases.add(node);
      return { timing };
    }
    const services = streamServices({
      clock,
      net: this.crowd?.watch(node, net) ?? net,
      timing,
      isConnected: id => this.#world.node(id).isUp,
      boot: `${node.id} ${this.#world.loop.steps}`,
      logger: silentLogger,
    });
    this.#patienceMs.set(node, () => services.leases.patienceMs(clock.now()));
    // Another stream, so that the server answers heartbeats while this replica is not open.
    services.leases.join({
      key: { tenantId: tenantId(1), stream: logStreamId(1) },
      onRest: () => {},
      onOffer: () => {},
      onExpired: () => {},
      onWake: () => {},
    });
    this.crowd?.fill(node, clock, services);
    const { afterMs } = quiescence;
    return { timing: { ...timing, quiesceAfterMs: afterMs }, services, releaseAfterMs: afterMs };
  }

  /** The node's server has been late, and adds time to its timeouts. */
  isPatient(node: GroupNode): boolean {
    return (this.#patienceMs.get(node)?.() ?? 0) > 0;
  }

  /** How long clients only read from now on; mostly 0. */
  lullMs(): number {
    const { quiescence, leaseMs } = this.#world.options;
    if (quiescence === null || !this.#random.chance(1, quiescence.lullEvery)) return 0;
    return this.#random.between(leaseMs, leaseMs * 6);
  }

  /** Now and then a higher layer has news for the followers. */
  hasNews(): boolean {
    return this.#world.options.quiescence !== null && this.#random.chance(1, 16);
  }

  /** Any message that is not a log stream's. */
  sent(from: NodeId, to: NodeId, payload: Uint8Array): void {
    const node = this.#world.node(from);
    if (node.life?.log.isParked !== true || node.view?.leader !== to) return;
    const message = decodeServerLease(payload);
    if (message.kind === 'grant') node.parkedGrantAt = message.stamp.at;
  }

  keepsDown(node: GroupNode): boolean {
    return node === this.#down;
  }

  /** Call when the replicas are equal. They are equal again on return. */
  play(): void {
    const world = this.#world;
    const config = world.leader()?.life?.log.state().config;
    if (config === undefined || config.arbiter !== null) return;
    if (replicasOf(config).some(id => this.#withoutLeases.has(world.node(id)))) return;
    q2(world, 'a healthy group');
    world.counts.silences += 1;
    // Damage that no replica has read yet would be a second fault.
    if (config.members.length < 3 || world.nodes.some(node => node.isRotten)) return;
    this.#loseMessages();
    if (this.crowd !== undefined) for (let round = 0; round < 2; round++) this.#interrupt(this.crowd, round);
    if (this.#random.chance(1, 2)) this.#loseMember(world.node(this.#random.pick(replicasOf(config))));
    else if (this.#random.chance(1, 3)) this.#stallLeader(must(world.leader(), 'a quiet leader'));
  }

  /**
   * For a while after a write, all messages of one kind are lost. The leases between servers are not
   * disturbed.
   */
  #loseMessages(): void {
    const world = this.#world;
    const kinds = ['push', 'ack', 'commit'];
    this.#writeLosing(
      kinds[world.seed % kinds.length],
      must(world.leader(), 'a quiet leader'),
      world.options.leaseMs,
    );
    q7(world);
    q2(world, 'a group that lost messages');
  }

  #writeLosing(kind: string, leader: GroupNode, ms: number): void {
    const world = this.#world;
    world.note(`every ${kind} is lost in a quiet group`);
    world.net.loses = (_from, _to, payload) => decodePalfMessage(payload).kind === kind;
    world.load.writeAt(leader);
    world.runFor(ms);
    world.net.loses = undefined;
  }

  /** The leases between servers expire, and then the servers are back. */
  #interrupt({ counts }: Crowd, round: number): void {
    const world = this.#world;
    // Tickets are withdrawn oldest first, and this makes the real stream's the newest.
    world.leader()?.life?.log.stir();
    q2(world, 'a group with news');
    const leader = must(world.leader(), 'a quiet leader');
    const briefMs = (world.options.leaseMs * this.#random.between(10, 22)) / 10;
    const kinds = ['pause', 'brief cut', 'long cut', 'brief cut', 'freeze'] as const;
    switch (must(kinds[(2 * world.seed + round) % kinds.length], 'a kind of outage')) {
      case 'pause':
        this.#pause([leader], briefMs);
        counts.leaderPauses += 1;
        break;
      case 'freeze':
        this.#pause(world.nodes, serverLeaseGapMsMax + 2 * briefMs);
        counts.siteFreezes += 1;
        break;
      case 'brief cut':
        this.#isolate(leader, () => world.runFor(briefMs));
        break;
      case 'long cut':
        this.#isolate(leader, () => {
          const isReplaced = () => leader.view?.role !== 'leader' && world.leader() !== undefined;
          q3(world, deadlineFromNow(world)(8), 'one leader, on the side of the majority', isReplaced);
        });
        counts.leaderIsolations += 1;
    }
    q3(world, deadlineFromNow(world)(30), 'equal replicas', () => isConverged(world));
    q2(world, 'a group whose leases expired');
  }

  #pause(nodes: readonly GroupNode[], ms: number): void {
    this.#world.note(`${nodes.map(({ id }) => id).join(' ')} paused for ${ms} in a quiet group`);
    for (const { time } of nodes) time.pauseFor(ms);
    this.#world.runFor(ms);
  }

  #isolate({ id }: GroupNode, meanwhile: () => void): void {
    const { net, nodes } = this.#world;
    this.#world.note(`${id} is cut off in a quiet group`);
    for (const other of nodes) {
      net.cut(id, other.id);
      net.cut(other.id, id);
    }
    meanwhile();
    this.#world.note(`${id} is connected again`);
    net.heal();
  }

  /**
   * The first write after the silence finds the disk stuck (E9). Its push is lost, so only a timer steps the
   * leader.
   */
  #stallLeader(leader: GroupNode): void {
    const world = this.#world;
    const stallMs = world.options.leaseMs * 3;
    world.note(`the disk of ${leader.id} stalls in a quiet group`);
    leader.disk.stalledUntil = world.loop.now + stallMs;
    this.#writeLosing('push', leader, stallMs * 0.9);
    e9Resting(world);
    q3(world, deadlineFromNow(world)(30), 'equal replicas', () => isConverged(world));
  }

  #loseMember(node: GroupNode): void {
    const world = this.#world;
    const staysDown = this.#random.chance(2, 3);
    world.note(`${node.id} dies in a quiet group`);
    this.#down = node;
    node.crash('process');
    if (!staysDown) {
      this.#restartsAtOnce = node;
      this.#start(node);
    }
    q3(world, deadlineFromNow(world)(8), 'a leader', () => world.leader() !== undefined);
    if (staysDown) {
      const leader = world.leader();
      if (leader !== undefined) world.load.writeAt(leader);
      q2(world, 'a group with a dead server');
      this.#start(node);
    }
    q3(world, deadlineFromNow(world)(30), 'equal replicas', () => isConverged(world));
    world.counts.quietDeaths += 1;
  }

  #start(node: GroupNode): void {
    this.#down = undefined;
    node.boot();
  }
}
