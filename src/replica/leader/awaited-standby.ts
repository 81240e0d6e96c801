/** Refuses commands at a standby that would stop the commits of the primary that waits for it. */
import { isObError, ObError } from '../../base/errors.ts';
import type { StoredRestoreSource } from '../../sys/sys-store.ts';
import type { TenantHost } from '../host.ts';
import type { UserTenant } from '../user-tenant.ts';
import { PeerLink } from './peer-link.ts';

/** `what` completes "so it cannot". Throws OBS_PROTECTION_STANDBY_IN_USE. */
export function mustNotBeAwaited(tenant: UserTenant, what: string): void {
  if (tenant.lead().standbyProtection.awaitedBy !== null)
    throw new ObError('OBS_PROTECTION_STANDBY_IN_USE', { tenant: tenant.record.name, what });
}

/**
 * Throws OBS_PROTECTION_STANDBY_IN_USE unless the new source is still that primary, over the network and
 * without a delay.
 */
export async function mustKeepConfirming(
  host: TenantHost,
  tenant: UserTenant,
  source: StoredRestoreSource | null,
): Promise<void> {
  const { awaitedBy } = tenant.lead().standbyProtection;
  if (awaitedBy === null) return;
  if (source === null) return mustNotBeAwaited(tenant, 'be left without a source');
  if (source.service === null || source.delayMs > 0)
    return mustNotBeAwaited(tenant, 'have a delay or read only an archive');
  const { name: localTenant, incarnation } = tenant.record;
  const link = new PeerLink({ host, localTenant, incarnation, isUnlisted: true });
  const reached = await link.connect(source.service, tenant.role.view().row.epoch).catch((error: unknown) => {
    if (!isObError(error)) throw error;
    return error;
  });
  if (reached instanceof ObError)
    return mustNotBeAwaited(tenant, `change to a source that fails (${reached.message})`);
  reached.close();
  if (reached.peer.site !== awaitedBy)
    mustNotBeAwaited(tenant, `follow site ${reached.peer.cluster} instead`);
}
