/**
 * Messages of some kinds are lost, of one node or of all but one, while everything else passes: a leader
 * whose log reaches nobody keeps its lease, one that is behind hears of no other candidate. What only such a
 * node has is met when the others go on without it, under more than one leader, and all of them start again
 * with that one well before the rest.
 */
import type { NodeId } from '../../../src/base/scalars.ts';
import type { PalfMessage } from '../../../src/codec/palf-message.ts';
import { decodePalfMessage } from '../../../src/codec/palf-message-codec.ts';
import type { SimRandom } from '../../support/sim/random.ts';
import type { GroupNode } from './node.ts';
import type { Muffled } from './swarm.ts';
import type { GroupWorld } from './world.ts';

type Kind = PalfMessage['kind'];

/** Without these nobody else stands for election. */
const candidacies: readonly Kind[] = ['canvass', 'prepare'];

/** What is lost together. */
const talks: readonly (readonly Kind[])[] = [
  ['push'],
  candidacies,
  ['support', 'promise'],
  ['renew'],
  ['renewed'],
  ['config'],
  ['config-ack'],
  ['ack'],
  ['commit'],
  ['record'],
  ['fetched'],
];

interface Loss {
  readonly kinds: ReadonlySet<Kind>;
  readonly isLost: (from: NodeId, to: NodeId) => boolean;
}

export class Muffling {
  readonly #world: GroupWorld;
  readonly #random: SimRandom;
  readonly #losses = new Set<Loss>();
  #isOver = false;

  constructor(world: GroupWorld, random: SimRandom) {
    this.#world = world;
    this.#random = random;
  }

  begin(): void {
    const { muffling } = this.#world.options;
    if (muffling === null) return;
    this.#world.net.loses = (from, to, payload) => this.#loses(from, to, payload);
    this.#next(muffling);
  }

  /** Everything passes from here on. */
  end(): void {
    this.#isOver = true;
    this.#losses.clear();
  }

  #loses(from: NodeId, to: NodeId, payload: Uint8Array): boolean {
    const losses = [...this.#losses].filter(({ isLost }) => isLost(from, to));
    if (losses.length === 0) return false;
    const { kind } = decodePalfMessage(payload);
    return losses.some(({ kinds }) => kind !== 'problem' && kinds.has(kind));
  }

  #after(ms: number, run: () => void): void {
    this.#world.loop.after(ms, () => {
      if (!this.#isOver) run();
    });
  }

  /** Between so many leases and so many, in milliseconds. */
  #leases(from: number, to: number): number {
    const { leaseMs } = this.#world.options;
    return this.#random.between(Math.ceil(from * leaseMs), Math.ceil(to * leaseMs));
  }

  #next(options: Muffled): void {
    this.#after(this.#random.between(1, options.everyMs * 2), () => {
      if (options.changesModes) this.#world.modes.ask('APPEND');
      this.#after(this.#leases(0, 0.5), () => this.#muffle(options));
    });
  }

  #muffle(options: Muffled): void {
    const leader = this.#world.leader();
    const present = this.#world.nodes.filter(({ isGone }) => !isGone);
    const node = leader !== undefined && this.#random.chance(3, 4) ? leader : this.#random.pick(present);
    const ms = this.#leases(0.5, 2);
    if (this.#random.chance(1, 4)) this.#lose(this.#some(), `to ${node.id}`, ms, (_, to) => to === node.id);
    else this.#lose(this.#some(['push']), `from ${node.id}`, ms, from => from === node.id);
    this.#after(ms, () => {
      if (this.#random.chance(1, 4) || !node.isUp) this.#next(options);
      else this.#leave(node, options);
    });
  }

  /** Half of the time what matters most there. */
  #some(likely?: readonly Kind[]): readonly Kind[] {
    const first = likely !== undefined && this.#random.chance(1, 2) ? likely : this.#random.pick(talks);
    return this.#random.chance(1, 4) ? [...first, ...this.#random.pick(talks)] : first;
  }

  #lose(kinds: readonly Kind[], whose: string, ms: number, isLost: Loss['isLost']): void {
    const loss: Loss = { kinds: new Set(kinds), isLost };
    this.#world.note(`every ${kinds.join(', ')} ${whose} is lost for ${ms}`);
    this.#losses.add(loss);
    this.#after(ms, () => this.#losses.delete(loss));
  }

  /** With what it could not say. The others go on, and their leaders change. */
  #leave(node: GroupNode, options: Muffled): void {
    const { faults } = this.#world;
    const changes = this.#random.pick([0, 1, 2, 2]);
    const ms = this.#leases(2, 4) + changes * this.#leases(2, 3);
    faults.keepAway(node, ms);
    const termMs = ms / (changes + 1);
    if (options.changesModes) this.#after(termMs * 0.6 + this.#leases(0, 0.5), () => this.#world.modes.ask());
    for (let change = 1; change <= changes; change++)
      this.#after(termMs * change, () => {
        const leader = this.#world.leader();
        if (leader !== undefined) faults.keepAway(leader, this.#leases(0.05, 0.5));
      });
    this.#after(ms, () => {
      if (this.#random.chance(3, 4)) this.#startAnew(node, options);
      else this.#next(options);
    });
  }

  /** Everybody goes down, and this one is back well before the others. */
  #startAnew(first: GroupNode, options: Muffled): void {
    const { nodes, faults } = this.#world;
    const ms = this.#leases(1.5, 4);
    for (const node of nodes) if (node !== first) faults.keepAway(node, ms + this.#leases(0, 0.5));
    faults.comeBack(first);
    this.#after(ms + this.#leases(2, 4), () => this.#next(options));
    if (this.#random.chance(1, 4)) return;
    const kinds = this.#some(candidacies);
    this.#lose(kinds, `but from ${first.id}`, ms + this.#leases(1.5, 4), from => from !== first.id);
  }
}
