/**
 * Decides which manifests a purge may delete from a prunable chain, without waiting for a milestone. Pure.
 *
 * The guards of a number are the next multiples of `manifestGuardUnits` above it; the last is its milestone.
 * A manifest is deleted only after a guard of a larger unit than its own was created. So a writer that probes
 * the guards of a deleted number in ascending order finds one, however long it pauses between requests (H8).
 *
 * A chain is prunable from its first manifest or never. That manifest stays, so a release that knows only
 * milestones can neither read the chain nor begin it again.
 */
import type { Lsn, WallMicros } from '../../base/scalars.ts';
import { fullStatePauseMs, manifestGuardUnits, manifestWalkMin } from '../limits.ts';
import { type ChainHead, inlineRange, walkOf } from './chain-core.ts';

const nextMultiple = (number: number, unit: number): number => number - (number % unit) + unit;

export const guardsOf = (number: number): number[] => [
  ...new Set(manifestGuardUnits.map(unit => nextMultiple(number, unit))),
];

/** Otherwise a tenant that seldom commits would keep months of manifests, and read them at each wake. */
export const isFullStateDue = ({ state, keptFrom }: ChainHead, now: WallMicros): boolean =>
  keptFrom !== undefined && walkOf(state) === manifestWalkMin && now - state.wall >= fullStatePauseMs * 1_000;

/** Once true, this holds for every later head. */
export function mayPrune({ state, keptFrom = 0 }: ChainHead, number: number): boolean {
  const unit = manifestGuardUnits.find(each => number % each !== 0);
  return number > 1 && number < keptFrom && unit !== undefined && nextMultiple(number, unit) <= state.number;
}

/**
 * The first manifest that is needed after a purge of the log up to `below`. The purge writes a full state.
 * The one before it stays for a salvage, and so do the manifests that hold retained log.
 */
export function keptAfterPurge({ state, fullAt, keptFrom = 1 }: ChainHead, below: Lsn): number {
  const first = [...state.segments, ...state.forked]
    .filter(({ end }) => end.lsn > below)
    .reduce((lowest, segment) => Math.min(lowest, inlineRange([segment])?.first ?? lowest), fullAt);
  return Math.max(keptFrom, first);
}
