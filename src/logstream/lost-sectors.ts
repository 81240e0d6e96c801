/**
 * Reads and repairs log on a disk with a bad sector, which returns EIO until it is rewritten. This is handled
 * like any other log damage: unreadable bytes are returned as data that fails every check, so the caller
 * repairs it, reports it or exits, as it would for a flipped bit.
 *
 * Must never present a bad sector as one that was never written (L10), or hide that a disk fails writes.
 */
import { codeOf, type Disk, type DiskFile } from '../platform/disk.ts';

/** The kernel's unit of reading. It also reads a partly written page, and fails the write if it cannot. */
const pageBytes = 4_096;
/** This byte neither begins a group or a block, nor is used to fill a file. */
const lostByte = 0xff;

/** Like `DiskFile.read`, but replaces unreadable bytes with `lostByte`. */
export async function readAround(
  file: DiskFile,
  position: number,
  length: number,
  into?: Uint8Array,
): Promise<Uint8Array> {
  const found = await readWhole(file, position, length, into);
  if (found !== undefined) return found;
  const firstPage = Math.floor(position / pageBytes);
  const pages = Math.ceil((position + length) / pageBytes) - firstPage;
  if (pages === 1) return lost(Math.max(0, Math.min(length, (await file.size()) - position)));
  const half = (firstPage + Math.floor(pages / 2)) * pageBytes - position;
  const head = await readAround(file, position, half);
  if (head.length < half) return head;
  return Buffer.concat([head, await readAround(file, position + half, length - half)]);
}

/** A whole file in the same way; undefined if there is none. */
export async function readFileAround(disk: Disk, path: string): Promise<Uint8Array | undefined> {
  try {
    return await disk.readFile(path);
  } catch (error) {
    if (codeOf(error) !== 'EIO') throw error;
  }
  const file = await disk.open(path, { create: false });
  try {
    return await readAround(file, 0, await file.size());
  } finally {
    await file.close();
  }
}

export const isReadable = async (file: DiskFile, position: number, length: number): Promise<boolean> =>
  (await readWhole(file, position, length)) !== undefined;

/**
 * Writes bytes durably, even over an unreadable sector. The rest of its page is lost too, and remains
 * damaged.
 * @param quietTo no other write goes before this position
 */
export async function writeOver(
  file: DiskFile,
  position: number,
  bytes: Uint8Array,
  quietTo: number,
): Promise<void> {
  const end = position + bytes.length;
  const before = position % pageBytes;
  const after = (pageBytes - (end % pageBytes)) % pageBytes;
  const isLostBefore = before > 0 && !(await isReadable(file, position, 1));
  const isLostAfter = after > 0 && end + after <= quietTo && !(await isReadable(file, end - 1, 1));
  const parts = [lost(isLostBefore ? before : 0), bytes, lost(isLostAfter ? after : 0)];
  await file.writeDurable(isLostBefore ? position - before : position, parts);
}

const lost = (length: number): Uint8Array => new Uint8Array(length).fill(lostByte);

async function readWhole(
  file: DiskFile,
  position: number,
  length: number,
  into?: Uint8Array,
): Promise<Uint8Array | undefined> {
  try {
    return await file.read(position, length, into);
  } catch (error) {
    if (codeOf(error) !== 'EIO') throw error;
    return undefined;
  }
}
