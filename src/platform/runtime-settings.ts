/** V8 settings that a server overrides. They must affect only speed, and each needs a measured gain in `docs/internals/optimising.md`. */
import { setFlagsFromString } from 'node:v8';

export function tuneRuntime(): void {
  // A minor collection takes a few milliseconds. When no processor is free, it would wait for its helper threads.
  setFlagsFromString('--no-parallel-scavenge');
}
