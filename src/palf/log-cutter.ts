/**
 * Truncates a replica's log in crash-safe steps: wait until no write is in flight, durably record the
 * truncation (with the change it belongs to), discard the bytes, and record that it is done. Nothing may be
 * written after the truncation point until the last step is durable, because the next start would truncate it
 * too.
 */
import { assert, must } from '../base/assert.ts';
import type { LogPosition } from '../base/log-access.ts';
import type { MonoMs } from '../base/scalars.ts';
import type { MetaWriter } from './meta-writer.ts';
import type { Outbox } from './outbox.ts';
import type { ReplicaLog } from './replica-log.ts';

interface Cut {
  readonly to: LogPosition;
  /** In a flashback, the committed end moves back too. */
  readonly flashback: boolean;
  /** Also discards invalid bytes after the end of the log. */
  readonly erase?: boolean;
  /** Makes the changes that become durable together with the decision. */
  readonly decide: () => void;
  readonly done: () => void;
}

type State = 'idle' | 'waiting' | 'deciding' | 'cutting' | 'noting';

export class LogCutter {
  readonly #log: ReplicaLog;
  readonly #meta: MetaWriter;
  readonly #out: Outbox;
  #state: State = 'idle';
  #cut: Cut | undefined;
  #truncateIo = 0;
  #startedAt: MonoMs | undefined;

  constructor(log: ReplicaLog, meta: MetaWriter, out: Outbox) {
    this.#log = log;
    this.#meta = meta;
    this.#out = out;
    if (meta.durable.truncateTo === null) return;
    // Recovery has already discarded the bytes.
    this.#state = 'noting';
    meta.change({ truncateTo: null });
  }

  get isBusy(): boolean {
    return this.#state !== 'idle';
  }

  /** The end of the log after the truncation in progress. */
  get endsAt(): LogPosition | undefined {
    return this.#cut?.to;
  }

  /** The start time of the truncation I/O in flight. */
  get writingSince(): MonoMs | undefined {
    return this.#startedAt;
  }

  /** Truncates the log to `to`. Log that is not yet submitted to the disk is dropped at once. */
  begin(cut: Cut): void {
    assert(this.#state === 'idle', 'one cut at a time');
    assert(cut.flashback || cut.to.lsn >= this.#log.committed.lsn, 'no cut under the committed end');
    this.#cut = cut;
    this.#state = 'waiting';
    this.#log.dropUnsubmitted();
    this.advance();
  }

  /** Cancels a truncation that is not decided yet, because a new leader has appeared. */
  cancelWaiting(): void {
    if (this.#state !== 'waiting') return;
    this.#state = 'idle';
    this.#cut = undefined;
  }

  /** Continues a truncation that was waiting for a write to end. */
  advance(): void {
    if (this.#state !== 'waiting' || this.#log.isFlushing) return;
    const cut = must(this.#cut, 'cut');
    cut.decide();
    if (this.#log.flushed.lsn <= cut.to.lsn && cut.erase !== true) return this.#finish(cut);
    this.#state = 'deciding';
    this.#meta.change({ truncateTo: cut.to });
  }

  /** Call when an image has become durable. */
  metaDurable(now: MonoMs): void {
    const { truncateTo } = this.#meta.durable;
    if (this.#state === 'deciding' && truncateTo !== null) {
      const { to, flashback } = must(this.#cut, 'cut');
      this.#state = 'cutting';
      this.#truncateIo = this.#out.nextId();
      this.#startedAt = now;
      this.#out.push({ kind: 'truncateLog', ioId: this.#truncateIo, to, flashback });
    } else if (this.#state === 'noting' && truncateTo === null) {
      const cut = this.#cut;
      if (cut === undefined) this.#state = 'idle';
      else this.#finish(cut);
    }
  }

  /** Whether this completes the truncation in flight. */
  truncated(ioId: number): boolean {
    if (this.#state !== 'cutting' || ioId !== this.#truncateIo) return false;
    const { to, flashback } = must(this.#cut, 'cut');
    const from = (flashback ? this.#log.committed : this.#log.flushed).lsn;
    this.#startedAt = undefined;
    this.#log.cut(to);
    this.#state = 'noting';
    this.#meta.change({ truncateTo: null });
    this.#out.trace({ event: flashback ? 'flashback' : 'truncate', from, to: to.lsn });
    return true;
  }

  #finish(cut: Cut): void {
    this.#state = 'idle';
    this.#cut = undefined;
    cut.done();
  }
}
