/**
 * Rebuilds a replica by copying the database from another cluster member. Used when the replica needs log
 * that no member has any more, or when its files are damaged. Like a base backup the copy is fuzzy: it is
 * consistent only after enough of the following log is applied.
 *
 * The log durably marks the replica as not counting before the first byte of its database is removed, and
 * clears the mark only when the copy is in place (E8). A crash in between restarts the rebuild.
 */
import { z } from 'zod';
import { must } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import { nodePieceBytes } from '../../base/limits.ts';
import type { LogHold } from '../../base/log-access.ts';
import { lsn, type NodeId, proposalId, scn, type TenantId, tenantId } from '../../base/scalars.ts';
import { encodeCheckpointFile } from '../../codec/checkpoint-record.ts';
import type { LogStream } from '../../logstream/log-stream.ts';
import type { RebuildNeed } from '../../logstream/log-stream-options.ts';
import type { Clock } from '../../platform/clock.ts';
import { isNoRoom } from '../../platform/disk.ts';
import type { ByteSink, ByteStream } from '../../rpc/byte-stream.ts';
import { checksumsPath } from '../../tenant/database-path.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import type { ReplicaHost } from '../host.ts';
import { rebuildHoldMs, rebuildWatchMs } from '../limits.ts';
import type { ReplicaIdentity } from './replica-log.ts';
import { tenantPaths } from './tenant-paths.ts';

/** Name of the stream between nodes. */
export const copyStreamOp = 'replica-copy';

const whole = z.int().min(0);
const request = z.object({ tenantId: whole.min(1).transform(tenantId), incarnation: z.string() });
const begin = z.object({
  start: z.object({
    lsn: whole.transform(lsn),
    scn: whole.transform(scn),
    checksum: whole.max(0xffff_ffff),
  }),
  pageBytes: whole,
  history: z.array(z.object({ proposalId: whole.transform(proposalId), startLsn: whole.transform(lsn) })),
});
/** The file offset of the next bytes. */
const place = z.object({ position: whole });
const end = z.object({ minimumLsn: whole.transform(lsn), fileBytes: whole });

interface RebuildOptions {
  /** Resolves when the replica closes, which ends the copy. It begins again at the next start. */
  readonly closing: Promise<void>;
  /**
   * The log is intact, and counts until the whole copy has arrived. The source may turn out to be damaged
   * too, and two replicas that stopped voting at once could cost the majority.
   */
  readonly keepsVoting: boolean;
}

/**
 * Replaces this replica's database and log. Its engine must be closed. Throws OBS_NODE_*,
 * OBS_STANDBY_SNAPSHOT_BROKEN, OBS_REPLICA_COPY_NO_ROOM.
 */
export async function rebuildFrom(
  host: ReplicaHost,
  tenant: ReplicaIdentity,
  log: LogStream,
  { peer }: RebuildNeed,
  { closing, keepsVoting }: RebuildOptions,
): Promise<void> {
  const { links } = must(host.cluster, 'a cluster to be rebuilt from');
  const stream = await links.openStream(peer, copyStreamOp, {
    tenantId: tenant.id,
    incarnation: tenant.incarnation,
  });
  // The reference is cleared at the end, because the replica may close only months later.
  let running: ByteStream | null = stream;
  void closing.then(() => running?.close());
  try {
    const copy = begin.parse(await note(stream, peer));
    if (!keepsVoting) await log.beginRebuild();
    const { minimumLsn, fileBytes } = await takeFile(host, tenant.id, stream, peer);
    const paths = tenantPaths(host.dataDirectory, tenant.id);
    if (keepsVoting) await log.beginRebuild();
    // The source has verified the copy. Its checksums are computed when it opens.
    await host.disk.remove(checksumsPath(paths.directory));
    const { pageBytes, start } = copy;
    await host.disk.replaceFile(
      `${paths.database}/checkpoint`,
      encodeCheckpointFile({
        position: start,
        databasePages: fileBytes / pageBytes,
        pageBytes,
        incarnation: tenant.incarnation,
      }),
    );
    await host.disk.rename(`${paths.databaseFile}.part`, paths.databaseFile);
    const history = copy.history.filter(({ startLsn }) => startLsn < start.lsn);
    const checkpointLsn = lsn(Math.max(minimumLsn, start.lsn));
    await log.finishRebuild({ base: start, checkpointLsn, history });
  } catch (error) {
    if (isNoRoom(error)) {
      await host.disk.remove(`${tenantPaths(host.dataDirectory, tenant.id).databaseFile}.part`);
      throw new ObError('OBS_REPLICA_COPY_NO_ROOM', { tenant: tenant.name }, error);
    }
    throw error instanceof z.ZodError ? broken(peer, 'its snapshot metadata is invalid') : error;
  } finally {
    stream.close();
    running = null;
  }
}

async function takeFile(
  host: ReplicaHost,
  id: TenantId,
  stream: ByteStream,
  peer: NodeId,
): Promise<z.output<typeof end>> {
  const { databaseFile } = tenantPaths(host.dataDirectory, id);
  const partPath = `${databaseFile}.part`;
  await host.disk.remove(partPath);
  const file = await host.disk.open(partPath, { create: true });
  try {
    let at = 0;
    let copiedBytes = 0;
    for (;;) {
      const item = await stream.next();
      if (item === undefined) throw broken(peer, 'the stream ended early');
      if (item.kind === 'bytes') {
        await file.write(at, item.bytes);
        at += item.bytes.length;
        copiedBytes = Math.max(copiedBytes, at);
        continue;
      }
      const finished = end.safeParse(item.body);
      if (!finished.success) {
        at = place.parse(item.body).position;
        continue;
      }
      if (copiedBytes !== finished.data.fileBytes)
        throw broken(peer, `received ${copiedBytes} of ${finished.data.fileBytes} bytes`);
      await file.sync();
      return finished.data;
    }
  } finally {
    await file.close();
  }
}

async function note(stream: ByteStream, peer: NodeId): Promise<unknown> {
  const item = await stream.next();
  if (item?.kind !== 'note') throw broken(peer, 'the snapshot header is missing');
  return item.body;
}

const broken = (peer: NodeId, what: string): ObError =>
  new ObError('OBS_STANDBY_SNAPSHOT_BROKEN', { source: `node ${peer}`, what });

/** A replica here that can be copied. */
export interface CopySource {
  readonly incarnation: string;
  readonly log: LogStream;
  readonly engine: TenantEngine;
}

/** Sends a copy; the log that it needs is kept until the replica there has it. */
export async function serveCopy(
  find: (tenant: TenantId) => CopySource | undefined,
  clock: Clock,
  body: unknown,
  from: { readonly nodeId: NodeId },
  sink: ByteSink,
): Promise<void> {
  const asked = request.safeParse(body);
  if (!asked.success) throw new ObError('OBS_NODE_BAD_REQUEST', { what: 'malformed snapshot request' });
  const source = find(asked.data.tenantId);
  if (source === undefined || source.incarnation !== asked.data.incarnation)
    throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: asked.data.tenantId });
  const { engine, log } = source;
  const snapshot = await engine.snapshot();
  let hold: LogHold | undefined;
  try {
    // This replaces any hold left by an abandoned copy, so a node has one hold however often it restarts.
    hold = log.hold(`rebuild of node ${from.nodeId}`, snapshot.startLsn, true);
    await sink.note({
      start: { lsn: snapshot.startLsn, scn: snapshot.startScn, checksum: snapshot.startChecksum },
      pageBytes: snapshot.pageBytes,
      history: log.state().proposalHistory,
    });
    let at = 0;
    for (let piece = await snapshot.next(); piece !== undefined; piece = await snapshot.next()) {
      if (!sink.open)
        throw new ObError('OBS_NODE_CLOSED', { node: from.nodeId, why: 'the node stopped reading' });
      if (piece.position !== at) await sink.note({ position: piece.position });
      at = piece.position + piece.bytes.length;
      for (let offset = 0; offset < piece.bytes.length; offset += nodePieceBytes)
        await sink.write(piece.bytes.subarray(offset, offset + nodePieceBytes));
    }
    await sink.note(snapshot.finish());
    keepFor(log, from.nodeId, snapshot.finish().minimumLsn, hold, clock);
  } catch (error) {
    hold?.release();
    throw error;
  } finally {
    await snapshot.close();
  }
}

/** Releases the hold when the replica has the log that its copy needs, or after a timeout. */
function keepFor(log: LogStream, node: NodeId, needed: number, hold: LogHold, clock: Clock): void {
  const deadline = clock.now() + rebuildHoldMs;
  const watch = (): void => {
    const progress = log.replicas().find(replica => replica.node === node);
    const has = progress !== undefined && !progress.isImpaired && progress.flushedLsn >= needed;
    if (has || clock.now() >= deadline) hold.release();
    else clock.after(rebuildWatchMs, watch);
  };
  clock.after(rebuildWatchMs, watch);
}
