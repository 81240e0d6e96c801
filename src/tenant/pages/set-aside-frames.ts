/**
 * The WAL frames of a large commit, copied into a temporary file so that the WAL can be rewound. The file has
 * no name, so a crash leaves nothing behind.
 */
import fs from 'node:fs';
import { assert } from '../../base/assert.ts';
import { messageOf, ObError } from '../../base/errors.ts';
import { pageReadBytesMax } from '../limits.ts';
import type { DatabaseFiles } from './database-files.ts';
import type { ReadPage } from './freelist.ts';
import type { PageChecksums } from './page-checksums.ts';
import type { TargetState } from './page-source.ts';
import { PageTable } from './page-table.ts';
import { threadScratch } from './scratch.ts';
import { frameHeaderBytes, framePosition, readUint32BigEndian, type WalMark } from './wal-format.ts';

export class SetAsideFrames implements TargetState {
  readonly roots: readonly number[];
  readonly #files: DatabaseFiles;
  readonly #current: PageChecksums;
  readonly #fd: number;
  /** Maps a page to its newest frame in the file, counted from 1. */
  readonly #frameOf = new PageTable();
  #frames = 0;

  /** Copies the frames after `start` up to `end`. Throws OBS_TENANT_NO_ROOM. */
  constructor(
    files: DatabaseFiles,
    current: PageChecksums,
    { start, end }: { readonly start: WalMark; readonly end: WalMark },
    roots: readonly number[],
  ) {
    this.roots = roots;
    this.#files = files;
    this.#current = current;
    const path = `${files.path}-staged`;
    this.#fd = checked(() => fs.openSync(path, 'w+', 0o600));
    try {
      checked(() => fs.unlinkSync(path));
      this.#copy(start.frame + 1, end.frame);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  readonly read: ReadPage = (pgno, into) => {
    const { frameBytes, pageBytes } = this.#files;
    const frame = this.#frameOf.get(pgno);
    if (frame > 0) {
      const position = (frame - 1) * frameBytes + frameHeaderBytes;
      const got = checked(() => fs.readSync(this.#fd, into, 0, pageBytes, position));
      assert(got === pageBytes, 'the file has the frames that were copied');
    } else if (pgno > this.#current.databasePages || !this.#current.read(pgno, into)) {
      // SQLite does not write the page of its locks, or a new page that it has freed again.
      into.fill(0, 0, pageBytes);
    }
  };

  get temporaryBytes(): number {
    return this.#frames * this.#files.frameBytes;
  }

  mayDiffer(pgno: number): boolean {
    return this.#frameOf.get(pgno) > 0;
  }

  keep(pgno: number): void {
    const { bytes } = threadScratch().frames;
    this.read(pgno, bytes.subarray(frameHeaderBytes));
    bytes.writeUInt32BE(pgno, 0);
    this.#append(1);
  }

  close(): void {
    fs.closeSync(this.#fd);
  }

  #copy(first: number, last: number): void {
    const { frameBytes } = this.#files;
    const framesPerRead = Math.floor(pageReadBytesMax / frameBytes);
    for (let from = first; from <= last; from += framesPerRead) {
      const count = Math.min(framesPerRead, last - from + 1);
      const { bytes } = threadScratch().frames;
      const got = this.#files.readWal(bytes, 0, count * frameBytes, framePosition(from, frameBytes));
      assert(got === count * frameBytes, 'the WAL has the frames of the transaction');
      this.#append(count);
    }
  }

  /** Appends the first `count` frames of the scratch. */
  #append(count: number): void {
    const { frameBytes } = this.#files;
    const { bytes } = threadScratch().frames;
    checked(() => fs.writeFileSync(this.#fd, bytes.subarray(0, count * frameBytes)));
    for (let index = 0; index < count; index++)
      this.#frameOf.set(readUint32BigEndian(bytes, index * frameBytes), ++this.#frames);
  }
}

/** A failure of the temporary file must not stop the server. */
function checked<Result>(call: () => Result): Result {
  try {
    return call();
  } catch (error) {
    throw new ObError('OBS_TENANT_NO_ROOM', { why: messageOf(error) }, error);
  }
}
