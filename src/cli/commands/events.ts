/** `obstandby events`: shows the cluster's event history and audit records. */
import { Option } from 'commander';
import { type ClusterEvent, eventModules } from '../../api/cluster/event-types.ts';
import { eventText } from '../../client/event-text.ts';
import { timeText } from '../../client/time-text.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommonOptions, withTarget } from '../command.ts';
import { table } from '../output.ts';

interface EventsOptions extends CommonOptions {
  readonly module?: string;
  readonly limit: string;
}

export function addEvents(program: CliCommand): void {
  withTarget(program.command('events'))
    .argument('[tenant]', 'show only the events of this tenant')
    .description(
      'Show who ran which operation, role changes, leader changes, degrades, failed jobs and server starts',
    )
    .addOption(
      new Option('--module <module>', 'show only one kind of event').choices(
        eventModules.map(module => module.toLowerCase()),
      ),
    )
    .option('--limit <count>', 'number of events, counted from the newest', '50')
    .examples('events shop --module audit --config site-a.yaml')
    .runOnServer(async ({ api, output }, tenant: string | undefined, options: EventsOptions) => {
      const module = eventModules.find(each => each.toLowerCase() === options.module) ?? null;
      const events = await api.call('event-list', {
        module,
        tenant: tenant ?? null,
        limit: Number(options.limit),
      });
      if (!output.json) output.nameSites(await api.about());
      const text =
        events.length === 0 ? 'No events.' : table(['TIME', 'SERVER', 'TENANT', 'EVENT'], events.map(row));
      output.result({ ok: true, events }, text);
    });
}

function row(event: ClusterEvent): string[] {
  const { subject, what, note, error } = eventText(event);
  const description = `${what}${note === '' ? '' : ` (${note})`}${error === null ? '' : ` failed: ${error}`}`;
  return [timeText(event.time), event.address, subject, description];
}
