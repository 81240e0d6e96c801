/** Waits until sites work again after a start, a restart or a role change. */
import assert from 'node:assert/strict';
import type { ClusterInfo } from '../../src/api/cluster/cluster-types.ts';
import type { TenantInfo } from '../../src/api/tenant-types.ts';
import type { Lsn, TenantId } from '../../src/base/scalars.ts';
import type { LocalCluster } from '../../src/lab/local-cluster.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { until } from './wait.ts';

/**
 * Resolves when every running server of each site reports that:
 * - `sys` and every tenant have a leader, which all running replicas know;
 * - those replicas are intact, and have the log that their leader had when the wait first saw it;
 * - primaries accept writes, standbys follow their source, and no role change is in progress.
 */
export async function settled(...sites: readonly (LocalCluster | LocalSite)[]): Promise<void> {
  for (const site of sites) {
    const targets = new Map<TenantId, Lsn>();
    await until(`${site.name} has settled`, async () => {
      const servers = 'running' in site ? site.running : [site];
      assert(servers.length > 0, 'no server is running');
      const views = await Promise.all(servers.map(({ api }) => api.call('cluster-status', {})));
      const running = new Set(views.map(({ self }) => self));
      for (const view of views) checkReplicas(view, running, targets);
      for (const { api } of servers)
        for (const tenant of await api.call('tenant-list', {})) checkRole(tenant);
    });
  }
}

function checkReplicas(view: ClusterInfo, running: ReadonlySet<string>, targets: Map<TenantId, Lsn>): void {
  assert(view.problem === null, `the root service is unavailable: ${view.problem}`);
  for (const { nodeId, address, status } of view.servers)
    assert(!running.has(nodeId) || status === 'ACTIVE', `${address} is ${status}`);
  assert(view.tenants.length > 0, 'a server does not know sys yet');
  for (const { tenantId, name, replicas: placed } of view.tenants) {
    const replicas = view.replicas.filter(replica => replica.tenantId === tenantId);
    const leader = replicas.find(({ role }) => role === 'LEADER');
    assert(leader, `${name} has no leader`);
    const target = targets.get(tenantId) ?? leader.endLsn;
    targets.set(tenantId, target);
    for (const { nodeId } of placed.filter(each => running.has(each.nodeId))) {
      const replica = replicas.find(each => each.nodeId === nodeId);
      const subject = `the replica of ${name} on ${nodeId}`;
      assert(replica && !replica.isImpaired && !replica.dormant, `${subject} is not open and intact`);
      assert(replica.leader === leader.nodeId, `${subject} does not know its leader`);
      // A rewind can move the leader's end back.
      assert(replica.endLsn >= Math.min(target, leader.endLsn), `${subject} has not caught up`);
    }
  }
}

function checkRole(tenant: TenantInfo): void {
  const { name, status, switchoverStatus, standby, writesRefused } = tenant;
  assert(status === 'NORMAL', `${name} is in status ${status}`);
  assert(!tenant.settling && !tenant.dormant, `${name} is still starting`);
  assert(switchoverStatus === 'NORMAL', `${name} is in a role change: ${switchoverStatus}`);
  if (tenant.role === 'PRIMARY') assert(writesRefused === null, `${name} refuses writes: ${writesRefused}`);
  else
    assert(
      standby?.syncStatus === 'NORMAL',
      `${name} does not follow: ${standby?.syncStatus} ${standby?.comment}`,
    );
}
