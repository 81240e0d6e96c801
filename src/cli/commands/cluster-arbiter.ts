/** `obstandby cluster arbiter add|replace|remove|status`: manages the arbitration service of a cluster. */
import type { ArbitrationInfo, ServerEventInfo } from '../../api/cluster/cluster-types.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { exitCodes } from '../exit-codes.ts';
import { table } from '../output.ts';
import type { Lines } from '../text/printable.ts';

const eventsShown = 10;

export function addArbiterOf(cluster: CliCommand): void {
  const arbiter = cluster
    .command('arbiter')
    .description('Manage the arbiter that votes for tenants with 2 or 4 full replicas');

  withTarget(arbiter.command('add'))
    .argument('<host:port>', 'address of a process started with obstandby arbiter')
    .description('Register an arbiter with this cluster; the sys tenant uses it immediately')
    .examples('cluster arbiter add 10.0.9.1:2887 --config server-1.yaml')
    .runOnServer(async ({ api, output }, server: string) => {
      await api.call('cluster-arbiter-add', { server }, output.progress);
      output.result(
        { ok: true, arbiter: server },
        `Arbiter ${server} added. To enable it for a tenant: obstandby tenant alter TENANT --arbitration on`,
      );
    });

  withTarget(arbiter.command('replace'))
    .argument('<old>', 'address of the current arbiter')
    .argument(
      '<new>',
      'address of the new arbiter; repeat the old address if the arbiter lost its data directory',
    )
    .description('Replace the arbiter for every tenant that uses it')
    .examples('cluster arbiter replace 10.0.9.1:2887 10.0.9.2:2887 --config server-1.yaml')
    .runOnServer(async ({ api, output }, old: string, server: string) => {
      const { left } = await api.call('cluster-arbiter-replace', { old, server }, output.progress);
      output.result({ ok: true, arbiter: server, left }, left ?? `Arbiter replaced by ${server}`);
      return left === null ? exitCodes.done : exitCodes.incomplete;
    });

  withTarget(arbiter.command('remove'))
    .argument('<host:port>')
    .description('Remove the arbiter from this cluster; refused while a user tenant uses it')
    .examples('cluster arbiter remove 10.0.9.1:2887 --config server-1.yaml')
    .runOnServer(async ({ api, output }, server: string) => {
      const { left } = await api.call('cluster-arbiter-remove', { server }, output.progress);
      output.result({ ok: true, left }, left ?? 'Arbiter removed');
      return left === null ? exitCodes.done : exitCodes.incomplete;
    });

  withTarget(arbiter.command('status'))
    .description('Show arbiter connectivity, the tenants that use it, and recent degradations')
    .examples('cluster arbiter status --config server-1.yaml')
    .runOnServer(async ({ api, output }) => {
      const info = await api.call('cluster-arbiter-status', {});
      const events = (await api.call('cluster-events', {})).filter(({ module }) => module === 'ARBITRATION');
      output.result({ ...info, events }, statusText(info, events));
    });
}

function statusText(info: ArbitrationInfo, events: readonly ServerEventInfo[]): Lines {
  const { service, problem, policy, tenants, servers, streams } = info;
  if (service === null)
    return 'No arbiter is registered. To add one: obstandby cluster arbiter add HOST:PORT';
  const heard = servers.filter(({ status }) => status === 'ACTIVE').length;
  const rows = tenants.map(({ tenantId, tenant, state, timeoutMs, detail }) => {
    const known = streams.find(stream => stream.tenantId === tenantId);
    const degraded = known?.degraded.length ?? 0;
    return [tenant, state, `${timeoutMs / 1000} s`, degraded === 0 ? '' : `${degraded} degraded`, detail];
  });
  const lines = events.slice(-eventsShown).map(({ time, event, address, tenantId, detail }) => {
    const tenant = tenants.find(each => each.tenantId === tenantId)?.tenant ?? String(tenantId);
    const at = new Date(time / 1000).toISOString();
    return `${at}  ${event} of ${String(detail['replica'] ?? '?')} in ${tenant}, by ${address}`;
  });
  return [
    `Arbiter ${service.address}, reachable from ${heard} of ${servers.length} servers; ${policy}`,
    ...(problem === null ? [] : [`  → ${problem}`]),
    '',
    table(['TENANT', 'ARBITRATION', 'TIMEOUT', '', ''], rows),
    ...(lines.length === 0 ? [] : ['', ...lines]),
  ];
}
