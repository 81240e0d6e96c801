/**
 * How often the runtime collects the whole heap. V8 chooses that for throughput, and lets a heap as small as a server's grow
 * very little between two collections: under load there is one every few seconds. Each takes the processors for some 50 ms,
 * during which commits wait and standbys fall behind.
 */
import { setFlagsFromString } from 'node:v8';

/** What may be garbage, of what is alive. Twice as much costs an idle tenant a tenth of its MiB. */
const heapGrowthPercent = 75;

/** For every thread of this process, from its next full collection on. */
export function spaceOutFullCollections(): void {
  setFlagsFromString(`--heap-growing-percent=${heapGrowthPercent}`);
}
