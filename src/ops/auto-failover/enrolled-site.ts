/**
 * Driver of `role/observer/site-core.ts` for one enrolment, while this server leads the root service: renews
 * this site's lease with both grantors (the observer and the paired site), answers the servers and the paired
 * site, and runs the failover.
 *
 * Must never act on a result of the core before `#settled` has returned it. Until then, the state behind the
 * result may not be durable, or this server may no longer lead.
 */
import type { SiteFinding } from '../../api/site/site-types.ts';
import type { TenantOutcome } from '../../api/tenant-batch.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { sleep } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import { momentOf } from '../../replica/moment.ts';
import { siteLeaseRenewMs } from '../../replica/limits.ts';
import { waiversPerRenewalMax } from '../../role/limits.ts';
import {
  blocksAssurance,
  type FailoverPlan,
  mayUseRevocation,
  pastWaivers,
  planFailover,
  replacesManually,
} from '../../role/observer/eligibility.ts';
import {
  type Answer,
  answerSchema,
  elapsedMs,
  type Instant,
  type PeerLease,
  type Renewal,
  type RevokeRequest,
  type Waiver,
} from '../../role/observer/protocol.ts';
import { type HeldPromise, isKept } from '../../role/observer/kept-promise.ts';
import type { ServerGrant } from '../../role/observer/lease-share.ts';
import { type Grantor, needsLease, type Revocation, SiteCore } from '../../role/observer/site-core.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { NewEvent } from '../events/event-log.ts';
import type { Routes, StoredFailover } from './failover-store.ts';
import {
  apartAfterMs,
  archiveRenewalTimeoutMs,
  assuranceReviewMs,
  consentPollMs,
  consentWaitMs,
  longSilenceRenewMs,
  longSilenceThresholds,
  manualQuietMs,
  renewalTimeoutMs,
  reportCallMs,
  reportRoundTrips,
  retryMs,
  retryMsMax,
  retryMsPerUnfenced,
  waiverSilenceMs,
} from './limits.ts';
import { archiveDoubt, linkTo, observerName } from './observer-choice.ts';
import type { ObserverLink } from './observer-link.ts';
import type { FailoverPorts, PeerLink } from './ports.ts';
import { promoteTenants, reinstateTenants, summaryOf, termsOf, unfencedTenants } from './promotions.ts';
import { countsOf, refusalOf, silencesOf, type SiteView } from './report.ts';

export class EnrolledSite {
  readonly core: SiteCore;
  readonly routes: Routes;
  /** For every request but a renewal. */
  readonly peer: PeerLink;
  readonly #ports: FailoverPorts;
  /** No other request may delay a renewal, or end its connection by timing out. */
  readonly #leases: PeerLink;
  readonly #observer: ObserverLink;
  readonly #failures: FailureLog;
  readonly #renewals: Readonly<Record<Grantor, Periodic>>;
  readonly #work: Periodic;
  readonly #review: Periodic;
  /** When a manual failover last reported itself. */
  #manualAt = Number.NEGATIVE_INFINITY;
  /** The version of the assurance in the last renewal that the observer answered. */
  #deliveredVersion: number | undefined;
  /** The last answer of each grantor, or the error in its place. */
  readonly #heard: Record<Grantor, Answer | ObError | null> = { observer: null, peer: null };
  /** When the last renewal that the other site granted was sent. */
  #peerGrantAt: Instant | null = null;
  #peerRoundTripMs = 0;
  /** What the last pass over the servers or tenants left undone. */
  #undone: SiteFinding | null = null;
  #workPauseMs = retryMs;
  /** The tenants that the returning site had yet to fence in the last pass. */
  #unfenced = 0;
  #owesReinstatement: boolean;
  /** The last event of each kind of condition, so that each change is recorded once. */
  readonly #noted = new Map<string, string>();
  #isStopped = false;

  constructor(ports: FailoverPorts, { state, ...routes }: StoredFailover, waivers: readonly Waiver[]) {
    const { clock, onFatal } = ports;
    this.#ports = ports;
    this.#failures = new FailureLog(ports, 'automatic failover');
    this.routes = routes;
    this.core = new SiteCore(ports.site.id, state, waivers, clock.now());
    this.peer = ports.connectPeer(routes.user);
    this.#leases = ports.connectPeer(routes.user, 'leases');
    this.#observer = linkTo(ports, routes, state.enrolment);
    this.#owesReinstatement = state.enrolment.reinstates && state.failedOverAt !== null;
    const renewing = (to: Grantor): Periodic => new Periodic(clock, null, () => this.#renew(to), onFatal);
    this.#renewals = { observer: renewing('observer'), peer: renewing('peer') };
    this.#work = new Periodic(clock, null, () => this.#doWork(), onFatal);
    if (state.phase === 'off') this.#noted.set('phase', 'DISABLED');
    this.#review = new Periodic(clock, null, () => this.#keepAssurance(), onFatal);
    this.#review.wake();
    this.#work.wake();
    this.#renewNow();
  }

  /** What the observer said about the other site, unless the last renewal there failed. */
  get observed(): Answer['other'] {
    const { observer } = this.#heard;
    return observer instanceof ObError ? undefined : observer?.other;
  }

  get view(): SiteView {
    const { core } = this;
    const { site, clock } = this.#ports;
    return {
      core,
      name: site.name,
      address: observerName(this.routes.observer),
      ...(this.#usesArchive && { archive: { doubt: this.#archiveDoubt } }),
      heard: this.#heard,
      undone: this.#undone,
      now: momentOf(clock),
    };
  }

  get reportTimeoutMs(): number {
    return Math.max(reportCallMs, Math.ceil(reportRoundTrips * this.#peerRoundTripMs));
  }

  get #usesArchive(): boolean {
    return 'archive' in this.routes.observer;
  }

  get #archiveDoubt(): string | null {
    return this.#usesArchive ? archiveDoubt(this.#ports, this.routes.user) : null;
  }

  async plan(): Promise<FailoverPlan> {
    const rows = await this.#ports.store.recentRows();
    return planFailover(rows, termsOf(this.core), row => this.core.waivers.against(row));
  }

  grantToServer(): Promise<ServerGrant | null> {
    const { core } = this;
    const waitMs = this.#usesArchive ? core.state.enrolment.thresholdMs : 0;
    return this.#settled(core.grantToServer(momentOf(this.#ports.clock), this.observed, waitMs));
  }

  confirms(revocation: Revocation): Promise<boolean> {
    return this.#settled(this.core.confirms(revocation));
  }

  areKept(promises: readonly HeldPromise[]): Promise<boolean[]> {
    return this.#settled(promises.map(promise => isKept(this.core, promise)));
  }

  /**
   * Called by a manual failover. Withdraws this site's assurance (its statement to the observer that it has
   * not replaced a primary of the other site), and returns the lease that the failover must wait for. This
   * does not revoke that lease: `#consider` does so when it finds the failover in the tenant's role row.
   */
  async revoke({ site, planOnly }: RevokeRequest): Promise<PeerLease | null> {
    const { core } = this;
    const { clock } = this.#ports;
    if (!planOnly && core.state.phase === 'on') {
      this.#manualAt = clock.now();
      core.assure(false);
    }
    // The failover waits until the observer knows of the withdrawal, but not if the observer is unreachable,
    // which would block an operator's override. The next renewal that reaches the observer then notifies it.
    const isTold = (): boolean => {
      const { observer } = this.#heard;
      if (core.state.phase !== 'on' || observer instanceof ObError) return true;
      return observer !== null && this.#deliveredVersion === core.state.assurance?.version;
    };
    if (!isTold()) this.#renewNow();
    await this.until(isTold);
    const lease = core[planOnly ? 'plannedLeaseOf' : 'leaseOf'](site, this.observed, clock.now());
    const doubt = core.state.revocation === null ? this.#archiveDoubt : null;
    return this.#settled(lease && { ...lease, obstacle: lease.obstacle ?? doubt });
  }

  serve(renewal: Renewal): Promise<Answer> {
    const { core } = this;
    const wasBack = core.isPeerBack;
    const answer = core.serve(renewal, this.#ports.clock.now());
    this.#ports.sightings?.heard(renewal.site, 'pairing');
    if (answer.outcome !== 'unknown' && renewal.entries !== undefined)
      this.#observer.peerKnows?.(renewal.entries);
    if (answer.outcome === 'granted') this.#noted.delete('refusal');
    // The other site's return ends the pause after a failed pass.
    if (core.isPeerBack && !wasBack) this.#work.wake();
    return this.#settled(answer);
  }

  /**
   * A waiver voids a primary's promise to its standby, so that no automatic failover relies on the promise.
   * Resolves once a grantor has stored the waivers. Throws OBS_FAILOVER_NO_CONSENT.
   */
  async waive(waivers: readonly Waiver[]): Promise<void> {
    const { core } = this;
    for (const waiver of waivers) core.request(waiver);
    this.#renewNow();
    await this.until(() => !waivers.some(waiver => core.isPending(waiver)));
    const isWaived = waivers.map(waiver => core.withdraw(waiver)).every(Boolean);
    if (!(await this.#settled(isWaived))) throw this.noConsent('release the tenant from its promise');
  }

  /** Whether `end` would succeed without force, to judge by the last answers. */
  get mayEnd(): boolean {
    const isGranted = Object.values(this.#heard).some(
      each => !(each instanceof ObError) && each?.outcome === 'granted',
    );
    return isGranted || this.core.isIrrevocable;
  }

  /** Resolves with whether the enrolment has ended. If not, it ends as soon as a grantor responds. */
  async end(force: boolean): Promise<boolean> {
    this.core.end(force);
    this.#renewNow();
    await this.until(() => this.core.state.phase === 'off');
    return this.#settled(this.core.state.phase === 'off');
  }

  /** Waits for a condition that the grantors bring about, for a bounded time. */
  async until(isMet: () => boolean | Promise<boolean>, pollMs: number = consentPollMs): Promise<void> {
    const { clock } = this.#ports;
    const deadline = clock.now() + consentWaitMs;
    while (!(await isMet()) && !this.#isStopped && clock.now() < deadline) await sleep(clock, pollMs);
  }

  noConsent(what: string): ObError {
    const why = Object.entries(this.#heard).map(([to, heard]) => {
      const said =
        heard instanceof ObError ? heard.message : `the lease is ${heard?.outcome ?? 'unknown'} there`;
      return `${to === 'peer' ? this.core.peer.name : to}: ${said}`;
    });
    return new ObError('OBS_FAILOVER_NO_CONSENT', { what, why: why.join('; ') });
  }

  stop(): void {
    this.#isStopped = true;
    for (const loop of [...Object.values(this.#renewals), this.#work, this.#review]) loop.stop();
    this.#observer.close();
    this.peer.close();
    this.#leases.close();
  }

  /** Returns `result` once the core's changes are durable, if this server still led after computing it. */
  async #settled<Result>(result: Result): Promise<Result> {
    const { store, leads } = this.#ports;
    if (this.#isStopped)
      throw new ObError('OBS_CLUSTER_NOT_LEADER', { what: 'the root service', self: '', node: null });
    const { state, waivers } = this.core.takeChanges();
    store.save(state === null ? null : { ...this.routes, state }, waivers);
    if (state?.phase === 'off') this.#note('phase', 'DISABLED', {});
    await store.saved;
    if (!leads()) await store.mustLead();
    return result;
  }

  #renewNow(): void {
    for (const loop of Object.values(this.#renewals)) loop.wake();
  }

  async #renew(to: Grantor): Promise<number | null> {
    const { core } = this;
    const { clock } = this.#ports;
    const { thresholdMs } = core.state.enrolment;
    try {
      if (to === 'observer') this.#proveCommits();
      const sent = momentOf(clock);
      const renewal = await this.#settled(core.renewal(to));
      if (renewal === null) return null;
      const isApart = this.#isApart;
      const isWaiving = renewal.waivers.length > 0 && core.peerSilentMs(sent.at) >= waiverSilenceMs;
      if (to === 'observer' && !isApart && !isWaiving && this.#observer.mayRest?.(renewal) === true)
        return siteLeaseRenewMs(thresholdMs);
      const answer = await (to === 'observer' ? this.#askObserver(renewal, isApart) : this.#askPeer(renewal));
      this.#heard[to] = answer;
      if (to === 'peer' && answer.outcome === 'granted') this.#peerGrantAt = sent;
      if (to === 'observer') this.#deliveredVersion = renewal.assurance?.version;
      if (to === 'observer' && renewal.ends) core.assure(false);
      const { failedOverAt } = core.state;
      core.answered(renewal, sent, answer);
      if (answer.other !== undefined)
        this.#ports.sightings?.heard(core.peer.id, 'observer', sent.at - answer.other.silentMs);
      if (to === 'observer' && answer.outcome === 'unknown') core.forgotten();
      // This site owes a reinstatement if the other site has replaced it. A root service that started after
      // this site got its lease back never sees the revocation, only a new time of the last failover.
      if (core.isRevoked || core.state.failedOverAt !== failedOverAt)
        this.#owesReinstatement = core.state.enrolment.reinstates;
      if (this.#mayReinstate && this.#undone === null) this.#work.wake();
      if (to === 'observer' && (await this.#consider(answer))) return 0;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      if (this.#isStopped) return null;
      this.#heard[to] = error;
      if (to === 'observer') core.watched(undefined, clock.now());
      if (to === 'peer' && error.details['isRefused'] === true) core.peerRefused();
      if (to === 'observer' && this.#isPeerSilent) await this.#noteUnobserved(error);
    }
    this.#noteLease();
    if (core.state.phase === 'off') return assuranceReviewMs;
    const isLongSilent = core.peerSilentMs(clock.now()) > longSilenceThresholds * thresholdMs;
    const savesRequests = to === 'observer' && this.#usesArchive && isLongSilent;
    return savesRequests ? longSilenceRenewMs(thresholdMs) : siteLeaseRenewMs(thresholdMs);
  }

  async #askObserver(renewal: Renewal, isApart: boolean): Promise<Answer> {
    const { thresholdMs } = this.core.state.enrolment;
    const timeoutMs = (this.#usesArchive ? archiveRenewalTimeoutMs : renewalTimeoutMs)(thresholdMs);
    const answer = await this.#observer.renew(renewal, timeoutMs, isApart);
    this.core.watched(answer.other, this.#ports.clock.now());
    return answer;
  }

  async #askPeer(renewal: Renewal): Promise<Answer> {
    const { clock } = this.#ports;
    const { entries } = this.#observer;
    const request = { kind: 'renew', renewal: { ...renewal, ...(entries !== undefined && { entries }) } };
    const sentAt = clock.now();
    const reply = await this.#leases.ask(request, renewalTimeoutMs(this.core.state.enrolment.thresholdMs));
    this.#peerRoundTripMs = clock.now() - sentAt;
    return parseBody(answerSchema, reply);
  }

  /**
   * A site that cannot commit must not keep its lease (X8). While a log write is stuck, renewals therefore
   * wait for a commit of the sys tenant. In a cluster, that commit moves its leader to a working disk.
   */
  #proveCommits(): void {
    const { isDiskStuck, store } = this.#ports;
    const { state } = this.core;
    if (needsLease(state) && isDiskStuck()) store.save({ ...this.routes, state }, []);
  }

  /** Either site may need the observer soon. */
  get #isApart(): boolean {
    if (this.#heard.peer instanceof ObError) return true;
    const now = momentOf(this.#ports.clock);
    const grantedMs = this.#peerGrantAt === null ? Infinity : elapsedMs(this.#peerGrantAt, now);
    const quietMs = Math.max(grantedMs, this.core.peerSilentMs(now.at));
    return quietMs >= apartAfterMs(this.core.state.enrolment.thresholdMs);
  }

  async #keepAssurance(): Promise<number | null> {
    if (this.core.state.phase === 'on')
      await this.#failures.attempt('review the assurance', this.#reviewAssurance());
    return this.core.state.phase === 'off' ? null : assuranceReviewMs;
  }

  /**
   * Gives the assurance if no role row shows a failover against the other site. The rows miss a failover that
   * begins after they are read, so a manual failover calls `revoke`. If one has done so since the read began,
   * the assurance is not given.
   */
  async #reviewAssurance(): Promise<void> {
    const { core } = this;
    const { canAssure, store, clock } = this.#ports;
    // The archive passes on no assurance. A restarted primary asks it for the other site's claims instead.
    if (!needsLease(core.state) || core.state.revocation !== null || this.#usesArchive) return;
    if (!(await canAssure(core.peer.id))) return core.assure(false);
    if (core.state.assurance?.isGiven === true) return;
    const readAt = clock.now();
    const isBlocked = (await store.rows()).some(row => blocksAssurance(row, core.peer.id));
    if (!isBlocked && this.#manualAt < readAt) core.assure(true);
  }

  async #noteUnobserved({ code, message }: ObError): Promise<void> {
    const plan = await this.#failures.attempt('assess the tenants', this.plan());
    if (plan !== undefined && plan.promote.length > 0 && this.core.state.enrolment.manual !== true)
      this.#note('refusal', 'REFUSED', { why: message }, code);
  }

  get #isPeerSilent(): boolean {
    return this.core.suspects(this.#ports.clock.now());
  }

  /** Returns true if the observer must be asked again at once. */
  async #consider({ other }: Answer): Promise<boolean> {
    const { core } = this;
    const { clock } = this.#ports;
    const plan = this.#isPeerSilent || core.isManuallyRevoked ? await this.plan() : null;
    const rows = plan !== null && needsLease(core.state) ? await this.#ports.store.recentRows() : [];
    const isTrusted = core.state.revocation !== null || this.#archiveDoubt === null;
    const hasManual = isTrusted && rows.some(row => replacesManually(row, core.peer.id));
    const isOperatorBusy = hasManual && clock.now() - this.#manualAt < manualQuietMs;
    const hasPlan = isTrusted && plan?.isPossible === true && !isOperatorBusy;
    const silences = silencesOf(this.view, other);
    const decision = await this.#settled(core.consider(hasPlan, momentOf(clock), hasManual));
    if (plan === null || decision === 'ask') return decision === 'ask';
    // The operator has rolled the failover back, so the revocation can end.
    if (core.isManuallyRevoked && !rows.some(row => mayUseRevocation(row, core.peer.id))) this.#work.wake();
    const evidence = { ...silences, ...countsOf(plan) };
    if (decision === 'revoked' && core.isManuallyRevoked) {
      this.#record('LEASE_REVOKED', { silentMs: silences.silentMs });
      this.#work.wake();
    } else if (decision === 'revoked') {
      const { enrolment, generation } = core.state;
      const detail = { ...evidence, staying: plan.stay.length, generation };
      this.#record(enrolment.observeOnly ? 'WOULD_FAIL_OVER' : 'DECIDED', detail);
      this.#work.wake();
    } else if (this.#isPeerSilent && plan.promote.length + plan.stay.length > 0) {
      const why = refusalOf(this.view, plan);
      if (why !== null) this.#note('refusal', 'REFUSED', { why, ...evidence }, why);
    }
    return false;
  }

  /** Does whatever the state calls for beyond renewals. Resolves with the pause before it is repeated. */
  async #doWork(): Promise<number | null> {
    this.#unfenced = 0;
    try {
      await this.#settled(null);
      this.#undone = (await this.#enforce()) ?? (await this.#failOver()) ?? (await this.#reinstate());
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      this.#undone = { subject: 'automatic failover', problem: error.message, nextStep: error.hint };
    }
    const { phase, revocation } = this.core.state;
    const isIdle = this.#undone === null;
    const isUrgent = revocation === 'closing' || phase === 'starting';
    this.#workPauseMs = isIdle || isUrgent ? retryMs : Math.min(retryMsMax, 2 * this.#workPauseMs);
    return isIdle && !isUrgent ? null : Math.max(this.#workPauseMs, this.#unfenced * retryMsPerUnfenced);
  }

  async #enforce(): Promise<null> {
    const { core } = this;
    if (core.state.phase !== 'starting') return null;
    // The enrolment is enforced only once the other site has granted a lease. If the enabling command was
    // interrupted, that site may never enrol, and this site's lease would depend on the observer alone.
    const { peer } = this.#heard;
    if (peer instanceof ObError || peer?.outcome !== 'granted') return null;
    const { observeOnly, others } = core.state.enrolment;
    if (!observeOnly) await this.#ports.askServers(true);
    // From here on, a switchover requests its own waiver when it seals a primary. Earlier switchovers have
    // none in this enrolment, so the epochs that they ended are waived now.
    const waivers = others === 'promote' ? pastWaivers(await this.#ports.store.rows()) : [];
    while (waivers.length > 0) await this.waive(waivers.splice(0, waiversPerRenewalMax));
    await this.#reviewAssurance();
    core.enforced();
    this.#renewNow();
    return null;
  }

  async #failOver(): Promise<SiteFinding | null> {
    const { core } = this;
    if (core.state.revocation === null) return null;
    core.reopen(this.#ports.clock.now());
    const rows = await this.#ports.store.rows();
    const outcomes = await promoteTenants(this.#ports, core, rows);
    const failure = this.#report('PROMOTED', outcomes, 'promoted');
    core.promoted(outcomes.length === 0 && !rows.some(row => mayUseRevocation(row, core.peer.id)));
    if ((await this.#settled(core.state.revocation)) !== 'closing') return failure;
    const [first, ...more] = await unfencedTenants(this.#ports, core.peer.id, this.routes.user);
    this.#unfenced = more.length;
    if (first !== undefined)
      return {
        subject: core.peer.name,
        problem: `it gets no lease until it has fenced ${first}${more.length > 0 ? ` and ${more.length} more` : ''}`,
        nextStep: `If this lasts, run obstandby status ${first} at both sites. If it cannot be opened at ${core.peer.name}, drop it there.`,
      };
    core.readmit(this.#ports.clock.now());
    await this.#settled(null);
    this.#record('READMITTED', {});
    this.#renewNow();
    return null;
  }

  /**
   * Reinstatement waits until this site has its lease again. The other site grants it only after every tenant
   * that it promoted is fenced here, so no tenant is missed.
   */
  get #mayReinstate(): boolean {
    const { core } = this;
    return this.#owesReinstatement && !core.isRevoked && core.remainingMs(momentOf(this.#ports.clock)) > 0;
  }

  async #reinstate(): Promise<SiteFinding | null> {
    const { core } = this;
    if (!this.#mayReinstate) return null;
    const failure = this.#report(
      'REINSTATED',
      await reinstateTenants(this.#ports, core.peer.id),
      'reinstated',
    );
    this.#owesReinstatement = failure !== null;
    return failure;
  }

  #report(event: string, outcomes: readonly TenantOutcome[], done: string): SiteFinding | null {
    const failed = outcomes.filter(({ state }) => state === 'failed');
    const detail = summaryOf(outcomes);
    if (failed.length < outcomes.length) this.#record(event, detail);
    else if (failed.length > 0) this.#note(event, event, detail, JSON.stringify(detail));
    const [first] = failed;
    if (first === undefined) return null;
    const more = failed.length > 1 ? `, nor ${failed.length - 1} more` : '';
    const nextStep = `It is retried. See obstandby status ${first.tenant}.`;
    return { subject: first.tenant, problem: `it could not be ${done}${more}: ${first.detail}`, nextStep };
  }

  /**
   * Records the loss and the return of the lease. A new root service starts without a lease, so the first one
   * that it obtains is not an event.
   */
  #noteLease(): void {
    const isHeld = this.core.remainingMs(momentOf(this.#ports.clock)) > 0;
    if (this.core.state.phase === 'off') return;
    if (this.#noted.has('lease')) this.#note('lease', isHeld ? 'LEASE_REGAINED' : 'LEASE_LOST', {});
    else if (isHeld) this.#noted.set('lease', 'LEASE_REGAINED');
  }

  #note(condition: string, event: string, detail: NewEvent['detail'], key: string = event): void {
    if (this.#noted.get(condition) !== key) this.#record(event, detail);
    this.#noted.set(condition, key);
  }

  #record(name: string, given: NewEvent['detail']): void {
    const { record, logger } = this.#ports;
    const event = `AUTO_FAILOVER_${name}`;
    const detail = { site: this.core.peer.name, ...given };
    logger.warn({ event, ...detail }, 'automatic failover');
    record({ module: 'ROLE', event, tenant: null, detail });
  }
}
