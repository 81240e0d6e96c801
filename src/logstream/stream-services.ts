/** What all log streams of a cluster's server share, so that thousands of them cost little more than one. */
import { type MonoMs, monoMs } from '../base/scalars.ts';
import { type PalfSettings, palfSettingsDefault } from '../palf/settings.ts';
import type { BusyStreams } from './commit-notices.ts';
import { ElectionQueue } from './election-queue.ts';
import { ServerLeases, type ServerLeasesOptions } from './server-leases.ts';

export interface StreamServices {
  readonly leases: ServerLeases;
  readonly elections: ElectionQueue;
  /** The last durable write that any stream has completed. */
  readonly lastWrite: { at: MonoMs; by: object | null };
  readonly busy: BusyStreams;
}

/** `timing` must be that of the log streams. */
export function streamServices(
  options: Omit<ServerLeasesOptions, 'timing'> & { readonly timing: Partial<PalfSettings> },
): StreamServices {
  const timing = { ...palfSettingsDefault, ...options.timing };
  return {
    leases: new ServerLeases({ ...options, timing }),
    elections: new ElectionQueue(options.clock, timing.leaseMs),
    lastWrite: { at: monoMs(0), by: null },
    busy: { count: 0 },
  };
}
