/**
 * Limits the log bytes that all archivers of a process hold in memory. After a long storage outage every
 * tenant has a backlog, and the archivers are served in FIFO order.
 */
import { assert } from '../../base/assert.ts';

export interface ChunkClaim {
  /** Resolves when the bytes may be read; null if they may be read at once. */
  readonly granted: Promise<void> | null;
  readonly isReleased: boolean;
  /** Returns the bytes to the budget, or cancels the wait for them. */
  release(): void;
}

interface Waiting {
  readonly bytes: number;
  readonly grant: () => void;
}

export class ChunkBudget {
  #free: number;
  readonly #bytesMax: number;
  readonly #waiting = new Set<Waiting>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#free = bytesMax;
  }

  claim(bytes: number): ChunkClaim {
    assert(bytes <= this.#bytesMax, 'a chunk fits into what all have together');
    const { promise, resolve } = Promise.withResolvers<void>();
    const waiting = { bytes, grant: resolve };
    this.#waiting.add(waiting);
    this.#grant();
    const claim = {
      granted: this.#waiting.has(waiting) ? promise : null,
      isReleased: false,
      release: () => {
        if (claim.isReleased) return;
        claim.isReleased = true;
        if (!this.#waiting.delete(waiting)) this.#free += bytes;
        waiting.grant();
        this.#grant();
      },
    };
    return claim;
  }

  #grant(): void {
    for (const next of this.#waiting) {
      if (next.bytes > this.#free) return;
      this.#waiting.delete(next);
      this.#free -= next.bytes;
      next.grant();
    }
  }
}
