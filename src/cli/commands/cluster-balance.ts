/** `obstandby cluster balance`: spreads replicas and leaders over the servers. */
import { type BalanceOutcome, balanceParallelDefault } from '../../api/cluster/balance-operations.ts';
import { countText } from '../../base/quantities.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { usageError } from '../exit-codes.ts';
import { table } from '../output.ts';
import type { Lines } from '../text/printable.ts';

interface BalanceOptions {
  readonly plan?: boolean;
  readonly parallel: string;
  readonly schedule?: string;
  readonly timeZone?: string;
}

export function addBalance(cluster: CliCommand): void {
  withTarget(cluster.command('balance'))
    .option('--plan', 'show the moves without making them')
    .option('--parallel <count>', 'tenants to move at a time', String(balanceParallelDefault))
    .option(
      '--schedule <when>',
      'balance at an interval or by a cron expression; off also stops a running balance',
    )
    .option('--time-zone <name>', 'time zone of the cron expression (default: UTC)')
    .description('Spread replicas and busy leaders evenly over the servers of each zone')
    .examples('cluster balance --plan --config server-1.yaml', "cluster balance --schedule '0 3 * * *'")
    .runOnServer(async ({ api, output }, options: BalanceOptions) => {
      const { plan: planOnly = false, schedule: when, timeZone } = options;
      const parallel = Number(options.parallel);
      if (when !== undefined) {
        if (planOnly) throw usageError('specify --plan or --schedule, not both');
        await api.call('cluster-balance-schedule', { when, timeZone, parallel });
        output.result({ ok: true, when }, `Balance schedule: ${when}`);
        return;
      }
      if (timeZone !== undefined) throw usageError('--time-zone requires --schedule');
      const outcome = await api.call('cluster-balance', { planOnly, parallel }, output.progress);
      output.result({ ok: true, planOnly, ...outcome }, balanceText(outcome, planOnly));
    });
}

function balanceText({ moves, servers, schedule }: BalanceOutcome, planOnly: boolean): Lines {
  const planned = moves.map(({ tenant, kind, from, to }) => [tenant, kind, from, to]);
  const shares = servers.map(({ address, zone, before, after }) => [
    address,
    zone,
    ...(['replicas', 'leaders', 'busyLeaders'] as const).map(key => `${before[key]} → ${after[key]}`),
  ]);
  const unused = servers.filter(({ zone }) =>
    servers.every(other => other.zone !== zone || other.after.replicas === 0),
  );
  return [
    ...(planOnly && moves.length > 0 ? [table(['TENANT', 'MOVE', 'FROM', 'TO'], planned), ''] : []),
    table(['SERVER', 'ZONE', 'REPLICAS', 'LEADERS', 'BUSY LEADERS'], shares),
    `${countText(moves.length, 'move')} ${planOnly ? 'planned' : 'made'}`,
    ...new Set(
      unused.map(
        ({ zone }) =>
          `No tenant has a full replica in ${zone}. To use it: obstandby tenant alter NAME --locality …`,
      ),
    ),
    ...(schedule === null ? [] : [`Balance schedule: ${schedule.when} (${schedule.timeZone})`]),
  ];
}
