/**
 * One site's part in automatic failover, at the leader of its sys tenant. Pure. It holds this site's lease
 * and passes it on to the servers, grants the other site's lease, and revokes that one together with the
 * observer.
 *
 * Its driver acts on a result only after the changes so far are durable, and only if this server still led
 * after the call. Must never confirm a failover unless both grantors have stopped and their leases have run
 * out, or grant the other site's lease again before every promoted tenant is fenced there (X1).
 */
import type { MonoMs } from '../../base/scalars.ts';
import { siteLeaseShare, waiversPerRenewalMax } from '../limits.ts';
import { repeatedSuspicionMs, watchedGapMsMax } from './limits.ts';
import {
  type Answer,
  type Assurance,
  type Changes,
  type Enrolment,
  elapsedMs,
  type Instant,
  otherSite,
  type PeerLease,
  type Renewal,
  type Waiver,
} from './protocol.ts';
import type { ServerGrant } from './lease-share.ts';
import { Waivers } from './waivers.ts';

export type Grantor = 'observer' | 'peer';

export interface SiteState {
  readonly enrolment: Enrolment;
  /**
   * In `starting`, the other site or some server may not know of the enrolment yet. In `ending`, this site
   * waits for a grantor to release it.
   */
  readonly phase: 'starting' | 'on' | 'ending' | 'off';
  readonly generation: number;
  /** Of the other site's lease. `closing`: the revocation ends, so no further promotion may begin. */
  readonly revocation: 'promoting' | 'closing' | null;
  /** The revocation was made for an operator's failover, and allows no automatic promotion. */
  readonly isManual?: boolean;
  readonly assurance?: Assurance;
  /** Wall time in microseconds. */
  readonly failedOverAt: number | null;
}

/** Identifies the revocation that a promotion rests on. */
export interface Revocation {
  readonly enrolment: string;
  readonly generation: number;
}

export const newSiteState = (enrolment: Enrolment): SiteState => ({
  enrolment,
  phase: 'starting',
  generation: 0,
  revocation: null,
  failedOverAt: null,
});

/** `after` is the last enrolment the sender saw here, so a delayed request cannot revive an ended one. */
export const mayEnrol = (state: SiteState | null, after: string | null): boolean =>
  (state?.enrolment.id ?? null) === after && (state === null || state.phase === 'off');

/** Whether this site's servers must hold a lease. */
export const needsLease = (state: SiteState | null): boolean =>
  state !== null && state.phase !== 'off' && !state.enrolment.observeOnly;

export class SiteCore {
  readonly waivers: Waivers;
  readonly #self: string;
  #state: SiteState;
  #saved: SiteState;
  #peerGrantedAt: MonoMs;
  /** How long the leases granted so far last, from `#peerGrantedAt`. */
  #peerLeaseMs: number;
  /** The other site has refused a connection since then. */
  #hasPeerRefused = false;
  /** For how much of the other site's silence the observer was heard, and when it last answered. */
  #watch: { readonly ms: number; readonly at: MonoMs };
  /** When the newest granted renewal was sent, for each length of a lease. */
  readonly #leasedAt = new Map<number, Instant>();
  #isRevoked = false;
  /** The other site has asked for a lease since it was revoked. */
  #isPeerBack = false;
  #peerAskedAt: MonoMs;
  /** The observer's revocation in this generation. `isComplete`: it is in effect, and has its waivers. */
  #approval: { readonly isComplete: boolean } | null = null;
  #wantsRevocation = false;
  readonly #pending = new Set<Waiver>();

  constructor(self: string, state: SiteState, waivers: Iterable<Waiver>, now: MonoMs) {
    this.#self = self;
    this.#state = state;
    this.#saved = state;
    this.waivers = new Waivers(waivers);
    // The previous leader may have granted the lease a moment ago.
    this.#peerGrantedAt = now;
    this.#peerLeaseMs = state.enrolment.thresholdMs;
    this.#peerAskedAt = now;
    this.#watch = { ms: 0, at: now };
  }

  get state(): SiteState {
    return this.#state;
  }

  get peer(): Enrolment['sites'][number] {
    return otherSite(this.#state.enrolment, this.#self);
  }

  /** A grantor has said that this site's lease is revoked, and none has granted it since. */
  get isRevoked(): boolean {
    return this.#isRevoked;
  }

  get isPeerBack(): boolean {
    return this.#isPeerBack;
  }

  /** An automatic failover may still follow under this revocation. */
  get isManuallyRevoked(): boolean {
    const { phase, revocation, isManual } = this.#state;
    return phase === 'on' && revocation === 'promoting' && isManual === true;
  }

  takeChanges(): Changes<SiteState> {
    const state = this.#state === this.#saved ? null : this.#state;
    this.#saved = this.#state;
    return { state, waivers: this.waivers.takeUnsaved() };
  }

  // --- as a holder ---

  /** Every server has dropped its lease and needs a new one. */
  enforced(): void {
    if (this.#state.phase === 'starting') this.#change({ phase: 'on' });
  }

  assure(isGiven: boolean): void {
    const { version = 0, isGiven: was = false } = this.#state.assurance ?? {};
    if (isGiven !== was) this.#change({ assurance: { version: version + 1, isGiven } });
  }

  /** Null once the enrolment has ended, and the observer no longer relies on this site's assurance. */
  renewal(to: Grantor): Renewal | null {
    const { enrolment, phase, generation, failedOverAt, assurance } = this.#state;
    if (phase === 'off' && (to === 'peer' || assurance?.isGiven !== true)) return null;
    return {
      enrolment: enrolment.id,
      site: this.#self,
      generation,
      isEnforced: phase === 'on',
      revokes: to === 'observer' && this.#wantsRevocation,
      ends: phase === 'ending' || phase === 'off',
      ...(phase === 'on' && assurance !== undefined && { assurance }),
      ...(to === 'peer' && enrolment.peerLeaseMs !== undefined && { leaseMs: enrolment.peerLeaseMs }),
      waivers: [...this.#pending].slice(0, waiversPerRenewalMax),
      failedOverAt,
    };
  }

  /** `sent`: a time before the renewal was sent. */
  answered(renewal: Renewal, sent: Instant, answer: Answer): void {
    const { outcome, isWaived, isNoLease, other, failedOverAt } = answer;
    if (outcome === 'unknown') return;
    this.#isRevoked = outcome === 'revoked';
    if ((failedOverAt ?? 0) > (this.#state.failedOverAt ?? 0))
      this.#change({ failedOverAt: failedOverAt ?? null });
    if (outcome === 'ended') this.end(true);
    if (outcome !== 'granted') return;
    const { leaseMs = this.#state.enrolment.thresholdMs } = renewal;
    const isNewest = sent.at > (this.#leasedAt.get(leaseMs)?.at ?? Number.NEGATIVE_INFINITY);
    if (isNoLease !== true && isNewest) this.#leasedAt.set(leaseMs, sent);
    if (isWaived === true) for (const waiver of renewal.waivers) this.#pending.delete(waiver);
    if (other === undefined || this.#state.revocation !== null) return;
    this.waivers.merge(other.waivers ?? []);
    if (other.revokedIn !== this.#state.generation) return;
    const isComplete = other.waivers !== undefined && (other.waitMs ?? 0) === 0;
    this.#approval = { isComplete: isComplete || this.#approval?.isComplete === true };
  }

  /**
   * This site needs no grantor, because the observer would not revoke its lease: it has revoked the other
   * site's, or has never heard that this one is enforced.
   */
  get isIrrevocable(): boolean {
    return this.#state.revocation !== null || this.#state.phase === 'starting';
  }

  remainingMs(now: Instant): number {
    if (this.isIrrevocable) return this.#state.enrolment.thresholdMs * siteLeaseShare;
    const leftMs = [...this.#leasedAt].map(([ms, sent]) => ms * siteLeaseShare - elapsedMs(sent, now));
    return Math.max(0, ...leftMs);
  }

  /**
   * Null if the servers need no lease. `other` is from the observer's answer to the last renewal. `waitMs` is
   * how long a revocation needs to take effect there.
   */
  grantToServer(now: Instant, other?: Answer['other'], waitMs = 0): ServerGrant | null {
    if (!needsLease(this.#state)) return null;
    const { id: enrolment, thresholdMs, manual } = this.#state.enrolment;
    const ms = Math.floor(this.remainingMs(now));
    const isAssured = other?.assures === true && this.#state.phase === 'on';
    return {
      enrolment,
      peer: this.peer.id,
      thresholdMs,
      ms,
      isRevoked: this.#isRevoked,
      ...(isAssured && { isAssured }),
      ...(manual !== true && { failoverMs: Math.max(thresholdMs, this.suspicionMs(now)) + waitMs }),
    };
  }

  /** The next renewals carry the waiver, until a grantor has stored it or `withdraw` is called. */
  request(waiver: Waiver): void {
    this.#pending.add(waiver);
  }

  /** Ends the request, and returns whether the promise is waived. */
  withdraw(waiver: Waiver): boolean {
    return !this.#pending.delete(waiver) || this.#state.phase === 'off';
  }

  isPending(waiver: Waiver): boolean {
    return this.#pending.has(waiver) && this.#state.phase !== 'off';
  }

  /** `isReleased`: a grantor, or an operator, has said that this site's lease will never be revoked. */
  end(isReleased: boolean): void {
    const { phase } = this.#state;
    const next = isReleased || this.isIrrevocable ? 'off' : 'ending';
    if (phase !== 'off' && phase !== next) this.#change({ phase: next });
  }

  /**
   * Call when the observer does not know the enrolment. If it is still starting, it can never work and might
   * find no grantor for a waiver.
   */
  forgotten(): void {
    if (this.#state.phase === 'starting') this.end(false);
  }

  // --- as a grantor ---

  serve(renewal: Renewal, now: MonoMs): Answer {
    const { enrolment, revocation, failedOverAt } = this.#state;
    if (renewal.enrolment !== enrolment.id || renewal.site !== this.peer.id) return { outcome: 'unknown' };
    if (revocation !== null) {
      this.#isPeerBack = true;
      this.#peerAskedAt = now;
      return { outcome: 'revoked', failedOverAt };
    }
    if (renewal.ends) this.end(false);
    if (this.#state.phase === 'ending' || this.#state.phase === 'off') return { outcome: 'ended' };
    const leftMs = this.#peerGrantedAt + this.#peerLeaseMs - now;
    this.#peerLeaseMs = Math.max(leftMs, renewal.leaseMs ?? enrolment.thresholdMs);
    this.#peerGrantedAt = now;
    this.#hasPeerRefused = false;
    this.#wantsRevocation = false;
    return { outcome: 'granted', isWaived: this.waivers.accept(renewal.waivers), failedOverAt };
  }

  peerSilentMs(now: MonoMs): number {
    return Math.floor(now - this.#peerGrantedAt);
  }

  /** A firewall may refuse connections too, so this shortens only the suspicion, and never a lease. */
  peerRefused(): void {
    this.#hasPeerRefused = true;
  }

  /**
   * Call after each renewal at the observer, with what it said of the other site, if anything. A time in
   * which the observer was down or this site stalled says nothing about the other site, so it does not count.
   */
  watched(other: Answer['other'], now: MonoMs): void {
    const gapMs = Math.min(now - this.#watch.at, watchedGapMsMax(this.#state.enrolment.thresholdMs));
    const ms = Math.min(this.#watch.ms + gapMs, other?.silentMs ?? 0, this.peerSilentMs(now));
    this.#watch = { ms, at: now };
  }

  /** For how long neither grantor has heard the other site, as far as this site has watched it. */
  watchedMs(now: MonoMs): number {
    return Math.min(this.#watch.ms, this.peerSilentMs(now));
  }

  /** The watched silence that an automatic failover needs now. */
  suspicionMs(now: Instant): number {
    const { thresholdMs } = this.#state.enrolment;
    return this.cooldownMs(now) > 0 ? repeatedSuspicionMs(thresholdMs) : this.#leastSuspicionMs;
  }

  get #leastSuspicionMs(): number {
    return this.#hasPeerRefused ? this.#peerLeaseMs : this.#state.enrolment.thresholdMs;
  }

  /** The time until the last automatic failover is so long ago that it no longer lengthens the suspicion. */
  cooldownMs({ wall }: Instant): number {
    const { failedOverAt, enrolment } = this.#state;
    if (failedOverAt === null) return 0;
    return Math.max(0, enrolment.intervalMs - Math.abs(wall - failedOverAt) / 1_000);
  }

  /**
   * What a manual failover of a primary at `site` must wait for. Null if that site's lease is revoked, or
   * none is in force. `other` is from the observer's answer to the last renewal.
   */
  leaseOf(site: string | null, other: Answer['other'], now: MonoMs): PeerLease | null {
    const { phase, revocation, enrolment } = this.#state;
    if (site !== this.peer.id || phase !== 'on' || enrolment.observeOnly) return null;
    if (revocation === 'promoting' || other?.isEnforced === false) return null;
    const { thresholdMs } = enrolment;
    const silentMs = Math.min(this.peerSilentMs(now), other?.silentMs ?? thresholdMs);
    const isBlocked = other === undefined && revocation === null;
    const obstacle = isBlocked ? 'the observer does not respond, or does not know these sites' : null;
    return { leftMs: Math.max(0, thresholdMs - silentMs) + (other?.waitMs ?? 0), thresholdMs, obstacle };
  }

  /** As `leaseOf`, but distinguishes a lease that has ended from one that does not bind that site. */
  plannedLeaseOf(site: string | null, other: Answer['other'], now: MonoMs): PeerLease | null {
    const { phase, revocation, enrolment } = this.#state;
    const hasEnded =
      site === this.peer.id && phase === 'on' && !enrolment.observeOnly && revocation === 'promoting';
    return hasEnded
      ? { leftMs: 0, thresholdMs: enrolment.thresholdMs, obstacle: null, hasEnded }
      : this.leaseOf(site, other, now);
  }

  /** The lease that this site granted has run out, and is not revoked yet. */
  suspects(now: MonoMs): boolean {
    const { phase, revocation } = this.#state;
    return phase === 'on' && revocation === null && this.peerSilentMs(now) >= this.#leastSuspicionMs;
  }

  /**
   * Call after each answer of the observer. `hasPlan`: with the waivers known now, the tenants allow a
   * failover. `ask`: send the observer a renewal at once. `hasManual`: an operator's failover replaces a
   * primary of the other site.
   */
  consider(hasPlan: boolean, now: Instant, hasManual = false): 'revoked' | 'abandoned' | 'ask' | 'wait' {
    const silentMs = this.isManuallyRevoked ? this.peerSilentMs(now.at) : this.watchedMs(now.at);
    const isAutomatic = hasPlan && this.#state.enrolment.manual !== true && silentMs >= this.suspicionMs(now);
    const isOrdered = hasManual && silentMs >= this.#leastSuspicionMs;
    if (isAutomatic && this.isManuallyRevoked && !this.#isPeerBack) {
      this.#change({ isManual: false, failedOverAt: now.wall });
      return 'revoked';
    }
    const approval = this.#approval;
    const wanted = this.#wantsRevocation;
    this.#wantsRevocation = (isAutomatic || isOrdered) && this.suspects(now.at);
    if (this.#wantsRevocation && approval?.isComplete !== true) return wanted ? 'wait' : 'ask';
    if (approval === null) return 'wait';
    this.#approval = null;
    if (!this.#wantsRevocation) {
      this.#change({ generation: this.#state.generation + 1 });
      return 'abandoned';
    }
    this.#wantsRevocation = false;
    this.#isPeerBack = false;
    this.#change({
      revocation: 'promoting',
      isManual: !isAutomatic,
      ...(isAutomatic && { failedOverAt: now.wall }),
    });
    return 'revoked';
  }

  /**
   * Whether an automatic promotion may proceed. A revocation outlasts its enrolment if the other site was
   * forcibly disabled.
   */
  confirms({ enrolment, generation }: Revocation): boolean {
    const state = this.#state;
    const isCurrent = enrolment === state.enrolment.id && generation === state.generation;
    return isCurrent && state.revocation === 'promoting' && state.isManual !== true && needsLease(state);
  }

  /**
   * Call before processing the tenants. Promotions continue if the other site is lost again before its
   * readmission.
   */
  reopen(now: MonoMs): void {
    const { revocation, enrolment } = this.#state;
    if (revocation === null || now - this.#peerAskedAt < enrolment.thresholdMs) return;
    this.#isPeerBack = false;
    if (revocation === 'closing') this.#change({ revocation: 'promoting' });
  }

  /**
   * Call after processing every tenant. Promotions end if the other site is back to serve the rest. They also
   * end if no tenant has used the revocation or is going to, because that site may reach only the observer.
   */
  promoted(isUnused: boolean): void {
    const isOver = this.#isPeerBack || (isUnused && needsLease(this.#state));
    if (this.#state.revocation === 'promoting' && isOver) this.#change({ revocation: 'closing' });
  }

  /** Call if no role row `blocksReturn`. The rows must have been read after `closing` was durable. */
  readmit(now: MonoMs): void {
    if (this.#state.revocation !== 'closing') return;
    this.#peerGrantedAt = now;
    this.#hasPeerRefused = false;
    this.#change({ revocation: null, generation: this.#state.generation + 1 });
  }

  #change(change: Partial<SiteState>): void {
    this.#state = { ...this.#state, ...change };
  }
}
