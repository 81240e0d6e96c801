/**
 * Records that this server may have granted stretched leases, so that its voters stay silent for `leaseMsMax`
 * after a restart (E4). The record is an empty file. It is one for all log streams, because an overloaded
 * server cannot flush thousands of meta images.
 *
 * Must never allow a stretched lease before the file is durable, or remove the file while one may hold.
 */
import { leaseMsMax } from '../base/limits.ts';
import type { Clock } from '../platform/clock.ts';
import type { Disk } from '../platform/disk.ts';
import type { Logger } from '../platform/logger.ts';

/** Stretched leases stay allowed for this long after the last request for one. */
const keptMs = 10_000;
const retryMs = 10_000;

interface LeaseCeilingOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly directory: string;
}

export class LeaseCeiling {
  readonly #options: LeaseCeilingOptions;
  readonly #path: string;
  /** `found`: an earlier process created the file, and may have died before it was durable. */
  #state: 'absent' | 'found' | 'stored' = 'found';
  #allowedUntil: number;
  /** The file is not changed before this time, which is infinite during a change. */
  #changeAt = Infinity;

  constructor(options: LeaseCeilingOptions) {
    this.#options = options;
    this.#path = `${options.directory}/stretched-leases`;
    this.#allowedUntil = options.clock.now();
  }

  /** Call before the first log stream opens. */
  async load(): Promise<void> {
    if ((await this.#options.disk.readFile(this.#path)) === undefined) this.#state = 'absent';
    this.#changeAt = 0;
  }

  /** A stretched lease of this process or an earlier one may still hold. */
  get isInForce(): boolean {
    return this.#state !== 'absent';
  }

  /** A stretched lease may be granted now. */
  get isStored(): boolean {
    return this.#state === 'stored' && this.#options.clock.now() < this.#allowedUntil;
  }

  /** Call when another server asks for a stretched lease. */
  raise(): void {
    const { clock, disk, logger } = this.#options;
    this.#allowedUntil = clock.now() + keptMs;
    if (this.#state === 'stored') return;
    void this.#change(async () => {
      const file = await disk.open(this.#path, { create: true });
      this.#state = 'stored';
      logger.info({ leaseMsMax }, 'granting longer leases while the cluster is overloaded');
      await file.close();
    });
  }

  /** Call regularly. Removes the file once all stretched leases have expired. */
  lower(): void {
    const { clock, disk } = this.#options;
    if (this.#state === 'absent' || clock.now() < this.#allowedUntil + leaseMsMax) return;
    void this.#change(() => {
      this.#state = 'absent';
      return disk.remove(this.#path);
    });
  }

  /** A failure is not fatal: leases keep their ordinary length, or the next start waits longer. */
  async #change(change: () => Promise<void>): Promise<void> {
    const { clock, logger } = this.#options;
    if (clock.now() < this.#changeAt) return;
    this.#changeAt = Infinity;
    try {
      await change();
      this.#changeAt = 0;
    } catch (error) {
      logger.warn({ err: error, path: this.#path }, 'could not update the record of longer leases');
      this.#changeAt = clock.now() + retryMs;
    }
  }
}
