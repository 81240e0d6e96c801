/** `obstandby invite …`: manages the invitations that `obstandby join` accepts, and the key that they pin. */
import { timeText } from '../../client/time-text.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { table } from '../output.ts';
import { durationMs } from '../options/times.ts';
import { makeOutputPrivate } from '../private-output.ts';
import { independenceText } from '../text/auto-failover-text.ts';

interface InviteOptions {
  readonly valid: string;
  readonly autoFailover?: boolean;
  readonly replace?: boolean;
}

const kinds = [
  ['site', '<name>', 'name of the new site', 'a standby site of all tenants', 'oslo'],
  ['reader', '<name>', 'name of the new site', 'a site that follows all tenants and can only read', 'lima'],
  ['server', '<zone>', 'zone of the new server', 'another server of this cluster', 'zone2'],
  ['proxy', '<name>', 'name of the new proxy', 'a proxy for this site and the sites invited with it', 'app1'],
  ['observer', '<name>', 'name of the new observer', 'the observer for automatic failover', 'obs1'],
] as const;

export function addInvite(program: CliCommand): void {
  const invite = program
    .command('invite')
    .description('Invite a standby site, a reader, a server, a proxy, an observer or a tenant');

  for (const [kind, argument, meaning, what, example] of kinds) {
    const command = withTarget(invite.command(kind))
      .argument(argument, meaning)
      .option('--valid <time>', 'how long it can be used, up to 7d', '1h');
    if (kind === 'site')
      command
        .option(
          '--auto-failover',
          'once it has joined, give all tenants maximum availability, and enable automatic failover with the observer, or else with the archive',
        )
        .option(
          '--replace',
          'it takes the place of the lost site of this name, with the same protection and automatic failover',
        );
    command
      .description(`Print an invitation with which one machine becomes ${what}`)
      .examples(`invite ${kind} ${example} > ${example}.invitation`)
      .runOnServer(
        async ({ api, output }, invitee: string, { valid, autoFailover, replace }: InviteOptions) => {
          const validMs = durationMs(valid);
          makeOutputPrivate();
          const created = await api.call('invitation-create', {
            kind,
            invitee,
            validMs,
            autoFailover,
            replace,
          });
          output.note([
            `This invitation is a secret. It works once, until ${timeText(created.expireTime)}.`,
            'On the other machine, run obstandby join and paste it, or: obstandby join --invitation-file FILE',
          ]);
          if (replace === true)
            output.note(
              `Once the new ${invitee} has joined, the old one can no longer log in. Do not start it again.`,
            );
          if (created.observer !== undefined)
            output.note([
              `Once ${invitee} has joined, commits wait for it, and either site takes over from the other by itself.`,
              independenceText(created.observer),
            ]);
          for (const warning of created.warnings) output.note(warning);
          output.result({ ok: true, ...created }, created.invitation);
        },
      );
  }

  withTarget(invite.command('tenant'))
    .argument('<name>', 'name of a tenant of another pair')
    .option('--valid <time>', 'how long it can be used, up to 7d', '1h')
    .description('Print an invitation with which another pair moves one tenant to this site')
    .examples('invite tenant acme > acme.invitation')
    .runOnServer(async ({ api, output }, invitee: string, { valid }: InviteOptions) => {
      const validMs = durationMs(valid);
      makeOutputPrivate();
      const created = await api.call('invitation-create', { kind: 'tenant', invitee, validMs });
      output.note([
        `This invitation is a secret. It works once, until ${timeText(created.expireTime)}.`,
        `At the tenant's present site, run: obstandby tenant move ${invitee} --invitation-file FILE`,
        ...created.warnings,
      ]);
      output.result({ ok: true, ...created }, created.invitation);
    });

  withTarget(invite.command('list'))
    .description('List the invitations, and whether each is open, used or expired')
    .examples('invite list')
    .runOnServer(async ({ api, output }) => {
      const invitations = await api.call('invitation-list', {});
      const rows = invitations.map(each => [
        each.id,
        each.kind,
        each.invitee,
        each.state,
        timeText(each.expireTime),
      ]);
      output.result(
        { ok: true, invitations },
        rows.length === 0
          ? 'There are no invitations.'
          : table(['ID', 'KIND', 'FOR', 'STATE', 'EXPIRES'], rows),
      );
    });

  withTarget(invite.command('rotate-key'))
    .description('Replace the TLS key by which invited sites and proxies know this site')
    .examples('invite rotate-key')
    .runOnServer(async ({ api, output }) => {
      const { pin } = await api.call('site-rotate-key', {});
      output.result(
        { ok: true, pin },
        `The new key has the pin ${pin}. Each invited site and proxy stops accepting the old key when it next contacts this site.`,
      );
    });

  withTarget(invite.command('revoke'))
    .argument('<id>', 'from invite list')
    .description('Revoke an invitation; what has already joined with it stays')
    .examples('invite revoke 3f9c1a7e5b2d4c60')
    .runOnServer(async ({ api, output }, id: string) => {
      const invitation = (await api.call('invitation-list', {})).find(each => each.id === id);
      await api.call('invitation-revoke', { id });
      if (invitation?.state === 'used')
        output.note(
          `Warning: it was already used, and the ${invitation.kind} ${invitation.invitee} keeps its access until you remove it.`,
        );
      output.result({ ok: true, id }, `Invitation ${id} revoked`);
    });
}
