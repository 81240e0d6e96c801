/** What the catalogue asks of a tenant's leader, and of every server. */
import { join } from 'node:path';
import { ObError } from '../../base/errors.ts';
import { roleEpoch } from '../../base/scalars.ts';
import { within } from '../../platform/clock.ts';
import type { FailureLog } from '../../platform/failure-log.ts';
import type { TenantHost } from '../../replica/host.ts';
import { isOfOwnHistory } from '../../replica/leader/leader-services.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import { eraseReplicaAt, unlistedReplicas } from '../../replica/storage/replica-file.ts';
import type { UserTenant } from '../../replica/user-tenant.ts';
import { isUnfinished } from '../../role/row.ts';
import { parseArchiveDest } from '../../sys/archive-dest.ts';
import { dropDrainMs, dropFlushMs, dropHoldMs } from './limits.ts';
import type { FilesOrder, FilesReport, LeaderOrder } from './ports.ts';

export async function serveLeaderOrder(
  host: TenantHost,
  failures: FailureLog,
  tenant: UserTenant,
  order: LeaderOrder,
): Promise<boolean> {
  const { role } = tenant.lead();
  if (order.kind === 'close') return archiveLastCommits(host, failures, tenant);
  if (order.kind === 'archive') return followDestination(tenant, order.options);
  if (order.kind === 'fence') {
    role.epochSeen({
      epoch: roleEpoch(order.epoch),
      site: order.site,
      address: null,
      certainty: 'opened',
      openings: [],
    });
    return true;
  }
  // The mode takes effect once a standby has caught up.
  const { mode, maxLagMs, ...terms } = order.protection;
  const setting = {
    ...terms,
    mode: 'maximum-performance',
    maxLagMs: null,
    standby: null,
    pending: { mode, maxLagMs },
  } as const;
  await role.command({ kind: 'protection', change: { kind: 'set', setting } });
  return true;
}

async function followDestination(tenant: UserTenant, options: string | null): Promise<boolean> {
  const leader = tenant.lead();
  const { row } = leader.role.view();
  const { dest } = leader.archive;
  if (isOfOwnHistory(row) || isUnfinished(row)) return false;
  const terms = dest && options !== null ? parseArchiveDest(`LOCATION=${dest.location} ${options}`) : null;
  await leader.storeDest(dest && terms && { ...dest, ...terms });
  return true;
}

/**
 * Stops the tenant's writes before a drop, and archives the rest of its log. Writes resume if this fails.
 * They also resume after `dropHoldMs`, in case the root service is lost before it drops the tenant.
 */
async function archiveLastCommits(
  { clock }: TenantHost,
  failures: FailureLog,
  tenant: UserTenant,
): Promise<boolean> {
  // A tenant that this order has woken starts its archiver when it has opened.
  await tenant.replica.admit();
  const leader = tenant.lead();
  const { archive, local } = leader;
  const { engine, log } = tenant;
  const resume = (): void => {
    if (tenant.leadership === leader && engine.state().mode === 'leader' && local.writable)
      engine.resumeWrites();
  };
  // Flush once before stopping writes. If the archive is down, the order fails here and writes continue.
  await archive.flushTo(log.state().end.lsn, dropFlushMs);
  try {
    const drained = engine.drainWrites('the tenant is being dropped', dropDrainMs).then(() => true);
    if (!(await within(clock, dropFlushMs, drained)))
      throw new ObError('OBS_SERVER_TENANT_BUSY', { tenant: tenant.record.name });
    await archive.flushTo(log.state().end.lsn, dropFlushMs);
    // The last step appends to the log. Its failure is only logged, so that a full log cannot block a drop.
    if (local.writable)
      await failures.attempt('archive the moment before a drop', archivePresentTime(tenant));
  } catch (error) {
    resume();
    throw error;
  }
  clock.after(dropHoldMs, resume);
  return archive.fault === null;
}

/**
 * The archive of an idle tenant can be restored only up to its last watermark. This archives a keep-alive, so
 * that a restore can also reach the times between that watermark and the drop.
 */
async function archivePresentTime({ archive, log }: UserTenant): Promise<void> {
  await archive.flushTo(log.append({ kind: 'keep-alive', body: [] }).endLsn, dropDrainMs);
}

/**
 * Deletes the files and replicas of an erased tenant that `cluster recover` and `reinstate` have saved. A
 * file's name has only the tenant's name and an SCN. An SCN is a time, so it shows whether the file belongs
 * to another tenant that had the name in one of the `spared` periods.
 */
export async function serveFilesOrder(
  { disk, dataDirectory }: TenantHost,
  registry: TenantRegistry,
  { incarnation, names, spared, planOnly }: FilesOrder,
): Promise<FilesReport> {
  const directory = join(dataDirectory, 'diverged');
  const files = (await disk.list(directory)).filter(file => {
    const [, name = '', scn] = /^(.+)-(\d+)\.(sql|db(-\w+)?)$/.exec(file) ?? [];
    return (
      names.includes(name) &&
      !spared.some(({ from, to }) => from <= Number(scn) && (to === null || Number(scn) < to))
    );
  });
  if (!planOnly) for (const file of files) await disk.remove(join(directory, file));
  const aside = await unlistedReplicas(disk, dataDirectory);
  const folders = aside.filter(each => each.incarnation === incarnation);
  if (!planOnly) for (const folder of folders) await eraseReplicaAt(disk, folder.directory);
  const unlisted = aside.flatMap(each => (names.includes(each.name) ? each.incarnation : []));
  const hasReplica = registry.replicas.some(({ file }) => file.tenant.incarnation === incarnation);
  return { savedFiles: files.length + folders.length, hasReplica, unlisted };
}
