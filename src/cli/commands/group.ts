/** `obstandby group …`: tenant groups, whose members have one role and are recovered to one SCN. */
import type { GroupInfo, GroupOutcome } from '../../api/site/group-types.ts';
import type { OperationInput } from '../../api/operations.ts';
import { batchParallelDefault } from '../../api/tenant-batch.ts';
import { must } from '../../base/assert.ts';
import { groupCertificateText, groupCutText } from '../../client/certificate-text.ts';
import { failedSteps } from '../../client/failed-steps.ts';
import type { ManyTenants } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommandContext, type ServerCommand, withTarget } from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { stepText, table } from '../output.ts';
import { failOverAsking } from '../primary-down.ts';
import { restoreWarnings } from '../text/restore-warnings.ts';
import { type UntilOptions, untilReport, untilScnOf } from '../options/times.ts';
import { drillMany, reinstateMany } from './rejoin.ts';
import { type FailoverFlags, guardsOf, withFailoverOptions } from './role.ts';

export function addGroup(program: CliCommand): void {
  const group = program.command('group').description('Give related tenants one role and one recovery point');
  const command = (name: string, description: string, example: string): ServerCommand =>
    withTarget(group.command(name))
      .argument('<group>')
      .description(description)
      .examples(`group ${name} ${example}`);

  command('create', 'Make a group of existing tenants; run at their primary site', 'shop orders payments')
    .argument('<tenants...>')
    .runOnServer(async ({ api, output }, name: string, members: string[]) => {
      output.nameSites(await api.about());
      await api.call('group-create', { name, members });
      output.result(
        { ok: true, group: name, members },
        `Group ${name} has the members ${members.join(', ')}`,
      );
    });

  withTarget(group.command('list'))
    .description('List the groups of this site')
    .examples('group list')
    .runOnServer(async ({ api, output }) => {
      const groups = await api.call('group-list', {});
      const rows = groups.map(each => [
        each.name,
        each.role ?? 'MIXED',
        each.switchoverStatus,
        String(each.syncScn ?? '-'),
        [...each.members.map(({ name }) => name), ...each.missing.map(name => `${name} (missing)`)].join(
          ', ',
        ),
      ]);
      const text = [
        table(['GROUP', 'ROLE', 'STATUS', 'SYNC SCN', 'MEMBERS'], rows),
        ...groups.flatMap(nextLines),
      ];
      output.result({ ok: true, groups }, rows.length === 0 ? 'There are no groups.' : text);
    });

  command(
    'show',
    'Show the members of a group, and the SCN up to which all are complete',
    'shop',
  ).runOnServer(async (context, name: string) => {
    const info = await groupNamed(context, name);
    const rows = info.members.map(each => [
      each.name,
      each.role,
      each.switchoverStatus,
      ...[each.roleEpoch, each.syncScn, each.readableScn].map(value => String(value ?? '-')),
    ]);
    const text = [
      `Group ${name}: ${info.role ?? 'MIXED'}, ${info.switchoverStatus}, complete up to SCN ${info.syncScn ?? '-'}`,
      table(['MEMBER', 'ROLE', 'STATUS', 'EPOCH', 'SYNC SCN', 'READABLE SCN'], rows),
      ...nextLines(info),
    ];
    context.output.result({ ok: true, ...info }, text);
    return info.nextStep === null ? exitCodes.done : exitCodes.incomplete;
  });

  command('drop', 'Dissolve a group and keep its tenants; run at their primary site', 'shop')
    .option('--force', 'dissolve it at this site alone, also at a standby or during a role change')
    .runOnServer(async ({ api, output }, name: string, options: { force?: boolean }) => {
      output.nameSites(await api.about());
      await api.call('group-drop', { name, force: options.force === true });
      output.result(
        { ok: true, group: name },
        `Group ${name} dropped; its tenants change roles one by one again`,
      );
    });

  command('switchover', 'Swap the roles of all members without data loss; run at the standby site', 'shop')
    .option('--plan', 'run the checks without changing anything')
    .option('--to-standby', 'only demote the primaries; run at their site (archive transport)')
    .option('--to-primary', 'only promote the standbys; run at their site (archive transport)')
    .runOnServer(
      (context, name: string, options: { plan?: boolean; toStandby?: boolean; toPrimary?: boolean }) => {
        const planOnly = options.plan === true;
        if (options.toStandby !== true)
          return changeRole(
            context,
            { name, kind: options.toPrimary === true ? 'to-primary' : 'switchover', planOnly },
            'is now primary at this site',
          );
        const done = `is now a standby at this site. Next, run at the other site: obstandby group switchover ${name} --to-primary`;
        return changeRole(context, { name, kind: 'to-standby', planOnly }, done);
      },
    );

  withFailoverOptions(
    command(
      'failover',
      'Promote all members at one SCN after the primary has failed',
      'shop --primary-down --max-lag 2s',
    ),
  ).runOnServer(async (context, name: string, options: FailoverFlags) => {
    const request = {
      name,
      kind: 'failover',
      planOnly: options.plan === true,
      ...guardsOf(options),
    } as const;
    if (options.certificate !== true) return changeRole(context, request, 'is now primary at this site');
    const { certificate } = await groupNamed(context, name);
    context.output.result(
      { ok: true, group: name, certificate },
      groupCertificateText(certificate).split('\n'),
    );
    return exitCodes.done;
  });

  command('resume', 'Finish an interrupted role change of a group', 'shop').runOnServer(
    (context, name: string) => changeRole(context, { name, kind: 'resume' }, 'has no unfinished role change'),
  );

  command('rollback', 'Undo a role change of a group that is not decided yet', 'shop').runOnServer(
    (context, name: string) => changeRole(context, { name, kind: 'rollback' }, 'has nothing left to undo'),
  );

  command('reinstate', 'Save the diverged data of all members, rewind them and follow the primary', 'shop')
    .option('--plan', 'compare the logs and report, without changing anything')
    .runOnServer(async (context, name: string, options: { plan?: boolean }) =>
      reinstateMany(context, membersOf(await groupNamed(context, name)), options.plan === true),
    );

  command('drill', 'Check that a group could fail over at one SCN, and drill each member', 'shop')
    .option(
      '--check <sql...>',
      'SQLite queries whose first value must be neither 0 nor NULL, in every member',
    )
    .runOnServer(async (context, name: string, options: { check?: string[] }) => {
      const overrides = ['primary'] as const;
      const { cut } = await context.api.call('group-role-change', {
        name,
        kind: 'failover',
        planOnly: true,
        overrides,
        isDrill: true,
      });
      if (cut !== undefined) context.output.note(`A failover would keep ${groupCutText(cut)}`);
      return drillMany(context, membersOf(await groupNamed(context, name)), options.check ?? []);
    });

  command(
    'restore',
    'Restore several tenants to one SCN, as a new group of standbys; group failover makes it writable',
    'shop_copy orders_copy=orders payments_copy=payments --from file:///mnt/archive',
  )
    .argument('<members...>', 'NEW=OLD with --from, where OLD is the archived tenant; or NEW=URI')
    .option('--from <uri>', 'archive of the tenants: file:///dir or s3://bucket/prefix')
    .option('--until-scn <scn>', 'stop at this SCN (default: the last at which all archives are complete)')
    .option('--until-time <time>', 'stop at this time, e.g. 2026-12-18T15:13:00Z')
    .runOnServer(
      async ({ api, output }, name: string, given: string[], options: UntilOptions & { from?: string }) => {
        const members = given.map(text => restoredMember(text, options.from));
        const request = { name, members, untilScn: untilScnOf(options) ?? null };
        const warnings = restoreWarnings(output);
        const { untilScn } = await api.call('group-restore', request, warnings.progress);
        const { untilTime, text } = untilReport(untilScn);
        output.result(
          { ok: true, group: name, untilScn, untilTime, ...warnings.fields() },
          `Group ${name} restored as a standby, up to ${text}. To make it writable: obstandby group failover ${name}`,
        );
      },
    );
}

const groupNamed = async ({ api }: CommandContext, name: string): Promise<GroupInfo> =>
  must((await api.call('group-list', { name }))[0], 'the group that was asked for');

const nextLines = ({ name, nextStep }: GroupInfo): string[] =>
  nextStep === null ? [] : [`${name}: ${nextStep}`];

const membersOf = ({ members }: GroupInfo): ManyTenants => ({
  kind: 'many',
  pattern: '*',
  names: members.map(({ name }) => name),
  parallel: batchParallelDefault,
});

function restoredMember(text: string, archive: string | undefined): { name: string; from: string } {
  const [, name = '', old = name] = /^([^=]*)(?:=(.*))?$/s.exec(text) ?? [];
  if (old.includes('://')) return { name, from: old };
  if (archive === undefined) throw usageError(`specify --from, or ${name}=URI`);
  return { name, from: `${archive}${archive.includes('?') ? '&' : '?'}tenant=${encodeURIComponent(old)}` };
}

async function changeRole(
  { api, output }: CommandContext,
  request: OperationInput<'group-role-change'>,
  done: string,
): Promise<number> {
  output.nameSites(await api.about());
  const run = (each: typeof request): Promise<GroupOutcome> =>
    api.call('group-role-change', each, output.progress);
  const outcome = await (request.kind === 'failover' ? failOverAsking(request, run) : run(request));
  const left = outcome.members.flatMap(({ tenant, steps, error }) =>
    error === undefined
      ? failedSteps(steps).map(step => `  ${tenant} ${stepText(step)}`)
      : [`  ${error.code}: ${error.message}`, `    → ${error.hint}`],
  );
  const ended = [
    ...(outcome.certificate === undefined ? [] : groupCertificateText(outcome.certificate).split('\n')),
    ...(left.length === 0 ? [`Group ${request.name} ${done}`] : ['Some members have not finished:', ...left]),
  ];
  const lines = request.planOnly === true ? planLines(outcome) : ended;
  output.result({ ok: true, group: request.name, ...outcome }, lines);
  return left.length === 0 ? exitCodes.done : exitCodes.incomplete;
}

const planLines = ({ members, cut }: GroupOutcome): string[] => [
  ...members.map(
    ({ tenant, steps }) => `${tenant}: ${steps.find(({ state }) => state === 'done')?.detail ?? ''}`,
  ),
  ...(cut === undefined ? [] : [`The failover would keep ${groupCutText(cut)}`]),
];
