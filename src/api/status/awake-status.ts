/** Wakes a tenant for its real status. A plain status request wakes none, so it may return placeholders. */
import type { ServerOperations } from '../operations.ts';
import type { TenantInfo } from '../tenant-types.ts';

/** Resolves once the tenant has a leader. Throws OBS_CLUSTER_NO_LEADER. */
export async function wakeTenant(
  operations: Pick<ServerOperations, 'lossCertificate'>,
  name: string,
): Promise<void> {
  // Any operation at the leader wakes the tenant. This one changes nothing, and every release has it.
  await operations.lossCertificate(name);
}

/** Throws OBS_CLUSTER_NO_LEADER. */
export async function awakeStatus(
  operations: Pick<ServerOperations, 'lossCertificate' | 'tenant'>,
  name: string,
): Promise<TenantInfo> {
  await wakeTenant(operations, name);
  return operations.tenant(name);
}
