/** Gets a tenant's real status. A plain status request wakes no tenant, so it may return placeholders. */
import type { ServerOperations } from '../operations.ts';
import type { TenantInfo } from '../tenant-types.ts';

/** Throws OBS_CLUSTER_NO_LEADER. */
export async function awakeStatus(
  operations: Pick<ServerOperations, 'lossCertificate' | 'tenant'>,
  name: string,
): Promise<TenantInfo> {
  // Any operation at the leader wakes the tenant. This one changes nothing, and every release has it.
  await operations.lossCertificate(name);
  return operations.tenant(name);
}
