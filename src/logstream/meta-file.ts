/**
 * The file that stores a log stream's meta image: two copies at fixed offsets, written one after the other,
 * so that a crash can damage at most one. Two bad copies are corruption, never "no meta yet" (L10).
 *
 * An image is written to both copies before anything acts on it, including an image found after a crash.
 * Otherwise damage to the newer copy would leave only the stale one, and later promises would be forgotten
 * (E5).
 */
import { must } from '../base/assert.ts';
import { metaImageBytesMax } from '../base/limits.ts';
import { isProblem } from '../codec/clog.ts';
import { type DecodedMeta, decodeMeta, encodeMeta, type MetaImage } from '../codec/meta-image.ts';
import type { Disk, DiskFile } from '../platform/disk.ts';
import { readFileAround } from './lost-sectors.ts';

export const metaCopies = 2;
const copies = [0, 1];
const metaFileName = 'meta';
const pageBytes = 4_096;

export type FoundMeta =
  | { readonly kind: 'found'; readonly image: MetaImage }
  /** The file was never written, or a crash came before the first image was complete. */
  | { readonly kind: 'blank' }
  /** At least one copy was written by a newer release. */
  | { readonly kind: 'newer'; readonly version: number }
  | { readonly kind: 'corrupt'; readonly what: string };

/** An image that is durable in both copies. */
export interface StoredMeta {
  readonly image: MetaImage;
  /** Differs from that of every other image that its directory has had. */
  readonly stamp: string;
}

export class MetaFile {
  readonly #disk: Disk;
  readonly #path: string;
  #sequence = 0;
  /** The file's name is durable. */
  #isMade = false;
  #isAllocated = false;
  #stored: StoredMeta | undefined;

  constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#path = `${directory}/${metaFileName}`;
  }

  /** The image that was last read or written. */
  get stored(): StoredMeta {
    return must(this.#stored, 'a stored meta image');
  }

  /**
   * Returns the newest valid copy, and repairs the other. Call once, before `write`.
   * @param isReadOnly leaves the file as it is, so the image may not be durable
   */
  async read(isReadOnly = false): Promise<FoundMeta> {
    // A lost sector is damage of one copy, not of both.
    const bytes = await readFileAround(this.#disk, this.#path);
    if (bytes === undefined) return { kind: 'blank' };
    const found: { readonly copy: number; readonly meta: DecodedMeta }[] = [];
    let what = 'the file is empty';
    for (let copy = 0; copy < metaCopies; copy++) {
      const meta = decodeMeta(bytes.subarray(copy * metaImageBytesMax, (copy + 1) * metaImageBytesMax));
      if (meta.kind === 'newer-meta') return { kind: 'newer', version: meta.version };
      if (isProblem(meta)) what = meta.what;
      else found.push({ copy, meta });
    }
    const newest = found.map(({ meta }) => meta).sort((a, b) => b.sequence - a.sequence)[0];
    if (newest === undefined) {
      const secondCopy = bytes.subarray(metaImageBytesMax);
      return secondCopy.every(byte => byte === 0) ? { kind: 'blank' } : { kind: 'corrupt', what };
    }
    this.#sequence = newest.sequence;
    const good = found.filter(({ meta }) => meta.sequence === newest.sequence).map(({ copy }) => copy);
    const others = copies.filter(copy => !good.includes(copy));
    // After a failed write, the bytes may be only in the page cache and marked clean. So both copies are
    // rewritten, the valid-looking ones first: at most one was being written then, so the other stays intact
    // whatever happens now.
    if (isReadOnly) this.#keep(newest.image);
    else await this.#put(newest.image, [...good, ...others]);
    return { kind: 'found', image: newest.image };
  }

  /** Makes an image durable in both copies. */
  async write(image: MetaImage): Promise<void> {
    this.#sequence += 1;
    await this.#put(image, copies);
  }

  async #put(image: MetaImage, order: readonly number[]): Promise<void> {
    const encoded = encodeMeta(image, this.#sequence);
    // The first write allocates both copies, so a full disk stops no later one. An image states its length.
    const pages = Math.ceil(encoded.length / pageBytes);
    const bytes = new Uint8Array(this.#isAllocated ? pages * pageBytes : metaImageBytesMax);
    bytes.set(encoded);
    const file: DiskFile = await this.#disk.open(this.#path, { create: !this.#isMade });
    this.#isMade = true;
    try {
      for (const copy of order) await file.writeDurable(copy * metaImageBytesMax, [bytes]);
      this.#isAllocated = true;
    } finally {
      await file.close();
    }
    this.#keep(image);
  }

  #keep(image: MetaImage): void {
    this.#stored = { image, stamp: `${image.createdAt ?? image.promised}-${this.#sequence}` };
  }
}
