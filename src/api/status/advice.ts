/** The next step that a tenant's status suggests. Programs decide by its code, and people read its text. */
import { leaseWaitStep } from '../../base/catalogue/failover.ts';
import type { TenantInfo } from '../tenant-types.ts';

/** Who ends the condition that each code describes. */
const endedBy = {
  'wait-for-backup': 'server',
  'wait-for-divergence': 'server',
  'wait-for-lease': 'server',
  'wait-for-pairing': 'server',
  'wait-for-restart-check': 'server',
  'wait-for-revocation': 'server',
  'wait-for-role-change': 'server',
  'archive-corrupt': 'operator',
  'archive-diverged': 'operator',
  'archive-needs-backup': 'operator',
  'archive-not-set-up': 'operator',
  'archive-unavailable': 'operator',
  'archive-unfenced': 'operator',
  'clock-behind': 'operator',
  damaged: 'operator',
  diverged: 'operator',
  'failed-to-open': 'operator',
  'group-stalled': 'operator',
  'no-replica': 'operator',
  'no-source': 'operator',
  'primary-elsewhere': 'operator',
  'primary-sealed': 'operator',
  'restart-check-unanswered': 'operator',
  'restored-copy': 'operator',
  'role-change-unfinished': 'operator',
  'servers-unreachable': 'operator',
  'source-failing': 'operator',
  stuck: 'operator',
  superseded: 'operator',
  'writes-refused': 'operator',
} as const satisfies Record<string, 'server' | 'operator'>;

export type AdviceCode = keyof typeof endedBy;

export interface Advice {
  readonly code: AdviceCode;
  readonly text: string;
}

/** The status that a cold replica has stored may have no code. Its wording then stands in for one. */
type ReportedAdvice = Pick<TenantInfo, 'nextStep' | 'nextStepCode'>;

/** Whether the reported condition ends without an operator. */
export const advisesWaiting = ({ nextStep, nextStepCode }: ReportedAdvice): boolean =>
  nextStepCode === undefined ? nextStep?.startsWith('Wait') === true : endedBy[nextStepCode] === 'server';

/** Whether a failover waits for the other site's lease to be revoked. */
export const awaitsRevocation = ({ nextStep, nextStepCode }: ReportedAdvice): boolean =>
  nextStepCode === undefined ? nextStep === leaseWaitStep : nextStepCode === 'wait-for-revocation';
