/**
 * The observer's rules when the shared archive stands in for it. Pure. Each site runs them on a numbered log
 * of the observer's changes, which both sites extend with conditional writes.
 *
 * A site renews its lease by reading the end of the log, which leaves no trace. So it must first announce
 * itself there as a reader. A site that is no reader can be revoked at once. A silent reader is struck from
 * the list first, and revoked a threshold later unless it has announced itself again.
 *
 * Must never answer from an entry that is not stored, grant a lease to a site that is no reader, or complete
 * a revocation while a lease from a read may be held (X1).
 */
import { z } from 'zod';
import { type MonoMs, monoMs } from '../../base/scalars.ts';
import { withdrawalBurst, withdrawalCalmMs, withdrawalGapMs } from './limits.ts';
import { newObserverState, ObserverCore, type ObserverState, observerStateSchema } from './observer-core.ts';
import { type Answer, type Enrolment, otherSite, type Renewal, waiverSchema } from './protocol.ts';
import { covers, Waivers } from './waivers.ts';

/** An entry has the whole state, and the waivers that earlier entries lack. */
const entryFields = { state: observerStateSchema, waivers: z.array(waiverSchema).readonly() };

/**
 * In format 1 both sites are readers. Release 0.8 reads without announcing it, but takes no lease from a log
 * that has an entry of another format.
 */
export const leaseEntrySchema = z.discriminatedUnion('format', [
  z.object({ format: z.literal(1), ...entryFields }),
  z.object({ format: z.literal(2), ...entryFields, readers: z.array(z.string()).readonly() }),
]);
export type LeaseEntry = z.output<typeof leaseEntrySchema>;

export const firstLeaseEntry = (enrolment: Enrolment): LeaseEntry => ({
  format: 1,
  state: newObserverState(enrolment),
  waivers: [],
});

export class ArchiveObserverCore {
  readonly #self: string;
  readonly #other: string;
  readonly #thresholdMs: number;
  #length = 0;
  #format: LeaseEntry['format'] = 1;
  #state: ObserverState;
  #readers: readonly string[];
  readonly #waivers = new Waivers([]);
  /** Until 0.10: the other site has shown that it understands format 2. */
  #isPeerUpgraded = false;
  /** When this core learned that the other site's reads grant nothing any more. It was stored by then. */
  #barredAt = Number.NEGATIVE_INFINITY;
  /** When the other site last showed life here, and its last sign. Safety rests on neither. */
  #aliveAt: MonoMs;
  #sign: string | null | undefined;
  #isApart = false;
  /** This site stays a reader until then. */
  #readsUntil = Number.NEGATIVE_INFINITY;
  /** The time by which the withdrawals so far are paid for, at one in each `withdrawalGapMs`. */
  #withdrawalsPaidAt = Number.NEGATIVE_INFINITY;

  constructor(enrolment: Enrolment, self: string, now: MonoMs) {
    this.#self = self;
    this.#other = otherSite(enrolment, self).id;
    this.#thresholdMs = enrolment.thresholdMs;
    this.#state = newObserverState(enrolment);
    this.#readers = [self, this.#other];
    this.#aliveAt = now;
  }

  /** The number of the next entry. */
  get length(): number {
    return this.#length;
  }

  /** Whether a read of the log's end grants this site its lease. */
  get isReader(): boolean {
    return this.#mayRead(this.#self);
  }

  /** Signs of life spare two readers that are apart from striking each other from the list. */
  get needsSigns(): boolean {
    return this.#isApart && this.#mayRead(this.#self) && this.#mayRead(this.#other);
  }

  /** In format 1 no site can answer a suspicion, so only its signs of life protect it. */
  get canAnnounce(): boolean {
    return this.#format === 2;
  }

  /** Call with a stored entry. One that is already known is ignored. */
  add(number: number, entry: LeaseEntry, now: MonoMs): void {
    if (number !== this.#length) return;
    const couldRead = this.#mayRead(this.#other);
    this.#length += 1;
    this.#format = entry.format;
    this.#state = entry.state;
    this.#readers = entry.format === 1 ? [this.#self, this.#other] : entry.readers;
    this.#waivers.merge(entry.waivers);
    this.#waivers.takeUnsaved();
    const mayRead = this.#mayRead(this.#other);
    if (couldRead && !mayRead) this.#barredAt = now;
    if (!couldRead && mayRead) this.#aliveAt = now;
  }

  sawSign(text: string | null, now: MonoMs): void {
    if (this.#sign !== text) this.#aliveAt = now;
    this.#sign = text;
  }

  peerIsUpgraded(): void {
    this.#isPeerUpgraded = true;
  }

  /** Call before each renewal. `isApart`: the sites have not renewed their leases with each other lately. */
  setApart(isApart: boolean, now: MonoMs): void {
    this.#isApart = isApart;
    if (isApart) this.#readsUntil = now + withdrawalCalmMs(this.#thresholdMs);
  }

  /** The entry with which an observer would record this renewal, or null if it changes nothing. */
  nextEntry(renewal: Renewal, now: MonoMs): LeaseEntry | null {
    const isSuspected = renewal.revokes && now - this.#aliveAt >= this.#thresholdMs;
    // In format 1 the wait follows the revocation.
    const revokes = this.canAnnounce ? renewal.revokes && this.waitMs(now) === 0 : isSuspected;
    const { observer, answer } = this.#ask({ ...renewal, revokes, waivers: this.#lacking(renewal) });
    const changes = observer.takeChanges();
    const isChanged = changes.state !== null || changes.waivers.length > 0;
    const entry = { state: observer.state, waivers: changes.waivers };
    if (!this.canAnnounce && !this.#isPeerUpgraded) return isChanged ? { format: 1, ...entry } : null;
    // A site needs no grantor while it is starting or has revoked the other. The entry that ends this changes
    // the state, and lists the site as a reader, because its servers may still hold such a lease.
    const staysListed = (site: string): boolean =>
      site === this.#self
        ? changes.state !== null || this.#wantsToRead(now)
        : this.#readers.includes(site) && !isSuspected;
    const readers =
      answer.outcome === 'granted' ? [this.#self, this.#other].filter(staysListed) : [...this.#readers];
    const isSameList = new Set(readers).symmetricDifference(new Set(this.#readers)).size === 0;
    return isChanged || !isSameList ? { format: 2, ...entry, readers } : null;
  }

  /** Call for each attempt to store an entry. */
  proposed(entry: LeaseEntry, now: MonoMs): void {
    if (entry.format === 1 || !this.isReader || entry.readers.includes(this.#self)) return;
    this.#withdrawalsPaidAt = Math.max(now, this.#withdrawalsPaidAt) + withdrawalGapMs(this.#thresholdMs);
  }

  /** Valid only if the end of the log was read, or written, after the renewal was sent. */
  answer(renewal: Renewal, now: MonoMs): Answer {
    const { enrolment, site } = renewal;
    const asksNothing = { generation: 0, isEnforced: false, revokes: false, ends: false, waivers: [] };
    const { answer } = this.#ask({ enrolment, site, ...asksNothing });
    if (answer.other === undefined) return answer;
    const silentMs = Math.floor(now - this.#aliveAt);
    return {
      ...answer,
      ...(!this.isReader && { isNoLease: true }),
      isWaived: this.#lacking(renewal).length === 0,
      other: { ...answer.other, silentMs, waitMs: this.waitMs(now), waivers: this.#waivers.all },
    };
  }

  /** The time until no lease from the other site's reads is left, if they granted nothing from now on. */
  waitMs(now: MonoMs): number {
    const waitedMs = this.#mayRead(this.#other) ? 0 : now - this.#barredAt;
    return Math.max(0, Math.ceil(this.#thresholdMs - waitedMs));
  }

  /** Neither site has anything to store or to learn, as long as they renew their leases with each other. */
  isSettled(renewal: Renewal, now: MonoMs): boolean {
    const { enforcing, revocation, isEnded } = this.#state;
    const isInForce = enforcing.length === 2 && revocation === null && !isEnded;
    return isInForce && this.nextEntry({ ...renewal, waivers: [] }, now) === null;
  }

  #mayRead(site: string): boolean {
    return this.#readers.includes(site) && (this.#state.revocation?.by ?? site) === site;
  }

  /** A reader withdraws once the sites are together again, but a flapping link must not flood the log. */
  #wantsToRead(now: MonoMs): boolean {
    if (this.#isApart) return true;
    const owedMs = this.#withdrawalsPaidAt - now;
    const mayWithdraw =
      now >= this.#readsUntil && owedMs < withdrawalBurst * withdrawalGapMs(this.#thresholdMs);
    return this.isReader && !mayWithdraw;
  }

  /** Asks an observer that has heard nothing for a threshold, because this core judges the silence. */
  #ask(renewal: Renewal): { readonly observer: ObserverCore; readonly answer: Answer } {
    const observer = new ObserverCore(this.#state, [], monoMs(0));
    return { observer, answer: observer.renew(renewal, monoMs(this.#thresholdMs)) };
  }

  #lacking({ waivers }: Renewal): Renewal['waivers'] {
    return waivers.filter(waiver => !covers(this.#waivers.of(waiver.incarnation), waiver));
  }
}
