/**
 * A killed simulated process never resumes, so it never closes the files that it opened without the disk
 * port. Node throws when it collects an open `FileHandle`, so each is referenced here until it is closed.
 */
import fs from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';

const handles = new Set<FileHandle>();
const { open, writeFile } = fs.promises;

fs.promises.open = async (...parameters) => {
  const handle = await open(...parameters);
  handles.add(handle);
  handle.once('close', () => handles.delete(handle));
  return handle;
};

// Node's own opens a handle that is not seen above. Only a source that must be awaited can leave it open.
fs.promises.writeFile = async (path, data, options) => {
  if (typeof path !== 'string' || !(Symbol.asyncIterator in Object(data)))
    return writeFile(path, data, options);
  const handle = await fs.promises.open(path, options?.flag ?? 'w', options?.mode);
  try {
    await writeFile(handle, data, options);
  } finally {
    await handle.close();
  }
};

syncBuiltinESMExports();
