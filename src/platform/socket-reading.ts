/**
 * Socket reading tuned for many small chunks: frames from other servers, and client commands. Bypassing
 * Node's streams altogether gains only 6 % of point selects, and needs private fields.
 */
import type { OnReadOpts, Socket } from 'node:net';

/** What a socket has in common with a stream of a shared connection (`multiplexer.ts`). */
export interface ByteSocket extends NodeJS.EventEmitter {
  readonly writableLength: number;
  read?(size: 0): unknown;
  write(bytes: Buffer): unknown;
  end(): unknown;
  end(bytes: Buffer, onEnded?: () => void): unknown;
  destroy(): unknown;
  pause(): unknown;
  resume(): unknown;
}

/**
 * Calls `listener` with each chunk, as a listener of `data`; pausing and resuming work as ever.
 *
 * After each chunk a stream plans a tick in which it asks for more, unless it has been asked already. That
 * tick costs a third of what the stream does for a little chunk; `read(0)`, which takes nothing, asks at
 * once.
 */
export function onChunk(socket: ByteSocket, listener: (chunk: Buffer) => void): void {
  socket.on('data', (chunk: Buffer) => {
    socket.read?.(0);
    listener(chunk);
  });
}

/** All sockets of a thread share this, since each chunk is copied before the next is read. */
const readMemory = Buffer.allocUnsafeSlow(65_536);

/** The `onread` option of `connect`, which saves allocating 64 KiB for each chunk. */
export const copyingTo = (listener: (chunk: Buffer) => void): OnReadOpts => ({
  buffer: readMemory,
  callback(length) {
    listener(Buffer.from(readMemory.subarray(0, length)));
    return true;
  },
});

/**
 * Leaves all further input in the kernel, for the process that the socket is passed to. Node has no public
 * call for this: a paused socket keeps reading into its buffer, and those bytes would be lost. Only a socket
 * with `onread` stops when paused, and one that arrives from another process cannot have that option.
 *
 * If the private call is missing or fails, this closes the socket and returns false. The client then sees a
 * lost connection, and no process reads a command that lacks its first bytes.
 */
export function stopReading(socket: Socket): boolean {
  socket.pause();
  const hasStopped = (socket as { _handle?: { readStop?(): number } | null })._handle?.readStop?.() === 0;
  if (!hasStopped) socket.destroy();
  return hasStopped;
}
