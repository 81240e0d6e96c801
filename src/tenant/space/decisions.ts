/**
 * Decides which large commits of a server may write, which wait, and which fail. A waiting commit already
 * holds a temporary file. So if those files are what the others lack, the newest waiting commits fail.
 */
import { bytesText } from '../../base/quantities.ts';
import { abortBelowBytes, floorBytes, spaceReturnMs, spaceWaitMs } from './limits.ts';

export interface SpaceNeeds {
  /** What the commit may still add to the log, the WAL and the database file. */
  readonly neededBytes: number;
  /** What it gives back at once if it fails. */
  readonly heldBytes: number;
}

export interface Claim {
  readonly needs: SpaceNeeds;
  readonly sinceMs: number;
  readonly isGranted: boolean;
}

interface Disk {
  readonly freeBytes: number;
  /** When a commit last ended or was refused. */
  readonly returnedMs: number;
}

type Decision<Each> =
  | { readonly kind: 'grant'; readonly claim: Each }
  | { readonly kind: 'refuse'; readonly claim: Each; readonly why: string };

const total = (claims: readonly Claim[], what: keyof SpaceNeeds): number =>
  claims.reduce((bytes, { needs }) => bytes + needs[what], 0);

/** `claims` are in the order of their arrival, which is also the order of the grants. */
export function decideSpace<Each extends Claim>(
  claims: readonly Each[],
  { freeBytes, returnedMs }: Disk,
  now: number,
): Decision<Each>[] {
  const refuse = (claim: Each, why: string): Decision<Each> => ({ kind: 'refuse', claim, why });
  const granted = claims.filter(({ isGranted }) => isGranted);
  const waiting = claims.filter(({ isGranted }) => !isGranted);
  if (freeBytes < abortBelowBytes) {
    const why = `only ${bytesText(freeBytes)} were still free`;
    return (waiting.length > 0 ? waiting : granted).map(claim => refuse(claim, why));
  }

  const decisions: Decision<Each>[] = [];
  let spareBytes = freeBytes - floorBytes - total(granted, 'neededBytes');
  const blocked: Each[] = [];
  for (const claim of waiting) {
    if (blocked.length === 0 && claim.needs.neededBytes <= spareBytes) {
      spareBytes -= claim.needs.neededBytes;
      granted.push(claim);
      decisions.push({ kind: 'grant', claim });
    } else if (now - claim.sinceMs >= spaceWaitMs)
      decisions.push(refuse(claim, `it waited ${spaceWaitMs / 1_000} s for other large transactions`));
    else blocked.push(claim);
  }
  const [first, ...others] = blocked;
  if (first === undefined || now - returnedMs < spaceReturnMs) return decisions;

  let lackingBytes = -spareBytes;
  if (granted.length === 0) {
    // Statements that are still running may be about to give space back.
    if (now - first.sinceMs < spaceReturnMs) return decisions;
    const { neededBytes } = first.needs;
    lackingBytes += neededBytes;
    if (lackingBytes > total(others, 'heldBytes')) {
      const free = `${bytesText(freeBytes)} are free, of which ${bytesText(floorBytes)} are kept for other writes`;
      return [...decisions, refuse(first, `it needs ${bytesText(neededBytes)}, and ${free}`)];
    }
  }
  for (const claim of blocked.toReversed()) {
    if (lackingBytes <= 0) break;
    lackingBytes -= claim.needs.heldBytes;
    decisions.push(refuse(claim, 'earlier large transactions need the space'));
  }
  return decisions;
}
