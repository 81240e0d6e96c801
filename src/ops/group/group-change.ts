/**
 * A group's part in a role change of many tenants. The first request of a member runs the group's role
 * change, and every member gets its own part of the outcome.
 */
import type { ServerOperations } from '../../api/operations.ts';
import type { GroupOutcome } from '../../api/site/group-types.ts';
import type { FailoverOutcome, StepReport, SwitchoverOutcome } from '../../api/tenant-types.ts';
import { ObError, reviveError } from '../../base/errors.ts';
import type { GroupRequest } from './group-control.ts';

export type ChangeGroup = (request: GroupRequest) => Promise<GroupOutcome>;

type MemberOutcome = FailoverOutcome & { readonly steps: StepReport[] };

export class GroupChange {
  readonly name: string;
  readonly #changeGroup: ChangeGroup;
  readonly #runs = new Map<GroupRequest['kind'], Promise<GroupOutcome>>();

  constructor(changeGroup: ChangeGroup, name: string) {
    this.#changeGroup = changeGroup;
    this.name = name;
  }

  /** Throws the member's own error. Null if the change did not concern the member. */
  async change(
    tenant: string,
    kind: GroupRequest['kind'],
    options: Partial<GroupRequest> = {},
  ): Promise<MemberOutcome | null> {
    const defaults = { planOnly: false, maxLagMs: null, force: false, overrides: [] };
    const run = this.#runs.get(kind) ?? this.#changeGroup({ ...defaults, ...options, name: this.name, kind });
    this.#runs.set(kind, run);
    const { members, certificate } = await run;
    const own = members.find(member => member.tenant === tenant);
    if (own?.error !== undefined) throw reviveError(own.error);
    const ownCertificate = certificate?.members.find(each => each.tenant === tenant) ?? null;
    if (own === undefined && ownCertificate === null) return null;
    return { steps: [...(own?.steps ?? [])], certificate: ownCertificate };
  }
}

export interface RoleOperations extends Pick<ServerOperations, 'resume' | 'rollback' | 'activateStandby'> {
  switchover(
    name: string,
    options: { planOnly: boolean },
  ): Promise<Pick<SwitchoverOutcome, 'steps' | 'newEpoch'>>;
}

/** The role changes of a group's members, in the form in which a single tenant has them. */
export function memberOperations(
  operations: Pick<ServerOperations, 'tenant'>,
  group: GroupChange,
): RoleOperations {
  return {
    resume: async name => (await group.change(name, 'resume'))?.steps ?? [],
    rollback: async name => {
      const outcome = await group.change(name, 'rollback');
      if (outcome === null) throw new ObError('OBS_ROLE_NOTHING_TO_DO', { tenant: name });
      return outcome.steps;
    },
    switchover: async (name, options) => {
      const steps = (await group.change(name, 'switchover', options))?.steps ?? [];
      return { steps, newEpoch: (await operations.tenant(name)).roleEpoch };
    },
    activateStandby: async (name, options) => {
      const { verify: planOnly, maxLagMs, force, overrides = [], silent, decidedAt } = options;
      const outcome = await group.change(name, 'failover', {
        planOnly,
        maxLagMs,
        force,
        overrides,
        ...(silent && { silent }),
        ...(decidedAt && { decidedAt }),
      });
      const { unfencedArchive, damage } = await operations.tenant(name);
      return {
        ...(outcome ?? { steps: [], certificate: null }),
        ...(unfencedArchive && { unfencedArchive }),
        ...(damage && { damage }),
      };
    },
  };
}
