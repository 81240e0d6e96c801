/**
 * Runs in the guest. Executes the host's calls on the real directory store, as the media process does for a
 * server.
 */
import { createReadStream, createWriteStream, existsSync, openSync } from 'node:fs';
import { fileStoreError } from '../../src/archive/file/errno.ts';
import { FrameReader, writeFrame } from '../../src/archive/file/media-frames.ts';
import { ObjectDirectory } from '../../src/archive/file/object-directory.ts';

class GuestDirectory extends ObjectDirectory {
  /** A plain lookup, which the NFS client may answer from its cache. */
  async seemsToExist(key: string): Promise<boolean> {
    return existsSync(this.path(key));
  }
}

const fd = openSync(process.argv[2], 'r+');
const output = createWriteStream('', { fd });
const directories = new Map<string, GuestDirectory>();

const requests = new FrameReader(({ id, directory, call, parameters }, body) => {
  const store = directories.get(directory) ?? new GuestDirectory(directory);
  directories.set(directory, store);
  store[call](...parameters, body).then(
    value =>
      value instanceof Uint8Array
        ? writeFrame(output, { kind: 'done', id }, value)
        : writeFrame(output, { kind: 'done', id, value }),
    error => writeFrame(output, { kind: 'failed', id, error: fileStoreError(directory, error).toJSON() }),
  );
});
createReadStream('', { fd }).on('data', chunk => requests.push(chunk));
writeFrame(output, { kind: 'done', id: 0 });
