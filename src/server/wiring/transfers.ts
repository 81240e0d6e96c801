/** Wires the uploads and the audited exports of database files. */
import type { Scn } from '../../base/scalars.ts';
import { auditedCall } from '../../ops/events/audit.ts';
import type { Transfers } from '../../ops/transfer-routes.ts';
import { openColdExport } from '../../replica/transfer/cold-export.ts';
import { type ExportedFile, openExport } from '../../replica/transfer/export.ts';
import { Staging } from '../../replica/transfer/staging.ts';
import { cleanDownload } from '../sqlite/clean-download.ts';
import type { TenantComponents } from './tenants.ts';

/** Only `host` and `registry` need to exist yet. */
export function createTransfers(
  parts: Pick<TenantComponents, 'host' | 'registry' | 'cold' | 'events' | 'local'>,
): Transfers {
  const { host, registry } = parts;
  const staging = new Staging(host);
  const refresh = (): Promise<void> => parts.cold.view.refresh();
  const exportOf = async (name: string, until: Scn | null): Promise<ExportedFile> =>
    (until === null ? await openColdExport({ host, registry, staging, refresh }, name) : undefined) ??
    parts.local.whileAwake(name, 'elected', tenant => openExport(host, staging, tenant, until), 'guest');
  return {
    staging,
    openExport: (name, until, caller, isRaw) =>
      auditedCall(
        {
          operation: 'tenant-export',
          tenant: name,
          words: until === null ? [name] : [name, `untilScn=${until}`],
        },
        caller,
        { logger: host.logger, record: event => parts.events.record(event) },
        async () => {
          const raw = await exportOf(name, until);
          return isRaw ? raw : cleanDownload(staging, raw);
        },
      ),
  };
}
