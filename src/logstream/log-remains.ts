/**
 * Reads what is intact of a stopped log that recovery refuses as damaged. A group's checksum covers all log
 * before it, so a group that verifies after a known position continues that history, whatever has happened to
 * the block headers, the meta image or earlier groups.
 *
 * Must never change the files, or return a group that fails verification.
 */
import { groupBytesMax } from '../base/limits.ts';
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import type { Lsn } from '../base/scalars.ts';
import { blockHeaderBytes, blockIdOf, decodeBlockHeader } from '../codec/block-header.ts';
import { decodeGroup, isProblem } from '../codec/clog.ts';
import type { MetaImage } from '../codec/meta-image.ts';
import { BlockStore, type BlockStoreOptions } from './block-store.ts';
import type { DurableEnds } from './durable-ends.ts';
import { blockReadBytes } from './limits.ts';
import { classifyRest, hasLog, scanLog } from './log-scanner.ts';
import { MetaFile } from './meta-file.ts';

/** What the files hold after a position: zeros, damaged bytes, or also later groups. */
export type LogRest = 'nothing' | 'damage' | 'groups';

export class LogRemains {
  /** Null if it is lost. */
  readonly meta: MetaImage | null;
  /** The log is proven to have been durable up to here. Null without a meta image. */
  readonly durableEnd: Lsn | null;
  readonly #store: BlockStore;

  private constructor(store: BlockStore, meta: MetaImage | null, durableEnd: Lsn | null) {
    this.#store = store;
    this.meta = meta;
    this.durableEnd = durableEnd;
  }

  /** Null if there is neither a meta image nor a block, or if the log was being replaced or truncated. */
  static async open(
    options: BlockStoreOptions & { readonly durableEnds: DurableEnds | undefined },
  ): Promise<LogRemains | null> {
    const { disk, directory, durableEnds } = options;
    const file = new MetaFile(disk, directory);
    const found = await file.read(true);
    if (found.kind !== 'found') {
      const store = new BlockStore(options);
      return (await store.list()).length === 0 ? null : new LogRemains(store, null, null);
    }
    const { image } = found;
    if (image.impaired !== null || image.truncateTo !== null) return null;
    const durableEnd = durableEnds?.of(directory).proven(file.stored) ?? image.durableEnd;
    return new LogRemains(new BlockStore({ ...options, blockBytes: image.blockBytes }), image, durableEnd);
  }

  /** Whether recovery would find the log as a clean stop leaves it. */
  async isIntact(): Promise<boolean> {
    const { meta, durableEnd } = this;
    if (meta === null || durableEnd === null) return false;
    return (await scanLog(this.#store, { ...meta, durableEnd })).kind === 'ok';
  }

  /** The intact groups that follow `start` in its block. Undefined if the next one is not intact. */
  async read(start: LogPosition): Promise<LogChunk | undefined> {
    if (!(await this.#store.has(start.lsn))) return undefined;
    const bytes = await this.#store.read(start.lsn, blockReadBytes + groupBytesMax);
    let end = start;
    while (end.lsn - start.lsn < blockReadBytes) {
      const group = decodeGroup(bytes, end.lsn - start.lsn, end);
      if (isProblem(group)) break;
      ({ end } = group);
    }
    return end === start ? undefined : { start, end, bytes: bytes.subarray(0, end.lsn - start.lsn) };
  }

  /** The end of the intact groups that follow `start`. */
  async endAfter(start: LogPosition): Promise<LogPosition> {
    for (let end = start; ;) {
      const chunk = await this.read(end);
      if (chunk === undefined) return end;
      ({ end } = chunk);
    }
  }

  /** The start of the oldest block if the log is intact from there to `base`, and otherwise `base`. */
  async startBefore(base: LogPosition): Promise<LogPosition> {
    const [first] = await this.#store.list();
    if (first === undefined) return base;
    const header = decodeBlockHeader(await this.#store.readFile(first, 0, blockHeaderBytes));
    if (isProblem(header) || header.start.lsn >= base.lsn) return base;
    return (await this.endAfter(header.start)).lsn >= base.lsn ? header.start : base;
  }

  hasBlockOf(position: LogPosition): Promise<boolean> {
    return this.#store.has(position.lsn);
  }

  async restAfter(end: LogPosition): Promise<LogRest> {
    const store = this.#store;
    for (const blockId of await store.list())
      if (blockId > blockIdOf(end.lsn, store.blockBytes) && (await hasLog(store, blockId))) return 'groups';
    if (!(await store.has(end.lsn))) return 'nothing';
    const { isZero, provenBy } = await classifyRest(store, end);
    if (isZero) return 'nothing';
    return provenBy === undefined ? 'damage' : 'groups';
  }
}
