/** `obstandby token create|list|revoke`: manages the named API tokens of a cluster. */
import { Option } from 'commander';
import { type TokenScope, tokenScopes } from '../../api/token-types.ts';
import { timeText } from '../../client/time-text.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { exitCodes } from '../exit-codes.ts';
import { table } from '../output.ts';

export function addToken(program: CliCommand): void {
  const token = program.command('token').description('Manage the API tokens of a cluster');

  withTarget(token.command('create'))
    .argument('<name>', 'identifies the token in lists and audit records')
    .description('Create a token for all servers of the cluster, and print it once')
    .addOption(
      new Option('--scope <scope>', 'read: metrics and status; operate: everything')
        .choices(tokenScopes)
        .default('read'),
    )
    .examples('token create prometheus --scope read --config site-a.yaml > prometheus.token')
    .runOnServer(async ({ api, output }, name: string, options: { scope: TokenScope }) => {
      const created = await api.call('token-create', { name, scope: options.scope });
      output.note(`Created token '${name}' with scope ${created.scope}. It cannot be shown again.`);
      if (created.unconfirmed.length > 0)
        output.note(`Servers that may not accept it yet: ${created.unconfirmed.join(', ')}`);
      output.result({ ok: true, ...created }, created.token);
    });

  withTarget(token.command('list'))
    .description('List the tokens by name and scope')
    .examples('token list --config site-a.yaml')
    .runOnServer(async ({ api, output }) => {
      const tokens = await api.call('token-list', {});
      const rows = tokens.map(({ name, scope, createTime }) => [name, scope, timeText(createTime)]);
      const none = 'There are no named tokens. To create one: obstandby token create NAME';
      output.result(
        { ok: true, tokens },
        rows.length === 0 ? none : table(['NAME', 'SCOPE', 'CREATED'], rows),
      );
    });

  withTarget(token.command('revoke'))
    .argument('<name>')
    .description('Revoke a token and end the dashboard sessions that it opened')
    .examples('token revoke prometheus --config site-a.yaml')
    .runOnServer(async ({ api, output }, name: string) => {
      const revoked = await api.call('token-revoke', { name });
      const isComplete = revoked.unconfirmed.length === 0;
      const rest = ` These servers did not confirm, and may accept it until they reach the root service: ${revoked.unconfirmed.join(', ')}`;
      output.result({ ok: true, ...revoked }, `Revoked token '${name}'.${isComplete ? '' : rest}`);
      return isComplete ? exitCodes.done : exitCodes.incomplete;
    });
}
