/**
 * The observer's rules for one pair of sites. Pure. It grants both leases, and revokes one when the other
 * site asks and the lease has run out. It decides nothing by itself.
 *
 * Must never revoke a lease that may still be held, revoke both, or grant a revoked one until the revoking
 * site has moved to a later generation (X1).
 */
import { z } from 'zod';
import type { MonoMs } from '../../base/scalars.ts';
import {
  type Answer,
  type Assurance,
  type Changes,
  type Enrolment,
  enrolmentSchema,
  otherSite,
  type Renewal,
  type Waiver,
} from './protocol.ts';
import { Waivers } from './waivers.ts';

export const observerStateSchema = z.object({
  enrolment: enrolmentSchema,
  /** The sites whose servers all honour the lease. */
  enforcing: z.array(z.string()).readonly(),
  /** The site that had the other one's lease revoked. */
  revocation: z.object({ by: z.string(), generation: z.int() }).nullable(),
  isEnded: z.boolean(),
  /** The latest automatic failover that a site has reported. */
  failedOverAt: z.int().optional(),
});
export type ObserverState = Readonly<z.output<typeof observerStateSchema>>;

export const newObserverState = (enrolment: Enrolment): ObserverState => ({
  enrolment,
  enforcing: [],
  revocation: null,
  isEnded: false,
});

export class ObserverCore {
  #state: ObserverState;
  #saved: ObserverState;
  readonly #waivers: Waivers;
  readonly #grantedAt: Map<string, MonoMs>;
  /** These are not stored, because a site may have failed over by hand while the observer was down. */
  readonly #assurances = new Map<string, Assurance>();

  constructor(state: ObserverState, waivers: Iterable<Waiver>, now: MonoMs) {
    this.#state = state;
    this.#saved = state;
    this.#waivers = new Waivers(waivers);
    // The previous process may have granted both leases a moment ago.
    this.#grantedAt = new Map(state.enrolment.sites.map(({ id }) => [id, now]));
  }

  get state(): ObserverState {
    return this.#state;
  }

  /** The time since the site's lease was last granted here, or since the start. */
  silentMs(site: string, now: MonoMs): number {
    return Math.floor(now - (this.#grantedAt.get(site) ?? now));
  }

  renew(renewal: Renewal, now: MonoMs): Answer {
    const { site, generation } = renewal;
    const { enrolment, enforcing, revocation } = this.#state;
    if (renewal.enrolment !== enrolment.id || !this.#grantedAt.has(site)) return { outcome: 'unknown' };
    const version = this.#assurances.get(site)?.version ?? 0;
    const { assurance = { version, isGiven: false } } = renewal;
    if (assurance.version >= version) this.#assurances.set(site, assurance);
    if (revocation !== null && revocation.by !== site) return { outcome: 'revoked' };
    if (revocation !== null && generation > revocation.generation) this.#change({ revocation: null });
    const reportedAt = renewal.failedOverAt ?? 0;
    if (reportedAt > (this.#state.failedOverAt ?? 0)) this.#change({ failedOverAt: reportedAt });
    if (renewal.ends && !this.#state.isEnded) this.#change({ isEnded: true });
    if (this.#state.isEnded) return { outcome: 'ended' };
    this.#grantedAt.set(site, now);
    if (renewal.isEnforced && !enforcing.includes(site)) this.#change({ enforcing: [...enforcing, site] });
    const other = otherSite(enrolment, site).id;
    const silentMs = this.silentMs(other, now);
    const isEnforced = enforcing.includes(other);
    if (renewal.revokes && this.#state.revocation === null && isEnforced && silentMs >= enrolment.thresholdMs)
      this.#change({ revocation: { by: site, generation } });
    const revokedIn = this.#state.revocation?.generation ?? null;
    const isWaived = this.#waivers.accept(renewal.waivers);
    const waivers = renewal.revokes && revokedIn !== null ? { waivers: this.#waivers.all } : {};
    const { failedOverAt } = this.#state;
    const assures = this.#assurances.get(other)?.isGiven === true;
    return {
      outcome: 'granted',
      isWaived,
      other: { silentMs, isEnforced, revokedIn, ...waivers, ...(assures && { assures }) },
      ...(failedOverAt === undefined ? {} : { failedOverAt }),
    };
  }

  takeChanges(): Changes<ObserverState> {
    const state = this.#state === this.#saved ? null : this.#state;
    this.#saved = this.#state;
    return { state, waivers: this.#waivers.takeUnsaved() };
  }

  #change(change: Partial<ObserverState>): void {
    this.#state = { ...this.#state, ...change };
  }
}
