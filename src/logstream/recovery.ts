/**
 * Recovers the files of a log stream at startup: reads the meta image, finishes an interrupted truncation,
 * scans the log and erases a torn tail. Afterwards the files hold exactly the reported log, and writes can
 * continue at its end. Only damage that could not be repaired is left in place.
 *
 * Damage in a log that has no other replica is thrown as an error. Otherwise it is repaired from the other
 * replicas. If they cannot supply the log now, this replica does not vote until its leader has repaired it.
 *
 * The previous process may have exited after a failed write. The kernel reports that only once: the data
 * stays readable in the page cache but is marked clean, so no sync writes it to disk. Everything that such a
 * write may have contained is therefore rewritten.
 *
 * Must never: accept the log of another stream, tenant or node, report damage as an earlier end of the log
 * (L10), lose a meta image, or treat log as durable just because it is readable (L8).
 */
import { assert } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import { flushBytesMax, proposalErasMax } from '../base/limits.ts';
import type { ConfigVersion, LogPosition, ProposalEra } from '../base/log-access.ts';
import { type Lsn, type NodeId, nodeId, proposalId } from '../base/scalars.ts';
import { blockIdOf, blockStart } from '../codec/block-header.ts';
import { firstRecord, noVersion, replicasOf } from '../codec/config-record.ts';
import { type MetaImage, metaVersion } from '../codec/meta-image.ts';
import { cutHistory } from '../palf/proposal-history.ts';
import { votersOf } from '../palf/quorum.ts';
import type { Logger } from '../platform/logger.ts';
import { BlockStore, type BlockStoreOptions } from './block-store.ts';
import type { DurableEnds } from './durable-ends.ts';
import { type Mend, scanLog } from './log-scanner.ts';
import type { InitialLog } from './log-stream-options.ts';
import { MetaFile } from './meta-file.ts';
import type { RangeRepair } from './range-repair.ts';

/** The name of the only member of a log stream whose node has no name. */
export const soleMember: NodeId = nodeId('self');

export interface RecoveryOptions extends BlockStoreOptions {
  readonly self: NodeId;
  /** The block size for a new log. An existing one keeps its own. */
  readonly blockBytes: number;
  /** The position, access mode and members of a new log. */
  readonly initial: InitialLog;
  /** Fetches the groups after a position from other nodes. Null if there is no network. */
  readonly fetch: RangeRepair['fetch'] | null;
  readonly durableEnds?: DurableEnds | undefined;
}

export interface RecoveredLog {
  readonly meta: MetaImage;
  readonly metaFile: MetaFile;
  readonly store: BlockStore;
  readonly end: LogPosition;
  /** The furthest end that is proven to be committed, and the ends of the groups after it. */
  readonly committed: LogPosition;
  readonly tail: readonly LogPosition[];
  readonly begin: Lsn;
  readonly history: readonly ProposalEra[];
  /** The bytes of an unfinished write were erased. */
  readonly hadTornTail: boolean;
  /** Set if durable log after `end` is damaged or missing. Its remains have not been erased. */
  readonly damage: { readonly what: string; readonly isHeaderLost: boolean } | null;
}

/** Throws OBS_LOG_CORRUPT, OBS_LOG_FOREIGN, OBS_LOG_OTHER_NODE, OBS_LOG_FORMAT_NEWER, or a disk error. */
export async function recoverLog(options: RecoveryOptions): Promise<RecoveredLog> {
  const { disk, directory, stream, incarnation, self } = options;
  await disk.makeDirectory(directory);
  const metaFile = new MetaFile(disk, directory);
  const meta = ownMeta(await readMeta(metaFile, options), self);
  if (meta.stream !== stream || meta.incarnation !== incarnation)
    throw new ObError('OBS_LOG_FOREIGN', { directory, stream: meta.stream, incarnation: meta.incarnation });
  if (meta.self !== self) throw new ObError('OBS_LOG_OTHER_NODE', { directory, found: meta.self, self });
  const store = new BlockStore({ ...options, blockBytes: meta.blockBytes });
  if (meta.truncateTo !== null) await store.truncate(meta.truncateTo);
  const others = replicasOf(meta.config).filter(node => node !== self);
  // A sole member with an arbiter is not alone: the arbiter may have voted for a replica that this record
  // lists as degraded.
  const isAlone = votersOf(meta.config).join() === self;
  const mend = others.length === 0 ? undefined : mendFrom(options, store, others, meta.cutApplied);
  const durableEnd = options.durableEnds?.of(directory).proven(metaFile.stored) ?? meta.durableEnd;
  const scan = await scanLog(store, { ...meta, durableEnd }, mend);
  let damage: RecoveredLog['damage'] = null;
  switch (scan.kind) {
    case 'foreign':
      throw new ObError('OBS_LOG_FOREIGN', { directory, stream: '?', incarnation: scan.what });
    case 'corrupt':
    case 'missing':
      if (isAlone) throw new ObError('OBS_LOG_CORRUPT', { stream, lsn: scan.lsn, what: scan.what });
      damage = scan;
      break;
    case 'torn-tail':
      await store.eraseBehind(scan.end.lsn);
      break;
    case 'ok':
      if (scan.unborn !== undefined) await store.remove(scan.unborn);
      // Zeros may hide a torn write that could not be erased, and no image proves that none began after the
      // end.
      if (await store.has(scan.end.lsn)) await store.eraseBehind(scan.end.lsn, flushBytesMax);
  }
  const { end, begin, history } = scan;
  if (damage === null) await removeStaleBlocks(store, begin, options.logger);
  // After a kill or a failed write, the log that was read may exist only in the page cache.
  await store.sync(meta.base.lsn, end.lsn);
  await store.rewrite(end.lsn, scan.last);
  return {
    meta,
    metaFile,
    store,
    end,
    // What the only voter has made durable is committed.
    ...(isAlone ? { committed: end, tail: [] } : { committed: scan.committed, tail: scan.tail }),
    begin,
    history,
    hadTornTail: scan.kind === 'torn-tail',
    damage,
  };
}

/** Blocks before `begin` are not part of the log, so recycling would never reach them. */
async function removeStaleBlocks(store: BlockStore, begin: Lsn, logger: Logger): Promise<void> {
  const stale = (await store.list()).filter(id => id < blockIdOf(begin, store.blockBytes));
  for (const blockId of stale) await store.remove(blockId);
  if (stale.length > 0)
    logger.warn(
      { blocks: stale.length, beginLsn: begin },
      'removed stale blocks before the start of the log',
    );
}

/** Repairs from other replicas, and gives up on a position that is still damaged after a repair. */
function mendFrom(
  { fetch, logger }: RecoveryOptions,
  store: BlockStore,
  peers: readonly NodeId[],
  lastCut: ConfigVersion,
): Mend {
  let before = -1;
  return async (at, isHeaderLost) => {
    if (fetch === null || at.lsn === before) return false;
    before = at.lsn;
    const chunk = await fetch(at, { peers, lastCut });
    if (chunk === undefined) return false;
    const blockEnd = blockStart(blockIdOf(at.lsn, store.blockBytes) + 1, store.blockBytes);
    const bytes = chunk.bytes.subarray(0, blockEnd - at.lsn);
    await store.restore(at, bytes, isHeaderLost);
    logger.warn({ lsn: at.lsn, bytes: bytes.length }, 'damaged log was restored from another replica');
    return true;
  };
}

/** Gives this node's id to an image that predates the id and never had another member. */
function ownMeta(meta: MetaImage, self: NodeId): MetaImage {
  const { members } = meta.config;
  if (meta.self !== soleMember || members.length !== 1 || members[0] !== soleMember) return meta;
  return { ...meta, self, config: { ...meta.config, members: [self] } };
}

async function readMeta(metaFile: MetaFile, options: RecoveryOptions): Promise<MetaImage> {
  const found = await metaFile.read();
  if (found.kind === 'found') return found.image;
  const { directory, stream, incarnation, blockBytes, initial } = options;
  if (found.kind === 'newer')
    throw new ObError('OBS_LOG_FORMAT_NEWER', {
      directory,
      stream,
      found: found.version,
      known: metaVersion,
    });
  const corrupt = (what: string) =>
    new ObError('OBS_LOG_CORRUPT', { stream, lsn: 0, what: `meta image: ${what}` });
  assert(initial.checkpointLsn >= initial.position.lsn, 'a database is not behind the log it goes on from');
  if (found.kind === 'corrupt') throw corrupt(found.what);
  // Blocks are made after the first meta image is durable.
  const blocks = await new BlockStore(options).list();
  if (blocks.length > 0) throw corrupt('it is missing, but block files exist');
  const image: MetaImage = {
    stream,
    incarnation,
    blockBytes,
    self: options.self,
    promised: initial.since?.proposalId ?? proposalId(0),
    leaseMs: 0,
    accepted: proposalId(0),
    config: firstRecord({
      members: initial.members,
      learners: initial.learners,
      arbiter: initial.arbiter ?? null,
      since: initial.since,
      accessMode: initial.accessMode,
      referenceScn: initial.position.scn,
    }),
    cutApplied: noVersion,
    history: cutHistory(initial.history, initial.position.lsn).slice(-proposalErasMax),
    base: initial.position,
    checkpointLsn: initial.checkpointLsn,
    durableEnd: initial.position.lsn,
    truncateTo: null,
    impaired: null,
    mendings: 0,
    ...(options.durableEnds === undefined ? {} : { createdAt: options.clock.wall() }),
  };
  await metaFile.write(image);
  return image;
}
