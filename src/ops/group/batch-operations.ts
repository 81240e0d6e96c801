/**
 * Makes a group one unit in a role change of many tenants. The first call for a member runs the group's role
 * change, and every member gets its own part of the outcome.
 */
import type { GroupOutcome } from '../../api/site/group-types.ts';
import type { ServerOperations } from '../../api/operations.ts';
import type { FailoverOutcome, StepReport, SwitchoverOutcome, TenantInfo } from '../../api/tenant-types.ts';
import { ObError, reviveError } from '../../base/errors.ts';
import type { GroupRequest } from './group-control.ts';

export type ChangeGroup = (request: GroupRequest) => Promise<GroupOutcome>;

export interface RoleOperations extends Pick<ServerOperations, 'resume' | 'rollback'> {
  switchover(
    name: string,
    options: { planOnly: boolean },
  ): Promise<Pick<SwitchoverOutcome, 'steps' | 'newEpoch'>>;
  activateStandby: ServerOperations['activateStandby'];
}

/**
 * `groups`: the site's tenants by group. A member whose group is only partly `selected` is asked alone, and
 * refuses with the command for its group.
 */
export function withGroups(
  operations: RoleOperations & Pick<ServerOperations, 'tenant'>,
  changeGroup: ChangeGroup,
  groups: ReadonlyMap<string | null, readonly TenantInfo[]>,
  selected: readonly TenantInfo[],
): RoleOperations {
  const groupOf = new Map<string, string>();
  for (const [group, members] of groups)
    if (group !== null && members.every(member => selected.includes(member)))
      for (const { name } of members) groupOf.set(name, group);
  const runs = new Map<string, Promise<GroupOutcome>>();

  /** Null for a tenant that is asked alone. */
  async function change(
    tenant: string,
    kind: GroupRequest['kind'],
    options: Partial<GroupRequest> = {},
  ): Promise<(FailoverOutcome & { readonly steps: StepReport[] }) | null> {
    const name = groupOf.get(tenant);
    if (name === undefined) return null;
    const defaults = { planOnly: false, maxLagMs: null, force: false, overrides: [] };
    const run = runs.get(`${kind} ${name}`) ?? changeGroup({ ...defaults, ...options, name, kind });
    runs.set(`${kind} ${name}`, run);
    const { members, certificate } = await run;
    const own = members.find(member => member.tenant === tenant);
    if (own?.error !== undefined) throw reviveError(own.error);
    if (own === undefined && kind === 'rollback') throw new ObError('OBS_ROLE_NOTHING_TO_DO', { tenant });
    return {
      steps: [...(own?.steps ?? [])],
      certificate: certificate?.members.find(each => each.tenant === tenant) ?? null,
    };
  }

  return {
    resume: async name => (await change(name, 'resume'))?.steps ?? operations.resume(name),
    rollback: async name => (await change(name, 'rollback'))?.steps ?? operations.rollback(name),
    switchover: async (name, options) => {
      const outcome = await change(name, 'switchover', options);
      if (outcome === null) return operations.switchover(name, options);
      return { steps: outcome.steps, newEpoch: (await operations.tenant(name)).roleEpoch };
    },
    activateStandby: async (name, options) => {
      const { verify: planOnly, maxLagMs, force, overrides = [], silent, decidedAt } = options;
      const outcome = await change(name, 'failover', {
        planOnly,
        maxLagMs,
        force,
        overrides,
        ...(silent && { silent }),
        ...(decidedAt && { decidedAt }),
      });
      if (outcome === null) return operations.activateStandby(name, options);
      const { unfencedArchive, damage } = await operations.tenant(name);
      return { ...outcome, ...(unfencedArchive && { unfencedArchive }), ...(damage && { damage }) };
    },
  };
}
