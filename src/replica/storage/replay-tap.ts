/**
 * Lets another process follow a replica's database: collects the pages that replay changes, and pauses replay
 * while that process takes a snapshot, so that the snapshot has a known SCN.
 *
 * Must never let that process have the database open while the engine recovers it or leads. A leader's WAL
 * has uncommitted pages.
 */
import { assert } from '../../base/assert.ts';
import type { LogChunk } from '../../base/log-access.ts';
import type { Scn } from '../../base/scalars.ts';
import { type Clock, within } from '../../platform/clock.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import { ApplyGate } from '../../tenant/main/apply-gate.ts';
import { replayPauseMsMax, watchedPagesMax } from '../limits.ts';

interface PageChanges {
  /** Null if any page may have changed. */
  readonly pages: ReadonlySet<number> | null;
  readonly scn: Scn;
}

export interface PageWatch {
  readonly hasChanges: boolean;
  /** The engine is closing, recovering or about to lead. */
  readonly isEnded: boolean;
  /**
   * Pauses replay for `snapshot`, and takes the changes up to it. Null if it was too slow to be valid, or if
   * the database is damaged.
   */
  take(snapshot: () => Promise<unknown>): Promise<PageChanges | null>;
  close(): void;
}

interface Watcher {
  readonly release: () => Promise<void>;
  pages: Set<number> | null;
  isEnded: boolean;
}

interface Replica {
  readonly engine: TenantEngine;
  readonly scns: { probe(): Scn };
}

export class ReplayTap {
  /** The engine is open, and follows. */
  isOpen = false;
  readonly #replica: Replica;
  readonly #clock: Clock;
  readonly #gate = new ApplyGate();
  #lastApply: Promise<unknown> | undefined;
  #watcher: Watcher | undefined;

  constructor(replica: Replica, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  apply(chunk: LogChunk): ReturnType<TenantEngine['apply']> {
    return this.#gate.pass(chunk, () => {
      const applying = this.#apply(chunk, this.#watcher);
      this.#lastApply = applying;
      return applying;
    });
  }

  /** `release` must resolve when the other process has closed the database. */
  watch(release: () => Promise<void>): PageWatch {
    assert(this.isOpen && this.#watcher === undefined, 'an open follower has at most one watcher');
    const watcher: Watcher = { release, pages: null, isEnded: false };
    this.#watcher = watcher;
    return {
      get hasChanges() {
        return watcher.pages?.size !== 0;
      },
      get isEnded() {
        return watcher.isEnded;
      },
      take: snapshot => this.#take(watcher, snapshot),
      close: () => void (this.#watcher = undefined),
    };
  }

  /** Call before the engine closes or leads. */
  async end(): Promise<void> {
    this.isOpen = false;
    await this.endWatch();
  }

  /** Call before the database is recovered. The next watcher's first snapshot waits for the recovery. */
  async endWatch(): Promise<void> {
    if (this.#watcher === undefined) return;
    this.#watcher.isEnded = true;
    await this.#watcher.release();
  }

  async #apply(chunk: LogChunk, watcher: Watcher | undefined): ReturnType<TenantEngine['apply']> {
    const applied = await this.#replica.engine.apply(chunk, watcher !== undefined);
    if (watcher?.pages) {
      for (const page of applied.pages ?? []) watcher.pages.add(page);
      if (watcher.pages.size > watchedPagesMax) watcher.pages = null;
    }
    return applied;
  }

  async #take(watcher: Watcher, snapshot: () => Promise<unknown>): Promise<PageChanges | null> {
    // This reopens a database that was closed for being idle, and keeps it open. The other process must not
    // be the first to open it.
    const { engine } = this.#replica;
    const session = engine.openSession({ internal: true, weak: true });
    try {
      await session.describe('SELECT 1');
    } finally {
      await session.close();
    }
    // The statement has waited for the pages to be verified.
    if (engine.damage !== null) return null;
    const resume = this.#gate.shut();
    try {
      await this.#lastApply?.catch(() => undefined);
      const taken = snapshot().then(() => true);
      if ((await within(this.#clock, replayPauseMsMax, taken)) === undefined) return null;
      const { pages } = watcher;
      watcher.pages = new Set();
      return { pages, scn: this.#replica.scns.probe() };
    } finally {
      resume();
    }
  }
}
