/** Formats the state of automatic failover, for `status`. */
import { type AutoFailoverSummary, leaseAlarm } from '../../api/status/auto-failover-summary.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';

export const autoFailoverLines = (summary: AutoFailoverSummary | undefined): string[] =>
  summary === undefined
    ? []
    : [
        `Automatic failover: ${summary.state.replace('-', ' ')}`,
        ...[summary.headline, ...summary.details].map(text => `  ${text}`),
      ];

/** The lines above everything else, while primaries are stopped for want of the lease. */
export function autoFailoverAlarm(
  summary: AutoFailoverSummary | undefined,
  tenants: readonly TenantInfo[],
): string[] {
  const alarm = leaseAlarm(summary, tenants);
  return alarm === null ? [] : [`STOPPED: ${alarm.headline}`, `  ${alarm.step}`, ''];
}
