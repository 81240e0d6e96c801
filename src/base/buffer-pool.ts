/**
 * Keeps bulk transfers from causing garbage collections. Discarded buffers make V8 start a major one, which
 * in a server costs more than hashing those bytes.
 */

/** Reuses buffers of one size. Unused ones are held weakly, so the next major collection frees them. */
export class BufferPool {
  readonly #bufferBytes: number;
  readonly #unused: WeakRef<ArrayBuffer>[] = [];

  constructor(bufferBytes: number) {
    this.#bufferBytes = bufferBytes;
  }

  /** It may hold the bytes of its last use. */
  take(): Uint8Array<ArrayBuffer> {
    for (let next = this.#unused.pop(); next !== undefined; next = this.#unused.pop()) {
      const buffer = next.deref();
      if (buffer !== undefined) return new Uint8Array(buffer);
    }
    return new Uint8Array(this.#bufferBytes);
  }

  /** Call at most once per `take`, when the buffer is unused. A failed write may still be using it. */
  give(taken: Uint8Array<ArrayBuffer>): void {
    this.#unused.push(new WeakRef(taken.buffer));
  }
}

/**
 * Frees a buffer at once, and empties all its views. A small part of a buffer is left alone, because Node
 * shares those. Must never be called while anything else uses the buffer, such as an asynchronous write.
 */
export function freeBuffer({ buffer, length }: Uint8Array): void {
  const isOwn = length === buffer.byteLength || length > Buffer.poolSize;
  if (isOwn && buffer instanceof ArrayBuffer) buffer.transfer(0);
}
