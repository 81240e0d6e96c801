/** Runs a role change for many tenants: at the server if it has such an operation, or else from here. */
import type { BatchReport } from '../api/site/site-types.ts';
import { type RoleAction, roleActionsAt } from '../api/status/role-actions.ts';
import {
  type ActionResult,
  batchParallelDefault,
  runBatch,
  selectTenants,
  type TenantOutcome,
} from '../api/tenant-batch.ts';
import type { TenantInfo } from '../api/tenant-types.ts';
import { failedSteps } from '../client/failed-steps.ts';
import { api } from './live.ts';
import { changeRole, groupOf, type Outcome, type Request } from './role-changes.ts';

/** A site's rollback plans only interrupted changes, and not the logs that an operator has sealed. */
export const runsAtServer = (
  action: RoleAction,
  isInterrupted: boolean,
): action is 'switchover' | 'failover' | 'resume' | 'rollback' =>
  action === 'rollback' ? isInterrupted : ['switchover', 'failover', 'resume'].includes(action);

export async function changeRoles(
  pattern: string,
  isInterrupted: boolean,
  request: Request,
  onProgress: (ended: number, total: number) => void = () => {},
): Promise<readonly TenantOutcome[]> {
  const { action, guards, planOnly } = request;
  if (runsAtServer(action, isInterrupted))
    return api.call('site-role-change', { ...guards, kind: action, pattern, planOnly }, report => {
      const { ended, total } = report as BatchReport;
      onProgress(ended, total);
    });
  const [all, site] = await Promise.all([api.call('tenant-list', {}), api.call('site-status', {})]);
  const actionsOf = roleActionsAt(all, site);
  const selected = selectTenants(all, pattern);
  const names = new Set(selected.map(({ name }) => name));
  const groups = new Map<string, Promise<Outcome>>();
  const change = async (info: TenantInfo): Promise<ActionResult> => {
    const group = groupOf(action, info);
    if (!actionsOf(info).includes(action))
      return { state: 'skipped', detail: 'its role or state does not allow this' };
    if (group?.members.some(member => !names.has(member)))
      return { state: 'skipped', detail: `not all of its group ${group.name} matches` };
    const running = groups.get(group?.name ?? '') ?? changeRole(info, request);
    if (group !== undefined) groups.set(group.name, running);
    const { steps } = await running;
    const [failed] = failedSteps(steps);
    if (failed !== undefined) return { state: planOnly ? 'failed' : 'incomplete', detail: failed.detail };
    const detail = action === 'reinstate' ? (steps[0]?.detail ?? '') : '';
    return { state: planOnly ? 'planned' : 'done', detail };
  };
  return runBatch(selected, change, {
    parallel: batchParallelDefault,
    now: () => performance.now(),
    onOutcome: (_outcome, ended, total) => onProgress(ended, total),
  });
}
