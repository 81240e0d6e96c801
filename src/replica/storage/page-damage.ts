/** What `status` shows for a replica with a damaged page, and the next step for the operator. Pure. */
import { dirname, join } from 'node:path';
import type { ReplicaFailure } from '../../api/tenant-types.ts';
import type { ObError } from '../../base/errors.ts';

/** What can replace the damaged database. */
export type DamageSituation =
  /** The cluster has other replicas. */
  | 'replicated'
  /** This is a primary that can still switch over. */
  | 'primary'
  | 'standby'
  /** The only replica could not open. It may be a primary. */
  | 'closed';

export function damageInfo(tenant: string, damage: ObError, situation: DamageSituation): ReplicaFailure {
  const { code, kind, message } = damage;
  return { code, kind, message, hint: damageStep(tenant, damage, situation) };
}

export function damageStep(tenant: string, damage: ObError, situation: DamageSituation): string {
  const checksums = join(dirname(String(damage.details['path'])), 'checksums');
  const accept = `accept the file as it is: stop the server, delete ${checksums}, and start the server`;
  const restore = `restore from the archive (obstandby restore)`;
  const recreate = `obstandby tenant drop ${tenant} --force, then obstandby standby create ${tenant}`;
  switch (situation) {
    case 'replicated':
      return `Check the disk. This replica is rebuilt automatically while an intact replica leads. If all replicas are damaged, fail over to a standby, ${restore}, or on one server ${accept}`;
    case 'primary':
      return `Check the disk. Switch over by running obstandby switchover ${tenant} at a standby site, then re-create this tenant as its standby. Without a standby, ${restore}, or ${accept}`;
    case 'standby':
      return `Check the disk. Re-create this standby from the primary: ${recreate}. If this is the last copy, ${restore}, or ${accept}`;
    default:
      return `Check the disk. If this is the primary, run obstandby failover ${tenant} --force at a standby site. Then re-create this tenant as a standby: ${recreate}. If this is the last copy, ${restore}, or ${accept}`;
  }
}
