/**
 * Moves pages of a closed database to new pages at its end, and frees their old places. Its content stays the
 * same. The database must not use auto-vacuum, whose pointer map this does not update.
 */
import fs from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { pageReadBytesMax } from '../limits.ts';
import { headerOffset, pagePointers } from './btree-format.ts';

/** SQLite keeps the page with this file offset for its locks. */
const lockByte = 0x40_00_00_00;

interface Relocation {
  readonly pageBytes: number;
  /** The trees to search. Their root pages stay. */
  readonly roots: readonly number[];
  readonly mustMove: (pgno: number) => boolean;
  /** Such a page at the end is left free. */
  readonly mustAvoid: (pgno: number) => boolean;
}

export async function relocatePages(
  path: string,
  { pageBytes, roots, mustMove, mustAvoid }: Relocation,
): Promise<void> {
  await using file = await fs.promises.open(path, 'r+');
  let reads = 0;
  const read = async (pgno: number): Promise<Buffer> => {
    // This thread also renews leases.
    if (++reads % (pageReadBytesMax / pageBytes) === 0) await setImmediate();
    const page = Buffer.alloc(pageBytes);
    fs.readSync(file.fd, page, 0, pageBytes, (pgno - 1) * pageBytes);
    return page;
  };
  const write = async (pgno: number, page: Buffer): Promise<void> => {
    const { bytesWritten } = await file.write(page, 0, pageBytes, (pgno - 1) * pageBytes);
    if (bytesWritten < pageBytes) throw new Error('the disk is full');
  };
  const header = await read(1);
  const usableBytes = pageBytes - header.readUInt8(headerOffset.reservedBytes);
  let last = header.readUInt32BE(headerOffset.pages);
  const freed: number[] = [];
  const allocate = (): number => {
    for (;;) {
      if (last++ * pageBytes === lockByte) continue;
      if (!mustAvoid(last)) return last;
      freed.push(last);
    }
  };
  const visit = async (from: number, to: number, isOverflow: boolean): Promise<void> => {
    const page = await read(from);
    let isChanged = from !== to;
    for (const pointer of isOverflow ? [{ at: 0, isOverflow }] : pagePointers(page, usableBytes)) {
      const child = page.readUInt32BE(pointer.at);
      if (child === 0) continue;
      if (mustMove(child)) {
        page.writeUInt32BE(allocate(), pointer.at);
        freed.push(child);
        isChanged = true;
      }
      waiting.push([child, page.readUInt32BE(pointer.at), pointer.isOverflow]);
    }
    if (isChanged) await write(to, page);
  };
  const waiting = roots.map((root): Parameters<typeof visit> => [root, root, false]);
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) await visit(...next);

  while (freed.length > 0) {
    const [pgno, trunk] = [allocate(), Buffer.alloc(pageBytes)];
    const leaves = freed.splice(8 - Math.floor(usableBytes / 4));
    const words = [header.readUInt32BE(headerOffset.firstTrunk), leaves.length, ...leaves];
    for (const [at, word] of words.entries()) trunk.writeUInt32BE(word, 4 * at);
    await write(pgno, trunk);
    header.writeUInt32BE(pgno, headerOffset.firstTrunk);
    header.writeUInt32BE(
      header.readUInt32BE(headerOffset.freePages) + leaves.length + 1,
      headerOffset.freePages,
    );
  }
  header.writeUInt32BE(last, headerOffset.pages);
  await write(1, header);
}
