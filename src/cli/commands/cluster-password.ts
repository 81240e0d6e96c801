/** `obstandby cluster reset-password`: gives root@sys a new password, without the old one. */
import type { CliCommand } from '../cli-command.ts';
import { passwordFrom, withTarget } from '../command.ts';
import { usageError } from '../exit-codes.ts';

export function addResetPassword(cluster: CliCommand): void {
  withTarget(cluster.command('reset-password'))
    .requiredOption('--password-file <file>', 'file containing the new password')
    .description("Set the password of root@sys; needs the http.token of a server's data directory")
    .examples('cluster reset-password --password-file new.password --config server-1.yaml')
    .runOnServer(async ({ api, output }, options: { passwordFile: string }) => {
      const password = passwordFrom(options) ?? '';
      if (password === '') throw usageError(`${options.passwordFile} has no password`);
      await api.call('sys-password-set', { password });
      output.result({ ok: true }, 'root@sys has the new password. Its open connections continue.');
    });
}
