/**
 * The observer's rules when the shared archive stands in for it. Pure. Each site runs them on a numbered log
 * of the observer's changes, which both sites extend with conditional writes.
 *
 * A site renews its lease by reading the end of the log, so no grant is recorded. A revocation therefore
 * stops further grants, but takes effect only a threshold later, when the last grant has run out.
 *
 * Must never answer from an entry that is not stored, or report the waivers before that time (X1).
 */
import { z } from 'zod';
import type { MonoMs } from '../../base/scalars.ts';
import { newObserverState, ObserverCore, type ObserverState, observerStateSchema } from './observer-core.ts';
import { type Answer, type Enrolment, type Renewal, waiverSchema } from './protocol.ts';
import { covers, Waivers } from './waivers.ts';

/** Has the whole state, and the waivers that earlier entries lack. */
export const leaseEntrySchema = z.object({
  format: z.literal(1),
  state: observerStateSchema,
  waivers: z.array(waiverSchema).readonly(),
});
export type LeaseEntry = z.output<typeof leaseEntrySchema>;

export const firstLeaseEntry = (enrolment: Enrolment): LeaseEntry => ({
  format: 1,
  state: newObserverState(enrolment),
  waivers: [],
});

export class ArchiveObserverCore {
  #length = 0;
  #state: ObserverState;
  readonly #waivers = new Waivers([]);
  /** When this core learned of the revocation in `#state`. The entry was stored by then. */
  #revokedAt = Number.POSITIVE_INFINITY;
  /** The other site's sign of life, and when it was first read. Safety does not rest on it. */
  #sign: { readonly text: string | null; readonly since: MonoMs } | null = null;

  constructor(enrolment: Enrolment) {
    this.#state = newObserverState(enrolment);
  }

  /** The number of the next entry. */
  get length(): number {
    return this.#length;
  }

  /** Call with a stored entry. One that is already known is ignored. */
  add(number: number, { state, waivers }: LeaseEntry, now: MonoMs): void {
    if (number !== this.#length) return;
    const [before, after] = [this.#state.revocation, state.revocation];
    if (after?.by !== before?.by || after?.generation !== before?.generation) this.#revokedAt = now;
    this.#length += 1;
    this.#state = state;
    this.#waivers.merge(waivers);
    this.#waivers.takeUnsaved();
  }

  sawSign(text: string | null, now: MonoMs): void {
    if (this.#sign?.text !== text) this.#sign = { text, since: now };
  }

  /** The entry with which an observer would record this renewal, or null if it changes nothing. */
  nextEntry(renewal: Renewal, now: MonoMs): LeaseEntry | null {
    const observer = this.#observer(now);
    observer.renew({ ...renewal, waivers: this.#lacking(renewal) }, now);
    const { state, waivers } = observer.takeChanges();
    return state === null && waivers.length === 0 ? null : { format: 1, state: observer.state, waivers };
  }

  /** Valid only if the end of the log was read after the renewal was sent. */
  answer(renewal: Renewal, now: MonoMs): Answer {
    const { enrolment, site } = renewal;
    const asksNothing = { generation: 0, isEnforced: false, revokes: false, ends: false, waivers: [] };
    const answer = this.#observer(now).renew({ enrolment, site, ...asksNothing }, now);
    if (answer.other === undefined) return answer;
    const waitMs = this.waitMs(now);
    const waivers = renewal.revokes && waitMs === 0 && { waivers: this.#waivers.all };
    return {
      ...answer,
      isWaived: this.#lacking(renewal).length === 0,
      other: { ...answer.other, waitMs, ...waivers },
    };
  }

  /** The time until a revocation takes effect, counted from now if there is none yet. */
  waitMs(now: MonoMs): number {
    const { revocation, enrolment } = this.#state;
    const waitedMs = revocation === null ? 0 : now - this.#revokedAt;
    return Math.max(0, Math.ceil(enrolment.thresholdMs - waitedMs));
  }

  /** Neither site has anything to store or to learn, as long as they renew their leases with each other. */
  isSettled(renewal: Renewal, now: MonoMs): boolean {
    const { enforcing, revocation, isEnded } = this.#state;
    const isInForce = enforcing.length === 2 && revocation === null && !isEnded;
    return isInForce && this.nextEntry({ ...renewal, waivers: [] }, now) === null;
  }

  /** An observer that last granted the other site's lease when that site's sign of life changed. */
  #observer(now: MonoMs): ObserverCore {
    return new ObserverCore(this.#state, [], this.#sign?.since ?? now);
  }

  #lacking({ waivers }: Renewal): Renewal['waivers'] {
    return waivers.filter(waiver => !covers(this.#waivers.of(waiver.incarnation), waiver));
  }
}
