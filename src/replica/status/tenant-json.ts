/**
 * Renders a tenant's state as the released JSON, which has the same fields in every state. This is the only
 * source of placeholders, and `stateOf` must recognise each state by them. Pure.
 */
import type { Advice } from '../../api/status/advice.ts';
import type { TenantState } from '../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { unreachable } from '../../base/assert.ts';
import { lsn, roleEpoch, scn, scnUnlimited, wallMicros } from '../../base/scalars.ts';

const withoutLeader = {
  roleEpoch: roleEpoch(0),
  logMode: 'NOARCHIVELOG',
  standby: null,
  archive: null,
  followers: [],
} as const satisfies Partial<TenantInfo>;

/** The fields of a tenant whose log and database cannot be read here. */
export const withoutReplica = {
  ...withoutLeader,
  role: 'STANDBY',
  switchoverStatus: 'NORMAL',
  syncScn: scn(0),
  replayableScn: scn(0),
  readableScn: scn(0),
  recoveryUntilScn: scnUnlimited,
  log: {
    accessMode: 'RAW_WRITE',
    proposalId: 0,
    beginLsn: lsn(0),
    endLsn: lsn(0),
    endScn: scn(0),
    checksum: 0,
    proposalHistory: [],
  },
  applied: { lsn: lsn(0), checkpointLsn: lsn(0) },
} as const satisfies Partial<TenantInfo>;

/** The server that gathers the reports adds the placement. */
const commonFields = (
  advice: Advice | null,
): Pick<TenantInfo, 'failure' | 'placement' | 'nextStep' | 'nextStepCode'> => ({
  failure: null,
  placement: null,
  nextStep: advice?.text ?? null,
  ...(advice && { nextStepCode: advice.code }),
});

export function tenantJson(state: TenantState): TenantInfo {
  switch (state.kind) {
    case 'leading':
    case 'cold':
      return { ...state.report, ...commonFields(state.advice) };
    case 'following':
      return { ...state.report, ...withoutLeader, ...commonFields(state.advice) };
    case 'dormant': {
      const { tenant, role, databaseBytes } = state;
      const mayBePrimary = role === null || role.role === 'PRIMARY';
      return {
        ...tenant,
        ...withoutReplica,
        ...role,
        ...commonFields(null),
        writesRefused: mayBePrimary ? 'the tenant has not been opened since its server started' : null,
        settling: true,
        dormant: 'unopened',
        databaseBytes,
      };
    }
    case 'failed': {
      const { tenant, role, failure } = state;
      return {
        ...tenant,
        ...withoutReplica,
        ...role,
        ...commonFields({ code: 'failed-to-open', text: failure.hint }),
        failure,
        writesRefused: `the tenant failed to open: ${failure.code}: ${failure.message}`,
        settling: false,
      };
    }
    case 'unreachable':
      return {
        ...state.tenant,
        ...withoutReplica,
        ...commonFields(state.advice),
        createTime: wallMicros(0),
        writesRefused: state.why,
        // Servers that have just started report in a moment.
        settling: state.advice.code === 'servers-unreachable',
      };
    default:
      return unreachable(state);
  }
}
