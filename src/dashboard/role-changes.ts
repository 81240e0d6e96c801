/** The role changes that the dashboard offers: what each does, and its requests for one tenant or group. */
import type { GroupOutcome } from '../api/site/group-types.ts';
import type { RoleAction } from '../api/status/role-actions.ts';
import type { Progress, StepReport, TenantInfo } from '../api/tenant-types.ts';
import { certificateText, groupCertificateText, groupCutText } from '../client/certificate-text.ts';
import { isWhole, reinstateLines } from '../client/reinstate-text.ts';
import type { Guards } from './failover-guards.tsx';
import { api } from './live.ts';

export interface Outcome {
  readonly steps: readonly StepReport[];
  readonly detail?: string;
}

interface Words {
  /** On its button. */
  readonly label: string;
  /** On the button for all tenants, and in "Start …". */
  readonly noun: string;
  /** `whom` is one tenant, a group, or "the matching tenants". */
  readonly effect: (whom: string, site: string) => string;
}

export const actionWords: Readonly<Record<RoleAction, Words>> = {
  switchover: {
    label: 'Switchover',
    noun: 'switchover',
    effect: (whom, site) =>
      `${site} becomes the primary of ${whom}, and the current primary follows it. No data is lost.`,
  },
  'to-standby': {
    label: 'Begin switchover',
    noun: 'first half',
    effect: (whom, site) =>
      `${site} stops the writes of ${whom}. No site takes them until you finish the switchover at the other site.`,
  },
  'to-primary': {
    label: 'Finish switchover',
    noun: 'second half',
    effect: (whom, site) =>
      `${site} becomes the primary of ${whom}. The old primary has stopped writing, so no data is lost.`,
  },
  reinstate: {
    label: 'Reinstate',
    noun: 'reinstatement',
    effect: (whom, site) =>
      `${site} follows the new primary of ${whom} again. It first saves, as SQL, the commits that this primary lacks.`,
  },
  resume: {
    label: 'Resume',
    noun: 'resume',
    effect: whom => `Finishes the interrupted role change of ${whom}.`,
  },
  rollback: {
    label: 'Roll back',
    noun: 'rollback',
    effect: whom =>
      `Undoes the unfinished role change of ${whom}, unless the new primary has already opened.`,
  },
  failover: {
    label: 'Failover',
    noun: 'failover',
    effect: (whom, site) =>
      `${site} becomes the primary of ${whom} without the old primary. Commits that have not arrived here are lost.`,
  },
};

/** The members of a group change their roles together, but are reinstated one by one. */
export const groupOf = (action: RoleAction, { group }: TenantInfo): TenantInfo['group'] =>
  action === 'reinstate' ? undefined : group;

export const hasPlan = (action: RoleAction): boolean => action !== 'resume' && action !== 'rollback';

export interface Request {
  readonly action: RoleAction;
  readonly guards: Guards;
  /** Runs only the checks, if the change has any. */
  readonly planOnly: boolean;
}

const line = (step: string, state: StepReport['state'], detail: string): StepReport => ({
  step,
  site: '',
  state,
  detail,
  ms: 0,
});

export async function changeRole(info: TenantInfo, request: Request, progress?: Progress): Promise<Outcome> {
  const { action, guards, planOnly } = request;
  const { name } = info;
  if (planOnly && !hasPlan(action)) return { steps: [] };
  if (action === 'reinstate') {
    const outcome = await api.call('reinstate', { name, planOnly }, progress);
    const state = planOnly ? 'planned' : isWhole(outcome) ? 'done' : 'failed';
    return { steps: [line(name, state, reinstateLines(outcome, planOnly).join('; '))] };
  }
  if (info.group !== undefined) {
    const input = { ...guards, name: info.group.name, kind: action, planOnly };
    return groupOutcome(await api.call('group-role-change', input, progress));
  }
  switch (action) {
    case 'switchover':
      return api.call('switchover', { name, planOnly }, progress);
    case 'to-standby':
      return { steps: await api.call('switchover-to-standby', { name, verify: planOnly }, progress) };
    case 'to-primary':
      return { steps: await api.call('switchover-to-primary', { name, verify: planOnly }, progress) };
    case 'failover': {
      const input = { ...guards, name, verify: planOnly };
      const { steps, certificate, damage } = await api.call('failover', input, progress);
      const detail = certificateText(certificate) + (damage === undefined ? '' : `\n${damage.message}`);
      return planOnly ? { steps } : { steps, detail };
    }
    case 'resume':
      return { steps: await api.call('resume', { name }, progress) };
    case 'rollback':
      return { steps: await api.call('rollback', { name }, progress) };
  }
}

function groupOutcome({ members, cut, certificate }: GroupOutcome): Outcome {
  const steps = members.flatMap(({ tenant, steps: own, error }) =>
    error === undefined
      ? own
          .filter(({ state }) => state !== 'planned')
          .map(each => ({ ...each, step: `${tenant} ${each.step}` }))
      : line(tenant, 'failed', `${error.message}. ${error.hint}`),
  );
  if (cut !== undefined) steps.push(line('Keeps', 'planned', groupCutText(cut)));
  const errors = members.flatMap(({ error }) =>
    error === undefined ? [] : `${error.message}. ${error.hint}`,
  );
  const details = [...(certificate === undefined ? [] : [groupCertificateText(certificate)]), ...errors];
  return { steps, ...(details.length > 0 && { detail: details.join('\n') }) };
}
