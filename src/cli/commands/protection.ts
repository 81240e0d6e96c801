/** `obstandby protection`: shows or sets a tenant's protection mode. */
import { Argument } from 'commander';
import { type ProtectionInfo, type ProtectionOrder, protectionModes } from '../../api/protection-types.ts';
import { protectionText } from '../../client/protection-text.ts';
import { siteIdOf } from '../../client/site-names.ts';
import { timeText } from '../../client/time-text.ts';
import { awakeTenant } from '../awake-tenant.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommonOptions, withTarget } from '../command.ts';
import { usageError } from '../exit-codes.ts';
import { durationMs } from '../times.ts';

interface ProtectionOptions extends CommonOptions {
  readonly maxLag?: string;
  readonly standbyTimeout?: string;
  readonly standby?: string;
}

function report(name: string, info: ProtectionInfo | undefined): string {
  if (info === undefined) return `${name}: its leader does not report a protection mode`;
  return [
    `${name}: ${protectionText(info)}`,
    ...(info.standby === null ? [] : [`  standby site ${info.standby}, timeout ${info.timeoutMs} ms`]),
    ...info.degraded.map(
      ({ from, to }) => `  degraded from ${timeText(from)} until ${to === null ? 'now' : timeText(to)}`,
    ),
    ...(info.problem === null ? [] : [`  ${info.problem}`]),
  ].join('\n');
}

export function addProtection(program: CliCommand): void {
  withTarget(program.command('protection'))
    .argument('<tenant>')
    .addArgument(new Argument('[mode]', 'omit it to show the mode and the level').choices(protectionModes))
    .option('--max-lag <duration>', 'bounded RPO: hold commits while the standby is further behind')
    .option('--standby-timeout <duration>', 'when maximum availability degrades (initially 10s)')
    .option('--standby <site>', 'the standby site to wait for, if several qualify')
    .description('Show or set how far commits wait for a standby')
    .examples(
      'protection orders maximum-protection --config site-a.yaml',
      'protection orders bounded-rpo --max-lag 2s --config site-a.yaml',
    )
    .runOnServer(
      async (
        { api, output },
        name: string,
        given: ProtectionOrder['mode'] | undefined,
        options: ProtectionOptions,
      ) => {
        const about = await api.about();
        output.nameSites(about);
        const maxLagMs = options.maxLag === undefined ? undefined : durationMs(options.maxLag);
        const timeoutMs =
          options.standbyTimeout === undefined ? undefined : durationMs(options.standbyTimeout);
        const standby = options.standby === undefined ? undefined : siteIdOf(about, options.standby);
        const mode = given ?? (maxLagMs === undefined ? undefined : 'bounded-rpo');
        if (mode === undefined && (timeoutMs ?? standby) !== undefined)
          throw usageError('--standby and --standby-timeout need a mode');
        const info =
          mode === undefined
            ? (await awakeTenant(api, name)).protection
            : await api.call('tenant-protection', { name, mode, maxLagMs, timeoutMs, standby });
        output.result({ ok: true, tenant: name, ...info }, report(name, info));
      },
    );
}
