/**
 * Delays the commit notices of one leader. A push states the committed end too, so a notice that the next
 * push overtakes is never sent. The more streams of the server are busy, the later their next push comes, and
 * the longer a notice waits.
 *
 * To the core this is a slow network. No commit waits for a notice; only a follower's weak reads do.
 */
import { type MonoMs, monoMs, type NodeId } from '../base/scalars.ts';
import type { PalfSend } from '../palf/effects.ts';
import type { Clock } from '../platform/clock.ts';
import { noticeDelayMsMax, noticeDelayMsPerStream } from './limits.ts';
import { type StreamAlarm, StreamTimers } from './stream-timers.ts';

/** Counts the streams of a server that have delayed a notice recently. */
export interface BusyStreams {
  count: number;
}

export class CommitNotices {
  readonly #clock: Clock;
  readonly #busy: BusyStreams;
  readonly #send: (notice: PalfSend) => void;
  /** At most one for each follower. */
  readonly #waiting: PalfSend[] = [];
  #dueAt: MonoMs = monoMs(0);
  /** Set while this stream is busy. It is not reset for each notice, but checks `#dueAt` when it fires. */
  #alarm: StreamAlarm | undefined;

  constructor(clock: Clock, busy: BusyStreams, send: (notice: PalfSend) => void) {
    this.#clock = clock;
    this.#busy = busy;
    this.#send = send;
  }

  /** Replaces an earlier notice to that follower, and keeps its deadline. */
  delay(notice: PalfSend): void {
    if (this.#waiting.length === 0) {
      const delayMs = Math.min(noticeDelayMsMax, this.#busy.count * noticeDelayMsPerStream);
      this.#dueAt = monoMs(this.#clock.now() + delayMs);
    }
    this.#take(notice.to);
    this.#waiting.push(notice);
    if (this.#alarm !== undefined) return;
    this.#busy.count += 1;
    this.#alarm = StreamTimers.of(this.#clock).alarm(() => this.#ring());
    this.#alarm.set(this.#dueAt);
  }

  /** Call before sending any message. Only a push may overtake a notice, which must not outlast its term. */
  before({ to, message }: PalfSend): void {
    const notice = this.#take(to);
    if (notice !== undefined && message.kind !== 'push') this.#send(notice);
  }

  /** Drops the waiting notices. */
  stop(): void {
    this.#waiting.length = 0;
    if (this.#alarm === undefined) return;
    this.#alarm.cancel();
    this.#alarm = undefined;
    this.#busy.count -= 1;
  }

  #ring(): void {
    if (this.#waiting.length > 0 && this.#clock.now() < this.#dueAt) return this.#alarm?.set(this.#dueAt);
    for (const notice of this.#waiting) this.#send(notice);
    this.stop();
  }

  #take(to: NodeId): PalfSend | undefined {
    const at = this.#waiting.findIndex(notice => notice.to === to);
    return at < 0 ? undefined : this.#waiting.splice(at, 1)[0];
  }
}
