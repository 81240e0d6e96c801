/** `obstandby events`: shows the site's event history and audit records, with those in its archive. */
import { Option } from 'commander';
import { type ArchivedEvents, type ClusterEvent, eventModules } from '../../api/cluster/event-types.ts';
import { isObError } from '../../base/errors.ts';
import { historyPerModuleMax } from '../../base/limits.ts';
import { momentText } from '../../base/moment.ts';
import { eventText } from '../../client/event-text.ts';
import { timeText } from '../../client/time-text.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommonOptions, withTarget } from '../command.ts';
import { usageError } from '../exit-codes.ts';
import { pastMicros } from '../options/times.ts';
import { table } from '../output.ts';

interface EventsOptions extends CommonOptions {
  readonly module?: string;
  readonly since?: string;
  readonly until?: string;
  readonly limit?: string;
}

const limitDefault = 50;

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
    .option('--since <when>', 'start at this time, at this date in UTC, or this long ago, e.g. 7d')
    .option('--until <when>', 'end at this time, at the start of this date in UTC, or this long ago')
    .option(
      '--limit <count>',
      `number of events, counted from the newest (default: ${limitDefault}, or ${historyPerModuleMax} with --since)`,
    )
    .examples('events shop --module audit --config site-a.yaml', 'events --module role --since 2026-12-01')
    .runOnServer(async ({ api, output }, tenant: string | undefined, options: EventsOptions) => {
      const about = await api.about();
      const now = about.time ?? Date.now() * 1_000;
      const [since, until] = (['since', 'until'] as const).map(key =>
        options[key] === undefined ? undefined : pastMicros(options[key], `--${key}`, now),
      );
      if (since !== undefined && since > (until ?? since)) throw usageError('--since is later than --until');
      const limit = Number(options.limit ?? (since === undefined ? limitDefault : historyPerModuleMax));
      const module = eventModules.find(each => each.toLowerCase() === options.module) ?? null;
      const filter = { module, tenant: tenant ?? null, since, until, limit };
      const own = await api.call('event-list', filter);
      const { events: archived, ...state } = await api.call('event-list-archived', filter).catch(unread);
      const events = [...own, ...archived].sort((one, other) => one.time - other.time).slice(-limit);
      if (!output.json) output.nameSites(about);
      const text =
        events.length === 0 ? 'No events.' : table(['TIME', 'SERVER', 'TENANT', 'EVENT'], events.map(row));
      const isCut = since !== undefined && events.length === limit;
      output.result({ ok: true, events, isCut, ...state }, text);
      if (isCut)
        output.note(
          `These are the newest ${limit}. For earlier ones, add --until ${momentText(events[0]?.time ?? 0)}`,
        );
      if (since !== undefined && since < state.keptSince)
        output.note(`Retention may have deleted other sites' events before ${momentText(state.keptSince)}`);
      for (const problem of state.problems) output.note(`Archived events may be missing: ${problem}`);
      if (state.writeProblem !== null)
        output.note(`This site's newest events are not archived yet: ${state.writeProblem}`);
    });
}

/** The site's own events are wanted most when something is broken. */
function unread(error: unknown): ArchivedEvents {
  if (!isObError(error)) throw error;
  return { events: [], keptSince: 0, problems: [error.message], writeProblem: null };
}

function row(event: ClusterEvent & { readonly site?: string }): string[] {
  const { subject, what, note, error } = eventText(event);
  const description = `${what}${note === '' ? '' : ` (${note})`}${error === null ? '' : ` failed: ${error}`}`;
  const server = event.site === undefined ? event.address : `${event.address} at ${event.site}`;
  return [timeText(event.time), server, subject, description];
}
