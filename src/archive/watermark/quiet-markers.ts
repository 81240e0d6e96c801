/**
 * A tenant's quiet markers in the store (`watermark/core.ts`): writes and reads them, and reaches the writers
 * that they name.
 */
import { coalesced } from '../../base/coalesced.ts';
import type { RoleEpoch } from '../../base/scalars.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { parseMarkerKey, TenantLayout, WriterLayout } from '../layout.ts';
import { unlessCold } from '../store/cold-storage.ts';
import { listAll } from '../store/listing.ts';
import { markersReadMax } from '../limits.ts';
import type { QuietEvidence } from './core.ts';
import {
  decodeMarker,
  decodeWatermark,
  encodeMarker,
  type QuietMarker,
  type Ticket,
  type Watermark,
} from './format.ts';

/** The writers that speak for cold tenants. Only their markers have a standby's ticket. */
export const coldWriterPrefix = 'cold-';

/** The name of the object that `markAwake` stores. It sorts before every marker. */
export const awakeName = '0-awake';

/** Null if it is missing, damaged or in cold storage. */
export async function readWatermark(store: ObjectStore, writer: string): Promise<Watermark | null> {
  const bytes = await unlessCold(store.get(new WriterLayout(writer).watermark), undefined);
  return (bytes === undefined ? undefined : decodeWatermark(bytes)) ?? null;
}

const callers = new WeakMap<ObjectStore, (key: string) => Promise<unknown>>();

/**
 * Makes a writer begin a round. All its tenants share the key, and some stores accept only one write a second
 * to a key. So concurrent calls are merged, and one that the writer has not deleted yet is not repeated.
 */
async function callWriter(store: ObjectStore, key: string): Promise<void> {
  const put = async (each: string): Promise<void> => {
    if ((await store.get(each)) === undefined) await store.put(each, new Uint8Array(1));
  };
  const call = callers.get(store) ?? coalesced(keys => Promise.all(keys.map(put)), Number.POSITIVE_INFINITY);
  callers.set(store, call);
  await call(key);
}

export class QuietMarkers {
  readonly #store: ObjectStore;
  readonly #layout: TenantLayout;

  constructor(store: ObjectStore, incarnation: string) {
    this.#store = store;
    this.#layout = new TenantLayout(incarnation);
  }

  /** Stores the marker and deletes earlier ones. Each has its own key, so a late write replaces nothing. */
  async write(marker: QuietMarker): Promise<void> {
    const key = this.#layout.marker(marker);
    await this.#store.put(key, encodeMarker(marker));
    const keys = await this.#keys();
    for (const other of keys) {
      // A late marker must not make a later, cold one look current again.
      if (other >= key || (other === this.#awakeKey && keys.at(-1) !== key)) continue;
      // The claim may have failed to store its notice.
      await this.#notify(other, marker.epoch);
      await this.#store.delete(other);
    }
  }

  /** Shows that the log may grow beyond a cold marker (`cold-markers.ts`). The next marker deletes this. */
  markAwake(): Promise<void> {
    return this.#store.put(this.#awakeKey, new Uint8Array(1));
  }

  /** The newest markers, once for each of their tickets. Read the chain afterwards. */
  async evidence(): Promise<readonly QuietEvidence[]> {
    const found: QuietEvidence[] = [];
    for (const key of (await this.#keys()).slice(-markersReadMax)) {
      if (key === this.#awakeKey) continue;
      const bytes = await this.#store.get(key);
      const marker = bytes === undefined ? undefined : decodeMarker(bytes);
      if (marker === undefined) continue;
      for (const ticket of [marker.ticket, ...(marker.standbyTicket ? [marker.standbyTicket] : [])]) {
        const watermark = ticket && (await readWatermark(this.#store, ticket.writer));
        found.push({ marker: { ...marker, ticket }, watermark });
      }
    }
    return found;
  }

  /**
   * Tells the idle archivers of older epochs to read the chain; true if there are markers. Call after the
   * claim: an archiver reads the chain after it has stored its marker, so one of the two sees the other.
   */
  async announceClaim(epoch: RoleEpoch): Promise<boolean> {
    const keys = await this.#keys();
    for (const key of keys) await this.#notify(key, epoch);
    return keys.length > 0;
  }

  async #notify(markerKey: string, claimed: RoleEpoch): Promise<void> {
    const marked = parseMarkerKey(markerKey);
    if (marked === null || marked.epoch >= claimed) return;
    const isCold = marked.ticket.writer.startsWith(coldWriterPrefix);
    await Promise.all([
      this.sendNotice(marked.ticket, marked.isBeacon),
      isCold && this.#notifyStandby(markerKey),
    ]);
  }

  async #notifyStandby(markerKey: string): Promise<void> {
    const bytes = await this.#store.get(markerKey);
    const marker = bytes && decodeMarker(bytes);
    if (marker?.standbyTicket) await this.sendNotice(marker.standbyTicket, false);
  }

  /** Makes the writer close the ticket in its next round, or at once for a beacon. */
  async sendNotice({ writer, number }: Ticket, isBeacon: boolean): Promise<void> {
    const layout = new WriterLayout(writer);
    await this.#store.put(layout.notice(number), new Uint8Array(1));
    if (isBeacon) await callWriter(this.#store, layout.call);
  }

  get #awakeKey(): string {
    return `${this.#layout.markers}${awakeName}`;
  }

  #keys(): Promise<string[]> {
    return listAll(this.#store, this.#layout.markers);
  }
}
