/** `obstandby backup`: base backups. */
import { withSelection } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { onEachTenant } from '../batch/each-tenant.ts';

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
}
