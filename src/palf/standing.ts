/**
 * Ranks replicas as candidates: by record version, then log completeness, then position in the primary zone
 * list, then tie-break, and finally name, so that the order is total.
 *
 * By name alone, one survivor would take over every stream of a dead server. So a replica has another
 * tie-break in each term (N13). The first election of a new, restarted or cold stream must be predictable,
 * because the routes name its winner beforehand. So until a replica has known a leader, its tie-break is the
 * best one or, with `spreadsFirstLeaders`, one that depends on no term (N14).
 *
 * The tie-break travels in the low digits of the pre-vote's priority. Every voter compares the same numbers.
 * Renewals carry the plain priority, so a tie-break never causes a transfer.
 */
import type { NodeId } from '../base/scalars.ts';
import { compareVersions } from '../codec/config-record.ts';
import type { Standing } from '../codec/palf-message.ts';
import type { Replica } from './replica.ts';
import { unfitPriority } from './settings.ts';

const tieBreaks = 16;

/** A hash below `tieBreaks` that differs by stream, node and term. Lower is preferred. */
export function tieBreakOf(incarnation: string, node: NodeId, term = 0): number {
  let hash = 0;
  for (const character of `${term} ${node} ${incarnation}`) {
    hash = Math.imul(hash ^ character.charCodeAt(0), 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return (hash >>> 0) % tieBreaks;
}

/** An unfit replica keeps its plain priority, and ranks after all fit ones. */
function priorityOf({ settings, meta, hasTieBreak }: Replica): number {
  const { priority, spreadsFirstLeaders } = settings;
  if (priority >= unfitPriority) return priority;
  const { incarnation, self, accepted } = meta.wanted;
  const tieBreak =
    hasTieBreak || spreadsFirstLeaders ? tieBreakOf(incarnation, self, hasTieBreak ? accepted : 0) : 0;
  return Math.min(priority * tieBreaks + tieBreak, unfitPriority - 1);
}

export const standingOf = (replica: Replica): Standing => ({
  version: replica.config.version,
  accepted: replica.meta.wanted.accepted,
  end: replica.log.flushed.lsn,
  priority: priorityOf(replica),
});

export interface Candidate {
  readonly node: NodeId;
  readonly standing: Standing;
}

/** Returns a positive number if `a` is a better candidate than `b`. */
export function compareFitness(a: Candidate, b: Candidate): number {
  return (
    compareVersions(a.standing.version, b.standing.version) ||
    a.standing.accepted - b.standing.accepted ||
    a.standing.end - b.standing.end ||
    b.standing.priority - a.standing.priority ||
    (a.node < b.node ? 1 : a.node > b.node ? -1 : 0)
  );
}
