/**
 * Finds the tenants of an archive that are still cold, without a request for each.
 *
 * A tenant that cools leaves a cold marker as its newest. After it wakes, it stores an object beside that
 * marker before it archives any log (`QuietMarkers.markAwake`). One listing therefore shows whose archive has
 * not grown since it cooled (Z9).
 */
import { createHash } from 'node:crypto';
import type { ObjectStore } from '../../platform/object-store.ts';
import { keyPartText, markersPrefix, parseMarkerKey, WriterLayout } from '../layout.ts';
import { listAll } from '../store/listing.ts';
import { publicLocation } from '../store/location.ts';
import { decodeFailoverNotice, type FailoverNotice } from './format.ts';
import { awakeName, coldWriterPrefix } from './quiet-markers.ts';

export interface ColdMarker {
  /** The tenant's closed SCN when it cooled. */
  readonly scn: number;
  readonly writer: string;
}

/** The name under which a site's root service writes a watermark. Two locations may name one store. */
export const coldWriterOf = (siteId: string, archiveKey: string): string =>
  `${coldWriterPrefix}${siteId}-${archiveKey}`;

/** A location may hold keys, which must not reach the record. */
export const archiveKeyOf = (location: string): string =>
  createHash('sha256').update(location).digest('hex').slice(0, 16);

/** The first is the key of a tenant that has cooled here as a primary, the second of one taken over cold. */
export const archiveKeysOf = (location: string): string[] =>
  [location, publicLocation(location)].map(archiveKeyOf);

/** Where a failover leaves its notices for the site that has this writer. */
export const failoverNoticePrefix = (writer: string): string => `${new WriterLayout(writer).prefix}failover-`;

/** The failover notices that a site's root service has not yet deleted. Null stands for a damaged one. */
export async function readFailoverNotices(
  store: ObjectStore,
  writer: string,
): Promise<(FailoverNotice | null)[]> {
  const notices: (FailoverNotice | null)[] = [];
  for (const key of await listAll(store, new WriterLayout(writer).prefix)) {
    const bytes = key.startsWith(failoverNoticePrefix(writer)) ? await store.get(key) : undefined;
    if (bytes !== undefined) notices.push(decodeFailoverNotice(bytes) ?? null);
  }
  return notices;
}

/** The tenants that have archived nothing since they cooled, by incarnation. */
export async function listColdMarkers(store: ObjectStore): Promise<ReadonlyMap<string, ColdMarker>> {
  const byTenant = Map.groupBy(await listAll(store, markersPrefix), key => key.split('/')[1] ?? '');
  const found = new Map<string, ColdMarker>();
  for (const [tenant, keys] of byTenant) {
    if (keys.some(key => key.endsWith(awakeName))) continue;
    const key = keys.at(-1) ?? '';
    const marker = parseMarkerKey(key);
    if (marker?.ticket.writer.startsWith(coldWriterPrefix) === true)
      found.set(keyPartText(tenant), {
        scn: Number(/\/\d+-(\d+)\./.exec(key)?.[1]),
        writer: marker.ticket.writer,
      });
  }
  return found;
}
