/** The newest waiver of each tenant, as a grantor knows them. */
import { waiversMax } from '../limits.ts';
import type { Waiver } from './protocol.ts';

type Stamp = Pick<Waiver, 'epoch' | 'version'>;

/** The version in a waiver that covers the rest of its epoch, as a switchover needs. */
export const wholeEpoch = Number.MAX_SAFE_INTEGER;

export const covers = (waiver: Stamp | null, { epoch, version }: Stamp): boolean =>
  waiver !== null && (waiver.epoch - epoch || waiver.version - version) >= 0;

export class Waivers {
  readonly #newest = new Map<string, Waiver>();
  #unsaved: Waiver[] = [];

  constructor(stored: Iterable<Waiver>) {
    for (const waiver of stored) this.#newest.set(waiver.incarnation, waiver);
  }

  get all(): readonly Waiver[] {
    return [...this.#newest.values()];
  }

  of(incarnation: string): Waiver | null {
    return this.#newest.get(incarnation) ?? null;
  }

  /** Adds them all, or returns false if they would pass the limit. */
  accept(waivers: readonly Waiver[]): boolean {
    const added = waivers.filter(({ incarnation }) => !this.#newest.has(incarnation));
    if (added.length > 0 && this.#newest.size + added.length > waiversMax) return false;
    this.merge(waivers);
    return true;
  }

  merge(waivers: readonly Waiver[]): void {
    for (const waiver of waivers) {
      if (covers(this.of(waiver.incarnation), waiver)) continue;
      this.#newest.set(waiver.incarnation, waiver);
      this.#unsaved.push(waiver);
    }
  }

  takeUnsaved(): readonly Waiver[] {
    return this.#unsaved.splice(0);
  }
}
