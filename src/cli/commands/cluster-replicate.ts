/** `obstandby cluster replicate`: gives every tenant three full replicas, after a cluster has grown. */
import type { PlacedTenant, ServerInfo } from '../../api/cluster/cluster-types.ts';
import { type ActionResult, batchParallelDefault, type TenantOutcome } from '../../api/tenant-batch.ts';
import { parallelOf, reportOutcomes, runWithProgress, type SelectionOptions } from '../batch/batch.ts';
import { inRounds } from '../batch/rounds.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { listAllOption } from '../text/abridge.ts';

const fullReplicas = 3;

type Plan =
  { readonly locality: string } | { readonly state: 'skipped' | 'incomplete'; readonly detail: string };

/** Keeps every replica, and adds full ones in zones where the tenant has none. */
export function replicationPlan(tenant: PlacedTenant, servers: readonly ServerInfo[]): Plan {
  const { locality, previousLocality, replicas, arbitration } = tenant;
  if (previousLocality !== null)
    return { state: 'incomplete', detail: 'its locality is changing; see obstandby tenant jobs' };
  const missing = fullReplicas - replicas.filter(({ type }) => type === 'FULL').length;
  if (missing <= 0) return { state: 'skipped', detail: `has ${locality}` };
  if (arbitration !== 'DISABLED') return { state: 'skipped', detail: 'uses the arbiter' };
  const hosts = servers.filter(server => replicas.some(({ nodeId }) => nodeId === server.nodeId));
  const free = servers
    .filter(({ status, stopTime }) => status === 'ACTIVE' && stopTime === null)
    .map(({ zone }) => zone)
    .filter(zone => hosts.every(host => host.zone !== zone));
  const zones = [...new Set(free)].sort().slice(0, missing);
  // Two replicas would stop the tenant when either server fails.
  if (zones.length < missing)
    return {
      state: 'incomplete',
      detail: 'too few other zones have a running server; add one with obstandby invite server ZONE',
    };
  return { locality: [locality, ...zones.map(zone => `FULL{1}@${zone}`)].join(', ') };
}

export function addReplicate(cluster: CliCommand): void {
  withTarget(cluster.command('replicate'))
    .option('--parallel <count>', `tenants to work on at a time (default: ${batchParallelDefault})`)
    .option(...listAllOption)
    .description('Add full replicas in other zones until sys and every tenant have three')
    .examples('cluster replicate')
    .runOnServer(async ({ api, output }, options: SelectionOptions) => {
      const { tenants, servers } = await api.call('cluster-status', {});
      const kept = tenants.filter(({ status }) => status !== 'DROPPING');
      const replicate = async (tenant: PlacedTenant): Promise<ActionResult> => {
        const plan = replicationPlan(tenant, servers);
        if ('state' in plan) return plan;
        await api.call('tenant-alter', { name: tenant.name, ...plan }, () => {});
        return { state: 'done', detail: plan.locality };
      };
      const list = async (): Promise<readonly PlacedTenant[]> =>
        (await api.call('cluster-status', {})).tenants;
      const outcomes: TenantOutcome[] = [];
      const late = await inRounds(kept, list, async some => {
        outcomes.push(...(await runWithProgress(output, some, parallelOf(options), replicate)));
      });
      return reportOutcomes(output, [...outcomes, ...late]);
    });
}
