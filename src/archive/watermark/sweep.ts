/**
 * Deletes the objects of watermark writers that are gone. A watermark stays while a marker names it, because
 * it is the only record of how long that tenant stayed idle. A tenant's next archiver replaces its marker.
 */
import type { WallMicros } from '../../base/scalars.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { markersPrefix, parseMarkerKey, watermarksPrefix, writerOfKey } from '../layout.ts';
import { deadWriterMs } from '../limits.ts';
import { listAll, listPages } from '../store/listing.ts';
import { failoverNoticePrefix } from './cold-markers.ts';
import { readWatermark } from './quiet-markers.ts';

/** A live writer mistaken for dead loses nothing: it has no ticket, and rewrites its objects for the next. */
export async function sweepWatermarks(store: ObjectStore, self: string, now: WallMicros): Promise<void> {
  const dead = Map.groupBy(await listAll(store, watermarksPrefix), writerOfKey);
  dead.delete(self);
  for (const [writer, keys] of dead) {
    // A site that was replaced must find its notice, however long it has been cut off (Z10).
    if (keys.some(key => key.startsWith(failoverNoticePrefix(writer)))) dead.delete(writer);
    const watermark = /^[\w-]+$/.test(writer) ? await readWatermark(store, writer) : undefined;
    if (watermark === undefined || now - (watermark?.scn ?? 0) < deadWriterMs * 1_000) dead.delete(writer);
  }
  if (dead.size === 0) return;
  for await (const page of listPages(store, markersPrefix))
    for (const key of page) dead.delete(parseMarkerKey(key)?.ticket.writer ?? '');
  for (const key of [...dead.values()].flat()) await store.delete(key);
}
