/**
 * Reads committed groups from block files and verifies each one. A read scans from the nearest known group
 * boundary in its block, or otherwise from the start of the block.
 */
import { groupBytesMax } from '../base/limits.ts';
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import { type Lsn, lsn, type Scn } from '../base/scalars.ts';
import { blockHeaderBytes, blockIdOf, blockStart, decodeBlockHeader } from '../codec/block-header.ts';
import {
  type ClogProblem,
  decodeGroup,
  decodeGroupHeader,
  groupHeaderBytes,
  isProblem,
  problem,
} from '../codec/clog.ts';
import type { ClosedGroup } from '../codec/group-builder.ts';
import type { BlockStore } from './block-store.ts';
import { KnownPositions } from './known-positions.ts';
import { blockReadBytes } from './limits.ts';

const smallSlackBytes = 16_384;

/**
 * Damage found by a read. `at` is the end of the last valid group, if known. `isHeaderLost` means that `at`
 * is the start of a block whose header is damaged.
 */
export type ReadProblem = ClogProblem & { readonly at?: LogPosition; readonly isHeaderLost?: boolean };

export interface ReadTargets {
  /** Receives the groups themselves. */
  readonly groups?: ClosedGroup[] | undefined;
  /** Receives the bytes, as in `LogReader.read`. */
  readonly into?: Uint8Array | undefined;
}

export class BlockReader {
  readonly #store: BlockStore;
  readonly #known = new KnownPositions();
  /** Counts truncations. A read that overlaps one caches no position, which may be in truncated log. */
  #cuts = 0;

  constructor(store: BlockStore) {
    this.#store = store;
  }

  /** Call with each batch of groups once it is durable, in log order. */
  onWritten(groups: readonly ClosedGroup[]): void {
    for (const { end } of groups) this.#known.onWritten(end);
  }

  /** Forgets the positions after `to`. */
  cut(to: Lsn): void {
    this.#cuts += 1;
    this.#known.cut(to);
  }

  /**
   * Reads groups, starting with the one that holds byte `from`, which is before `end`. Returns at least one,
   * up to `bytesMax`, inside one block and none beyond `end`.
   */
  async read(
    from: Lsn,
    bytesMax: number,
    end: Lsn,
    { groups, into }: ReadTargets = {},
  ): Promise<LogChunk | ReadProblem> {
    const cuts = this.#cuts;
    const near = await this.#near(from);
    if (isProblem(near)) return near;
    let position = near;
    let start: LogPosition | undefined;
    const parts: Uint8Array[] = [];
    let bytes = 0;
    const block = blockIdOf(from, this.#store.blockBytes);
    // Read a little extra, so that the last group is usually whole. A very large group needs more.
    let slack = smallSlackBytes;
    for (;;) {
      const wanted = start === undefined ? from - position.lsn : bytesMax - bytes;
      const length = Math.min(blockReadBytes, wanted) + slack;
      const piece = await this.#store.read(position.lsn, length, into?.subarray(bytes));
      let offset = 0;
      let from0 = 0;
      let isFull = false;
      while (position.lsn < end && blockIdOf(position.lsn, this.#store.blockBytes) === block && !isFull) {
        const group = decodeGroup(piece, offset, position);
        if (group.kind === 'problem') {
          if (!group.incomplete || (offset === 0 && slack === groupBytesMax))
            return { ...group, at: position };
          if (offset === 0) slack = groupBytesMax;
          // The rest of a group that will not fit is not worth another read.
          const header = decodeGroupHeader(piece, offset, position.lsn);
          const groupBytes = isProblem(header) ? 0 : groupHeaderBytes + header.payloadBytes;
          isFull = start !== undefined && bytes + groupBytes > bytesMax;
          break;
        }
        if (group.end.lsn > from) {
          isFull = start !== undefined && bytes + group.bytes.length > bytesMax;
          if (isFull) break;
          if (start === undefined) {
            start = group.start;
            from0 = offset;
          }
          bytes += group.bytes.length;
          if (groups !== undefined) {
            const { header, start: groupStart, end: groupEnd, bytes: groupBytes } = group;
            groups.push({
              start: groupStart,
              end: groupEnd,
              proposalId: header.proposalId,
              bytes: groupBytes,
            });
          }
        }
        offset += group.bytes.length;
        position = group.end;
      }
      if (start !== undefined) {
        const part = piece.subarray(from0, offset);
        parts.push(part);
        // This copies nothing if the part was read into its place.
        into?.set(part, bytes - part.length);
      }
      const isDone = position.lsn >= end || blockIdOf(position.lsn, this.#store.blockBytes) !== block;
      if (start !== undefined && (isFull || isDone || bytes >= bytesMax)) {
        if (cuts === this.#cuts) this.#known.onRead(position);
        const [only] = parts;
        return {
          start,
          end: position,
          bytes:
            into?.subarray(0, bytes) ??
            (parts.length === 1 && only !== undefined ? only : Buffer.concat(parts)),
        };
      }
    }
  }

  /** The nearest known boundary at or before `from` in its block. */
  async #near(from: Lsn): Promise<LogPosition | ReadProblem> {
    const block = blockIdOf(from, this.#store.blockBytes);
    const known = this.#known.lastWithin(blockStart(block, this.#store.blockBytes), from);
    if (known !== undefined) return known;
    const header = decodeBlockHeader(await this.#store.readFile(block, 0, blockHeaderBytes));
    if (isProblem(header)) {
      const at = await this.#endOf(block - 1);
      return { ...header, lsn: from, ...(at === undefined ? {} : { at, isHeaderLost: true }) };
    }
    return header.start.lsn <= from
      ? header.start
      : problem(from, `the log of block ${block} begins at LSN ${header.start.lsn}`);
  }

  /** Returns where a block's log ends and the next begins, or undefined if it cannot be read to its end. */
  async #endOf(block: number): Promise<LogPosition | undefined> {
    const { blockBytes } = this.#store;
    const end = blockStart(block + 1, blockBytes);
    if (block < 0 || !(await this.#store.list()).includes(block)) return undefined;
    let position: LogPosition | undefined;
    while (position === undefined || position.lsn < end) {
      const chunk = await this.read(position?.lsn ?? lsn(end - 1), blockReadBytes, end);
      if (isProblem(chunk)) return undefined;
      position = chunk.end;
    }
    return position.lsn === end ? position : undefined;
  }

  /**
   * Finds the truncation point for `scn` between `from` and `end`: after the last entry whose SCN is at most
   * that. Later padding is removed too unless it is below `kept`, because another history may have written
   * there instead.
   */
  async cutPosition(scn: Scn, from: LogPosition, end: Lsn, kept: Lsn): Promise<LogPosition | ClogProblem> {
    let position = from;
    let cut = from;
    while (position.lsn < end) {
      const chunk = await this.read(position.lsn, blockReadBytes, end);
      if (isProblem(chunk)) return chunk;
      let offset = 0;
      while (offset < chunk.bytes.length) {
        const group = decodeGroup(chunk.bytes, offset, position);
        if (group.kind === 'problem') return group;
        if (group.end.scn > scn) return cut;
        offset += group.bytes.length;
        position = group.end;
        if (!group.header.padding || position.lsn <= kept) cut = position;
      }
    }
    return cut;
  }
}
