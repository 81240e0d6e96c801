/**
 * A server's reservations of disk space for large commits, and the driver of `decisions.ts`. A reservation
 * shrinks as its commit writes, because the measured free space then accounts for those bytes. Each tenant
 * has one commit at a time, which bounds the claims.
 */
import { ObError } from '../../base/errors.ts';
import type { Clock } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import { type Claim, decideSpace, type SpaceNeeds } from './decisions.ts';
import { shortDiskBytes, spaceReviewMs } from './limits.ts';

interface Claimant {
  onGranted(): void;
  /** The commit must fail and give its space back, even after a grant. Its claim has been released. */
  onRefused(error: ObError): void;
}

export interface SpaceClaim {
  needs: SpaceNeeds;
  /** May be called more than once. */
  release(): void;
}

interface Entry extends Claim, SpaceClaim {
  needs: SpaceNeeds;
  isGranted: boolean;
  readonly claimant: Claimant;
}

export class SpaceLedger {
  readonly #clock: Clock;
  readonly #measure: () => Promise<number>;
  readonly #entries = new Set<Entry>();
  readonly #reviews: Periodic;
  #freeBytes = Number.POSITIVE_INFINITY;
  #returnedMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, freeBytes: () => Promise<number>) {
    this.#clock = clock;
    this.#measure = freeBytes;
    this.#reviews = new Periodic(clock, null, () => this.#review());
  }

  /** True if a commit that has ended should give back its WAL and log now, and not at its next checkpoint. */
  get isShort(): boolean {
    return this.#freeBytes < shortDiskBytes || this.#entries.values().some(({ isGranted }) => !isGranted);
  }

  claim(needs: SpaceNeeds, claimant: Claimant): SpaceClaim {
    const release = (): void => {
      if (this.#entries.delete(entry)) this.#returnedMs = this.#clock.now();
    };
    const entry: Entry = { needs, claimant, release, sinceMs: this.#clock.now(), isGranted: false };
    this.#entries.add(entry);
    this.#reviews.wake();
    return entry;
  }

  async #review(): Promise<number | null> {
    if (this.#entries.size === 0) return null;
    // The write itself reports a disk that has failed.
    this.#freeBytes = await this.#measure().catch(() => Number.POSITIVE_INFINITY);
    const disk = { freeBytes: this.#freeBytes, returnedMs: this.#returnedMs };
    for (const decision of decideSpace([...this.#entries], disk, this.#clock.now())) {
      const { claim } = decision;
      if (decision.kind === 'grant') {
        claim.isGranted = true;
        claim.claimant.onGranted();
      } else {
        claim.release();
        claim.claimant.onRefused(new ObError('OBS_TENANT_NO_ROOM', { why: decision.why }));
      }
    }
    return spaceReviewMs;
  }
}
