/**
 * The states in which a tenant is reported. Each has only the facts that are known in it.
 *
 * The released JSON, `TenantInfo`, has the same fields in every state. `replica/status/tenant-json.ts` fills
 * the unknown ones with placeholders, and the functions here recognise those in the JSON of any release.
 */
import type { ReplicaFailure, TenantInfo } from '../tenant-types.ts';
import type { Advice } from './advice.ts';

export type TenantIdentity = Pick<TenantInfo, 'tenantId' | 'name' | 'incarnation' | 'createTime' | 'status'>;

/** What a leader knows. Only it reads the role row, and runs the archiver and the links to other sites. */
export type LeaderReport = Omit<TenantInfo, 'nextStep' | 'nextStepCode' | 'failure' | 'placement'>;

/** What any open replica knows. */
export type ReplicaReport = Omit<
  LeaderReport,
  'roleEpoch' | 'logMode' | 'standby' | 'archive' | 'followers' | 'protection' | 'awaited' | 'objection'
>;

/** A cold tenant has no leader. The server that would be elected reports as one. */
export interface LedState {
  readonly kind: 'leading' | 'cold';
  readonly report: LeaderReport;
  readonly advice: Advice | null;
}

export interface FollowingState {
  readonly kind: 'following';
  readonly report: ReplicaReport;
  readonly advice: Advice | null;
}

/** The replica has not been opened since its server started. */
interface DormantState {
  readonly kind: 'dormant';
  readonly tenant: TenantIdentity;
  /** Null until it has been read from the sys tenant. */
  readonly role: Pick<TenantInfo, 'role' | 'switchoverStatus'> | null;
  readonly databaseBytes: number | undefined;
}

interface FailedState {
  readonly kind: 'failed';
  readonly tenant: TenantIdentity;
  /** From when the replica was last open, or null if that is unavailable. */
  readonly role: Pick<TenantInfo, 'role' | 'switchoverStatus' | 'roleEpoch' | 'recoveryUntilScn'> | null;
  readonly failure: ReplicaFailure;
}

/** No server reports the tenant, so only the topology knows of it. */
interface UnreachableState {
  readonly kind: 'unreachable';
  readonly tenant: Omit<TenantIdentity, 'createTime'>;
  readonly why: string;
  readonly advice: Advice;
}

export type TenantState = LedState | FollowingState | DormantState | FailedState | UnreachableState;

/**
 * Whether the report is based on the tenant's role row. Without that, its epoch is a placeholder, and so may
 * its role be. Real epochs begin at 1.
 */
export const knowsRole = ({ roleEpoch }: Pick<TenantInfo, 'roleEpoch'>): boolean => roleEpoch > 0;

/** The state that a report was rendered from. */
export function stateOf(info: TenantInfo): TenantState['kind'] {
  if (info.failure !== null) return 'failed';
  if (info.dormant === 'unopened') return 'dormant';
  if (knowsRole(info)) return info.cold === true ? 'cold' : 'leading';
  return info.createTime === 0 ? 'unreachable' : 'following';
}

/** Whether the role is only a placeholder. An unopened tenant refuses writes unless it is a known standby. */
export const hasUnknownRole = (info: TenantInfo): boolean =>
  stateOf(info) === 'unreachable' ||
  (stateOf(info) === 'dormant' && info.role === 'STANDBY' && info.writesRefused !== null);

/** Whether the report is a leader's, so that its standbys and its archive are real too. */
export const isLed = (info: TenantInfo): boolean => knowsRole(info) && info.failure === null;

/** Whether it is a former primary that has sealed its log for a switchover, and follows no new one yet. */
export const isSealed = ({ role, switchoverStatus, nextStepCode }: TenantInfo): boolean =>
  role === 'STANDBY' && switchoverStatus === 'NORMAL' && nextStepCode === 'role-change-unfinished';
