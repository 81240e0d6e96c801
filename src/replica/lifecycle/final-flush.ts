/** Archives each tenant's last commits before a clean stop, so the archive is complete during downtime. */
import { isObError } from '../../base/errors.ts';
import type { Logger } from '../../platform/logger.ts';
import type { TenantRegistry } from './tenant-registry.ts';
import type { UserTenant } from '../user-tenant.ts';

/** Less than the time after which a stopping server exits by force. */
const finalFlushMs = 8_000;

/** Call after disconnecting clients. Log not archived in time is kept and archived after the next start. */
export async function flushArchives(registry: TenantRegistry, logger: Logger): Promise<void> {
  const unchecked = registry.replicas.filter(
    ({ dormant, cold, userTenant }) =>
      (dormant !== undefined && cold === undefined) || userTenant?.log.isDormant === true,
  );
  if (unchecked.length > 0)
    logger.warn(
      { tenants: unchecked.length },
      'stopping without checking the archives of dormant tenants; their next leaders archive any remaining log',
    );
  const flush = async ({ leadership, log, record }: UserTenant): Promise<void> => {
    if (leadership === null || leadership.archive.status() === null || leadership.archive.dest?.deferred)
      return;
    try {
      await leadership.archive.flushTo(log.state().end.lsn, finalFlushMs);
    } catch (error) {
      if (!isObError(error)) throw error;
      logger.warn(
        { tenant: record.name, code: error.code },
        'stopping before the last commits were archived; the next leader archives them',
      );
    }
  };
  await Promise.all(registry.userTenants.map(flush));
}
