/**
 * A server's share of its site's lease, which it gets from the leader of the sys tenant. Pure.
 *
 * Must never count a grant from later than its request, or accept the answer to a request from before `reset`
 * (X1).
 */
import { z } from 'zod';
import { elapsedMs, type Instant } from './protocol.ts';

export const serverGrantSchema = z.object({
  enrolment: z.string(),
  /** The id of the site that would take over. */
  peer: z.string(),
  thresholdMs: z.number(),
  /** What was left of the site's lease. */
  ms: z.number(),
  isRevoked: z.boolean(),
  /** The observer has passed on the other site's assurance. */
  isAssured: z.boolean().optional(),
  /** The time from the loss of a site until its automatic failover begins. */
  failoverMs: z.number().optional(),
});
export type ServerGrant = z.output<typeof serverGrantSchema>;

/** What a tenant's leader needs in order to make its promise. `unknown`: the server has no answer yet. */
export type PromiseTerms = Pick<ServerGrant, 'enrolment' | 'peer' | 'failoverMs'> | 'unknown' | null;

export interface LeaseRequest {
  readonly serial: number;
  readonly asked: Instant;
}

export class ServerLease {
  #isRequired = false;
  #serial = 0;
  #interruptions = 0;
  #last: { readonly grant: ServerGrant; readonly asked: Instant } | null = null;

  get isRequired(): boolean {
    return this.#isRequired;
  }

  /** Counts recoveries of a lapsed lease. The site may have been replaced and readmitted during a lapse. */
  get interruptions(): number {
    return this.#interruptions;
  }

  get grant(): ServerGrant | null {
    return this.#last?.grant ?? null;
  }

  get terms(): PromiseTerms {
    return this.#isRequired ? (this.grant ?? 'unknown') : null;
  }

  /** The sys tenant said that the site is enrolled. Every new tenant leader reads that before it opens. */
  require(): void {
    if (!this.#isRequired) this.reset();
  }

  /** The site has a new enrolment. */
  reset(): void {
    this.#isRequired = true;
    this.#serial += 1;
    this.#last = null;
  }

  request(now: Instant): LeaseRequest {
    this.#serial += 1;
    return { serial: this.#serial, asked: now };
  }

  /** A null grant says that no lease is needed. Only the newest request counts. */
  answered({ serial, asked }: LeaseRequest, grant: ServerGrant | null, now: Instant): void {
    if (serial !== this.#serial) return;
    if (!this.isHeld(now)) this.#interruptions += 1;
    this.#isRequired = grant !== null;
    const last = this.#last;
    // A new sys tenant leader starts without a lease, but the one its predecessor passed on is still valid.
    const leftMs = last === null ? 0 : last.grant.ms - elapsedMs(last.asked, asked);
    const ms = last?.grant.enrolment === grant?.enrolment ? leftMs : 0;
    this.#last = grant === null ? null : { grant: { ...grant, ms: Math.max(grant.ms, ms) }, asked };
  }

  isHeld(now: Instant): boolean {
    if (!this.#isRequired) return true;
    return this.#last !== null && elapsedMs(this.#last.asked, now) < this.#last.grant.ms;
  }
}
