/**
 * Outages that take a fixed sequence of faults, too long for random faults to hit. A run plays one of them
 * after its quiet phase.
 */
import { isObError } from '../../../src/base/errors.ts';
import { codeOf } from '../../../src/platform/disk.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { deadlineFromNow } from './ending.ts';
import { g8 } from './invariants/g8-no-dead-end.ts';
import { isConverged } from './invariants/l11-replicas-end-equal.ts';
import type { GroupNode } from './node.ts';
import type { GroupWorld } from './world.ts';

/** How long a step of an outage may take before the outage is given up. */
const stepLeases = 4;

export class Outages {
  readonly #world: GroupWorld;
  readonly #random: SimRandom;
  readonly #down = new Set<GroupNode>();

  constructor(world: GroupWorld) {
    this.#world = world;
    this.#random = new SimRandom(world.seed ^ 0x07a6e);
  }

  keepsDown(node: GroupNode): boolean {
    return this.#down.has(node);
  }

  /** Call when the replicas are equal. They are equal again on return. */
  play(): void {
    const world = this.#world;
    const leader = world.leader();
    const config = leader?.life?.log.state().config;
    // Damage that no replica has read yet would be a second fault.
    if (leader === undefined || config === undefined || world.nodes.some(node => node.isRotten)) return;
    const followers = config.members.filter(id => id !== leader.id).map(id => world.node(id));
    const [learner] = config.learners;
    if (learner !== undefined && this.#random.chance(1, 2)) this.#replaceLearner(leader, world.node(learner));
    else if (followers.length === 2 && this.#random.chance(1, 3)) this.#cutPowerInRebuild(leader, followers);
    else if (followers.length > 0 && this.#random.chance(1, 4))
      this.#forgetRebuild(leader, this.#random.pick(followers));
    else return;
    for (const node of this.#down) this.#start(node);
    // A follower that its leader ignores falls behind only when the log grows.
    world.load.writeAt(world.leader() ?? leader);
    g8(world, deadlineFromNow(world), 'replicas that their leader counts', () => this.#isWhole);
  }

  /** The replicas are equal, and the leader knows it. */
  get #isWhole(): boolean {
    const view = this.#world.leader()?.view;
    if (view === undefined || !isConverged(this.#world)) return false;
    return view.peers.every(
      peer => peer.node === view.config.arbiter || (!peer.isImpaired && peer.flushed >= view.committed.lsn),
    );
  }

  /**
   * All three members lose power while one is rebuilt. The member that had no part in the rebuild stays down.
   */
  #cutPowerInRebuild(leader: GroupNode, followers: readonly GroupNode[]): void {
    const world = this.#world;
    const rebuilt = this.#random.pick(followers);
    world.rebuilds.begin(rebuilt, leader.id);
    if (!this.#reach(() => rebuilt.platter.meta()?.impaired === 'rebuilding')) return;
    this.#cutPower(rebuilt);
    // The leader goes on during a long copy, so its database passes the end of the replaced log.
    const replacedEnd = leader.appliedLsn;
    const isPast = (): boolean => (leader.platter.meta()?.base.lsn ?? 0) > replacedEnd;
    for (let writes = 0; writes < 3 && !isPast(); writes++) {
      world.load.writeAt(leader);
      world.runFor(world.options.leaseMs / 2);
      leader.checkpoint().catch((error: unknown) => this.#refused(error));
      world.runFor(world.options.leaseMs / 2);
    }
    if (!isPast() || world.leader() !== leader) return;
    for (const node of [leader, ...followers]) this.#cutPower(node);
    this.#start(leader);
    this.#start(rebuilt);
    world.counts.rebuildOutages += 1;
    g8(world, deadlineFromNow(world), 'a leader of two members', () => world.leader() !== undefined);
  }

  /** A follower reports that its rebuild has begun, and loses power before that is durable. */
  #forgetRebuild(leader: GroupNode, follower: GroupNode): void {
    const world = this.#world;
    follower.disk.stalledUntil = world.loop.now + world.options.leaseMs;
    follower.life?.log.beginRebuild().catch((error: unknown) => this.#refused(error));
    world.runFor(world.options.renewMs * 2);
    this.#cutPower(follower);
    if (leader.view?.peers.some(peer => peer.node === follower.id && peer.isImpaired) === true)
      world.counts.forgottenRebuilds += 1;
  }

  /** A learner that was rebuilt once loses its files, and its node gets an empty replica. */
  #replaceLearner(leader: GroupNode, learner: GroupNode): void {
    const world = this.#world;
    const { rebuilds } = world.counts;
    world.rebuilds.begin(learner, leader.id);
    const isRebuilt = this.#reach(() => world.counts.rebuilds > rebuilds && isConverged(world));
    // The leader hears of the rebuild with the next renewal, unless the learner is still silent after a
    // restart.
    world.runFor(world.options.renewMs * 2);
    const config = leader.life?.log.state().config;
    if (!isRebuilt || config === undefined) return;
    world.makeAnew(learner, { ...config, learners: config.learners.filter(id => id !== learner.id) });
    world.counts.replacedLearners += 1;
  }

  /** Checks after every event, because the state may last for only one disk write. */
  #reach(condition: () => boolean): boolean {
    const { loop, options } = this.#world;
    const bound = loop.now + options.leaseMs * stepLeases;
    this.#world.stepUntil(() => condition() || loop.now > bound);
    return condition();
  }

  #cutPower(node: GroupNode): void {
    this.#down.add(node);
    if (!node.isUp) return;
    this.#world.note(`${node.id} loses power`);
    node.crash('power');
  }

  #start(node: GroupNode): void {
    this.#down.delete(node);
    node.boot();
  }

  #refused(error: unknown): void {
    const isExpected = isObError(error) ? error.kind !== 'bug' : codeOf(error) !== undefined;
    if (!isExpected) this.#world.broke(error);
  }
}
