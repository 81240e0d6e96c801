/**
 * Checks that the archives which failovers depend on can be read and written. A standby never writes to its
 * archive otherwise, and may not read it. The tenants of one archive share a check.
 */
import { isSurvivable, type ObError } from '../../base/errors.ts';
import type { Clock } from '../../platform/clock.ts';

const intervalMs = 10_000;
/** Writes cost more, so a successful one is repeated less often. */
const writeIntervalMs = 60_000;
/** A check ends once no status has asked for its result for this long. */
const unusedMs = 300_000;

type Access = 'read' | 'write';

interface Failure {
  readonly access: Access;
  readonly error: ObError;
}

interface Probe {
  failure: Failure | null;
  askedAt: number;
}

interface ArchiveProbesOptions {
  readonly check: (location: string, access: Access) => Promise<void>;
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
  failureOf(location: string): Failure | null {
    const { clock, check, onFatal } = this.#options;
    const key = location.replace(/(?<=[?&])tenant=[^&]*/, '');
    const probe = this.#probes.get(key) ?? { failure: null, askedAt: 0 };
    probe.askedAt = clock.now();
    if (this.#probes.has(key)) return probe.failure;
    this.#probes.set(key, probe);
    const attempt = (access: Access): Promise<Failure | null> =>
      check(location, access).then(
        () => null,
        (error: unknown) => (isSurvivable(error) ? { access, error } : Promise.reject(error)),
      );
    let writeAt: number = clock.now();
    const run = async (): Promise<void> => {
      const mustWrite = probe.failure !== null || clock.now() >= writeAt;
      if (mustWrite) writeAt = clock.now() + writeIntervalMs;
      probe.failure = (await attempt('read')) ?? (mustWrite ? await attempt('write') : null);
      if (clock.now() - probe.askedAt > unusedMs) this.#probes.delete(key);
      else clock.after(intervalMs, () => void run().catch(onFatal));
    };
    run().catch(onFatal);
    return null;
  }
}
