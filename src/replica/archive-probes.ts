/**
 * Checks that the archives which failovers depend on can be read. A standby that follows over the network does not
 * touch its archive otherwise. The tenants of one archive share a check.
 */
import { isSurvivable, type ObError } from '../base/errors.ts';
import type { Clock } from '../platform/clock.ts';

const intervalMs = 10_000;
/** A check ends once no status has asked for its result for this long. */
const unusedMs = 300_000;

interface Probe {
  error: ObError | null;
  askedAt: number;
}

interface ArchiveProbesOptions {
  readonly check: (location: string) => Promise<void>;
  readonly clock: Clock;
  readonly onFatal: (error: unknown) => void;
}

export class ArchiveProbes {
  readonly #options: ArchiveProbesOptions;
  readonly #probes = new Map<string, Probe>();

  constructor(options: ArchiveProbesOptions) {
    this.#options = options;
  }

  /** Returns the failure of the last check, without waiting. */
  errorOf(location: string): ObError | null {
    const { clock, check, onFatal } = this.#options;
    const key = location.replace(/(?<=[?&])tenant=[^&]*/, '');
    const probe = this.#probes.get(key) ?? { error: null, askedAt: 0 };
    probe.askedAt = clock.now();
    if (this.#probes.has(key)) return probe.error;
    this.#probes.set(key, probe);
    const run = async (): Promise<void> => {
      probe.error = await check(location).then(
        () => null,
        (error: unknown) => (isSurvivable(error) ? error : Promise.reject(error)),
      );
      if (clock.now() - probe.askedAt > unusedMs) this.#probes.delete(key);
      else clock.after(intervalMs, () => void run().catch(onFatal));
    };
    run().catch(onFatal);
    return null;
  }
}
