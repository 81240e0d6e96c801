/**
 * The timing settings and preferences of a replica, and the bound they imply: the longest that a log stream
 * can be leaderless after its leader dies, while a majority is reachable. A configuration that exceeds the
 * guaranteed bound is rejected at startup.
 */
import { assert } from '../base/assert.ts';
import { type MonoMs, monoMs } from '../base/scalars.ts';
import type { DegradationPolicy } from './inputs.ts';

/** The times are the same on all replicas of a log stream. */
export interface PalfSettings {
  /** How long a voter honours a lease. */
  readonly leaseMs: number;
  /** How often a leader renews its lease. */
  readonly renewMs: number;
  /** Renewals are aligned to this many slots per `renewMs`. With fewer, an idle process wakes less often. */
  readonly renewalParts: number;
  /** The unit of the delays between election attempts. */
  readonly canvassMs: number;
  /** The rank in the primary zone list. Lower is preferred. */
  readonly priority: number;
  /** Among equal candidates, even the first leader differs from stream to stream (`standing.ts`). */
  readonly spreadsFirstLeaders: boolean;
  /** A transfer to a better member is left to the layer above, which first lets its transactions finish. */
  readonly drainsBeforeTransfer: boolean;
  /**
   * This long after its term began or its followers woke, a leader relies on the leases between servers. Null
   * means never.
   */
  readonly quiesceAfterMs: number | null;
  /** How long a stream with an arbiter waits for a member before it degrades it. */
  readonly arbitrationTimeoutMs: number;
  readonly degradationPolicy: DegradationPolicy;
}

export const palfSettingsDefault: PalfSettings = {
  leaseMs: 1_200,
  renewMs: 300,
  renewalParts: 2,
  canvassMs: 40,
  priority: 0,
  spreadsFirstLeaders: false,
  drainsBeforeTransfer: false,
  quiesceAfterMs: null,
  arbitrationTimeoutMs: 5_000,
  degradationPolicy: 'LS_POLICY',
};

/** This ranks after every zone. A replica with this priority or worse should lead only if no other can. */
export const unfitPriority = 500;

/** A new leader is guaranteed within this time of the old one's death. */
export const takeoverMsMax = 8_000;

/** The minimum time to wait for a member before it is degraded. */
export const arbitrationTimeoutMsMin = 3_000;

/** The number of pre-vote rounds after which a candidate overrides soft objections. */
export const modestRounds = 3;
/** Supporters wait this many rounds for a candidate: one more than it needs to insist, plus a lost one. */
export const awaitedRounds = modestRounds + 2;
/** Every clock may run so much slower or faster than true time without two leases ever overlapping. */
export const clockDrift = 0.01;
/** The part of a lease that a leader may count on if its clock is slowest and the voter's is fastest. */
export const surelyKept = (leaseMs: number): number => (leaseMs * (1 - clockDrift)) / (1 + clockDrift);

/**
 * Returns the time of the next renewal. It is aligned with those of this server's other leaders, so that
 * their requests and responses share packets.
 */
export function renewalAt(
  now: MonoMs,
  { renewMs, renewalParts }: Pick<PalfSettings, 'renewMs' | 'renewalParts'>,
): MonoMs {
  const partMs = renewMs / renewalParts;
  return monoMs(Math.floor((now + renewMs) / partMs) * partMs);
}

type Timing = Pick<PalfSettings, 'leaseMs' | 'canvassMs'>;

/** The pause between a candidate's rounds. It grows with its rank, so that two candidates drift apart. */
export const roundMs = (settings: Timing, rank: number): number => settings.canvassMs * (4 + rank);

/** How long a verdict on a node counts. */
export const verdictMs = (settings: PalfSettings): number => settings.arbitrationTimeoutMs / 2;

/**
 * The sum of the old lease, the rounds until a candidate may insist, one lost vote, and one lease to recover
 * the log.
 */
function takeoverMs(settings: Timing): number {
  const canvass = (modestRounds + 1) * roundMs(settings, 2);
  return settings.leaseMs + canvass + settings.leaseMs + settings.leaseMs;
}

/**
 * The takeover time if the leader's death leaves no majority. By the arbitration timeout another replica
 * leads or is about to. A verdict follows within two renewals, and two rounds to the arbiter finish the
 * degrade (4F replicas are degraded one by one). A timeout above the default is an operator's choice, and is
 * not counted.
 */
export function degradedTakeoverMs(settings: PalfSettings): number {
  const timeoutMs = Math.min(settings.arbitrationTimeoutMs, palfSettingsDefault.arbitrationTimeoutMs);
  return Math.max(takeoverMs(settings), timeoutMs) + 4 * settings.renewMs;
}

export function checkSettings(settings: PalfSettings): void {
  const { leaseMs, renewMs, canvassMs, priority, arbitrationTimeoutMs } = settings;
  assert(renewMs > 0 && leaseMs >= 3 * renewMs, 'a lease outlives two lost renewals');
  assert(Number.isInteger(settings.renewalParts) && settings.renewalParts >= 1, 'a renewal has whole parts');
  assert(
    settings.quiesceAfterMs === null || settings.quiesceAfterMs > 0,
    'a stream renews before it quiesces',
  );
  assert(canvassMs > 0, 'candidates pause');
  assert(Number.isSafeInteger(priority) && priority >= 0, 'a priority is a whole number');
  assert(arbitrationTimeoutMs > leaseMs, 'a lease runs out before a member is degraded');
  assert(degradedTakeoverMs(settings) < takeoverMsMax, 'a new leader is there in time');
}
