/** `obstandby tenant rewind|limit`: the commands on the content of a tenant's database. */
import { momentText } from '../../base/moment.ts';
import { bytesText } from '../../base/quantities.ts';
import { parseSize } from '../../base/size.ts';
import { withSelection } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { onEachTenant } from '../batch/each-tenant.ts';
import { usageError } from '../exit-codes.ts';
import { type UntilOptions, untilReport, untilScnOf } from '../options/times.ts';

export function addTenantData(tenant: CliCommand): void {
  withSelection(withTarget(tenant.command('rewind')))
    .option('--until-time <time>', 'return to the state at this time, e.g. 2026-12-18T15:13:00Z')
    .option('--until-scn <scn>', 'return to the state at this SCN')
    .description('Return the tables and rows of a tenant to an earlier time; a second rewind undoes it')
    .examples('tenant rewind orders --until-time 2026-12-18T15:13:00Z --config site-a.yaml')
    .runOnServer(
      onEachTenant(async ({ api, output }, name, options: UntilOptions) => {
        const untilScn = untilScnOf(options);
        if (untilScn === undefined) throw usageError('specify --until-time or --until-scn');
        const { undoScn, warnings } = await api.call('tenant-rewind', { name, untilScn });
        const { untilTime, text } = untilReport(untilScn);
        output.result(
          { ok: true, tenant: name, untilScn, untilTime, undoScn, undoTime: momentText(undoScn), warnings },
          [
            `${name}: rewound to ${text}`,
            ...warnings.map(warning => `Warning: ${warning}`),
            `To undo: obstandby tenant rewind ${name} --until-scn ${undoScn}`,
          ].join('\n'),
        );
      }),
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

function limitOf(text: string): number | null {
  if (text === 'default') return null;
  const bytes = text === 'none' ? 0 : parseSize(text);
  if (bytes === null) throw usageError('--size takes a size such as 2GiB, none or default');
  return bytes;
}
