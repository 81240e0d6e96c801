/** `obstandby tenant rewind|limit`: the commands on the content of a tenant's database. */
import type { RewindOutcome } from '../../api/data-operations.ts';
import { momentText } from '../../base/moment.ts';
import { bytesText } from '../../base/quantities.ts';
import { parseSize } from '../../base/size.ts';
import { withSelection } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommandContext, withTarget } from '../command.ts';
import { onEachTenant } from '../batch/each-tenant.ts';
import { usageError } from '../exit-codes.ts';
import { type UntilOptions, untilReport, untilScnOf } from '../options/times.ts';

export function addTenantData(tenant: CliCommand): void {
  withSelection(withTarget(tenant.command('rewind')))
    .option('--until-time <time>', 'return to the state at this time, e.g. 2026-12-18T15:13:00Z')
    .option('--until-scn <scn>', 'return to the state at this SCN')
    .option('--once', 'skip a tenant that was already rewound to that time (default with a pattern or --all)')
    .option('--again', 'rewind such a tenant again, removing its commits since (default with one name)')
    .option('--except <names>', 'with a pattern or --all: leave out these tenants, separated by commas')
    .description('Return the tables and rows of a tenant to an earlier time; a second rewind undoes it')
    .examples('tenant rewind orders --until-time 2026-12-18T15:13:00Z --config site-a.yaml')
    .runOnServer(
      onEachTenant(rewind, { isSkipped: result => (result as RewindOutcome).wasRewound === true }),
    );

  withSelection(withTarget(tenant.command('limit')))
    .option('--size <size>', "a size such as 2GiB; none; or default, for the server's tenant.sizeBytesMax")
    .description("Show or set the size beyond which a tenant's database refuses to grow")
    .examples('tenant limit orders --size 2GiB --config site-a.yaml')
    .runOnServer(
      onEachTenant(async ({ api, output }, name, { size }: { size?: string }) => {
        if (size !== undefined) await api.call('tenant-limit-set', { name, bytes: limitOf(size) });
        const limit = await api.call('tenant-limit', { name });
        const text = limit.bytes === 0 ? 'no size limit' : `limited to ${bytesText(limit.bytes)}`;
        output.result(
          { ok: true, tenant: name, ...limit },
          `${name}: ${text}${limit.isDefault ? ' (default)' : ''}`,
        );
      }),
    );
}

interface RewindOptions extends UntilOptions {
  readonly once?: boolean;
  readonly again?: boolean;
}

async function rewind(
  { api, output }: CommandContext,
  name: string,
  options: RewindOptions,
  isOneOfMany: boolean,
): Promise<void> {
  const untilScn = untilScnOf(options);
  if (untilScn === undefined) throw usageError('specify --until-time or --until-scn');
  if (options.once && options.again) throw usageError('specify --once or --again, not both');
  const once = options.once ?? (isOneOfMany && !options.again);
  const outcome = await api.call('tenant-rewind', { name, untilScn, once }, output.progress);
  const { undoScn, wasRewound = false, warnings } = outcome;
  const [{ untilTime, text }, undoTime] = [untilReport(untilScn), momentText(undoScn)];
  output.result({ ok: true, tenant: name, untilScn, untilTime, undoScn, undoTime, wasRewound, warnings }, [
    wasRewound
      ? `${name}: already rewound to that time, at ${undoTime}; --again would remove its commits since`
      : `${name}: rewound to ${text}`,
    ...warnings.map(warning => `Warning: ${warning}`),
    `To undo: obstandby tenant rewind ${name} --until-scn ${undoScn}`,
  ]);
}

function limitOf(text: string): number | null {
  if (text === 'default') return null;
  const bytes = text === 'none' ? 0 : parseSize(text);
  if (bytes === null) throw usageError('--size takes a size such as 2GiB, none or default');
  return bytes;
}
