/** `obstandby tenant move`: moves a tenant to another pair. */
import { isObError } from '../../base/errors.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { readSecretInput } from '../options/target.ts';

interface MoveFlags {
  readonly invitationFile?: string;
  readonly cancel?: boolean;
}

export function addMove(tenant: CliCommand): void {
  withTarget(tenant.command('move'))
    .argument('<name>')
    .option(
      '--invitation-file <file>',
      'from obstandby invite tenant at the other pair, or - for standard input',
    )
    .option('--cancel', 'roll the move back, unless the other pair already serves the tenant')
    .description('Move a tenant to another pair while its clients keep working')
    .addHelpText(
      'after',
      '\nRun it at the site of the primary. Every proxy of the tenant must have joined both pairs. The move continues if the\n' +
        'command is interrupted; without an invitation, the command waits for it.',
    )
    .examples('tenant move acme --invitation-file acme.invitation')
    .runOnServer(async ({ api, output }, name: string, { invitationFile, cancel = false }: MoveFlags) => {
      if (cancel && invitationFile !== undefined)
        throw usageError('specify only one of --invitation-file and --cancel');
      const text =
        invitationFile === undefined ? null : await readSecretInput('--invitation-file', invitationFile);
      const secret = text?.replaceAll(/\s/g, '') ?? null;
      try {
        const { site } = await api.call('tenant-move', { name, secret, cancel }, output.progress);
        output.note([
          'Only proxies that have joined its new pair can reach it.',
          `Its old backups stay here for their window. To delete them now: obstandby tenant erase ${name}`,
          'That also frees its name here. Do not reuse the name: a proxy serves it at neither pair if both have it.',
        ]);
        const moved = `Tenant ${name} has moved to ${site}`;
        output.result(
          { ok: !cancel, tenant: name, site },
          cancel ? `${moved}; it was too late to cancel` : moved,
        );
        return cancel ? exitCodes.incomplete : exitCodes.done;
      } catch (error) {
        if (!cancel || !isObError(error, 'OBS_MOVE_ROLLED_BACK')) throw error;
        output.result(
          { ok: true, tenant: name, site: null },
          `The move is cancelled, and ${name} stays here`,
        );
        return exitCodes.done;
      }
    });
}
