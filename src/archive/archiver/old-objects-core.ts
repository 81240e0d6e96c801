/**
 * Decides what to delete from the store, and when: objects that the chain has retired, and old manifests, of
 * which a busy tenant writes thousands a day. Pure.
 *
 * Tracks how far this archiver has deleted manifests; after a restart that position is read from the store.
 * Deleting a manifest is safe because of the milestones (`manifest-chain.ts`), not because of the retention
 * time.
 */
import { type MonoMs, monoMs } from '../../base/scalars.ts';
import type { ActivityFailure, ArchiverTime, ManifestRange } from './language.ts';
import { type ChainHead, removableBelow } from '../chain/chain-core.ts';
import { deletionsMax, oldManifestKeepMs, retiredKeepMs } from '../limits.ts';

export type Removal =
  | { readonly kind: 'objects'; readonly keys: readonly string[] }
  | { readonly kind: 'manifests'; readonly range: ManifestRange }
  /** Plan again at that time or, if it is null, when there are more manifests. */
  | { readonly kind: 'later'; readonly at: MonoMs | null };

export class OldObjects {
  /** Manifests below this number have been deleted. */
  #next: number | null = null;
  #waiting: { readonly below: number; readonly dueAt: MonoMs } | null = null;

  #needsRoom = false;

  noteFailure({ code }: ActivityFailure): void {
    this.#needsRoom = code === 'OBS_ARCHIVE_FULL';
  }

  /**
   * Returns all retired objects, once after each write that found the store full. They would otherwise wait
   * behind log that does not fit, and a stopped archive costs more than a reader that must begin again.
   */
  takeForRoom({ state }: ChainHead): readonly string[] {
    const keys = this.#needsRoom ? state.retired.map(({ key }) => key) : [];
    this.#needsRoom = false;
    return keys;
  }

  /** The wait counts from when the head was written, because a tenant may never be awake for all of it. */
  note(head: ChainHead, now: ArchiverTime): void {
    const below = removableBelow(head);
    if (this.#waiting !== null || below <= (this.#next ?? 0)) return;
    const ageMs = Math.max(0, now.wall - head.state.wall) / 1_000;
    this.#waiting = { below, dueAt: monoMs(now.mono + Math.max(0, oldManifestKeepMs - ageMs)) };
  }

  /** Decides what to delete next, according to the newest manifest. */
  plan(head: ChainHead, now: ArchiverTime): Removal {
    const { retired } = head.state;
    const oldest = now.wall - retiredKeepMs * 1_000;
    const keys = retired.filter(({ wall }) => wall <= oldest).map(({ key }) => key);
    if (keys.length > 0) return { kind: 'objects', keys: keys.slice(0, deletionsMax) };
    this.note(head, now);
    if (this.#waiting !== null && now.mono >= this.#waiting.dueAt)
      return { kind: 'manifests', range: { from: this.#next, below: this.#waiting.below } };
    const times: number[] = this.#waiting === null ? [] : [this.#waiting.dueAt];
    const [first] = retired;
    if (first !== undefined) times.push(now.mono + Math.max(1_000, (first.wall - oldest) / 1_000));
    return { kind: 'later', at: times.length === 0 ? null : monoMs(Math.min(...times)) };
  }

  /** Manifests below `next` are gone. */
  manifestsRemoved(next: number): void {
    this.#next = next;
    if (this.#waiting !== null && next >= this.#waiting.below) this.#waiting = null;
  }
}
