/** What `status` shows for a replica with damaged files, and the next step for the operator. Pure. */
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

/** Whether a copy could replace what the error reports. An unreadable file may only lack a permission. */
export const isLostFile = ({ code, kind }: ObError): boolean =>
  code === 'OBS_LOG_RECYCLED' || (kind === 'corrupt' && code !== 'OBS_REPLICA_FILE_DAMAGED');

const automatic =
  'The server repairs it from another site or the archive if that provably loses no commit; otherwise its log says why not';

const recreateStep = (tenant: string): string =>
  `obstandby tenant drop ${tenant} --force, then, unless the sites are paired, obstandby standby create ${tenant} --from HOST:PORT --user root@${tenant} --password-file FILE`;

const closedStep = (tenant: string): string =>
  `If this is the primary, run obstandby failover ${tenant} --force at a standby site. Then re-create this tenant as a standby: ${recreateStep(tenant)}`;

/** The step for files that are missing or damaged, other than by a page. */
export const lostFileStep = (tenant: string): string =>
  `If this site has no other replica: ${automatic.replace('The', 'the')}. ${closedStep(tenant)}`;

export function damageInfo(tenant: string, damage: ObError, situation: DamageSituation): ReplicaFailure {
  const { code, kind, message } = damage;
  return { code, kind, message, hint: damageStep(tenant, damage, situation) };
}

export function damageStep(tenant: string, damage: ObError, situation: DamageSituation): string {
  const checksums = join(dirname(String(damage.details['path'])), 'checksums');
  const accept = `accept the file as it is: stop the server, delete ${checksums}, and start the server`;
  const restore = `restore from the archive (obstandby restore)`;
  switch (situation) {
    case 'replicated':
      return `Check the disk. This replica is rebuilt automatically while an intact replica leads. If all replicas are damaged, fail over to a standby, ${restore}, or on one server ${accept}`;
    case 'primary':
      return `Check the disk. ${automatic}. Then switch over by running obstandby switchover ${tenant} at a standby site, then re-create this tenant as its standby. Without a standby, ${restore}, or ${accept}`;
    case 'standby':
      return `Check the disk. ${automatic}. Then re-create this standby from the primary: ${recreateStep(tenant)}. If this is the last copy, ${restore}, or ${accept}`;
    default:
      return `Check the disk. ${automatic}. ${closedStep(tenant)}. If this is the last copy, ${restore}, or ${accept}`;
  }
}
