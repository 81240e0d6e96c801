/**
 * The sliding window: log that is ordered but not yet durable. It assigns LSNs and SCNs, closes groups,
 * accepts groups written by other replicas, and decides what the next durable write contains. One write is in
 * flight at a time. Entries ordered in the meantime are coalesced into the next one, so the batch size adapts
 * to the disk (feedback freeze).
 *
 * A group header records the committed end known to its writer, and the scanner treats that as proof of what
 * was durable before the group. A leader may know of commits in log that this replica is only now writing, in
 * the same write. The committed end in such a header is lowered to the start of the write; otherwise a torn
 * write would look like corruption.
 *
 * Maintains L5 (accepted ≥ submitted ≥ flushed), L6 (no gaps, SCNs advance) and L9 (bounded).
 */
import { assert, must } from '../base/assert.ts';
import { entryBodyBytesMax, flushBytesMax, groupBytesMax } from '../base/limits.ts';
import type { LogPosition, NewEntry } from '../base/log-access.ts';
import { type Lsn, type ProposalId, type Scn, scn } from '../base/scalars.ts';
import { blockRoom } from '../codec/block-header.ts';
import {
  adoptGroup,
  committedEndOf,
  type Group,
  groupHeaderBytes,
  paddingGroup,
  withCommittedEnd,
} from '../codec/clog.ts';
import { entryHeadBytesMax } from '../codec/clog-entry.ts';
import { type ClosedGroup, EntryBody, GroupBuilder } from '../codec/group-builder.ts';
import { splitBytesMin, windowBytesMax, windowGroupsMax } from './limits.ts';

/** A durable write in progress. */
export interface Flush {
  readonly ioId: number;
  readonly start: LogPosition;
  readonly end: LogPosition;
  readonly groups: readonly ClosedGroup[];
}

/** Fields of a group header that belong to the writing replica at this moment. */
export interface GroupOwner {
  readonly proposalId: ProposalId;
  readonly committedEnd: Lsn;
}

export class SlidingWindow {
  readonly #room: number;
  /** The end of the last closed group. */
  #tail: LogPosition;
  #flushed: LogPosition;
  #open: GroupBuilder | undefined;
  #closed: ClosedGroup[] = [];
  #inFlight: Flush | undefined;
  readonly #onClosed: (group: ClosedGroup) => void;

  /** @param onClosed Called, in order, for every group that is added at the tail. */
  constructor(end: LogPosition, blockBytes: number, onClosed: (group: ClosedGroup) => void = () => {}) {
    this.#room = blockRoom(blockBytes);
    this.#onClosed = onClosed;
    this.#tail = end;
    this.#flushed = end;
  }

  get tail(): LogPosition {
    return this.#tail;
  }

  get flushed(): LogPosition {
    return this.#flushed;
  }

  /** End of everything ordered. */
  get maxLsn(): Lsn {
    return this.#open?.endLsn ?? this.#tail.lsn;
  }

  get maxScn(): Scn {
    return this.#open?.maxScn ?? this.#tail.scn;
  }

  get isEmpty(): boolean {
    return this.#open === undefined && this.#closed.length === 0 && this.#inFlight === undefined;
  }

  get isFlushing(): boolean {
    return this.#inFlight !== undefined;
  }

  /** Whether this is the write in flight. */
  isWriting(ioId: number): boolean {
    return this.#inFlight?.ioId === ioId;
  }

  get pendingBytes(): number {
    return this.maxLsn - this.#flushed.lsn;
  }

  get pendingGroups(): number {
    return this.#closed.length + (this.#open === undefined ? 0 : 1) + (this.#inFlight?.groups.length ?? 0);
  }

  /** Whether `bytes` more may be ordered now; one oversized entry passes when nothing else is pending. */
  hasRoomFor(bytes: number): boolean {
    if (this.isEmpty) return true;
    return this.pendingGroups < windowGroupsMax && this.pendingBytes + bytes <= windowBytesMax;
  }

  /**
   * Assigns LSNs, and SCNs above `scnFloor`, to an entry's parts. Returns the last part's end and SCN. An
   * entry that is split begins a group, so that a failover can remove it and keep the entries before it.
   */
  order(entry: NewEntry, scnFloor: Scn, owner: GroupOwner): { readonly endLsn: Lsn; readonly scn: Scn } {
    const body = new EntryBody(entry.body);
    assert(body.left <= entryBodyBytesMax, 'an entry keeps to its size limit');
    if (this.#open !== undefined && this.#open.room < body.left) this.#closeOpen(owner);
    for (let first = true; ; first = false) {
      this.#open ??= this.#openGroup(body.left, owner);
      const open = this.#open;
      const take = Math.min(open.room, body.left);
      const last = take === body.left;
      const entryScn = scn(Math.max(open.maxScn + 1, scnFloor));
      const endLsn = open.add({ kind: entry.kind, first, last, scn: entryScn }, body, take);
      if (last) return { endLsn, scn: entryScn };
      this.#closeOpen(owner);
    }
  }

  /** The first of `groups` that does not lie inside one block of this log, if any. */
  firstMisplaced<G extends { readonly start: LogPosition; readonly bytes: Uint8Array }>(
    groups: readonly G[],
  ): G | undefined {
    return groups.find(group => {
      const left = this.#room - (group.start.lsn % this.#room) - group.bytes.length;
      return left < 0 || (left > 0 && left < groupHeaderBytes);
    });
  }

  /** Takes groups of another site, which continue this log. */
  adopt(groups: readonly Group[], committedEnd: Lsn): void {
    assert(this.#open === undefined, 'a log takes raw groups or entries, not both');
    for (const group of groups) {
      assert(group.start.lsn === this.#tail.lsn, 'raw groups continue the log');
      const bytes = adoptGroup(group, committedEnd);
      this.#push({ start: group.start, end: group.end, proposalId: group.header.proposalId, bytes });
    }
  }

  /** Takes groups of this log that another replica has, which continue it. */
  receive(groups: readonly ClosedGroup[]): void {
    assert(this.#open === undefined, 'only one replica orders');
    for (const group of groups) {
      assert(group.start.lsn === this.#tail.lsn, 'received groups continue the log');
      this.#push(group);
    }
  }

  /** Returns the groups from `from` on that are not yet durable: up to `bytesMax`, but at least one. */
  groupsFrom(from: Lsn, bytesMax: number): readonly ClosedGroup[] {
    const groups: ClosedGroup[] = [];
    let bytes = 0;
    const take = (group: ClosedGroup): boolean => {
      if (group.start.lsn < from) return true;
      if (groups.length > 0 && bytes + group.bytes.length > bytesMax) return false;
      groups.push(group);
      bytes += group.bytes.length;
      return true;
    };
    for (const group of this.#inFlight?.groups ?? []) if (!take(group)) return groups;
    for (const group of this.#closed) if (!take(group)) return groups;
    return groups;
  }

  /** Drops the log that was not submitted to the disk. */
  dropUnsubmitted(): void {
    this.#open = undefined;
    this.#closed = [];
    this.#tail = this.#inFlight?.end ?? this.#flushed;
  }

  /** Starts the next durable write, if none is in flight and something waits. It stays inside one block. */
  startFlush(ioId: number, owner: GroupOwner): Flush | undefined {
    if (this.#inFlight !== undefined) return undefined;
    if (this.#open !== undefined) this.#closeOpen(owner);
    const first = this.#closed[0];
    if (first === undefined) return undefined;
    let count = 1;
    let bytes = first.bytes.length;
    for (; count < this.#closed.length; count++) {
      const next = must(this.#closed[count], 'closed group');
      if (bytes + next.bytes.length > flushBytesMax || next.start.lsn % this.#room === 0) break;
      bytes += next.bytes.length;
    }
    const written = this.#closed.splice(0, count);
    const groups = written.map(group =>
      committedEndOf(group.bytes) <= first.start.lsn
        ? group
        : { ...group, bytes: withCommittedEnd(group.bytes, group.start.lsn, first.start.lsn) },
    );
    this.#inFlight = { ioId, start: first.start, end: must(groups.at(-1), 'last group').end, groups };
    return this.#inFlight;
  }

  /** Call when the write in flight is durable. */
  finishFlush(ioId: number): Flush {
    const flush = must(this.#inFlight, 'flush in flight');
    assert(flush.ioId === ioId, 'completions name the flush in flight');
    assert(flush.start.lsn === this.#flushed.lsn, 'flushes follow each other without a gap');
    this.#flushed = flush.end;
    this.#inFlight = undefined;
    return flush;
  }

  /** Call when the write in flight was abandoned. */
  giveUpFlush(ioId: number): void {
    assert(this.isWriting(ioId), 'completions name the flush in flight');
    this.#inFlight = undefined;
  }

  /** Truncates to an earlier end. Nothing may be pending. */
  cut(to: LogPosition): void {
    assert(to.lsn <= this.#flushed.lsn, 'a log is cut backwards');
    this.restart(to);
  }

  /** Restarts the log at another position. Nothing may be pending. */
  restart(to: LogPosition): void {
    assert(this.isEmpty, 'only a quiet log is cut');
    this.#tail = to;
    this.#flushed = to;
  }

  #closeOpen(owner: GroupOwner): void {
    const group = must(this.#open, 'open group').close(owner);
    this.#open = undefined;
    this.#push(group);
  }

  #push(group: ClosedGroup): void {
    this.#closed.push(group);
    this.#tail = group.end;
    this.#onClosed(group);
  }

  /**
   * Opens a group at the tail. Every group leaves space for a padding header after it, so that its block can
   * always be closed. If the rest of a block is too small for a useful part of the body, it is padded.
   */
  #openGroup(bodyBytes: number, owner: GroupOwner): GroupBuilder {
    const smallest = groupHeaderBytes + entryHeadBytesMax + Math.min(bodyBytes, splitBytesMin);
    const left = this.#room - (this.#tail.lsn % this.#room);
    if (left - groupHeaderBytes < smallest) {
      const bytes = paddingGroup(this.#tail, left, owner);
      const end = { ...this.#tail, lsn: (this.#tail.lsn + left) as Lsn };
      this.#push({ start: this.#tail, end, proposalId: owner.proposalId, bytes });
    }
    const room = this.#room - (this.#tail.lsn % this.#room);
    const bytesMax = Math.min(groupBytesMax, room - groupHeaderBytes);
    return new GroupBuilder(this.#tail, bytesMax, groupHeaderBytes + entryHeadBytesMax + bodyBytes);
  }
}
