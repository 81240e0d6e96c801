/**
 * Preloaded into the processes of a soak. It writes the MiB that survive a full collection to `heap-PID`,
 * because resident memory also has garbage, and pages that the allocator has not returned.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { isMainThread } from 'node:worker_threads';

const file = join(new URL(import.meta.url).searchParams.get('directory'), `heap-${process.pid}`);

if (isMainThread) {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc');
  setInterval(() => {
    collect();
    const { heapUsed, external } = process.memoryUsage();
    writeFileSync(`${file}.new`, ((heapUsed + external) / 2 ** 20).toFixed(1));
    renameSync(`${file}.new`, file);
  }, 50_000).unref();
}
