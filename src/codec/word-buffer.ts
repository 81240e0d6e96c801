/**
 * A buffer with views as bytes and as little-endian words. The views are created once, because creating one
 * costs more than copying a row.
 */
export interface WordBuffer {
  readonly bytes: Buffer<ArrayBuffer>;
  readonly words: Int32Array<ArrayBuffer>;
  /** Accesses words at unaligned offsets. */
  readonly view: DataView<ArrayBuffer>;
}

export function wordBuffer(bytes: number): WordBuffer {
  const memory = new ArrayBuffer(bytes);
  return {
    bytes: Buffer.from(memory),
    words: new Int32Array(memory),
    view: new DataView(memory),
  };
}

/** Up to this size, a loop is faster than the runtime's copy function. */
const shortCopyBytes = 384;

/** Copies `source[from, from + length)` to `target[at, …)`, which must be different memory. */
export function copyBytes(
  source: WordBuffer,
  from: number,
  target: WordBuffer,
  at: number,
  length: number,
): void {
  if (length > shortCopyBytes) {
    target.bytes.set(source.bytes.subarray(from, from + length), at);
    return;
  }
  const input = source.view;
  const output = target.view;
  let done = 0;
  // Copying 64-bit integers would allocate a bigint for each, except in V8's top compiler tier.
  for (; done + 8 <= length; done += 8) {
    output.setInt32(at + done, input.getInt32(from + done, true), true);
    output.setInt32(at + done + 4, input.getInt32(from + done + 4, true), true);
  }
  for (; done < length; done++) output.setUint8(at + done, input.getUint8(from + done));
}
