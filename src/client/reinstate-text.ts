/** The plan or the result of `reinstate` in words, for the command line and the dashboard. */
import type { ReinstateOutcome } from '../api/site/rejoin-types.ts';
import { bytesText } from '../base/quantities.ts';

export function reinstateLines(outcome: ReinstateOutcome, isPlan: boolean): string[] {
  const { action, primary, saved, lostTransactions } = outcome;
  if (action === 'none') return ['already follows its source'];
  if (action === 'follow') return [`${isPlan ? 'would follow' : 'follows'} ${primary}, and has lost nothing`];
  const lost = `lost transactions: ${lostTransactions ?? 'unknown'}`;
  if (saved === null)
    return [`would save ${bytesText(outcome.databaseBytes)} (${lost}), rewind and follow ${primary}`];
  const rows = saved.comparedWith === 'fork' ? 'changed rows' : 'rows that differ from the primary';
  return [
    `follows ${primary} after transferring ${bytesText(outcome.transferredBytes)}`,
    `saved ${saved.database} (${lost})`,
    `wrote ${saved.report} (${rows}: ${saved.changedRows})`,
    ...(saved.differences ?? []).map(({ name, reason }) => `not restored: ${name} (${reason})`),
  ];
}

/** Whether the saved SQL restores all that was lost. */
export const isWhole = ({ saved }: ReinstateOutcome): boolean => (saved?.differences ?? []).length === 0;
