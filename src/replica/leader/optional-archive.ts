/**
 * Bounds how long a waking tenant waits for an archive that it may open without. A warm tenant would not
 * have waited at all (Z7).
 */
import { ObError } from '../../base/errors.ts';
import { type Clock, within } from '../../platform/clock.ts';
import { optionalArchiveMs } from '../cold/limits.ts';

export class OptionalArchive {
  readonly #clock: Clock;
  #silence: ObError | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Throws OBS_ARCHIVE_UNAVAILABLE if the request is slow, and at once if an earlier one is still running.
   * Such a request may take effect later.
   */
  async ask<Result extends object>(dest: string | null, request: () => Promise<Result>): Promise<Result> {
    if (this.#silence !== null) throw this.#silence;
    const running = request();
    const result = await within(this.#clock, optionalArchiveMs, running);
    if (result !== undefined) return result;
    const why = `it did not respond within ${optionalArchiveMs} ms while the tenant woke`;
    this.#silence = new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest, why });
    // The archiver meets and reports the same failure.
    void Promise.allSettled([running]).then(() => {
      this.#silence = null;
    });
    throw this.#silence;
  }
}
