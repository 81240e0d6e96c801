/** `obstandby auto-failover`: shows, enables and disables automatic failover between two paired sites. */
import {
  archiveAsObserver,
  type AutoFailoverInfo,
  type AutoFailoverOperations,
  autoFailoverThresholdMs,
} from '../../api/site/auto-failover-types.ts';
import { failoverVerdict } from '../../api/status/failover-verdict.ts';
import { autoFailoverText, othersMeanings } from '../text/auto-failover-text.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommonOptions, withTarget } from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { readSecretInput, secretVariable } from '../options/target.ts';
import { durationMs } from '../options/times.ts';
import type { Lines } from '../text/printable.ts';

interface EnableOptions extends CommonOptions {
  readonly observer?: string;
  readonly secretFile?: string;
  readonly others?: string;
  readonly threshold?: string;
  readonly minInterval: string;
  readonly reinstate?: boolean;
  readonly observeOnly?: boolean;
  readonly manual?: boolean;
  readonly site?: string;
  readonly plan?: boolean;
}

interface DisableOptions extends CommonOptions {
  readonly force?: boolean;
  readonly plan?: boolean;
}

const notEnabled = 'Automatic failover is not enabled.';

export function addAutoFailover(program: CliCommand): void {
  const parent = program
    .command('auto-failover')
    .description('Show, enable or disable automatic failover between this site and a paired one');

  withTarget(parent.command('status', { isDefault: true }))
    .description('Show whether an automatic failover could happen now, and if not, why')
    .examples('auto-failover --config site-a.yaml')
    .runOnServer(async ({ api, output }) => {
      const info = (await api.call('site-status', {})).autoFailover;
      if (info === undefined)
        output.result(
          { ok: true, enabled: false, ready: false },
          `${notEnabled} To set it up: obstandby auto-failover enable --help`,
        );
      else output.result({ ok: true, enabled: true, ...withVerdict(info) }, autoFailoverText(info, 'status'));
    });

  withTarget(parent.command('enable'))
    .option(
      '--observer <host:port>',
      'address of the observer, as both sites reach it, or archive for the shared archive (default: the observer that this site invited)',
    )
    .option(
      '--secret-file <file>',
      "copy of the observer's observer.secret, or - for standard input (default: $OBSTANDBY_OBSERVER_SECRET)",
    )
    .option(
      '--others <setting>',
      'required unless --manual; if some standby cannot be promoted: block, leave or promote',
    )
    .option(
      '--threshold <duration>',
      'silence after which a site is replaced, from 2s to 1h (default: 30s; with the archive 3s, or 10s for a cluster, --manual or --others promote)',
    )
    .option(
      '--min-interval <duration>',
      'time after a failover in which the next one needs three thresholds of silence',
      '10m',
    )
    .option('--reinstate', 'make the old primary a standby when it returns, without a command')
    .option('--manual', 'the sites hold their leases, but only an operator begins a failover')
    .option('--observe-only', 'only record what would have happened; no primary stops')
    .option('--site <name>', 'the paired site, if there are several')
    .option('--plan', 'run the checks and show what would fail over, without changing anything')
    .description('Enable automatic failover in both directions, or change its settings')
    .examples(
      'auto-failover enable --observer archive --others leave --plan',
      'auto-failover enable --observer archive --manual',
      'auto-failover enable --observer obs1:2889 --secret-file observer.secret --others block --threshold 10s --reinstate',
    )
    .runOnServer(async ({ api, output }, options: EnableOptions) => {
      const planOnly = options.plan === true;
      const request = {
        observer: options.observer,
        others: othersOf(options),
        thresholdMs: thresholdOf(options),
        intervalMs: durationMs(options.minInterval),
        reinstates: options.reinstate === true,
        observeOnly: options.observeOnly === true,
        manual: options.manual,
        site: options.site ?? null,
        secret: await secretOf(options),
        planOnly,
      };
      const info = await api.call('auto-failover-enable', request);
      output.result(
        { ok: true, planOnly, ...withVerdict(info) },
        autoFailoverText(info, planOnly ? 'plan' : 'enabled'),
      );
    });

  withTarget(parent.command('disable'))
    .option(
      '--force',
      'without the consent of the observer or the other site; only if that site was not promoted',
    )
    .option('--plan', 'run the checks without changing anything')
    .description('Disable automatic failover at both sites')
    .examples('auto-failover disable --config site-a.yaml')
    .runOnServer(async ({ api, output }, { force = false, plan: planOnly = false }: DisableOptions) => {
      const result = await api.call('auto-failover-disable', { force, planOnly });
      output.result({ ok: true, planOnly, ...result }, disableText(result, { force, planOnly }));
      return planOnly || !result.wasEnabled || result.isPeerDone ? exitCodes.done : exitCodes.incomplete;
    });
}

function withVerdict(info: AutoFailoverInfo): object {
  const { state, readyFor, tenants } = failoverVerdict(info);
  return { ready: state === 'ready', readyFor, tenants, ...info };
}

function disableText(
  { wasEnabled, site, isPeerDone }: Awaited<ReturnType<AutoFailoverOperations['disableAutoFailover']>>,
  { force, planOnly }: { readonly force: boolean; readonly planOnly: boolean },
): Lines {
  if (!wasEnabled) return notEnabled;
  const where = isPeerDone ? `at this site and at ${site}` : 'at this site';
  const lines = [
    planOnly
      ? `Plan: disable automatic failover ${where}. Nothing was changed.`
      : `Automatic failover is disabled ${where}.`,
  ];
  if (!isPeerDone)
    lines.push(
      `${site} ${planOnly ? 'does not respond' : 'has not confirmed'}. When it is back, check it there with: obstandby auto-failover`,
    );
  if (!isPeerDone && force)
    lines.push(
      `With --force, the primaries here need no lease. If ${site} was promoted, both sites accept writes.`,
    );
  return lines;
}

function othersOf({ others, manual }: EnableOptions): AutoFailoverInfo['others'] {
  if (others === undefined && manual === true) return 'leave';
  if (others !== undefined && Object.hasOwn(othersMeanings, others))
    return others as AutoFailoverInfo['others'];
  const settings = Object.entries(othersMeanings).map(
    ([name, meaning]) => `\n  --others ${name}: ${meaning}`,
  );
  throw usageError(
    `only tenants with a protection mode fail over within a known loss; choose what happens to the others:${settings.join('')}`,
  );
}

function thresholdOf({ threshold }: EnableOptions): number | undefined {
  if (threshold === undefined) return undefined;
  const ms = durationMs(threshold);
  if (ms >= autoFailoverThresholdMs.min && ms <= autoFailoverThresholdMs.max) return ms;
  throw usageError('--threshold must be from 2s to 1h');
}

async function secretOf({ observer, secretFile }: EnableOptions): Promise<string | undefined> {
  if (observer === undefined || observer === archiveAsObserver) {
    if (secretFile !== undefined)
      throw usageError("--secret-file needs --observer with an observer's address");
    return undefined;
  }
  const text =
    secretFile === undefined
      ? secretVariable('OBSTANDBY_OBSERVER_SECRET')
      : await readSecretInput('--secret-file', secretFile);
  const secret = text?.trim() ?? '';
  if (/^.{1,256}$/.test(secret)) return secret;
  throw usageError(
    "specify a copy of observer.secret, from the observer's data directory, with --secret-file or $OBSTANDBY_OBSERVER_SECRET",
  );
}
