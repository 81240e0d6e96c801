/** Summarizes one tenant for the overview. Pure. */
import { type Finding, healthOf } from '../../api/status/findings.ts';
import { lagsOf } from '../../api/status/lags.ts';
import type { Lag, TenantSummary } from '../../api/status/overview-types.ts';
import { isUnprotected } from '../../api/status/site-attention.ts';
import type { Answer } from '../../api/status/survival-types.ts';
import { knowsRole } from '../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';

export interface TenantContext {
  /** Milliseconds since 1970. */
  readonly time: number;
  readonly trend: TenantSummary['trend'];
  readonly survival: TenantSummary['survival'];
  /** Its findings, most urgent first. */
  readonly findings: readonly Finding[];
  /** The index of the cause that explains its own finding. */
  readonly cause: number | undefined;
  readonly actions: TenantSummary['actions'];
}

export function summarize(
  info: TenantInfo,
  { time, trend, survival, findings, cause, actions }: TenantContext,
): TenantSummary {
  const backupTime = info.archive?.lastBackupTime ?? null;
  const { archive } = lagsOf(info);
  const atRisk = dataAtRisk(info, survival.site);
  const [finding] = findings;
  return {
    tenantId: info.tenantId,
    name: info.name,
    role: knowsRole(info) ? info.role : null,
    health: healthOf(findings),
    isUnprotected: isUnprotected(info),
    survival,
    problem: finding?.problem ?? null,
    ...(finding?.summary !== undefined && { summary: finding.summary }),
    nextStep: finding?.nextStep ?? null,
    ...(finding?.area === 'tenant' && cause !== undefined && { cause }),
    ...(finding?.transition !== undefined && { isPassing: true }),
    actions,
    atRisk,
    databaseBytes: info.databaseBytes ?? null,
    archiveLag: archive,
    backupAgeSeconds: backupTime === null ? null : Math.max(0, Math.floor(time / 1e3 - backupTime / 1e6)),
    trend:
      atRisk === null && info.standby === null && info.followers.every(({ ackedScn }) => ackedScn === 0)
        ? []
        : trend,
  };
}

/** Without followers, only the site's answer knows whether the archive leads to a copy elsewhere. */
function dataAtRisk(info: TenantInfo, { lossSeconds }: Answer): Lag | null {
  const { atRisk } = lagsOf(info);
  if (atRisk === null || info.role !== 'PRIMARY' || info.followers.length > 0) return atRisk;
  return lossSeconds === undefined ? null : { ...atRisk, seconds: lossSeconds };
}
