/**
 * Certifies an operator's failover as an automatic one is certified: from the primary's promise, and the
 * waivers. Pure.
 *
 * Must never take a promise for kept before the lease of its site is revoked, because only then are the
 * waivers complete (P1).
 */
import { z } from 'zod';
import { protectionOf } from '../protection/record.ts';
import type { ProtectionVerdict } from '../protection/verdict.ts';
import type { RoleRow } from '../row.ts';
import { eligibilityOf } from './eligibility.ts';
import { waiverSchema } from './protocol.ts';
import { needsLease, type SiteCore } from './site-core.ts';
import { covers } from './waivers.ts';

/** Identifies a promise as its waiver would. */
export const heldPromiseSchema = waiverSchema.extend({ enrolment: z.string() });
export type HeldPromise = z.output<typeof heldPromiseSchema>;

/** The promise by which this standby has every acknowledged commit, unless it is waived. */
export function heldPromiseOf(row: RoleRow): HeldPromise | undefined {
  const { promise } = protectionOf(row);
  // The target of an unfinished switchover waives its promise under another name (`waivers.ts`).
  if (promise === undefined || row.group !== undefined || row.promisedEpoch === row.epoch) return undefined;
  const { enrolment, epoch, version } = promise;
  const terms = { enrolment: { id: enrolment, others: 'leave', observeOnly: false }, peer: '' } as const;
  const found = eligibilityOf(row, terms, null);
  return found?.kind === 'promote' && found.maxLossMs === 0
    ? { incarnation: row.incarnation, enrolment, epoch, version }
    : undefined;
}

export const isKept = ({ state, waivers }: SiteCore, promise: HeldPromise): boolean =>
  needsLease(state) &&
  state.revocation !== null &&
  state.enrolment.id === promise.enrolment &&
  !covers(waivers.of(promise.incarnation), promise);

export const byKeptPromise = (judged: Omit<ProtectionVerdict, 'verdict' | 'why'>): ProtectionVerdict => ({
  ...judged,
  verdict: 'certified',
  why: 'the primary was bound to wait for this standby until it lost its lease',
});
