/** Judges how well one tenant is protected against the loss of its primary's site. Pure. Must never report an unknown lag as zero. */
import type { JobInfo } from '../../api/job-types.ts';
import type { Health, Lag, Lags, TenantSummary } from '../../api/overview-types.ts';
import { isUnprotected } from '../../api/site-attention.ts';
import { attention } from '../../api/tenant-attention.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { secondsText } from '../../base/quantities.ts';
import { atRiskWarningSeconds } from '../limits.ts';

/** A standby reports its own lag. A primary reports that of its closest standby, from the acknowledgements. */
export function lagsOf({ log, syncScn, standby, archive, followers, role, roleEpoch }: TenantInfo): Lags {
  const behind = (lsn: number | undefined, scn: number | undefined): Lag | null => {
    // A server of an older release does not report every position.
    if (lsn === undefined || scn === undefined || scn === 0) return null;
    const bytes = Math.max(0, log.endLsn - lsn);
    return { bytes, seconds: bytes === 0 ? 0 : Math.max(0, log.endScn - scn, syncScn - scn) / 1e6 };
  };
  if (standby !== null) {
    const [transport, flush, apply] = [standby.lag.transport, standby.lag.flush, standby.lag.apply].map(
      ({ seconds, bytes }) => (seconds === null || bytes === null ? null : { seconds, bytes }),
    );
    return {
      atRisk: flush ?? null,
      transport: transport ?? null,
      flush: flush ?? null,
      apply: apply ?? null,
      archive: null,
    };
  }
  if (role !== 'PRIMARY' || roleEpoch === 0)
    return { atRisk: null, transport: null, flush: null, apply: null, archive: null };
  const flush = least(followers.map(({ ackedLsn, ackedScn }) => behind(ackedLsn, ackedScn)));
  const apply = least(followers.map(({ appliedLsn, appliedScn }) => behind(appliedLsn, appliedScn)));
  const archived = behind(archive?.archivedLsn ?? undefined, archive?.checkpointScn);
  // What an interrupted archive holds may not be restorable.
  const atRisk = least([flush, archive?.state === 'DOING' ? archived : null]);
  return { atRisk, transport: null, flush, apply, archive: archived };
}

const least = (lags: readonly (Lag | null)[]): Lag | null =>
  lags.filter(lag => lag !== null).sort((one, other) => one.bytes - other.bytes)[0] ?? null;

export interface TenantContext {
  /** milliseconds since 1970 */
  readonly time: number;
  readonly trend: TenantSummary['trend'];
  /** its failed and overdue jobs */
  readonly jobs: readonly JobInfo[];
}

export function summarize(info: TenantInfo, { time, trend, jobs }: TenantContext): TenantSummary {
  const backupTime = info.archive?.lastBackupTime ?? null;
  const { atRisk, archive } = lagsOf(info);
  const finding = findingOf(info, atRisk) ?? jobFinding(jobs);
  return {
    tenantId: info.tenantId,
    name: info.name,
    role: info.roleEpoch === 0 ? null : info.role,
    health: finding?.health ?? 'ok',
    isUnprotected: isUnprotected(info),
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
