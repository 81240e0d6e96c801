/** The newest waiver of each tenant, as a grantor knows them. */
import { waiversMax } from '../limits.ts';
import type { RoleRow } from '../row.ts';
import type { Waiver } from './protocol.ts';

type Stamp = Pick<Waiver, 'epoch' | 'version'>;

/** The version in a waiver that covers the rest of its epoch, as a switchover needs. */
export const wholeEpoch = Number.MAX_SAFE_INTEGER;

export const covers = (waiver: Stamp | null, { epoch, version }: Stamp): boolean =>
  waiver !== null && (waiver.epoch - epoch || waiver.version - version) >= 0;

/**
 * A waiver covers all earlier epochs, and the primary may still be in one of them. So the promise of a
 * switchover's target is waived under a name of its own.
 */
const targetOf = (incarnation: string): string => `${incarnation}+`;

export const epochWaiver = (incarnation: string, epoch: number, isUnopened = false): Waiver => ({
  incarnation: isUnopened ? targetOf(incarnation) : incarnation,
  epoch,
  version: wholeEpoch,
});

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

  /** The waiver by which a standby is judged. The target's counts until it is known to have opened. */
  against({ incarnation, promisedEpoch, epoch }: RoleRow): Waiver | null {
    const waiver = this.of(incarnation);
    const ofTarget = promisedEpoch === epoch ? this.of(targetOf(incarnation)) : null;
    return ofTarget === null || covers(waiver, ofTarget) ? waiver : ofTarget;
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
