/**
 * The pipe protocol between a server and its media processes: a small JSON header followed by the object's
 * raw bytes. Node's built-in IPC is not used because it copies large objects many times and stalls the
 * sender.
 */
import type { Writable } from 'node:stream';
import type { ErrorDetails } from '../../base/errors.ts';
import type { ObjectDirectory } from './object-directory.ts';

export type DirectoryCall = Exclude<keyof ObjectDirectory, 'name' | 'path'>;

export type MediaRequest =
  /** A binary parameter comes last, and is sent as the frame's body. */
  | {
      readonly kind: 'call';
      readonly id: number;
      readonly directory: string;
      readonly mode?: number | undefined;
      readonly archiveId?: string | undefined;
      readonly call: DirectoryCall;
      readonly parameters: readonly unknown[];
    }
  | { readonly kind: 'watch'; readonly id: number; readonly path: string }
  | { readonly kind: 'unwatch'; readonly id: number };

export type MediaAnswer =
  | { readonly kind: 'ready' }
  /** A binary value is sent as the frame's body. */
  | { readonly kind: 'done'; readonly id: number; readonly value?: unknown }
  | { readonly kind: 'failed'; readonly id: number; readonly error: FailureText }
  | { readonly kind: 'changed'; readonly id: number };

interface FailureText {
  readonly code: string;
  readonly message: string;
  readonly details: ErrorDetails;
}

/** The prefix holds the header's length, then the body's length plus one, or 0 if there is no body. */
const prefixBytes = 8;

export function writeFrame(to: Writable, head: MediaRequest | MediaAnswer, body?: Uint8Array): void {
  const text = Buffer.from(JSON.stringify(head));
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt32LE(text.length, 0);
  prefix.writeUInt32LE(body === undefined ? 0 : body.length + 1, 4);
  to.write(Buffer.concat([prefix, text]));
  if (body !== undefined && body.length > 0) to.write(body);
}

/** Collects frames from the chunks of a pipe. */
export class FrameReader<Head extends MediaRequest | MediaAnswer> {
  readonly #take: (head: Head, body: Uint8Array<ArrayBuffer> | undefined) => void;
  readonly #allocate: (length: number) => Uint8Array<ArrayBuffer>;
  readonly #prefix = Buffer.alloc(prefixBytes);
  /** The buffer being filled: either the prefix, or the header and the body. */
  #part: Uint8Array<ArrayBuffer> = this.#prefix;
  #filled = 0;

  constructor(
    take: (head: Head, body: Uint8Array<ArrayBuffer> | undefined) => void,
    allocate: (length: number) => Uint8Array<ArrayBuffer> = length => Buffer.allocUnsafeSlow(length),
  ) {
    this.#take = take;
    this.#allocate = allocate;
  }

  /** Where the next bytes belong. `push` copies nothing if they were read there. */
  get space(): Uint8Array {
    return this.#part.subarray(this.#filled);
  }

  push(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length;) {
      const piece = chunk.subarray(at, at + this.#part.length - this.#filled);
      this.#part.set(piece, this.#filled);
      this.#filled += piece.length;
      at += piece.length;
      if (this.#filled === this.#part.length) this.#endPart();
    }
  }

  #endPart(): void {
    const [headBytes, bodyMark] = [this.#prefix.readUInt32LE(0), this.#prefix.readUInt32LE(4)];
    this.#filled = 0;
    if (this.#part === this.#prefix) {
      this.#part = this.#allocate(headBytes + Math.max(0, bodyMark - 1));
      return;
    }
    const { buffer, byteOffset, length } = this.#part;
    this.#part = this.#prefix;
    const head = JSON.parse(Buffer.from(buffer, byteOffset, headBytes).toString()) as Head;
    this.#take(
      head,
      bodyMark > 0 ? new Uint8Array(buffer, byteOffset + headBytes, length - headBytes) : undefined,
    );
  }
}
