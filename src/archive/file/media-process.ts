/**
 * The child process that accesses archive directories for a server (`media.ts`). Executes each call and
 * responds. It makes no decisions, and exits with the server even if its calls are blocked.
 */
import { flushCompileCache } from 'node:module';
import { Socket } from 'node:net';
import { BufferPool } from '../../base/buffer-pool.ts';
import { pooledBufferBytes, pooledBytesMin } from '../limits.ts';
import { checkedCall } from './checked-call.ts';
import { fileStoreError } from './errno.ts';
import { FrameReader, type MediaAnswer, type MediaRequest, writeFrame } from './media-frames.ts';
import { ObjectDirectory } from './object-directory.ts';

// Everything is created with an explicit mode, which the server's umask would narrow.
process.umask(0);

const buffers = new BufferPool(pooledBufferBytes);
const isPooled = (length: number): boolean => length >= pooledBytesMin && length <= pooledBufferBytes;
const directories = new Map<string, ObjectDirectory>();
/** The function that stops each watch. */
const watches = new Map<number, Promise<() => Promise<void>>>();

const answer = (head: MediaAnswer, body?: Uint8Array): void => writeFrame(process.stdout, head, body);

async function perform(
  request: Extract<MediaRequest, { kind: 'call' }>,
  body?: Uint8Array<ArrayBuffer>,
): Promise<void> {
  const { id, archiveId, call, parameters } = request;
  const key = `${request.mode} ${request.directory}`;
  const directory = directories.get(key) ?? new ObjectDirectory(request.directory, request.mode);
  directories.set(key, directory);
  try {
    const value = await checkedCall(
      directory,
      archiveId,
      call,
      body === undefined ? parameters : [...parameters, body],
    );
    if (body?.buffer.byteLength === pooledBufferBytes) buffers.give(body);
    if (value instanceof Uint8Array) answer({ kind: 'done', id }, value);
    else answer({ kind: 'done', id, value });
  } catch (error) {
    answer({ kind: 'failed', id, error: fileStoreError(directory.name, error).toJSON() });
  }
}

async function watchPath(id: number, path: string): Promise<() => Promise<void>> {
  const { watch } = await import('chokidar');
  const watcher = watch(path, { ignoreInitial: true });
  // Change notifications are only hints, so a file system without them is not an error.
  watcher.on('all', () => answer({ kind: 'changed', id })).on('error', () => {});
  return () => watcher.close();
}

function take(request: MediaRequest, body?: Uint8Array<ArrayBuffer>): void {
  if (request.kind === 'call') void perform(request, body);
  else if (request.kind === 'watch') watches.set(request.id, watchPath(request.id, request.path));
  else {
    void watches.get(request.id)?.then(close => close());
    watches.delete(request.id);
  }
}

const requests = new FrameReader<MediaRequest>(take, length =>
  isPooled(length) ? buffers.take().subarray(0, length) : new Uint8Array(length),
);
/** Small requests are read together. A large body is read straight into its buffer. */
const scratch = new Uint8Array(65_536);
const onread = {
  buffer: (): Uint8Array => (requests.space.length > scratch.length ? requests.space : scratch),
  callback: (length: number, bytes: Uint8Array): boolean => {
    requests.push(bytes.subarray(0, length));
    return true;
  },
};
const input = new Socket({ fd: 0, readable: true, writable: false, onread });

// An ordinary end would wait for calls that do not return.
const end = (): void => void process.kill(process.pid, 'SIGKILL');
input.on('end', end).on('error', end);
process.stdout.on('error', end);
// A terminal and a supervisor tell the whole group: the server still needs its archive while it closes.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => {});
// This process never exits normally, which is when Node would write the cache.
flushCompileCache();
answer({ kind: 'ready' });
