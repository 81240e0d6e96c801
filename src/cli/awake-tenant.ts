/** Gets a tenant's status for commands that need its real state. A dormant tenant reports placeholders. */
import { awakeStatus } from '../api/status/awake-status.ts';
import type { TenantInfo } from '../api/tenant-types.ts';
import type { ApiClient } from '../client/api-client.ts';

/** Throws OBS_CLUSTER_NO_LEADER. */
export async function awakeTenant(api: ApiClient, name: string, listed?: TenantInfo): Promise<TenantInfo> {
  const info = listed ?? (await api.call('tenant-show', { name }));
  if (info.dormant === undefined) return info;
  return awakeStatus(
    {
      lossCertificate: () => api.call('certificate', { name }),
      tenant: () => api.call('tenant-show', { name }),
    },
    name,
  );
}
