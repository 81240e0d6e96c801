/** `obstandby tenant open`: opens one tenant past its restart check, or many by one decision of the site. */
import { witnessesText } from '../../api/status/witnesses.ts';
import { reportOutcomes, type SelectionOptions, selectionOf } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { exitCodes } from '../exit-codes.ts';
import { knownSiteId, learnSiteNames } from '../options/site-option.ts';
import { listAllOption } from '../text/abridge.ts';

export function addOpen(tenant: CliCommand): void {
  withTarget(tenant.command('open'))
    .argument('[tenant]', "a tenant, or a quoted pattern such as 'shop-*'")
    .option('--all', 'every tenant of this site')
    .option('--site <name>', 'do without only this standby site, given by its name or id')
    .option(...listAllOption)
    .description(
      'Retry a tenant that failed to open, or skip the restart check of primaries (only if you are sure that no other site was promoted)',
    )
    .addHelpText(
      'after',
      '\nWith --all, a pattern or --site, the site stores a decision to do without the standbys and archives that do not\n' +
        'respond. It wakes no cold tenant, holds across restarts, and ends for each of them when it responds again. A tenant\n' +
        'that is fenced, or known to be replaced or an older copy, stays closed. A single name overrides the whole check once.',
    )
    .examples('tenant open --all --config site-a.yaml', 'tenant open orders --config site-a.yaml')
    .runOnServer(
      async (context, given: string | undefined, options: SelectionOptions & { site?: string }) => {
        const { api, output } = context;
        const selection = selectionOf(given, options);
        if (selection.kind === 'one' && options.site === undefined) {
          const { name } = selection;
          await api.call('tenant-open', { name });
          output.result({ ok: true, tenant: name }, `Tenant ${name} is open`);
          return exitCodes.done;
        }
        const names = await learnSiteNames(context);
        const site = options.site === undefined ? undefined : knownSiteId(names, options.site);
        const { decision, tenants } = await api.call('site-open', { pattern: given ?? '*', site });
        const ok = tenants.every(({ state }) => state !== 'incomplete');
        const note =
          decision === null
            ? 'No decision was stored: no tenant waits for a standby or an archive that does not respond.'
            : `The site does without ${witnessesText(decision)}, also after a restart, until each responds again.`;
        return reportOutcomes(
          {
            ...output,
            result: (_value, text) => output.result({ ok, decision, tenants }, [text, note]),
          },
          tenants,
        );
      },
    );
}
