/**
 * The timing settings and preferences of a replica, and the bound they imply: the longest that a log stream can be leaderless
 * after its leader dies, while a majority is reachable. A configuration that exceeds the guaranteed bound is rejected at
 * startup.
 */
import { assert } from '../base/assert.ts';
import { type MonoMs, monoMs } from '../base/scalars.ts';
import type { DegradationPolicy } from './inputs.ts';

/** The times are the same on all replicas of a log stream. */
export interface PalfSettings {
  /** how long a promise to a leader is kept */
  readonly leaseMs: number;
  /** how often a leader asks for a longer one */
  readonly renewMs: number;
  /** parts of `renewMs` that renewals are made at the ends of: with fewer an idle process wakes less often, and does more each time */
  readonly renewalParts: number;
  /** step of the pauses between attempts to be elected */
  readonly canvassMs: number;
  /** position in the primary zone list; lower leads rather */
  readonly priority: number;
  /** a transfer to a better member is left to the layer above, which first lets its transactions finish */
  readonly drainsBeforeTransfer: boolean;
  /** an idle leader stops its renewals after so long, and relies on the leases between servers; null: never */
  readonly quiesceAfterMs: number | null;
  /** with an arbiter: how long a member is waited for before it is degraded */
  readonly arbitrationTimeoutMs: number;
  readonly degradationPolicy: DegradationPolicy;
}

export const palfSettingsDefault: PalfSettings = {
  leaseMs: 1_200,
  renewMs: 300,
  renewalParts: 2,
  canvassMs: 40,
  priority: 0,
  drainsBeforeTransfer: false,
  quiesceAfterMs: null,
  arbitrationTimeoutMs: 5_000,
  degradationPolicy: 'LS_POLICY',
};

/** Behind every zone: a replica with this priority or a later one should not lead at all, while another can. */
export const unfitPriority = 500;

/** A new leader is promised within this time of the old one's death. */
export const takeoverMsMax = 8_000;

/** The shortest time that a member may be waited for before it is degraded, and the default. */
export const arbitrationTimeoutMsMin = 3_000;

/** Rounds after which a candidate no longer minds that others think themselves fitter. */
export const modestRounds = 3;
/** Rounds of a candidate that its supporters wait for it: one more than it needs to insist, and one that may be lost. */
export const awaitedRounds = modestRounds + 2;
/** Every clock may run so much slower or faster than true time without two leases ever overlapping. */
export const clockDrift = 0.01;
/** What a leader whose clock is as slow as it may be counts on, of a lease that a voter whose clock is as fast as it may be keeps. */
export const surelyKept = (leaseMs: number): number => (leaseMs * (1 - clockDrift)) / (1 + clockDrift);

/**
 * When a leader that renews at `now` renews next: at a time that leaders of other log streams here choose as well, so that what they
 * send, and what is answered, goes by few packets.
 */
export function renewalAt(
  now: MonoMs,
  { renewMs, renewalParts }: Pick<PalfSettings, 'renewMs' | 'renewalParts'>,
): MonoMs {
  const partMs = renewMs / renewalParts;
  return monoMs(Math.floor((now + renewMs) / partMs) * partMs);
}

type Timing = Pick<PalfSettings, 'leaseMs' | 'canvassMs'>;

/** Pause between two rounds of a candidate, which grows with its place in the member list so that two part. */
export const roundMs = (settings: Timing, rank: number): number => settings.canvassMs * (4 + rank);

/** How long a verdict on a node counts. */
export const verdictMs = (settings: PalfSettings): number => settings.arbitrationTimeoutMs / 2;

/** The old lease runs out, rounds until one may insist, one lost vote, and a log brought up to date in one more lease. */
function takeoverMs(settings: Timing): number {
  const canvass = (modestRounds + 1) * roundMs(settings, 2);
  return settings.leaseMs + canvass + settings.leaseMs + settings.leaseMs;
}

/**
 * A leader dies with the only other replica, or the only others, that a majority needs: by the time that its silence is long
 * enough another leads, or is about to; then a verdict comes, at most two renewals after the one before, and two rounds to the arbiter
 * (4F replicas are degraded one by one) end it. A longer timeout than the default one is an operator's choice.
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
    'a stream idles before it quiesces',
  );
  assert(canvassMs > 0, 'candidates pause');
  assert(Number.isSafeInteger(priority) && priority >= 0, 'a priority is a whole number');
  assert(arbitrationTimeoutMs > leaseMs, 'a lease runs out before a member is degraded');
  assert(degradedTakeoverMs(settings) < takeoverMsMax, 'a new leader is there in time');
}
