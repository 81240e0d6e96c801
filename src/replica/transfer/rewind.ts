/** `tenant rewind` restores an archived state to a temporary file, which the engine writes as new log. */
import { join } from 'node:path';
import type { RewindOutcome } from '../../api/data-operations.ts';
import { abortable } from '../../base/abortable.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { archiveSealMs } from '../../base/limits.ts';
import { type Scn, scn } from '../../base/scalars.ts';
import { codeOf } from '../../platform/disk.ts';
import type { TenantHost } from '../host.ts';
import { exportReserveBytes } from '../limits.ts';
import type { ScratchWork } from '../creation/scratch-work.ts';
import type { UserTenant } from '../user-tenant.ts';
import { copyPast } from './export.ts';

export async function rewindTenant(
  host: TenantHost,
  scratch: ScratchWork,
  tenant: UserTenant,
  until: Scn,
): Promise<RewindOutcome> {
  const { name } = tenant.record;
  await tenant.replica.admit();
  const { row } = tenant.role.view();
  if (row.role !== 'PRIMARY') throw new ObError('OBS_TENANT_READ_ONLY', { tenant: name });
  if (tenant.archive.dest === null) throw new ObError('OBS_ARCHIVE_NOT_CONFIGURED', { tenant: name });
  const { end } = tenant.log.state();
  if (until > Math.max(end.scn, host.clock.wall()))
    throw new ObError('OBS_REWIND_TIME', { why: 'it is in the future' });
  // Without a working archive, the rewind could not be undone.
  await tenant.archive.running();
  await tenant.archive.flushTo(end.lsn, archiveSealMs);
  return scratch.run(async (directory, closing) => {
    const path = join(directory, 'past.db');
    const { databasePages, pageBytes } = tenant.engine.state();
    const needed = databasePages * pageBytes + exportReserveBytes;
    if ((await host.disk.freeBytes(directory)) < needed)
      throw new ObError('OBS_REWIND_FILE', { path, why: `it needs ${needed} bytes of disk space` });
    const copying = copyPast(host, tenant, scn(Math.min(until, end.scn)), path);
    const warning = await abortable(copying, closing).catch((error: unknown) => {
      const why = isObError(error) ? undefined : codeOf(error);
      throw why === undefined ? error : new ObError('OBS_REWIND_FILE', { path, why }, error);
    });
    const undoScn = await tenant.engine.rewindTo(path);
    host.logger.info({ tenant: name, untilScn: until, undoScn }, 'tenant rewound');
    const warnings = warning === null ? [] : [warning];
    if (row.group)
      warnings.push(`${name} is in group ${row.group.name}: rewind its other members to the same time`);
    return { undoScn, warnings };
  });
}
