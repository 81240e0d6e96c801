/** `obstandby cluster raise-defaults`: moves an existing site to the newest level of defaults. */
import type { RaisedDefaults, SettingChange } from '../../api/site/defaults-operations.ts';
import { durationText } from '../../base/duration.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';

export function addRaiseDefaults(cluster: CliCommand): void {
  withTarget(cluster.command('raise-defaults'))
    .option('--plan', 'check the servers and the paired sites, and show the changes without making them')
    .description("Raise this site to the newest level of defaults, from each server's next start on")
    .examples('cluster raise-defaults --plan', 'cluster raise-defaults')
    .runOnServer(async ({ api, output }, options: { plan?: boolean }) => {
      const planOnly = options.plan === true;
      const raised = await api.call('cluster-raise-defaults', { planOnly });
      output.result({ ok: true, planOnly, ...raised }, raisedText(raised, planOnly));
    });
}

function changeText({ key, from, to }: SettingChange): string {
  const valueText = (value: SettingChange['from']): string =>
    key.endsWith('Ms') && typeof value === 'number' && value > 0
      ? durationText(value)
      : String(value ?? 'not set');
  const effect = key === 'jobs.retentionMs' ? ' (older backups and log are then deleted)' : '';
  return `  ${key}: ${valueText(from)} → ${valueText(to)}${effect}`;
}

function raisedText(raised: RaisedDefaults, planOnly: boolean): string {
  const { from, to, changes, toConfigure, toRestart, checkedSites, uncheckedSites } = raised;
  if (toRestart.length + toConfigure.length === 0) return `Level ${to} of defaults is already in effect.`;
  return [
    `This site ${planOnly ? 'can be' : 'was'} raised from ${from === null ? 'no level' : `level ${from}`} to level ${to} of defaults.`,
    changes.length > 0 && 'These keys change, unless you set them in the configuration:',
    ...changes.map(changeText),
    'docs/operate/deployment.md lists the behaviour that the level turns on.',
    uncheckedSites.length > 0 &&
      `This site has no address of ${uncheckedSites.join(', ')}. Check the release there yourself.`,
    planOnly && 'Nothing was changed. To raise it: obstandby cluster raise-defaults',
    toConfigure.length > 0 && `Set defaults: '${to}' in the configuration of ${toConfigure.join(', ')}.`,
    toRestart.length > 0 && `The level takes effect when you restart ${toRestart.join(', ')}, one at a time.`,
    checkedSites.length > 0 && `Each site has its own level, so do the same at ${checkedSites.join(', ')}.`,
  ]
    .filter(line => line !== false)
    .join('\n');
}
