/** Summarizes one tenant for the overview, and finds what is wrong with it now. Pure. */
import type { JobInfo } from '../../api/job-types.ts';
import { atRiskWarningSeconds, lagsOf } from '../../api/lags.ts';
import type { Health, Lag, TenantSummary } from '../../api/overview-types.ts';
import { isUnprotected } from '../../api/site-attention.ts';
import { attention } from '../../api/tenant-attention.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { secondsText } from '../../base/quantities.ts';

export interface TenantContext {
  /** milliseconds since 1970 */
  readonly time: number;
  readonly trend: TenantSummary['trend'];
  readonly survival: TenantSummary['survival'];
  /** its failed and overdue jobs */
  readonly jobs: readonly JobInfo[];
}

export function summarize(info: TenantInfo, { time, trend, survival, jobs }: TenantContext): TenantSummary {
  const backupTime = info.archive?.lastBackupTime ?? null;
  const { atRisk, archive } = lagsOf(info);
  const finding = findingOf(info, atRisk) ?? jobFinding(jobs);
  return {
    tenantId: info.tenantId,
    name: info.name,
    role: info.roleEpoch === 0 ? null : info.role,
    health: finding?.health ?? 'ok',
    isUnprotected: isUnprotected(info),
    survival,
    problem: finding?.problem ?? null,
    nextStep: info.nextStep ?? finding?.nextStep ?? null,
    atRisk,
    archiveLag: archive,
    backupAgeSeconds: backupTime === null ? null : Math.max(0, Math.floor(time / 1e3 - backupTime / 1e6)),
    trend,
  };
}

interface Finding {
  readonly health: Health;
  readonly problem: string;
  readonly nextStep?: string;
}

function findingOf(info: TenantInfo, atRisk: Lag | null): Finding | null {
  const { name, role, followers, archive } = info;
  const problem = attention(info);
  if (problem !== '') return { health: info.dormant === undefined ? 'critical' : 'warning', problem };
  if (role === 'PRIMARY' && followers.length === 0 && archive?.state !== 'DOING')
    return {
      health: 'warning',
      problem: 'no standby is connected and nothing is archived',
      nextStep: `At another site, start its standby or run obstandby standby create ${name}. Or archive it: obstandby archive dest ${name} URI, then obstandby archive start ${name}.`,
    };
  if (followers.some(({ connected }) => !connected))
    return {
      health: 'warning',
      problem: 'a standby is not connected',
      nextStep: `Run obstandby status ${name} at the standby's site to see why.`,
    };
  if (atRisk === null) return { health: 'warning', problem: 'the lag is unknown' };
  if (atRisk.seconds > atRiskWarningSeconds)
    return { health: 'warning', problem: `the closest copy is ${secondsText(atRisk.seconds)} behind` };
  return null;
}

function jobFinding([job]: readonly JobInfo[]): Finding | null {
  if (job === undefined) return null;
  return {
    health: 'warning',
    problem: `the ${job.kind} job ${job.failed ? 'failed' : 'is overdue'}`,
    nextStep: `See why with obstandby jobs history ${job.tenant}.`,
  };
}
