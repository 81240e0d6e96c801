/** `obstandby backup|restore`: base backups and point-in-time restore. */
import type { TenantPlacement } from '../../api/cluster-types.ts';
import { withSelection } from '../batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { onEachTenant } from '../each-tenant.ts';
import { placementOf, withPlacement } from '../placement.ts';
import { restoreWarnings } from '../restore-warnings.ts';
import { type UntilOptions, untilReport, untilScnOf } from '../times.ts';

export function addBackup(program: CliCommand): void {
  withSelection(withTarget(program.command('backup')))
    .option('--to <uri>', "backup location (default: the tenant's archive destination)")
    .description('Take a base backup of a running tenant')
    .examples('backup orders --config site-a.yaml')
    .runOnServer(
      onEachTenant(async ({ api, output }, name, options: { to?: string }) => {
        const value = { name, ...(options.to === undefined ? {} : { dest: options.to }) };
        const backup = await api.call('backup', value, output.progress);
        output.result(
          { ok: true, tenant: name, ...backup },
          `Backup ${backup.backupId} completed; restorable from SCN ${backup.minimumScn}`,
        );
      }),
    );

  withPlacement(withTarget(program.command('restore')))
    .argument('<tenant>', 'name of the new tenant')
    .requiredOption(
      '--from <uri>',
      'archive with a base backup: file:///dir or s3://bucket/prefix; ?tenant=NAME (or its incarnation) selects one of several tenants',
    )
    .option('--until-scn <scn>', 'stop at this SCN (default: the end of the archive)')
    .option('--until-time <time>', 'stop at this time, e.g. 2026-12-18T15:13:00Z')
    .description(
      'Restore a base backup and archived log into a new standby tenant; obstandby failover makes it writable',
    )
    .examples(
      'restore orders_copy --from file:///mnt/archive/orders --until-time 2026-12-18T15:13:00Z --config site-b.yaml',
    )
    .runOnServer(
      async ({ api, output }, name: string, options: TenantPlacement & UntilOptions & { from: string }) => {
        const untilScn = untilScnOf(options);
        const value = {
          name,
          from: options.from,
          ...placementOf(options),
          ...(untilScn === undefined ? {} : { untilScn }),
        };
        const warnings = restoreWarnings(output);
        await api.call('restore', value, warnings.progress);
        const bound = untilScn === undefined ? undefined : untilReport(untilScn);
        output.result(
          { ok: true, tenant: name, untilScn, untilTime: bound?.untilTime, ...warnings.fields() },
          `Tenant ${name} restored as a standby${bound === undefined ? '' : `, up to ${bound.text}`}. To make it writable: obstandby failover ${name}`,
        );
      },
    );
}
