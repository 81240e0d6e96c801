/**
 * The tail cache: keeps the newest durable log in memory, so that readers near the end do not read from disk.
 * It holds whole, contiguous groups, oldest first. Its size is bounded, and an idle stream keeps a few KiB.
 *
 * The group count is capped too, so that V8 frees entries in the young generation. Entries that survive two
 * minor GCs are promoted; at 2 MiB of small groups that caused a major GC every 5 s.
 *
 * Must never keep a large buffer alive for one small group in it, such as a socket's read buffer or the
 * process's buffer pool. Such groups are copied into this stream's own memory.
 */
import { must } from '../base/assert.ts';
import type { LogChunk } from '../base/log-access.ts';
import type { Lsn, MonoMs } from '../base/scalars.ts';
import type { ClosedGroup } from '../codec/group-builder.ts';
import { tailBytesIdle, tailBytesMax, tailGroupsMax, tailKeepMs } from './limits.ts';

interface TailGroup {
  readonly group: ClosedGroup;
  readonly at: MonoMs;
}

/** Dead slots at the front are dropped when there are this many of them, and they are half of all. */
const compactAt = 256;
/** Small groups are copied into slabs of this size. */
const slabBytes = 4_096;

const noSlab = new Uint8Array(0);

export class LogTail {
  #groups: (TailGroup | undefined)[] = [];
  #head = 0;
  #bytes = 0;
  #slab = noSlab;
  #slabUsed = 0;

  push(groups: readonly ClosedGroup[], now: MonoMs): void {
    for (const group of groups) {
      this.#groups.push({ group: this.#own(group), at: now });
      this.#bytes += group.bytes.length;
    }
    const isTooOld = (oldest: TailGroup) => this.#bytes > tailBytesIdle && now - oldest.at > tailKeepMs;
    for (let oldest = this.#groups[this.#head]; oldest !== undefined; oldest = this.#groups[this.#head]) {
      const fits = this.#bytes <= tailBytesMax && this.#groups.length - this.#head <= tailGroupsMax;
      if (fits && !isTooOld(oldest)) break;
      this.#bytes -= oldest.group.bytes.length;
      this.#groups[this.#head] = undefined;
      this.#head += 1;
    }
    const isHalfDead = this.#head >= compactAt && this.#head * 2 >= this.#groups.length;
    if (isHalfDead || this.#head === this.#groups.length) {
      this.#groups = this.#groups.slice(this.#head);
      this.#head = 0;
    }
  }

  /** Returns the group in a buffer that is freed together with its neighbours. */
  #own(group: ClosedGroup): ClosedGroup {
    const { bytes } = group;
    if (bytes.length > slabBytes || bytes.buffer.byteLength <= 2 * bytes.length) return group;
    if (this.#slabUsed + bytes.length > this.#slab.length) {
      this.#slab = new Uint8Array(slabBytes);
      this.#slabUsed = 0;
    }
    const own = this.#slab.subarray(this.#slabUsed, this.#slabUsed + bytes.length);
    own.set(bytes);
    this.#slabUsed += bytes.length;
    return { start: group.start, end: group.end, proposalId: group.proposalId, bytes: own };
  }

  /** Forgets the log after `to`. */
  cut(to: Lsn): void {
    while (this.#groups.length > this.#head) {
      const last = must(this.#groups.at(-1), 'last group').group;
      if (last.end.lsn <= to) return;
      this.#bytes -= last.bytes.length;
      this.#groups.pop();
    }
  }

  /**
   * Groups from the one that holds byte `from` on, up to `bytesMax` (at least one group), none beyond `end`.
   * Undefined if `from` is not in memory.
   */
  read(from: Lsn, bytesMax: number, end: Lsn): LogChunk | undefined {
    const first = this.#find(from);
    if (first === undefined) return undefined;
    const { count, bytes } = this.#measure(first, bytesMax, end);
    if (count === 0) return undefined;
    const only = this.#at(first);
    const { start } = only;
    if (count === 1) return { start, end: only.end, bytes: only.bytes };
    const joined = new Uint8Array(bytes);
    let offset = 0;
    for (let index = first; index < first + count; index++) {
      const group = this.#at(index);
      joined.set(group.bytes, offset);
      offset += group.bytes.length;
    }
    return { start, end: this.#at(first + count - 1).end, bytes: joined };
  }

  /** As `read`, the groups themselves. */
  groups(from: Lsn, bytesMax: number, end: Lsn): readonly ClosedGroup[] | undefined {
    const first = this.#find(from);
    if (first === undefined) return undefined;
    const { count } = this.#measure(first, bytesMax, end);
    if (count === 0) return undefined;
    return Array.from({ length: count }, (_, index) => this.#at(first + index));
  }

  #measure(first: number, bytesMax: number, end: Lsn): { count: number; bytes: number } {
    let count = 0;
    let bytes = 0;
    for (let index = first; index < this.#groups.length; index++) {
      const group = this.#at(index);
      if (group.end.lsn > end || (count > 0 && bytes + group.bytes.length > bytesMax)) break;
      count += 1;
      bytes += group.bytes.length;
    }
    return { count, bytes };
  }

  #at(index: number): ClosedGroup {
    return must(this.#groups[index], 'tail group').group;
  }

  /** Index of the group that holds byte `from`. */
  #find(from: Lsn): number | undefined {
    let low = this.#head;
    let high = this.#groups.length - 1;
    while (low <= high) {
      const middle = (low + high) >>> 1;
      const group = this.#at(middle);
      if (from < group.start.lsn) high = middle - 1;
      else if (from >= group.end.lsn) low = middle + 1;
      else return middle;
    }
    return undefined;
  }
}
