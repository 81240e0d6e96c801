/**
 * Runs SET SYNC_STANDBY_DEST. Standbys connect to their primary, so the statement only selects a standby and
 * its credentials are unused.
 */
import { awakeStatus } from '../../api/status/awake-status.ts';
import type { ServerOperations } from '../../api/operations.ts';
import { protectionTimeoutMs } from '../../api/site/protection-types.ts';
import { parseDuration } from '../../base/duration.ts';
import { ObError } from '../../base/errors.ts';

export async function setSyncStandbyDest(
  operations: ServerOperations,
  tenant: string,
  dest: string,
): Promise<void> {
  const invalid = (why: string): ObError => new ObError('OBS_PROTECTION_DEST_INVALID', { why });
  const seen = await operations.tenant(tenant);
  const { followers, protection } = seen.dormant === undefined ? seen : await awakeStatus(operations, tenant);
  const wanted = protection?.pending ?? protection;
  const mode = wanted?.mode ?? 'maximum-performance';
  if (dest.trim() === '') {
    if (protection && protection.mode !== 'maximum-performance')
      throw invalid(`it cannot be cleared in ${mode}`);
    return;
  }
  const valueOf = (key: string): string | undefined =>
    new RegExp(`(?:^|\\s)${key}=(\\S+)`, 'i').exec(dest)?.[1];
  const addresses = valueOf('SERVICE')?.split(';') ?? [];
  const standby = followers.find(({ address }) => address.split(';').some(each => addresses.includes(each)));
  if (standby === undefined)
    throw invalid('SERVICE names no peer address of a standby that follows this site');
  const timeout = valueOf('NET_TIMEOUT');
  const timeoutMs = timeout === undefined ? undefined : (parseDuration(timeout, 's') ?? 0);
  const { min, max } = protectionTimeoutMs;
  if (timeoutMs !== undefined && (timeoutMs < min || timeoutMs > max))
    throw invalid(`NET_TIMEOUT is not from ${min / 1_000}s to ${max / 1_000}s`);
  const maxLagMs = wanted?.maxLagMs ?? undefined;
  await operations.setProtection(tenant, { mode, maxLagMs, timeoutMs, standby: standby.site });
}
