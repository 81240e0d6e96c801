/**
 * Ranks replicas as candidates: by record version, then log completeness, then position in the primary zone
 * list, and finally name, so that the order is total.
 */
import type { NodeId } from '../base/scalars.ts';
import { compareVersions } from '../codec/config-record.ts';
import type { Standing } from '../codec/palf-message.ts';
import type { Replica } from './replica.ts';

export const standingOf = (replica: Replica): Standing => ({
  version: replica.config.version,
  accepted: replica.meta.wanted.accepted,
  end: replica.log.flushed.lsn,
  priority: replica.settings.priority,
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
