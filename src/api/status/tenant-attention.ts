/** What is wrong with a tenant, as `status` and the dashboard both report it. */
import type { TenantInfo } from '../tenant-types.ts';

const dormantText = {
  unopened: 'dormant: it opens on its first request, or in its turn',
  unelected: 'dormant: it elects a leader on its first request, or in its turn',
} as const;

export const closedCopyText = 'its primary was dropped, so this copy is closed';

/** The condition that needs an operator's attention, or an empty string. */
export function attention(info: TenantInfo): string {
  if (info.failure !== null) return `failed to open: ${info.failure.message}`;
  if (info.damage !== undefined) return info.damage.message;
  if (info.stuck !== undefined)
    return `its requests wait for one that cannot be interrupted: ${info.stuck.statement ?? 'a batch, or work of the server'}`;
  if (info.dormant !== undefined) return dormantText[info.dormant];
  if (info.writesRefused !== null) return info.writesRefused;
  if (info.settling) return 'no leader is known';
  if (info.switchoverStatus !== 'NORMAL') return 'a role change is unfinished';
  if (info.standby?.closed) return closedCopyText;
  if (info.standby !== null && info.standby.syncStatus !== 'NORMAL')
    return `${info.standby.syncStatus}: ${info.standby.comment}`;
  if (info.standby?.primaryLife?.isSealed) return 'its primary has sealed its log for a switchover';
  if (info.standby?.primaryLife?.state === 'silent') return 'the primary has stopped writing to the archive';
  if (info.standby?.primaryLife?.state === 'unreadable') return 'the archive does not respond';
  if (typeof info.protection?.problem === 'string')
    return `${info.protection.mode}: ${info.protection.problem}`;
  if (info.unfencedArchive !== undefined)
    return `archive ${info.unfencedArchive.archive} is not fenced: ${info.unfencedArchive.why}`;
  if (info.archive === null) return '';
  const { state, comment, fault } = info.archive;
  if (!['DOING', 'STOP', 'PREPARE', 'BEGINNING'].includes(state)) return `archive ${state}: ${comment}`;
  return fault === undefined ? '' : `archive: ${comment}`;
}
