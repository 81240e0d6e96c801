/**
 * What `reinstate` and the loss certificate need of a primary that can be reached only through its archive.
 *
 * Must never offer an archive for a rewind unless another site has archived log of the newest epoch there.
 */
import { ArchiveReader } from '../../archive/restore-reader.ts';
import { readLossReports } from '../../archive/site-reports.ts';
import { publicLocation, withoutTenant } from '../../archive/store/location.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { sleep, within } from '../../platform/clock.ts';
import type { ChainHead } from '../../role/ports.ts';
import type { RoleRow } from '../../role/row.ts';
import { showsNewPrimary } from '../../role/switchover/archived-successor.ts';
import type { TenantHost } from '../host.ts';
import { chainHeadOf } from '../leader/archive-epochs.ts';
import { archivedPrimaryWait, lossReportWaitMs } from '../limits.ts';
import { withHostStore } from '../sites/host-store.ts';
import type { UserTenant } from '../user-tenant.ts';

export type Continuity = 'continues' | 'diverged' | 'gap';

export interface ArchivedPrimary {
  readonly location: string;
  readonly head: ChainHead;
  /** Whether the archive continues the local log. */
  readonly continuity: Continuity;
}

/** The locations of the tenant's source and destination, with their keys. */
export const archivesOf = ({ pull, archive }: UserTenant): string[] => [
  ...new Set([pull.source?.location, archive.dest?.location].filter(each => typeof each === 'string')),
];

/** Selects the tenant by its incarnation, in place of any name that the location has. */
export function locationOf(location: string, incarnation: string): string {
  const shared = withoutTenant(location);
  return `${shared}${shared.includes('?') ? '&' : '?'}tenant=${incarnation}`;
}

/**
 * Waits briefly for a primary that has only just opened. Throws OBS_ROLE_REINSTATE_REFUSED, OBS_ARCHIVE_*.
 */
export async function findArchivedPrimary(
  host: TenantHost,
  tenant: UserTenant,
  row: RoleRow,
  locations: readonly string[],
): Promise<ArchivedPrimary> {
  const { clock } = host;
  const { name, incarnation } = tenant.record;
  const look = (location: string): Promise<ArchivedPrimary | null> =>
    withHostStore(host, { location, access: 'read' }, async store => {
      const reader = new ArchiveReader({ store, clock, identity: { incarnation } });
      const head = chainHeadOf(await reader.head());
      if (!showsNewPrimary(head, row.site, row.epoch)) return null;
      return { location, head, continuity: await continuityIn(reader, tenant.log.state().end, row) };
    });
  for (const deadline = clock.now() + archivedPrimaryWait.waitMs; clock.now() < deadline;) {
    let failure: ObError | null = null;
    for (const location of locations) {
      try {
        const found = await look(location);
        if (found !== null) return found;
      } catch (error) {
        if (!isObError(error)) throw error;
        failure ??= error;
      }
    }
    if (failure !== null) throw failure;
    await sleep(clock, archivedPrimaryWait.retryMs);
  }
  throw new ObError('OBS_ROLE_REINSTATE_REFUSED', {
    tenant: name,
    why: `no other site has archived log of epoch ${row.epoch} in ${locations.map(publicLocation).join(' or ')}`,
    nextStep: `Nothing was changed. Check obstandby status ${name} at the new primary. If it writes to another archive, name that: obstandby reinstate ${name} --location URI`,
  });
}

/** An archive that merely ends before the local log is behind, and will continue it. */
async function continuityIn(reader: ArchiveReader, end: LogPosition, row: RoleRow): Promise<Continuity> {
  if (row.fenced !== null) return 'diverged';
  try {
    await reader.read(end, 1, row.epoch);
    return 'continues';
  } catch (error) {
    if (isObError(error, 'OBS_ARCHIVE_GAP')) return 'gap';
    if (isObError(error, 'OBS_ARCHIVE_DIVERGED')) return 'diverged';
    throw error;
  }
}

/**
 * Completes the loss certificate with a count that the old primary has left in an archive. It is read when
 * the certificate is asked for, so that waiting for a site that may never return costs no requests. The root
 * service asks once that site reports its copy.
 */
export async function completeFromArchive(host: TenantHost, tenant: UserTenant): Promise<void> {
  const { role, record, pull } = tenant;
  const { certificate, unfenced } = role.view().row;
  if (certificate?.lostTransactions !== null || (unfenced?.address ?? null) !== null) return;
  // A restored copy has a certificate too, but followed no archive.
  if ((pull.source?.location ?? null) === null) return;
  const complete = async (location: string): Promise<void> => {
    const reports = await withHostStore(host, { location, access: 'read' }, store =>
      readLossReports(store, record.incarnation, certificate.cutLsn),
    );
    for (const { epoch, ownEpoch, site, suffix } of reports)
      await role.control('report-suffix', { epoch, ownEpoch, site, suffix });
  };
  const attempts = archivesOf(tenant).map(location =>
    host.roleFailures.attempt('read the count of lost transactions from an archive', complete(location)),
  );
  // Commands also ask for the certificate only to wake a tenant, so a silent archive must not hold them up.
  await within(host.clock, lossReportWaitMs, Promise.all(attempts).catch(host.onFatal));
}
