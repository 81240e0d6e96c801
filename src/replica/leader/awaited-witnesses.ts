/** Tells from a leader's refusal whether a decision of the site could open its tenant. Pure. */
import { transitionMs } from '../../base/limits.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { isArchiveFailure } from '../../role/archive-failure.ts';
import type { RoleView } from '../../role/core.ts';
import { decidedOrder } from '../../role/row.ts';
import { slowRestartCheckMs } from '../limits.ts';
import { isConfirming } from './next-step.ts';

export interface CheckSituation {
  readonly view: RoleView;
  /** The location of the tenant's archive, without keys. */
  readonly archive: string | null;
  readonly termMs: number;
  readonly isWithheld: boolean;
}

export const withheldText =
  "the site's decision to open leaves it out, because a witness had shown it to be replaced or an older copy";

export type WitnessInfo = Pick<TenantInfo, 'awaited' | 'objection'>;

export function witnessInfo(situation: CheckSituation): WitnessInfo {
  const info = byRefusal(situation);
  return situation.isWithheld && info.awaited !== undefined ? { objection: withheldText } : info;
}

function byRefusal({ view, archive, termMs }: CheckSituation): WitnessInfo {
  const { row, writesRefused: refusal } = view;
  if (refusal === null) return {};
  const { code, message, details } = refusal;
  // The first round reports nothing until a request to a silent archive has timed out.
  if (isConfirming(view))
    return termMs < (archive === null ? transitionMs : slowRestartCheckMs)
      ? {}
      : { awaited: { archive, sites: [], isPending: true } };
  if (code === 'OBS_ROLE_DATA_OLDER' || code === 'OBS_ROLE_ARCHIVE_NEWER') return { objection: message };
  if (typeof details['objection'] === 'string') return { objection: details['objection'] };
  if (code !== 'OBS_ROLE_FENCE_PENDING')
    return decidedOrder(row) !== undefined && isArchiveFailure(refusal)
      ? { awaited: { archive, sites: [] } }
      : {};
  const { sites, isRefusing, archive: unread } = details;
  // An interrupted failover has a better next step: to repeat it.
  if (typeof sites !== 'string' || isRefusing === true || row.operation?.kind === 'activate') return {};
  return {
    awaited: {
      archive: typeof unread === 'string' ? unread : null,
      sites: sites === '' ? [] : sites.split(' '),
    },
  };
}
