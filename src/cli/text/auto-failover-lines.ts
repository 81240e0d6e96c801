/** Formats the state of automatic failover, for `status`. */
import { type AutoFailoverSummary, stateText } from '../../api/status/auto-failover-summary.ts';

export const autoFailoverLines = (summary: AutoFailoverSummary | undefined): string[] =>
  summary === undefined
    ? []
    : [
        `Automatic failover: ${stateText(summary)}`,
        ...[summary.headline, ...summary.details].map(text => `  ${text}`),
      ];
