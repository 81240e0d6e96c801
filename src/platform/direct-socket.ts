/**
 * A TCP socket that bypasses Node's streams for small messages: client commands and their responses. A stream allocates 64
 * KiB for each chunk read and frees most of it again, and creates a request and schedules a tick for each write.
 *
 * Node reads into a caller's buffer (`onread`) only for sockets that the caller constructs, and does not expose a socket's
 * descriptor. This is the only module that uses a socket's `_handle`; a socket without one falls back to the stream.
 *
 * Must never: write ahead of bytes queued in the stream, or bypass TLS; expose the buffer that the next read overwrites.
 */
import { writeSync } from 'node:fs';
import { connect, Socket, type TcpNetConnectOpts } from 'node:net';
import { TLSSocket } from 'node:tls';
import { onChunk } from './socket-reading.ts';

interface WithHandle {
  _handle?: { readonly fd?: number } | null;
}

/** Of all sockets of this thread: a chunk is copied out before the next is read. */
const readMemory = Buffer.allocUnsafeSlow(65_536);

/**
 * Calls `listener` with each chunk of a connection that was just accepted, and returns the socket that it is from now on: it pauses,
 * ends and turns to TLS as ever, but has no `data` events, and its server does not count it.
 */
export function readDirectly(accepted: Socket, listener: (chunk: Buffer) => void): Socket {
  const handle = (accepted as WithHandle)._handle;
  if (handle === undefined || handle === null || accepted instanceof TLSSocket) {
    onChunk(accepted, listener);
    return accepted;
  }
  (accepted as WithHandle)._handle = null;
  accepted.destroy();
  const options: object = { handle, onread: copyingTo(listener) };
  return new Socket(options);
}

export const connectDirectly = (options: TcpNetConnectOpts, listener: (chunk: Buffer) => void): Socket =>
  connect({ ...options, onread: copyingTo(listener) });

const copyingTo = (listener: (chunk: Buffer) => void) => ({
  buffer: readMemory,
  callback(length: number): boolean {
    const chunk = Buffer.allocUnsafe(length);
    readMemory.copy(chunk, 0, 0, length);
    listener(chunk);
    return true;
  },
});

/** As `socket.write`. What the system does not take at once is left to the stream. */
export function writeDirectly(socket: Socket, bytes: Buffer): void {
  const isFree = socket.writable && socket.writableLength === 0 && !(socket instanceof TLSSocket);
  const descriptor = isFree ? ((socket as WithHandle)._handle?.fd ?? -1) : -1;
  const written = descriptor < 0 ? 0 : writeSome(descriptor, bytes);
  if (written < bytes.length) socket.write(bytes.subarray(written));
}

function writeSome(descriptor: number, bytes: Buffer): number {
  try {
    return writeSync(descriptor, bytes);
  } catch {
    // Full or broken: the stream meets the same, and waits or tells.
    return 0;
  }
}
