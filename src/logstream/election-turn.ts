/**
 * One log stream's place in the `ElectionQueue`. Until its turn, the stream is dormant: the timer that would
 * start an election is held back, and so is what would wake a quiet leader. The turn lasts until the stream
 * is quiet again, or its log grows.
 *
 * An urgent turn whose pre-vote gets no answer ends with that round, so streams without a majority do not
 * hold up the others. Any other turn goes on, since the voter may be overloaded, and each pre-vote can start
 * an election there. Support that arrives after the turn is dropped, and earns the stream another turn: a
 * slow voter would otherwise start all elections at once.
 */
import type { MonoMs, NodeId } from '../base/scalars.ts';
import type { Rank, Urgency } from '../base/urgency.ts';
import type { PalfMessage } from '../codec/palf-message.ts';
import type { PalfCore } from '../palf/core.ts';
import type { Candidate, ElectionQueue, ElectionRank } from './election-queue.ts';
import { supportKeptMs } from './limits.ts';

export interface ElectingStream extends Pick<PalfCore, 'election' | 'activity' | 'isMisplaced'> {
  now(): MonoMs;
  isCanvassing(): boolean;
  /** Delivers the timer to the core, after all other input that was held back. */
  wake(): void;
  seekSuccessor(): void;
}

/** An idle tenant's rank depends on the course of its election. */
const electionRanks: Record<Rank, ElectionRank | undefined> = {
  client: 'urgent',
  guest: 'urgent',
  unshipped: 'owing',
  peer: 'answered',
  owed: 'answered',
  idle: undefined,
};

export class ElectionTurn implements Candidate {
  readonly #queue: ElectionQueue;
  readonly #stream: ElectingStream;
  readonly #urgency: Urgency;
  readonly #unwatch: () => void;
  readonly #isAlwaysUrgent: boolean;
  /** `misplaced`: an idle leader waits for a turn in which to move to its primary zone. */
  #state: 'out' | 'waiting' | 'misplaced' | 'running' | 'settling' = 'out';
  #rank: ElectionRank = 'first';
  /** Another voter is ready for an election. */
  #isAnswered = false;
  /** The core asks for no other timer before it has had this one. */
  #isAlarmHeld = false;
  #supported: { readonly node: NodeId; readonly at: MonoMs } | undefined;

  constructor(queue: ElectionQueue, stream: ElectingStream, urgency: Urgency, isUrgent: boolean) {
    this.#queue = queue;
    this.#stream = stream;
    this.#urgency = urgency;
    this.#unwatch = urgency.watch(() => this.#promote(this.#rank));
    this.#isAlwaysUrgent = isUrgent;
  }

  get isDormant(): boolean {
    return this.#state === 'waiting' && this.#isDue;
  }

  get #isDue(): boolean {
    return this.#stream.election(this.#stream.now()) === 'due';
  }

  /** The core's timer has expired. */
  onAlarm(): void {
    if (!this.#isDue) return this.#wake();
    this.#isAlarmHeld = true;
    if (this.#state !== 'running') return this.onOverdue();
    const isPromising = this.#rank !== 'urgent' || this.#isAnswered || !this.#stream.isCanvassing();
    if (isPromising && this.#queue.isElecting(this)) return this.#wake();
    this.#isAnswered = false;
    this.#wait('retry');
  }

  /** The lease between two servers no longer covers this quiet stream. */
  onOverdue(): void {
    if (this.#state !== 'waiting') this.#wait('first');
  }

  /** False if the core must not get the message. */
  mayDeliver(from: NodeId, message: PalfMessage): boolean {
    if (message.kind === 'canvass') return message.round !== 1 || !this.#supportsOther(from);
    const isAnswer = message.kind === 'support' || (message.kind === 'oppose' && !message.hard);
    if (!isAnswer || (this.#state !== 'waiting' && this.#state !== 'running')) return true;
    this.#isAnswered = true;
    this.#promote('answered');
    return this.#state !== 'waiting';
  }

  onSupportSent(node: NodeId): void {
    this.#supported = { node, at: this.#stream.now() };
  }

  /**
   * A request can reach any replica, whose pre-vote makes a better candidate start its own. A split vote
   * would cost one lease period.
   */
  #supportsOther(node: NodeId): boolean {
    const last = this.#supported;
    return last !== undefined && last.node !== node && this.#stream.now() - last.at < supportKeptMs;
  }

  admit(): void {
    if (this.#state === 'misplaced') {
      this.#settle();
      this.#stream.seekSuccessor();
    } else if (this.#isDue) {
      this.#state = 'running';
      this.#wake();
    } else {
      this.leave();
      if (this.#isAlarmHeld) this.#wake();
    }
  }

  /** Call after each step. */
  review(now: MonoMs): void {
    if (this.#state === 'waiting') {
      if (this.#stream.election(now) === 'due') return;
      this.#settle();
      if (this.#isAlarmHeld) return this.#wake();
    }
    if (this.#state === 'running' && this.#stream.election(now) !== 'none') return;
    const hasTurn = this.#state === 'running' || this.#state === 'settling';
    const isSettling = hasTurn && this.#stream.activity() === 'awake';
    if (this.#stream.isMisplaced() && !(isSettling && this.#queue.hasWaiting)) {
      if (this.#state === 'misplaced') return;
      this.#state = 'misplaced';
      this.#queue.enter(this, 'transfer');
    } else if (!isSettling) {
      if (this.#state !== 'out') this.leave();
    } else if (this.#state === 'running') this.#settle();
  }

  /** The log grows. What the stream costs from here on is not recovery. */
  onWrite(): void {
    if (this.#state === 'settling') this.leave();
  }

  close(): void {
    this.#unwatch();
    this.leave();
  }

  leave(): void {
    this.#state = 'out';
    this.#isAnswered = false;
    this.#queue.leave(this);
  }

  #settle(): void {
    this.#state = 'settling';
    this.#isAnswered = false;
    this.#queue.settle(this);
  }

  #wake(): void {
    this.#isAlarmHeld = false;
    this.#stream.wake();
  }

  /** A waiting stream keeps its place unless its rank changes. */
  #promote(rank: ElectionRank): void {
    if (this.#state === 'waiting' && this.#rankOr(rank) !== this.#rank) this.#wait(rank);
  }

  #wait(rank: ElectionRank): void {
    this.#state = 'waiting';
    this.#rank = this.#rankOr(rank);
    this.#queue.enter(this, this.#rank);
  }

  #rankOr(rank: ElectionRank): ElectionRank {
    return this.#isAlwaysUrgent ? 'urgent' : (electionRanks[this.#urgency.rank] ?? rank);
  }
}
