/** What the catalogue asks of a tenant's leader, and of every server. */
import { join } from 'node:path';
import { ObError } from '../../base/errors.ts';
import { roleEpoch } from '../../base/scalars.ts';
import { within } from '../../platform/clock.ts';
import type { FailureLog } from '../../platform/failure-log.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import { eraseReplicaAt, unlistedReplicas } from '../../replica/storage/replica-file.ts';
import type { UserTenant } from '../../replica/user-tenant.ts';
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

/** Writes resume if this fails, or if the root service is lost before it drops the tenant. */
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
  // An archive that is down must not cost the tenant its writes.
  await archive.flushTo(log.state().end.lsn, dropFlushMs);
  try {
    const drained = engine.drainWrites('the tenant is being dropped', dropDrainMs).then(() => true);
    if (!(await within(clock, dropFlushMs, drained)))
      throw new ObError('OBS_SERVER_TENANT_BUSY', { tenant: tenant.record.name });
    await archive.flushTo(log.state().end.lsn, dropFlushMs);
    // A tenant whose log is full can still be dropped.
    if (local.writable)
      await failures.attempt('archive the moment before a drop', archivePresentTime(tenant));
  } catch (error) {
    resume();
    throw error;
  }
  clock.after(dropHoldMs, resume);
  return archive.fault === null;
}

/** Makes the times restorable that lie between an idle tenant's last watermark and now. */
async function archivePresentTime({ archive, log }: UserTenant): Promise<void> {
  await archive.flushTo(log.append({ kind: 'keep-alive', body: [] }).endLsn, dropDrainMs);
}

/** Deletes what `cluster recover` and `reinstate` have saved. The SCN in a file's name is a time. */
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
