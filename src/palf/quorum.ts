/**
 * The two quorums of a config record.
 *
 * The log quorum is a majority of the members; log that it has flushed is committed. The vote quorum is a
 * majority of the members plus the arbiter; it elects a leader, grants the lease and agrees on records. With
 * n members, every vote quorum intersects every log quorum: the log quorum has ⌊n/2⌋+1 members, the vote
 * quorum at least ⌊(n+1)/2⌋, and the sum exceeds n (C2, A1).
 *
 * The quorums of two records that differ by one change intersect. While a change is in flight, the leader
 * still requires a quorum of both: a list of records means "a quorum of each".
 */
import { assert } from '../base/assert.ts';
import type { NodeId } from '../base/scalars.ts';
import type { ConfigRecord } from '../codec/config-record.ts';

export const votersOf = (record: Pick<ConfigRecord, 'members' | 'arbiter'>): readonly NodeId[] =>
  record.arbiter === null ? record.members : [...record.members, record.arbiter];

/**
 * The furthest value that a majority has reached: element ⌊n/2⌋ counted from the highest (1st of 1, 2nd of 2,
 * 2nd of 3, 3rd of 4, 3rd of 5).
 */
export function majorityValue(values: readonly number[]): number {
  assert(values.length > 0, 'a quorum has a voter');
  // Counting is cheaper than sorting: there are few values, and every heartbeat response calls this twice.
  let furthest = Number.NEGATIVE_INFINITY;
  for (const value of values) {
    let reached = 0;
    for (const other of values) if (other >= value) reached += 1;
    if (reached * 2 > values.length && value > furthest) furthest = value;
  }
  return furthest;
}

/** What a log quorum of every record has reached. */
export function logQuorumValue(
  records: readonly ConfigRecord[],
  valueOf: (member: NodeId) => number,
): number {
  let reached = Infinity;
  for (const { members } of records) reached = Math.min(reached, majorityValue(members.map(valueOf)));
  return reached;
}

/** What a vote quorum of every record has reached. */
export const voteQuorumValue = (
  records: readonly ConfigRecord[],
  valueOf: (voter: NodeId) => number,
): number => Math.min(...records.map(record => majorityValue(votersOf(record).map(valueOf))));

/** Whether a vote quorum of every record says yes. */
export const hasVoteQuorum = (
  records: readonly ConfigRecord[],
  saysYes: (voter: NodeId) => boolean,
): boolean => voteQuorumValue(records, voter => (saysYes(voter) ? 1 : 0)) === 1;

/** Whether a log quorum of the record says yes. */
export const hasLogQuorum = (record: ConfigRecord, saysYes: (member: NodeId) => boolean): boolean =>
  logQuorumValue([record], member => (saysYes(member) ? 1 : 0)) === 1;
