/**
 * One snapshot of a replica's SQLite database, readable both by SQL and by page. It is a read transaction,
 * which keeps checkpoints from changing the pages that it sees and the WAL from restarting while it needs it.
 *
 * Nothing may commit while the constructor runs, and a process may have only one snapshot: see
 * `DatabaseFiles` on locks.
 */
import Database from 'better-sqlite3';
import { assert } from '../../base/assert.ts';
import { registerFunctions } from '../../builtins/functions/registry.ts';
import { loadSqliteVec } from '../../builtins/vectors/sqlite-vec.ts';
import { DatabaseFiles } from '../../tenant/pages/database-files.ts';
import {
  frameHeaderBytes,
  framePosition,
  framesBeforeRegion,
  framesInRegion,
  pageNumbersAt,
  regionBytes,
} from '../../tenant/pages/wal-format.ts';
import { WalIndexHeader } from '../../tenant/pages/wal-index-header.ts';
import type { Pages } from './btree-page.ts';

export class Snapshot implements Pages {
  readonly connection: Database.Database;
  readonly schemaVersion: number;
  readonly #files: DatabaseFiles;
  /** 0 if the database file has every page. The WAL may then restart at any time. */
  readonly #walFrames: number;
  #frameOf: Map<number, number> | undefined;
  #usableBytes: number | undefined;

  constructor(path: string) {
    this.connection = new Database(path, { readonly: true, fileMustExist: true });
    loadSqliteVec(this.connection);
    let files: DatabaseFiles | undefined;
    try {
      this.connection.exec('BEGIN');
      this.schemaVersion = this.connection.pragma('schema_version', { simple: true }) as number;
      files = DatabaseFiles.open(path);
      const header = new WalIndexHeader(files);
      header.read();
      this.#files = files;
      this.#walFrames = header.backfilled >= header.maxFrame ? 0 : header.maxFrame;
    } catch (error) {
      // The process may go on, and an open transaction would hold back checkpoints.
      this.connection.close();
      files?.close();
      throw error;
    }
    // Generated columns may call them.
    registerFunctions(this.connection);
  }

  get usableBytes(): number {
    // Byte 20 of the database header counts the bytes that are reserved at the end of each page.
    this.#usableBytes ??= this.#files.pageBytes - this.read(1).readUInt8(20);
    return this.#usableBytes;
  }

  read(page: number): Buffer {
    const { pageBytes, frameBytes } = this.#files;
    const bytes = Buffer.allocUnsafe(pageBytes);
    this.#frameOf ??= this.#readWalIndex();
    const frame = this.#frameOf.get(page);
    const got =
      frame === undefined
        ? this.#files.readDatabase(bytes, 0, pageBytes, (page - 1) * pageBytes)
        : this.#files.readWal(bytes, 0, pageBytes, framePosition(frame, frameBytes) + frameHeaderBytes);
    assert(page >= 1 && got === pageBytes, 'a b-tree refers only to pages of its database');
    return bytes;
  }

  /** May be called again. */
  close(): void {
    if (!this.connection.open) return;
    this.connection.close();
    this.#files.close();
  }

  #readWalIndex(): Map<number, number> {
    const frameOf = new Map<number, number>();
    for (let region = 0; framesBeforeRegion(region) < this.#walFrames; region++) {
      const before = framesBeforeRegion(region);
      const pages = new Uint32Array(Math.min(this.#walFrames - before, framesInRegion(region)));
      const position = region * regionBytes + pageNumbersAt(region) * 4;
      const got = this.#files.readShm(new Uint8Array(pages.buffer), 0, pages.byteLength, position);
      assert(got === pages.byteLength, 'the WAL index has every committed frame');
      for (const [index, page] of pages.entries()) frameOf.set(page, before + index + 1);
    }
    return frameOf;
  }
}
