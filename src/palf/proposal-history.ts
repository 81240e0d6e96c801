/**
 * Records which proposal wrote each part of a log, as a list of eras. The list depends only on the log's
 * groups, so it is the same on every site that has the same bytes. Two logs forked where their eras diverge.
 * The list is bounded; the oldest eras are dropped first.
 */
import { proposalErasMax } from '../base/limits.ts';
import type { ProposalEra } from '../base/log-access.ts';
import type { Lsn, ProposalId } from '../base/scalars.ts';

/** Returns the history after a group of `proposalId` at `startLsn`: the same list if that era continues. */
export function extendHistory(
  history: readonly ProposalEra[],
  proposalId: ProposalId,
  startLsn: Lsn,
): readonly ProposalEra[] {
  if (history.at(-1)?.proposalId === proposalId) return history;
  return [...history, { proposalId, startLsn }].slice(-proposalErasMax);
}

/** The history of the log that ends at `end`. */
export function cutHistory(history: readonly ProposalEra[], end: Lsn): readonly ProposalEra[] {
  return (history.at(-1)?.startLsn ?? -1) < end ? history : history.filter(era => era.startLsn < end);
}

/** The proposal that wrote the newest group, 0 in an empty log. */
export const lastProposal = (history: readonly ProposalEra[]): number => history.at(-1)?.proposalId ?? 0;
