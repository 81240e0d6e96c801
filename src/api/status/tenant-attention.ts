/** What is wrong with a tenant, as `status` and the dashboard both report it. */
import type { SyncStatus } from '../../standby/sync-status.ts';
import type { TenantInfo } from '../tenant-types.ts';
import type { Problem } from './problem.ts';
import { isSealed } from './tenant-state.ts';

const dormantText = {
  unopened: 'dormant: it opens on its first request, or in its turn',
  unelected: 'dormant: it elects a leader on its first request, or in its turn',
} as const;

export const closedCopyText = 'its primary was dropped, so this copy is closed';

/** What each sync status of OceanBase's view says about a standby. */
export const syncStatusText: Readonly<Record<SyncStatus, string>> = {
  NORMAL: 'it follows its source',
  'SOURCE HAS A GAP': 'its source lacks log that it needs',
  'STANDBY LOG NOT MATCH': 'its log differs from that of its source',
  'CHECK USER OR PASSWORD': 'its source refuses its login',
  'CHECK NETWORK': 'it cannot reach its source',
  'FETCH LOG TIMEOUT': 'its source sends no log',
  'RESTORE SUSPEND': 'it has reached its recovery target',
  'STANDBY NEED UPGRADE': 'it needs a newer release',
  'PRIMARY TENANT DROPPED': 'its primary was dropped',
  'WAIT LOG STREAM CREATED': 'its source is not open',
  'STANDBY LOG DISK IS FULL': 'its log disk is full',
  'STANDBY IN THROTTLING': 'it receives log faster than it can apply it',
  'NOT AVAILABLE': 'it receives no log',
};

type Attention = Pick<Problem, 'problem' | 'summary'>;

/** The condition that needs an operator's attention, or an empty string. */
export const attention = (info: TenantInfo): string => attentionOf(info)?.problem ?? '';

export function attentionOf(info: TenantInfo): Attention | null {
  const { failure, damage, stuck, dormant, writesRefused, standby } = info;
  if (failure !== null)
    return { problem: `failed to open: ${failure.message}`, summary: 'it failed to open' };
  if (damage !== undefined) return { problem: damage.message };
  if (stuck !== undefined)
    return {
      problem: `its requests wait for one that cannot be interrupted: ${stuck.statement ?? 'a batch, or work of the server'}`,
    };
  if (dormant !== undefined) return { problem: dormantText[dormant] };
  if (writesRefused !== null)
    return {
      problem: writesRefused,
      ...(info.fenced && { summary: 'another site has replaced it as primary' }),
    };
  if (info.settling) return { problem: 'no leader is known' };
  if (info.switchoverStatus !== 'NORMAL') return { problem: 'a role change is unfinished' };
  if (standby?.closed) return { problem: closedCopyText };
  if (standby !== null && standby.syncStatus !== 'NORMAL')
    return {
      problem: `${standby.syncStatus}: ${standby.comment}`,
      summary: isSealed(info) ? 'its log is sealed for a switchover' : syncStatusText[standby.syncStatus],
    };
  const life = standby?.primaryLife;
  if (life?.isSealed) return { problem: 'its primary has sealed its log for a switchover' };
  if (life?.state === 'silent') return { problem: 'the primary has stopped writing to the archive' };
  if (life?.state === 'unreadable') return { problem: 'the archive does not respond' };
  if (typeof info.protection?.problem === 'string')
    return { problem: `${info.protection.mode}: ${info.protection.problem}` };
  return archiveAttention(info);
}

function archiveAttention({ archive, unfencedArchive }: TenantInfo): Attention | null {
  if (unfencedArchive !== undefined) {
    const summary = `archive ${unfencedArchive.archive} is not fenced`;
    return { problem: `${summary}: ${unfencedArchive.why}`, summary };
  }
  if (archive === null) return null;
  const { state, comment, fault } = archive;
  const summary = 'it is not being archived';
  if (!['DOING', 'STOP', 'PREPARE', 'BEGINNING'].includes(state))
    return { problem: `archive ${state}: ${comment}`, summary };
  return fault === undefined ? null : { problem: `archive: ${comment}`, summary: 'its archive has a fault' };
}
