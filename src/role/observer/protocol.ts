/**
 * The messages of automatic failover. Each of two sites renews its lease with two grantors: the observer and
 * the other site. Unknown fields are ignored. docs/internals/automatic-failover.md has the safety argument.
 */
import { z } from 'zod';
import type { MonoMs, WallMicros } from '../../base/scalars.ts';
import { waiversMax, waiversPerRenewalMax } from '../limits.ts';

const whole = z.int().min(0);
const id = z.string().min(1).max(64);

/**
 * The action when some tenants cannot fail over within a promise: block the failover, leave them out, or also
 * promote the asynchronous ones.
 */
const othersSettings = ['block', 'leave', 'promote'] as const;

/** The settings of a pair of sites. They never change: other settings are a new enrolment, with a new id. */
export const enrolmentSchema = z.object({
  id,
  sites: z.tuple([z.object({ id, name: z.string().max(128) }), z.object({ id, name: z.string().max(128) })]),
  /** The silence after which a site is suspected, and the longest that a lease lasts. */
  thresholdMs: whole.min(1),
  /** A shorter lease between the sites. A site that refuses connections is suspected once it has run out. */
  peerLeaseMs: whole.min(1).optional(),
  /** For this long after an automatic failover, the next one needs a longer silence. */
  intervalMs: whole,
  others: z.enum(othersSettings),
  reinstates: z.boolean(),
  observeOnly: z.boolean(),
  /** The sites hold their leases, but only an operator begins a failover. */
  manual: z.boolean().optional(),
});
export type Enrolment = z.output<typeof enrolmentSchema>;

/** Voids a primary's promises for one tenant, up to this version of this epoch. */
export const waiverSchema = z.object({ incarnation: id, epoch: whole, version: whole });
export type Waiver = z.output<typeof waiverSchema>;

/**
 * A site's word that it has promoted none of the other site's tenants without fencing them, that no third
 * site follows it, and that it will withdraw this word before a manual failover. A higher version replaces a
 * lower one.
 */
const assuranceSchema = z.object({ version: whole, isGiven: z.boolean() });
export type Assurance = z.output<typeof assuranceSchema>;

export const renewalSchema = z.object({
  enrolment: id,
  site: id,
  /** Grows whenever the sender has finished or abandoned a revocation. */
  generation: whole,
  /** Every server of the sender withholds its replies without a lease. */
  isEnforced: z.boolean(),
  /** To the observer: the sender wants the other site's lease revoked. */
  revokes: z.boolean(),
  /** The sender will start no revocation any more, and asks to be released from the lease. */
  ends: z.boolean(),
  waivers: z.array(waiverSchema).max(waiversPerRenewalMax).readonly(),
  /** The observer relays this, as the other site may have to take over before the sender responds to it. */
  failedOverAt: whole.nullable().optional(),
  /** Absent until the site has given or withdrawn its word. */
  assurance: assuranceSchema.optional(),
  /** To the other site: the sender counts on a lease of only this length, and not on a threshold. */
  leaseMs: whole.optional(),
  /** To the other site: how many entries of the archive's log the sender knows. Release 0.8 omits it. */
  entries: whole.optional(),
});
export type Renewal = z.output<typeof renewalSchema>;

export const answerSchema = z.object({
  /** `ended`: this grantor will never revoke the sender's lease. `unknown`: it has no such enrolment. */
  outcome: z.enum(['granted', 'revoked', 'ended', 'unknown']),
  /** The renewal's waivers are durable. */
  isWaived: z.boolean().optional(),
  /** From the archive: the sender is not listed as a reader, so this answer extends no lease. */
  isNoLease: z.boolean().optional(),
  /** From the archive: why the sender's last write there failed. */
  cannotStore: z.string().optional(),
  /** From the observer: what it knows of the other site. */
  other: z
    .object({
      silentMs: whole,
      isEnforced: z.boolean(),
      /** That site's last renewal gave its assurance. */
      assures: z.boolean().optional(),
      /** The sender's generation for which that site's lease is revoked. */
      revokedIn: whole.nullable(),
      /** From the archive: the time until a revocation would take effect. */
      waitMs: whole.optional(),
      /** All waivers. The archive always gives them, and a process in response to a granted `revokes`. */
      waivers: z.array(waiverSchema).max(waiversMax).readonly().optional(),
    })
    .optional(),
  /** The time of the last automatic failover that the grantor knows of. */
  failedOverAt: whole.nullable().optional(),
});
export type Answer = z.output<typeof answerSchema>;

/** A manual failover's request to its root service. `site` is the one whose lease it waits for, if any. */
export const revokeRequestSchema = z.object({ site: z.string().nullable(), planOnly: z.boolean() });
export type RevokeRequest = z.output<typeof revokeRequestSchema>;

/** The other site's unrevoked lease. `obstacle` explains why waiting for `leftMs` would not be enough. */
export const peerLeaseSchema = z.object({
  leftMs: whole,
  thresholdMs: whole,
  obstacle: z.string().nullable(),
  /** Only in a plan. The lease is revoked, and has run out. */
  hasEnded: z.boolean().optional(),
});
export type PeerLease = z.output<typeof peerLeaseSchema>;

/** A core's state changes. The driver must store them before it acts on any result from the core. */
export interface Changes<State> {
  readonly state: State | null;
  readonly waivers: readonly Waiver[];
}

export interface Instant {
  readonly at: MonoMs;
  readonly wall: WallMicros;
}

/** A holder times its lease on both clocks, as the monotonic one may stop while the machine is suspended. */
export const elapsedMs = (since: Instant, now: Instant): number =>
  Math.max(now.at - since.at, Math.abs(now.wall - since.wall) / 1_000);

export const otherSite = ({ sites }: Enrolment, self: string): Enrolment['sites'][number] =>
  sites[0].id === self ? sites[1] : sites[0];
