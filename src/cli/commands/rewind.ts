/** `obstandby tenant rewind`: undoes a mistake in place. */
import { momentText } from '../../base/moment.ts';
import { forEachTenant, type SelectionOptions, selectionOf, withSelection } from '../batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { type UntilOptions, untilReport, untilScnOf } from '../times.ts';

export function addRewind(tenant: CliCommand): void {
  withSelection(withTarget(tenant.command('rewind')))
    .option('--until-time <time>', 'return to the state at this time, e.g. 2026-12-18T15:13:00Z')
    .option('--until-scn <scn>', 'return to the state at this SCN')
    .description('Return the tables and rows of a tenant to an earlier time; a second rewind undoes it')
    .examples('tenant rewind orders --until-time 2026-12-18T15:13:00Z --config site-a.yaml')
    .runOnServer(async (context, given: string | undefined, options: UntilOptions & SelectionOptions) => {
      const selection = selectionOf(given, options);
      const untilScn = untilScnOf(options);
      if (untilScn === undefined) throw usageError('specify --until-time or --until-scn');
      const rewind = async (name: string) => {
        const outcome = await context.api.call('tenant-rewind', { name, untilScn });
        const undo = `obstandby tenant rewind ${name} --until-scn ${outcome.undoScn}`;
        return { ...outcome, undoTime: momentText(outcome.undoScn), undo };
      };
      if (selection.kind === 'many')
        return forEachTenant(context, selection, async ({ name, role }) => {
          if (role !== 'PRIMARY') return { state: 'incomplete', detail: 'a standby: rewind its primary' };
          const outcome = await rewind(name);
          return {
            ...outcome,
            state: 'done',
            detail: [...outcome.warnings, `to undo: ${outcome.undo}`].join('; '),
          };
        });
      const { name } = selection;
      const outcome = await rewind(name);
      const { untilTime, text } = untilReport(untilScn);
      context.output.result(
        { ok: true, tenant: name, untilScn, untilTime, ...outcome },
        `Tenant ${name} rewound to ${text}. To undo: ${outcome.undo}`,
      );
      return exitCodes.done;
    });
}
