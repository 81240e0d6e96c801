/** Formats the state of automatic failover, for `status`. */
import type { AutoFailoverSummary } from '../../api/status/auto-failover-summary.ts';

export const autoFailoverLines = (summary: AutoFailoverSummary | undefined): string[] =>
  summary === undefined
    ? []
    : [
        `Automatic failover: ${summary.isPending ? 'pending' : summary.state.replace('-', ' ')}`,
        ...[summary.headline, ...summary.details].map(text => `  ${text}`),
      ];
