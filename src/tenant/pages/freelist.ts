/** Reads SQLite's list of free pages. */
import { headerOffset } from './btree-format.ts';
import { threadScratch } from './scratch.ts';

export type ReadPage = (pgno: number, into: Uint8Array) => void;

/** By page number, 1 for a page whose content matters. SQLite never reads a leaf of the freelist. */
export function usedPages(read: ReadPage): Uint8Array {
  const page = threadScratch().previous.bytes;
  read(1, page);
  const used = new Uint8Array(page.readUInt32BE(headerOffset.pages) + 1).fill(1);
  let trunk = page.readUInt32BE(headerOffset.firstTrunk);
  for (let left = page.readUInt32BE(headerOffset.freePages); trunk !== 0 && left > 0;) {
    read(trunk, page);
    const leaves = page.readUInt32BE(4);
    for (let leaf = 0; leaf < leaves; leaf++) used[page.readUInt32BE(8 + 4 * leaf)] = 0;
    left -= leaves + 1;
    trunk = page.readUInt32BE(0);
  }
  return used;
}
