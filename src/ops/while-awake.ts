/**
 * The one way in which an operation reaches a tenant's leader. It wakes the tenant as far as the operation's
 * route asks, and keeps it warm until the operation ends, so handlers need not know about cold tenants.
 *
 * Must never refuse an operation because a wake is stuck: it may be the one that repairs the tenant. After a
 * bounded wait, the handler judges the tenant as it would a warm one in that state.
 */
import type { WakeStage } from '../api/operation-row.ts';
import { ObError } from '../base/errors.ts';
import { admitPollMs, tenantOpenMs } from '../base/limits.ts';
import type { TenantId } from '../base/scalars.ts';
import { standbyReturnMs } from '../cluster/limits.ts';
import { protectionOf } from '../role/protection/record.ts';
import { decidedOrder } from '../role/row.ts';
import type { TenantHost } from '../replica/host.ts';
import type { TenantLeader } from '../replica/leader/tenant-leader.ts';
import { isSettling } from '../replica/status/replica-state.ts';
import type { UserTenant } from '../replica/user-tenant.ts';
import type { TenantRegistry } from '../replica/lifecycle/tenant-registry.ts';

/** Throws as `TenantRegistry.get` does, and OBS_TENANT_NOT_LEADER, before `work` has begun. */
export type WhileAwake = <Result>(
  tenant: string | TenantId,
  stage: WakeStage,
  work: (tenant: UserTenant) => Promise<Result>,
  demand?: 'client' | 'guest',
) => Promise<Result>;

export function wakeGate(host: TenantHost, registry: TenantRegistry): WhileAwake {
  return async (key, stage, work, demand = 'client') => {
    const replica = registry.replica(key);
    if (replica === undefined) throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: key });
    const { name } = replica.file.tenant;
    registry.want(key, demand);
    await replica.dormant?.opened.promise;
    const tenant = replica.userTenant;
    if (tenant === undefined)
      throw registry.absence(name) ?? new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
    const end = tenant.beginOperation();
    try {
      await tenant.whenAwake(demand);
      await reach(host, tenant, stage);
      if (stage !== 'elected') tenant.lead();
      return await work(tenant);
    } finally {
      end();
    }
  };
}

async function reach(host: TenantHost, tenant: UserTenant, stage: WakeStage): Promise<void> {
  const { replica, record } = tenant;
  const { waits } = replica;
  const isWaking = (tenant.wake?.stage ?? null) !== null;
  await waits.until(
    tenantOpenMs,
    () => tenant.leadership !== null || !replica.leads || replica.problem !== null,
  );
  if (stage === 'elected' || stage === 'leading' || !isWaking) return;

  const leader = tenant.lead();
  await waits.until(tenantOpenMs, () => leader.isClosed || replica.problem !== null || hasTakenRole(leader));
  if (stage === 'serving') return;

  // `waits` is not notified when a connection to another site changes, so the waits below poll.
  await waits.until(standbyReturnMs, () => leader.isClosed || !awaitsSource(leader), admitPollMs);
  if (stage === 'following' || !leader.serves) return;

  const standbys = await host.store.followers(record.id);
  const isConnected = ({ site }: { site: string }): boolean =>
    host.followers(record.incarnation).some(each => each.site === site && each.connected);
  await waits.until(standbyReturnMs, () => leader.isClosed || standbys.every(isConnected), admitPollMs);
}

/**
 * Whether a woken leader has taken up its role as primary or standby. Also true once it is known that it
 * cannot, for example because its restart check gets no response, so that the caller stops waiting.
 */
function hasTakenRole(leader: TenantLeader): boolean {
  if (leader.isTakingRole) return false;
  const { pull } = leader;
  const { row } = leader.role.view();
  if (row.switchoverStatus !== 'NORMAL' || row.fenced !== null || decidedOrder(row) !== undefined)
    return true;
  return row.role === 'PRIMARY' ? !isSettling(leader) : row.role !== 'STANDBY' || pull.status() !== null;
}

/**
 * Whether a woken standby should still wait for its source's first report. That report tells the standby
 * whether the primary's commits wait for it.
 */
function awaitsSource({ pull, standbyProtection, role }: TenantLeader): boolean {
  const { row } = role.view();
  const pulling = pull.status();
  if (row.role !== 'STANDBY' || pulling === null || !pull.source?.service) return false;
  const { status, transport } = pulling;
  if (status === 'RESTORE SUSPEND') return false;
  if (transport === 'network') return standbyProtection.report === null;
  const isConnecting =
    pull.awaitsSource ||
    pull.session.connection !== null ||
    status === 'NOT AVAILABLE' ||
    status === 'WAIT LOG STREAM CREATED';
  // A standby whose stored mode makes commits wait for it is given the full wait, even after a failed login.
  // Otherwise the operation would run without the report, and bypass the guards that depend on it.
  return isConnecting || protectionOf(row).mode !== 'maximum-performance';
}
