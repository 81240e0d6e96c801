/**
 * Gathers a busy leader's pushes to the follower that its commits do not need. That follower then handles one
 * message, one flush and one acknowledgement for several commits, which they cannot share otherwise.
 *
 * The follower that acknowledged first gets every push at once. Gathered log usually leaves together with one
 * of those, so the two compete again. If the first fails, one commit waits for up to `pushDelayMsMax`, and
 * the other takes its place. To the core this is a slow network.
 */
import { type MonoMs, monoMs, type NodeId } from '../base/scalars.ts';
import { samePosition } from '../codec/clog.ts';
import type { PalfMessageOf } from '../codec/palf-message.ts';
import type { PalfSend } from '../palf/effects.ts';
import { delayedPushBytesMax, pushDelayMsMax } from './limits.ts';
import type { StreamAlarm, StreamTimers } from './stream-timers.ts';

type Push = PalfMessageOf<'push'>;

interface PushingStream {
  /** Whether log for `to` may wait, because `first` completes the majority. */
  mayDelay(to: NodeId, first: NodeId): boolean;
  send(push: PalfSend): void;
}

export class DelayedPushes {
  readonly #stream: PushingStream;
  readonly #alarm: StreamAlarm;
  /** The follower that was the first to flush the newest acknowledged log. */
  #first: NodeId | undefined;
  #flushed = 0;
  #proposal = 0;
  #pushedAt = -Infinity;
  #held: { readonly to: NodeId; readonly dueAt: MonoMs; message: Push } | undefined;

  constructor(timers: StreamTimers, stream: PushingStream) {
    this.#stream = stream;
    this.#alarm = timers.alarm(() => this.#release());
  }

  onAck(from: NodeId, { proposal, flushed }: PalfMessageOf<'ack'>): void {
    // The log of another term may be shorter.
    if (proposal === this.#proposal && flushed <= this.#flushed) return;
    this.#proposal = proposal;
    this.#flushed = flushed;
    this.#first = from;
    if (this.#held?.to === from) this.#release();
  }

  /** Call for every message. Returns false if the caller must send it, which is then in order. */
  take({ to, message }: PalfSend, now: MonoMs): boolean {
    const first = this.#first;
    if (message.kind === 'push' && first !== undefined && to !== first && this.#stream.mayDelay(to, first))
      return this.#gather(to, message, now);
    if (this.#held?.to === to) this.#release();
    return false;
  }

  /** Drops the gathered log. */
  stop(): void {
    this.#held = undefined;
    this.#alarm.cancel();
  }

  #gather(to: NodeId, push: Push, now: MonoMs): boolean {
    const nextPushAt = now + (now - this.#pushedAt);
    this.#pushedAt = now;
    const held = this.#held;
    if (held?.to === to && continues(held.message, push)) {
      held.message = { ...push, prev: held.message.prev, groups: held.message.groups.concat(push.groups) };
      if (nextPushAt >= held.dueAt) this.#release();
      return true;
    }
    this.#release();
    const dueAt = monoMs(now + pushDelayMsMax);
    if (nextPushAt >= dueAt || !isSmall(push, push)) return false;
    this.#held = { to, dueAt, message: push };
    this.#alarm.set(dueAt);
    return true;
  }

  #release(): void {
    const held = this.#held;
    this.stop();
    if (held !== undefined) this.#stream.send(held);
  }
}

/** False for a probe, which has no groups. */
const isSmall = (first: Push, last: Push): boolean =>
  (last.groups.at(-1)?.end.lsn ?? Infinity) - first.prev.lsn <= delayedPushBytesMax;

const continues = (held: Push, next: Push): boolean =>
  held.proposal === next.proposal &&
  samePosition(held.groups.at(-1)?.end ?? held.prev, next.prev) &&
  isSmall(held, next);
