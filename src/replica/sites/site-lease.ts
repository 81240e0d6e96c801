/**
 * Driver of `role/observer/lease-share.ts`: while the site is enrolled for automatic failover, renews this
 * server's lease at the root service, and queues the replies that wait for it. The queue is bounded by the
 * sessions, each of which waits for one reply. Otherwise it runs no timer.
 */
import { coalesced } from '../../base/coalesced.ts';
import { isSurvivable, unlessFailed } from '../../base/errors.ts';
import type { MonoMs } from '../../base/scalars.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import { standbyWaitSlackMs, waiversPerRenewalMax } from '../../role/limits.ts';
import type { PeerLease, RevokeRequest, Waiver } from '../../role/observer/protocol.ts';
import { type PromiseTerms, type ServerGrant, ServerLease } from '../../role/observer/lease-share.ts';
import type { HeldPromise } from '../../role/observer/kept-promise.ts';
import type { Revocation } from '../../role/observer/site-core.ts';
import type { Route } from '../../rpc/call-table.ts';
import { replicaCalls } from '../calls.ts';
import { momentOf } from '../moment.ts';
import { siteLeaseCallMs, siteLeaseRenewMs, siteLeaseRetryMs } from '../limits.ts';

export interface SiteLeaseOptions {
  readonly clock: Clock;
  readonly askRoot: Route<'root'>;
  readonly onFatal: (error: unknown) => void;
}

export interface LeaseWaiter {
  /** Returns false if it must go on waiting. */
  retry(): boolean;
  refuse(): void;
}

export class SiteLease {
  readonly #options: SiteLeaseOptions;
  readonly #core = new ServerLease();
  readonly #listeners = new Set<() => void>();
  #waiting: { readonly since: MonoMs; readonly waiter: LeaseWaiter }[] = [];
  /** Commands that wait for the response to a renewal that has not been sent yet. */
  readonly #awaitingRenewal: (() => void)[] = [];
  #termsKey: string | null = null;
  #isRenewing = false;
  #isStopped = false;

  /** Resolves once the observer or the other site has stored the waiver. Throws OBS_FAILOVER_NO_CONSENT. */
  readonly waive = coalesced(async (waivers: readonly Waiver[]) => {
    await replicaCalls.ask(this.#options.askRoot, 'failover.waive', { waivers });
  }, waiversPerRenewalMax);

  constructor(options: SiteLeaseOptions) {
    this.#options = options;
  }

  get isRequired(): boolean {
    return this.#core.isRequired;
  }

  get isHeld(): boolean {
    return !this.#core.isRequired || this.#core.isHeld(momentOf(this.#options.clock));
  }

  /**
   * Like `isHeld`, but false only after another renewal. The root service may just have regained the lease,
   * or disabled automatic failover, and a command that follows at once must not be refused.
   */
  async isHeldAfterRenewal(): Promise<boolean> {
    if (!this.isHeld && this.#isRenewing)
      await new Promise<void>(resolve => this.#awaitingRenewal.push(resolve));
    return this.isHeld;
  }

  /** Null unless a lease is both required and held. */
  get held(): ServerGrant | null {
    return this.isHeld ? this.#core.grant : null;
  }

  get failoverMs(): number | undefined {
    return this.#core.grant?.failoverMs;
  }

  get interruptions(): number {
    return this.#core.interruptions;
  }

  get terms(): PromiseTerms {
    return this.#core.terms;
  }

  require(): void {
    this.#core.require();
    this.#start();
  }

  /**
   * A server that has led no tenant does not know whether it needs a lease, so `isHeld` is true there. This
   * asks the root service, and throws what that call throws.
   */
  async requireIfEnrolled(): Promise<void> {
    if (this.isRequired) return;
    const { grant } = await replicaCalls.ask(this.#options.askRoot, 'failover.lease', {});
    if (grant === null) return;
    this.require();
    await this.isHeldAfterRenewal();
  }

  reset(): void {
    this.#core.reset();
    this.#start();
  }

  /** Calls `listener` when `terms` have changed, until the returned function is called. */
  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  wait(waiter: LeaseWaiter): void {
    if (this.#isStopped) waiter.refuse();
    else this.#waiting.push({ since: this.#options.clock.now(), waiter });
  }

  async confirm(revocation: Revocation): Promise<boolean> {
    return (await replicaCalls.ask(this.#options.askRoot, 'failover.confirm', revocation)).isConfirmed;
  }

  /** Without an answer, none counts as kept: a failover does not wait for its certificate. */
  async areKept(promises: readonly HeldPromise[]): Promise<readonly boolean[]> {
    if (promises.length === 0) return [];
    return (await unlessFailed(replicaCalls.ask(this.#options.askRoot, 'failover.kept', promises))) ?? [];
  }

  async revoke(request: RevokeRequest): Promise<PeerLease | null> {
    return (await replicaCalls.ask(this.#options.askRoot, 'failover.revoke', request)).lease;
  }

  /** Refuses the replies that wait. Later ones pass for as long as the lease lasts. */
  stop(): void {
    this.#isStopped = true;
    for (const { waiter } of this.#waiting.splice(0)) waiter.refuse();
  }

  #start(): void {
    if (this.#isRenewing) return;
    this.#isRenewing = true;
    this.#renewWhileRequired().catch(this.#options.onFatal);
  }

  async #renewWhileRequired(): Promise<void> {
    const { clock, askRoot } = this.#options;
    while (this.#core.isRequired && !this.#isStopped) {
      const awaiting = this.#awaitingRenewal.splice(0);
      const request = this.#core.request(momentOf(clock));
      const thresholdMs = this.#core.grant?.thresholdMs ?? Number.POSITIVE_INFINITY;
      try {
        const timeoutMs = Math.min(siteLeaseCallMs, thresholdMs / 5);
        const { grant } = await replicaCalls.ask(askRoot, 'failover.lease', {}, { timeoutMs });
        this.#core.answered(request, grant, momentOf(clock));
      } catch (error) {
        if (!isSurvivable(error)) throw error;
      }
      this.#review();
      for (const resolve of awaiting) resolve();
      const isCalm = this.#waiting.length === 0 && this.isHeld;
      const pauseMs = isCalm ? siteLeaseRenewMs(this.#core.grant?.thresholdMs ?? 0) : siteLeaseRetryMs;
      if (this.#core.isRequired) await sleep(clock, pauseMs);
    }
    this.#isRenewing = false;
    for (const resolve of this.#awaitingRenewal.splice(0)) resolve();
  }

  #review(): void {
    const { grant } = this.#core;
    const isReplaced = grant?.isRevoked === true && !this.isHeld;
    const oldest = this.#options.clock.now() - (grant?.thresholdMs ?? 0) - standbyWaitSlackMs;
    for (const entry of this.#waiting.splice(0)) {
      if (entry.waiter.retry()) continue;
      if (isReplaced || entry.since <= oldest) entry.waiter.refuse();
      else this.#waiting.push(entry);
    }
    const key = grant?.enrolment ?? null;
    if (key === this.#termsKey) return;
    this.#termsKey = key;
    for (const listener of this.#listeners) listener();
  }
}
