/** A script on disk, which is written and read in pieces. Its end can be taken back. */
import { closeSync, fsyncSync, ftruncateSync, openSync, readSync, writeFileSync } from 'node:fs';
import { splitScript } from '../../base/sqlite-script.ts';
import { scriptChunkBytes } from './limits.ts';

export class ScriptFile {
  readonly #file: number;
  #bytes = 0;

  constructor(path: string) {
    this.#file = openSync(path, 'a+', 0o600);
    this.truncate(0);
  }

  get bytes(): number {
    return this.#bytes;
  }

  write(text: string): void {
    writeFileSync(this.#file, text);
    this.#bytes += Buffer.byteLength(text);
  }

  truncate(bytes: number): void {
    ftruncateSync(this.#file, bytes);
    this.#bytes = bytes;
  }

  *pieces(): Generator<string> {
    const [buffer, decoder] = [Buffer.allocUnsafe(scriptChunkBytes), new TextDecoder()];
    for (let at = 0; at < this.#bytes; at += scriptChunkBytes)
      yield decoder.decode(buffer.subarray(0, readSync(this.#file, buffer, { position: at })), {
        stream: true,
      });
  }

  /** Splits it as `obstandby sql` does. */
  *statements(): Generator<string> {
    let pending = '';
    for (const piece of this.pieces()) {
      pending += piece;
      // A long statement is read once, and not again with each of its pieces.
      if (!piece.includes('\n')) continue;
      const { statements, rest } = splitScript(pending);
      yield* statements;
      pending = rest;
    }
  }

  sync(): void {
    fsyncSync(this.#file);
  }

  [Symbol.dispose](): void {
    closeSync(this.#file);
  }
}
