/**
 * Finds the end of a log at startup, and distinguishes a torn write from corruption (L10).
 *
 * A crash may interrupt the last write anywhere, with its sectors written in any order. An invalid record
 * there is a torn tail, and may be truncated because none of it was acknowledged. It is corruption, and never
 * treated as unwritten, if anything proves that the bytes were once durable: a later block exists, a later
 * group, the meta image or the server (`durable-ends.ts`) records an end beyond this position, or the record
 * has no hole. Log is written only over zeros, so a torn write leaves a hole: a sector, or the end of the
 * record, that is still zero.
 */
import { must } from '../base/assert.ts';
import { flushBytesMax, groupBytesMax } from '../base/limits.ts';
import type { LogPosition, ProposalEra } from '../base/log-access.ts';
import { type Lsn, lsn } from '../base/scalars.ts';
import {
  blockHeaderBytes,
  blockIdOf,
  blockStart,
  decodeBlockHeader,
  positionInBlock,
} from '../codec/block-header.ts';
import {
  decodeGroup,
  decodeGroupHeader,
  type Group,
  groupHeaderBytes,
  isProblem,
  isZero,
} from '../codec/clog.ts';
import type { MetaImage } from '../codec/meta-image.ts';
import { extendHistory, lastProposal } from '../palf/proposal-history.ts';
import type { BlockStore } from './block-store.ts';
import { blockReadBytes } from './limits.ts';

/** What a disk writes whole or not at all. */
const sectorBytes = 512;
/**
 * A write that was cut inside a sector (a killed process, not a disk) leaves at least this many zeros, mostly
 * more.
 */
const holeBytesMin = 64;

/** The result of scanning the valid part of a log. */
interface ScannedLog {
  readonly end: LogPosition;
  /** The furthest end that a later group's header, or the base, proves to be committed. */
  readonly committed: LogPosition;
  /** The ends of the groups after `committed`, ascending. */
  readonly tail: readonly LogPosition[];
  readonly history: readonly ProposalEra[];
  /** The verified groups before `end` that a failed write may have contained. They lie in one block. */
  readonly last: readonly Uint8Array[];
  /** The oldest byte on disk. */
  readonly begin: Lsn;
}

export type ScanVerdict =
  | (ScannedLog & {
      /**
       * `ok`: zeros follow. `torn-tail`: an unfinished write follows, and must be erased before the next
       * write.
       */
      readonly kind: 'ok' | 'torn-tail';
      /** A block file after the end whose creation was interrupted. */
      readonly unborn: number | undefined;
    })
  /** The damage starts at `end`, the end of the valid part. */
  | (ScannedLog & Damage & { readonly lsn: Lsn })
  | { readonly kind: 'foreign'; readonly lsn: Lsn; readonly what: string };

/**
 * Durably restores the damaged log after `end`, with a new block header if `isHeaderLost`. Returns false on
 * failure.
 */
export type Mend = (end: LogPosition, isHeaderLost: boolean) => Promise<boolean>;

/** The damage after the valid part. `isHeaderLost`: its block has no valid header. */
interface Damage {
  readonly kind: 'corrupt' | 'missing';
  readonly what: string;
  readonly isHeaderLost: boolean;
}

const corrupt = (what: string, isHeaderLost = false): Damage => ({ kind: 'corrupt', what, isHeaderLost });
const missing = (what: string): Damage => ({ kind: 'missing', what, isHeaderLost: true });

/**
 * Scans from the base of `meta` to the end. Throws only what the disk throws.
 * @param mend set for a replicated log, whose damage is then repaired if possible
 */
export async function scanLog(store: BlockStore, meta: MetaImage, mend?: Mend): Promise<ScanVerdict> {
  const walk = new LogWalk(meta);
  for (;;) {
    const found = await scanOnce(store, meta, walk);
    if (found.kind === 'foreign') return found;
    // The log from the base on was present, whatever a second read of a header shows.
    const begin = lsn(Math.min(await firstByte(store, meta.base.lsn, walk.end.lsn), meta.base.lsn));
    const log = { ...walk.found(), begin };
    if (!('what' in found)) return { ...log, ...found };
    if (mend === undefined || !(await mend(walk.end, found.isHeaderLost)))
      return { ...log, ...found, lsn: walk.end.lsn };
  }
}

type Found = { readonly kind: 'ok' | 'torn-tail'; readonly unborn: number | undefined };
type Foreign = { readonly kind: 'foreign'; readonly lsn: Lsn; readonly what: string };

/** Continues from the position of `walk` to the end of the log, or to the first damage. */
async function scanOnce(
  store: BlockStore,
  meta: MetaImage,
  walk: LogWalk,
): Promise<Found | Damage | Foreign> {
  const blocks = await store.list();
  const last = blocks.at(-1);
  const ok: Found = { kind: 'ok', unborn: undefined };
  if (last === undefined) return meta.durableEnd > walk.end.lsn ? missing('there are no block files') : ok;
  const from = blockIdOf(walk.end.lsn, meta.blockBytes);
  // The log may end at the very end of the last block, before the next one was made.
  const isBetween = last === from - 1 && walk.end.lsn === blockStart(from, meta.blockBytes);
  if (last < from && !isBetween) return missing(`block ${from} is missing`);
  for (let blockId = from; blockId <= last; blockId++) {
    if (!blocks.includes(blockId)) return missing(`block ${blockId} is missing`);
    const wrong = await checkHeader(store, meta, blockId, walk.end);
    if (wrong?.kind === 'foreign') return wrong;
    if (wrong !== undefined) {
      const isUnborn = blockId === last && !(await hasLog(store, blockId));
      if (!isUnborn || meta.durableEnd > walk.end.lsn) return wrong;
      return { kind: 'ok', unborn: blockId };
    }
    const problem = await scanBlock(store, walk);
    if (problem === undefined) continue;
    if (blockId < last) return corrupt(`${problem}, and a later block exists`);
    if (meta.durableEnd > walk.end.lsn)
      return corrupt(`${problem}, and the log was durable up to LSN ${meta.durableEnd}`);
    const rest = await classifyRest(store, walk.end);
    if (!rest.isZero && !(await hasHole(store, walk.end)))
      return corrupt(`${problem}, and it is not a torn write`);
    if (rest.provenBy !== undefined)
      return corrupt(`${problem}, and the group at LSN ${rest.provenBy} follows`);
    return { kind: rest.isZero ? 'ok' : 'torn-tail', unborn: undefined };
  }
  return meta.durableEnd > walk.end.lsn ? missing(`the log was durable up to LSN ${meta.durableEnd}`) : ok;
}

/**
 * Oldest byte on disk from which on no block is missing up to `end`. The database holds the log below `base`,
 * so a gap there is no damage. A directory that was copied twice has one, after the blocks that were recycled
 * in between. The last of those was still being written, and is shorter than a finished block.
 */
async function firstByte(store: BlockStore, base: Lsn, end: Lsn): Promise<Lsn> {
  const blocks = await store.list();
  let first = blocks.findLast(id => blockStart(id, store.blockBytes) <= end);
  if (first === undefined) return end;
  const isPart = async (id: number): Promise<boolean> =>
    blocks.includes(id) &&
    (id >= blockIdOf(base, store.blockBytes) || (await store.fileBytes(id)) >= store.blockBytes);
  while (await isPart(first - 1)) first -= 1;
  const header = decodeBlockHeader(await store.readFile(first, 0, blockHeaderBytes));
  // A block that was never begun ends the log. A damaged one stays in range, so that readers find the damage.
  const isBegun = first < blockIdOf(end, store.blockBytes);
  if (isProblem(header)) return isBegun ? blockStart(first, store.blockBytes) : end;
  return lsn(Math.min(end, header.start.lsn));
}

/** Accumulates the state of the log, group by group. */
class LogWalk {
  readonly #blockBytes: number;
  readonly #durableEnd: Lsn;
  #end: LogPosition;
  #history: readonly ProposalEra[];
  #committed: LogPosition;
  #tail: LogPosition[] = [];
  /**
   * The live entries start at `#lastFrom` and total `#lastBytes`. Earlier ones are dropped once they are as
   * large.
   */
  #last: Uint8Array[] = [];
  #lastFrom = 0;
  #lastBytes = 0;
  #deadBytes = 0;

  constructor(meta: MetaImage) {
    this.#blockBytes = meta.blockBytes;
    this.#durableEnd = meta.durableEnd;
    this.#end = meta.base;
    // The database held everything up to there.
    this.#committed = meta.base;
    this.#history = meta.history.filter(era => era.startLsn < meta.base.lsn);
  }

  get end(): LogPosition {
    return this.#end;
  }

  /** Takes the next group, or says why it cannot follow. */
  add({ header, start, end, bytes }: Group): string | undefined {
    if (header.proposalId < lastProposal(this.#history)) return 'the proposal id decreases';
    this.#history = extendHistory(this.#history, header.proposalId, start.lsn);
    if (header.committedEnd > this.#committed.lsn) this.#prove(header.committedEnd);
    this.#end = end;
    this.#tail.push(end);
    this.#keep(start, bytes);
    return undefined;
  }

  found(): Omit<ScannedLog, 'begin'> {
    return {
      end: this.#end,
      committed: this.#committed,
      tail: this.#tail,
      history: this.#history,
      last: this.#last.slice(this.#lastFrom),
    };
  }

  /**
   * Keeps the groups that a failed write may have contained. One write is in flight at a time, inside one
   * block and within `flushBytesMax`. A write that ended before the image was written had succeeded.
   */
  #keep(start: LogPosition, bytes: Uint8Array): void {
    if (this.#end.lsn <= this.#durableEnd) return;
    if (positionInBlock(start.lsn, this.#blockBytes) === blockHeaderBytes) {
      this.#last = [];
      this.#lastFrom = this.#lastBytes = this.#deadBytes = 0;
    }
    this.#last.push(bytes);
    this.#lastBytes += bytes.length;
    for (;;) {
      const first = must(this.#last[this.#lastFrom], 'group').length;
      if (this.#lastBytes - first < flushBytesMax) break;
      this.#lastBytes -= first;
      this.#deadBytes += first;
      this.#lastFrom += 1;
    }
    if (this.#deadBytes < this.#lastBytes) return;
    this.#last = this.#last.slice(this.#lastFrom);
    this.#lastFrom = this.#deadBytes = 0;
  }

  #prove(committed: Lsn): void {
    const behind = this.#tail.findIndex(position => position.lsn > committed);
    const proven = this.#tail.splice(0, behind < 0 ? this.#tail.length : behind);
    this.#committed = proven.at(-1) ?? this.#committed;
  }
}

/**
 * Checks a block's header against the stream; `end` is where the scan stands, in this block or at its start.
 */
async function checkHeader(
  store: BlockStore,
  meta: MetaImage,
  blockId: number,
  end: LogPosition,
): Promise<Damage | Foreign | undefined> {
  const header = decodeBlockHeader(await store.readFile(blockId, 0, blockHeaderBytes));
  if (isProblem(header)) return corrupt(header.what, true);
  const own =
    header.stream === meta.stream &&
    header.incarnation === meta.incarnation &&
    header.blockId === blockId &&
    header.blockBytes === meta.blockBytes;
  if (!own) return { kind: 'foreign', lsn: end.lsn, what: `block ${blockId} belongs to another log stream` };
  const continues =
    end.lsn > header.start.lsn ||
    (end.lsn === header.start.lsn && end.checksum === header.start.checksum && end.scn === header.start.scn);
  return continues ? undefined : corrupt(`block ${blockId} does not continue the previous block`, true);
}

export async function hasLog(store: BlockStore, blockId: number): Promise<boolean> {
  for (let at = blockHeaderBytes; ; at += blockReadBytes) {
    const bytes = await store.readFile(blockId, at, blockReadBytes);
    if (bytes.length === 0) return false;
    if (!isZero(bytes)) return true;
  }
}

/** Whether the invalid record at `at` shows a part that was never written. */
async function hasHole(store: BlockStore, at: LogPosition): Promise<boolean> {
  const bytes = await store.read(at.lsn, groupBytesMax);
  const header = decodeGroupHeader(bytes, 0, at.lsn);
  // Padding is zeros all through: a write of it that was cut behind its header looks whole.
  if (!isProblem(header) && header.padding) return false;
  const recordBytes = groupHeaderBytes + (isProblem(header) ? 0 : header.payloadBytes);
  // Zero sectors next to an unreadable one prove nothing.
  if (!(await store.isReadable(at.lsn, Math.min(recordBytes, bytes.length)))) return false;
  if (bytes.length < recordBytes) return true;
  const position = positionInBlock(at.lsn, store.blockBytes);
  for (let from = 0; from < recordBytes;) {
    const sectorEnd = from + sectorBytes - ((position + from) % sectorBytes);
    const to = Math.min(sectorEnd, recordBytes);
    if (isZero(bytes.subarray(from, to))) return true;
    from = to;
  }
  // A bad header says nothing about the record's length: its own last fields must be missing.
  const endBytes = isProblem(header) ? groupHeaderBytes / 2 : Math.min(holeBytesMin, header.payloadBytes);
  return isZero(bytes.subarray(recordBytes - endBytes, recordBytes));
}

/** Walks one block's groups to its end, or says what is wrong with the next one. */
async function scanBlock(store: BlockStore, walk: LogWalk): Promise<string | undefined> {
  const blockEnd = blockStart(blockIdOf(walk.end.lsn, store.blockBytes) + 1, store.blockBytes);
  for (;;) {
    if (walk.end.lsn === blockEnd) return undefined;
    const bytes = await store.read(walk.end.lsn, blockReadBytes + groupBytesMax);
    let offset = 0;
    for (;;) {
      const group = decodeGroup(bytes, offset, walk.end);
      if (group.kind === 'problem') {
        // If the buffer ends inside a group, the next read starts at that group. If the file ends there, the
        // scan stops.
        if (group.incomplete && offset > 0) break;
        return group.what;
      }
      const wrong = walk.add(group);
      if (wrong !== undefined) return wrong;
      offset += group.bytes.length;
      if (walk.end.lsn === blockEnd) break;
    }
  }
}

/** Classifies the bytes after the last valid group in its block. */
export async function classifyRest(
  store: BlockStore,
  end: LogPosition,
): Promise<{ isZero: boolean; provenBy: Lsn | undefined }> {
  const blockId = blockIdOf(end.lsn, store.blockBytes);
  const from = positionInBlock(end.lsn, store.blockBytes);
  const size = await store.fileBytes(blockId);
  let allZero = true;
  for (let at = from; at < size; at += blockReadBytes) {
    const bytes = Buffer.from(await store.readFile(blockId, at, blockReadBytes + groupHeaderBytes));
    allZero &&= isZero(bytes);
    if (allZero) continue;
    for (let offset = bytes.indexOf('GR'); offset >= 0; offset = bytes.indexOf('GR', offset + 1)) {
      const place = lsn(end.lsn + (at - from) + offset);
      if (place <= end.lsn) continue;
      const header = decodeGroupHeader(bytes, offset, place);
      if (!isProblem(header) && header.committedEnd > end.lsn) return { isZero: false, provenBy: place };
    }
  }
  return { isZero: allZero, provenBy: undefined };
}
