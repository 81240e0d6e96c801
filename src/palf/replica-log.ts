/**
 * A replica's log as seen by its core: the window of log that is not yet durable, the ends of the newest
 * groups, the proposal history and the committed position. It is independent of leadership.
 *
 * Maintains L5 (committed ≤ flushed ≤ tail; committed decreases only in a flashback) and L6.
 */
import { assert, must } from '../base/assert.ts';
import type { LogPosition, NewEntry, ProposalEra } from '../base/log-access.ts';
import type { Lsn, MonoMs, Scn } from '../base/scalars.ts';
import { type Group, samePosition } from '../codec/clog.ts';
import type { ClosedGroup } from '../codec/group-builder.ts';
import type { PalfSend } from './effects.ts';
import { windowBytesMax, windowGroupsMax } from './limits.ts';
import { LogEnds } from './log-ends.ts';
import type { Outbox } from './outbox.ts';
import { cutHistory, extendHistory, lastProposal } from './proposal-history.ts';
import { type GroupOwner, SlidingWindow } from './window.ts';

/** How groups that follow `prev` in another log fit this one. */
export type Fit =
  /** The groups continue the tail. Those that this log already has are left out. */
  | { readonly kind: 'continues'; readonly groups: readonly ClosedGroup[]; readonly matched: Lsn }
  /** This log diverges from the other after `at`. */
  | { readonly kind: 'parts'; readonly at: LogPosition }
  /** This log does not contain `prev` (any more, or yet), or has a different position there. */
  | { readonly kind: 'unknown' };

export class ReplicaLog {
  readonly #out: Outbox;
  readonly #window: SlidingWindow;
  readonly #index: LogEnds;
  /** The eras of all ordered log, including unflushed log. */
  #history: readonly ProposalEra[];
  #committed: LogPosition;
  #flushStartedAt: MonoMs | undefined;

  constructor(
    found: {
      readonly end: LogPosition;
      readonly committed: LogPosition;
      readonly tail: readonly LogPosition[];
      readonly history: readonly ProposalEra[];
    },
    blockBytes: number,
    out: Outbox,
  ) {
    assert(
      samePosition(found.tail.at(-1) ?? found.committed, found.end),
      'a log ends where its last group does',
    );
    this.#out = out;
    this.#history = found.history;
    this.#committed = found.committed;
    this.#index = new LogEnds([found.committed, ...found.tail]);
    this.#window = new SlidingWindow(found.end, blockBytes, group => {
      this.#index.push(group.end);
      this.#history = extendHistory(this.#history, group.proposalId, group.start.lsn);
    });
  }

  get tail(): LogPosition {
    return this.#window.tail;
  }

  get flushed(): LogPosition {
    return this.#window.flushed;
  }

  get committed(): LogPosition {
    return this.#committed;
  }

  get history(): readonly ProposalEra[] {
    return this.#history;
  }

  get maxLsn(): Lsn {
    return this.#window.maxLsn;
  }

  get maxScn(): Scn {
    return this.#window.maxScn;
  }

  get pendingBytes(): number {
    return this.#window.pendingBytes;
  }

  get pendingGroups(): number {
    return this.#window.pendingGroups;
  }

  /** True if all ordered log is durable. */
  get isFlushed(): boolean {
    return this.#window.isEmpty;
  }

  get isFlushing(): boolean {
    return this.#window.isFlushing;
  }

  get writingSince(): MonoMs | undefined {
    return this.#flushStartedAt;
  }

  /** The position at this LSN, if a group ends there and it is remembered. */
  find(at: Lsn): LogPosition | undefined {
    return this.#index.find(at);
  }

  /** The last remembered position at or before this LSN. */
  floor(at: Lsn): LogPosition | undefined {
    return this.#index.floor(at);
  }

  /** Whether this log contains exactly this position. Undefined if it is older than the remembered ones. */
  holds(position: LogPosition): boolean | undefined {
    if (position.lsn < this.#index.low.lsn) return undefined;
    const own = this.#index.find(position.lsn);
    return own !== undefined && samePosition(own, position);
  }

  /** The number of groups after the committed end. */
  get uncommittedGroups(): number {
    return this.#index.countBehind(this.#committed.lsn);
  }

  /** Whether `bytes` more may be ordered. Both unflushed and uncommitted log are bounded. */
  hasRoomFor(bytes: number): boolean {
    if (!this.#window.hasRoomFor(bytes)) return false;
    const uncommitted = this.maxLsn - this.#committed.lsn;
    if (uncommitted === 0) return true;
    return this.uncommittedGroups < windowGroupsMax && uncommitted + bytes <= windowBytesMax;
  }

  firstMisplaced<G extends { readonly start: LogPosition; readonly bytes: Uint8Array }>(
    groups: readonly G[],
  ): G | undefined {
    return this.#window.firstMisplaced(groups);
  }

  order(entry: NewEntry, floor: Scn, owner: GroupOwner): { readonly endLsn: Lsn; readonly scn: Scn } {
    return this.#window.order(entry, floor, owner);
  }

  adopt(groups: readonly Group[]): void {
    this.#window.adopt(groups, this.#committed.lsn);
  }

  receive(groups: readonly ClosedGroup[]): void {
    this.#window.receive(groups);
  }

  /** The first of the groups whose proposal id is below the one before it. */
  firstOutOfEra(
    groups: readonly { readonly start: LogPosition; readonly proposalId: number }[],
  ): Lsn | undefined {
    const first = groups[0];
    if (first === undefined) return undefined;
    let era = lastProposal(cutHistory(this.#history, first.start.lsn));
    for (const group of groups) {
      if (group.proposalId < era) return group.start.lsn;
      era = group.proposalId;
    }
    return undefined;
  }

  groupsFrom(from: Lsn, bytesMax: number): readonly ClosedGroup[] {
    return this.#window.groupsFrom(from, bytesMax);
  }

  /** How groups of another log fit this one. */
  fit(prev: LogPosition, groups: readonly ClosedGroup[]): Fit {
    if (this.holds(prev) !== true) return { kind: 'unknown' };
    let at = prev;
    for (const [index, group] of groups.entries()) {
      if (at.lsn === this.tail.lsn)
        return {
          kind: 'continues',
          groups: groups.slice(index),
          matched: must(groups.at(-1), 'last group').end.lsn,
        };
      if (this.holds(group.end) !== true) return { kind: 'parts', at };
      at = group.end;
    }
    return { kind: 'continues', groups: [], matched: at.lsn };
  }

  /** Starts the next durable write, if none is in flight and something waits. */
  startFlush(owner: GroupOwner, now: MonoMs, promise: (end: Lsn) => readonly PalfSend[]): boolean {
    if (this.#window.isFlushing) return false;
    const flush = this.#window.startFlush(this.#out.nextId(), owner);
    if (flush === undefined) return false;
    this.#flushStartedAt = now;
    const { ioId, start, end, groups } = flush;
    this.#out.push({ kind: 'appendLog', ioId, start, end, groups, thenSend: promise(end.lsn) });
    return true;
  }

  /** Whether this completes the durable write in flight. */
  finishFlush(ioId: number): boolean {
    if (!this.#window.isWriting(ioId)) return false;
    this.#window.finishFlush(ioId);
    this.#flushStartedAt = undefined;
    return true;
  }

  /** Abandons the write in flight, and all log that is queued after it. */
  giveUpFlush(ioId: number): void {
    this.#window.giveUpFlush(ioId);
    this.#flushStartedAt = undefined;
    this.dropUnsubmitted();
  }

  /** Advances the committed end to the last group at or before `at`, but never past the durable end. */
  commit(at: Lsn): void {
    if (at <= this.#committed.lsn) return;
    const end = must(this.#index.floor(at <= this.flushed.lsn ? at : this.flushed.lsn), 'committed end');
    if (end.lsn <= this.#committed.lsn) return;
    this.#committed = end;
    this.#index.trim(end.lsn);
    this.#out.push({ kind: 'commitTo', end });
  }

  /** Drops the log that was not submitted to the disk. It was never acknowledged as durable. */
  dropUnsubmitted(): void {
    this.#window.dropUnsubmitted();
    this.#forget(this.#window.tail);
  }

  /** Call after the log was truncated to `to` on disk. */
  cut(to: LogPosition): void {
    this.#window.cut(to);
    this.#forget(to);
    if (to.lsn < this.#committed.lsn) this.#committed = to;
  }

  /** A copy of another replica's database stands in for all log before `base`. */
  restart(base: LogPosition, history: readonly ProposalEra[]): void {
    this.#window.restart(base);
    this.#index.restart(base);
    this.#history = cutHistory(history, base.lsn);
    this.#committed = base;
  }

  #forget(end: LogPosition): void {
    this.#index.cut(end);
    this.#history = cutHistory(this.#history, end.lsn);
  }
}
