/**
 * The pipe protocol between a server and its media processes: a small JSON header followed by the object's raw bytes. Node's
 * built-in IPC is not used because it copies large objects many times and stalls the sender.
 */
import type { Readable, Writable } from 'node:stream';
import type { ErrorDetails } from '../../base/errors.ts';
import type { ObjectDirectory } from './object-directory.ts';

export type DirectoryCall = Exclude<keyof ObjectDirectory, 'name' | 'path'>;

export type MediaRequest =
  /** bytes among the parameters come last, as the frame's body */
  | {
      readonly kind: 'call';
      readonly id: number;
      readonly directory: string;
      readonly mode?: number | undefined;
      readonly call: DirectoryCall;
      readonly parameters: readonly unknown[];
    }
  | { readonly kind: 'watch'; readonly id: number; readonly path: string }
  | { readonly kind: 'unwatch'; readonly id: number };

export type MediaAnswer =
  | { readonly kind: 'ready' }
  /** a value that is bytes is the frame's body */
  | { readonly kind: 'done'; readonly id: number; readonly value?: unknown }
  | { readonly kind: 'failed'; readonly id: number; readonly error: FailureText }
  | { readonly kind: 'changed'; readonly id: number };

interface FailureText {
  readonly code: string;
  readonly message: string;
  readonly details: ErrorDetails;
}

/** length of the head, then length of the body plus one, or 0 without a body */
const prefixBytes = 8;

export function writeFrame(to: Writable, head: MediaRequest | MediaAnswer, body?: Uint8Array): void {
  const text = Buffer.from(JSON.stringify(head));
  const prefix = Buffer.alloc(prefixBytes);
  prefix.writeUInt32LE(text.length, 0);
  prefix.writeUInt32LE(body === undefined ? 0 : body.length + 1, 4);
  to.write(Buffer.concat([prefix, text]));
  if (body !== undefined && body.length > 0) to.write(body);
}

export function readFrames<Head extends MediaRequest | MediaAnswer>(
  from: Readable,
  take: (head: Head, body: Uint8Array | undefined) => void,
): void {
  let prefix: Buffer | null = null;
  let part = new Part(prefixBytes);
  from.on('data', (chunk: Buffer) => {
    let rest = chunk;
    while (rest.length > 0) {
      rest = rest.subarray(part.fill(rest));
      if (!part.isWhole) continue;
      if (prefix === null) {
        prefix = part.bytes;
        part = new Part(prefix.readUInt32LE(0) + Math.max(0, prefix.readUInt32LE(4) - 1));
        continue;
      }
      const headBytes = prefix.readUInt32LE(0);
      const hasBody = prefix.readUInt32LE(4) > 0;
      const head = JSON.parse(part.bytes.toString('utf8', 0, headBytes)) as Head;
      const { buffer, byteOffset, length } = part.bytes.subarray(headBytes);
      const body = hasBody ? new Uint8Array(buffer, byteOffset, length) : undefined;
      prefix = null;
      part = new Part(prefixBytes);
      take(head, body);
    }
  });
}

class Part {
  readonly bytes: Buffer;
  #filled = 0;

  constructor(length: number) {
    this.bytes = Buffer.allocUnsafeSlow(length);
  }

  get isWhole(): boolean {
    return this.#filled === this.bytes.length;
  }

  /** Takes what it needs; how much that was. */
  fill(from: Buffer): number {
    const taken = from.copy(this.bytes, this.#filled);
    this.#filled += taken;
    return taken;
  }
}
