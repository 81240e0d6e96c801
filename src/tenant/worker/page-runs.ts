/**
 * Verifies many slices of a database for one request. A request for each slice would advance only as fast as
 * the server's event loop turns, which is slowest while it recovers. The runs of a thread take turns, and
 * yield before each slice, so other tenants' requests wait for at most one slice.
 */
import { setImmediate } from 'node:timers/promises';
import type { VerifiedPages } from '../worker-messages.ts';

interface Slices {
  verifyPages(first: number): Promise<VerifiedPages>;
}

let lastRun: Promise<unknown> = Promise.resolve();

/** The database must get no other request until this has settled. */
export function verifyRun(database: Slices, first: number, bytesMax: number): Promise<VerifiedPages> {
  const run = lastRun.then(async () => {
    let [pages, bytes, isLast] = [0, 0, false];
    while (!isLast && bytes < bytesMax) {
      await setImmediate();
      const slice = await database.verifyPages(first + pages);
      pages += slice.pages;
      bytes += slice.bytes;
      ({ isLast } = slice);
    }
    return { pages, bytes, isLast };
  });
  // The caller gets the failure.
  lastRun = run.catch(() => undefined);
  return run;
}
