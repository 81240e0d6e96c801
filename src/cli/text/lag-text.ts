/** Formats replication lag as text. Must never show an unknown lag as zero. */
import type { TenantInfo } from '../../api/tenant-types.ts';
import { bytesText, lagBytesText, secondsText } from '../../base/quantities.ts';

type StageLag = NonNullable<TenantInfo['standby']>['lag']['apply'];

export const stageText = ({ seconds, bytes }: StageLag): string =>
  seconds === null || bytes === null
    ? 'unknown'
    : `${secondsText(seconds)}, ${lagBytesText({ seconds, bytes })}`;

/** One cell for a tenant: its own lag where it is a standby, that of its standbys where it is primary. */
export function lagText({ standby, followers, log, role }: TenantInfo): string {
  if (standby !== null) return stageText(standby.lag.apply);
  // The tenant has no leader, or failed to open.
  if (role !== 'PRIMARY') return 'unknown';
  if (followers.length === 0) return '-';
  const behind = followers.map(({ ackedLsn, connected }) => {
    const bytes = bytesText(Math.max(0, log.endLsn - ackedLsn));
    return connected ? bytes : `${bytes} (disconnected)`;
  });
  return `standby lag: ${behind.join(', ')}`;
}
