/** The V8 flags that are set at run time. Those for speed each need a measured gain. */
import { setFlagsFromString } from 'node:v8';

/** Another version of V8 may lack a flag, or crash if it changes after the start. */
const testedNodeMajors = [26];

/** Does nothing on a version of Node with which the flags have not been tested. */
export function setV8Flag(flag: string): void {
  if (testedNodeMajors.includes(Number.parseInt(process.versions.node, 10))) setFlagsFromString(flag);
}

export function tuneRuntime(): void {
  // When no processor is free, a minor collection would wait for its helper threads.
  setV8Flag('--no-parallel-scavenge');
  // Otherwise every few tens of megabytes of buffers start a major collection, however large the heap is.
  setV8Flag('--external-memory-accounted-in-global-limit');
}
