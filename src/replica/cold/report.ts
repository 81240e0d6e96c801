/**
 * The status of a cold tenant: what its leader reported last, brought up to date with what the root service
 * has said on its behalf since. Pure. Must never advance an SCN for a record that is only pending.
 */
import type { ProtectionInfo } from '../../api/site/protection-types.ts';
import type { Advice } from '../../api/status/advice.ts';
import type { FollowingState, LeaderReport, LedState } from '../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { LogState } from '../../base/log-access.ts';
import { type NodeId, type Scn, scn, type WallMicros, wallMicros } from '../../base/scalars.ts';
import { isReaderUser } from '../../codec/pinned-user.ts';
import { lowered, settingOf } from '../../role/protection/record.ts';
import {
  type ColdEntry,
  type ColdHead,
  type ColdRecord,
  type ColdSite,
  watermarkKeyOf,
} from '../../sys/cold-record.ts';
import { archiveAdvice } from '../leader/archive-step.ts';
import { withheldText } from '../leader/awaited-witnesses.ts';
import { tenantJson } from '../status/tenant-json.ts';
import { sitePollSilenceMs } from './limits.ts';
import type { RestartForecast } from './restart-forecast.ts';

/** What each replica keeps from the moment at which it closed. */
export interface ColdSnapshot {
  readonly info: TenantInfo;
  readonly log: LogState;
}

export interface ColdStanding {
  readonly entry: ColdEntry;
  readonly head: ColdHead;
  /** The server that would be elected. It reports the tenant as a leader does. */
  readonly speaker: NodeId;
  /** A primary that would not open, because its standby has not responded since the site restarted. */
  readonly isUnconfirmed: boolean;
  readonly forecast: RestartForecast;
  /** The paired site responds to site polls. */
  readonly isHeard: boolean;
}

export const isHeard = ({ contacts }: ColdSite, peer: string | null, now: WallMicros): boolean =>
  Math.abs(now - (contacts[peer ?? '']?.time ?? 0)) <= sitePollSilenceMs * 1_000;

/** When a cold standby last knew that it had every commit of its primary. */
export function lastContactOf({ isPending, peer, time }: ColdRecord, { contacts }: ColdSite): WallMicros {
  const polled = isPending === true ? undefined : contacts[peer ?? '']?.time;
  return polled !== undefined && polled > time ? polled : time;
}

/**
 * Corrects the last status of a tenant whose role has changed while it was cold. A standby learns of the
 * newest backup from its primary, because it does not inspect the archive.
 */
function inRole(last: LeaderReport, { role, asks, archived, end }: ColdEntry): LeaderReport {
  const info: LeaderReport =
    asks === 'handover' ? { ...last, switchoverStatus: 'PREPARE SWITCHING TO PRIMARY' } : last;
  if (archived === undefined) return info;
  const { location, ...backup } = archived;
  const round = { dest: location.replace(/\?.*$/, ''), roundId: 0, pieceId: 0, comment: '' };
  const isShared = last.archive?.dest === round.dest;
  const ownTime = (isShared ? last.archive?.lastBackupTime : null) ?? 0;
  const lastBackupTime = ownTime > (backup.lastBackupTime ?? 0) ? wallMicros(ownTime) : backup.lastBackupTime;
  if (role === last.role)
    return role !== 'PRIMARY' && isShared && last.archive !== null
      ? { ...info, archive: { ...last.archive, lastBackupTime } }
      : info;
  const archive: LeaderReport['archive'] =
    role === 'PRIMARY'
      ? { ...round, ...backup, state: 'DOING', checkpointScn: end.scn, archivedLsn: end.lsn }
      : { ...round, lastBackupTime, state: 'PREPARE', checkpointScn: scn(0), archivedLsn: null };
  return { ...info, logMode: 'ARCHIVELOG', archive };
}

/**
 * The form in which a leader's last state is stored. It has no code of advice, because the replica derives
 * its next step again.
 */
export function storedInfo(state: LedState): ColdSnapshot['info'] {
  const { nextStepCode: _code, ...info } = tenantJson(state);
  return info;
}

export function coldState(stored: ColdSnapshot['info'], standing: ColdStanding, now: WallMicros): LedState {
  const { role, epoch } = standing.entry;
  // A leader on a stalled server can cool while it waits for a turn to renew its lease. That wait is over.
  const { dormant: _dormant, ...lasting } = stored;
  const last = inRole(lasting, standing.entry);
  const isPrimary = role === 'PRIMARY';
  const report = isPrimary ? primaryReport(last, standing) : standbyReport(last, standing, now);
  return {
    kind: 'cold',
    report: {
      ...report,
      role,
      roleEpoch: epoch,
      log: { ...report.log, accessMode: isPrimary ? 'APPEND' : 'RAW_WRITE' },
      replayableScn: report.syncScn,
      readableScn: report.syncScn,
      ...protectionOf(last, standing),
      cold: true,
    },
    advice: isPrimary ? primaryAdvice(report, standing) : standbyAdvice(report, standing),
  };
}

function primaryAdvice({ name, archive }: LeaderReport, { forecast }: ColdStanding): Advice | null {
  if (forecast.site === null && forecast.archive === null)
    return archive?.fault === 'unavailable' ? archiveAdvice(name, archive) : null;
  const open = `obstandby tenant open ${name}`;
  const text =
    forecast.site === null
      ? `Make the archive readable again. If you are sure that no other site was promoted: ${open}`
      : `Bring that site back. If it is lost and was not promoted: ${open}`;
  return { code: 'restart-check-unanswered', text };
}

function standbyAdvice({ name, standby }: LeaderReport, standing: ColdStanding): Advice | null {
  if (standing.isHeard) return null;
  const isReader = isReaderUser(/ USER=([^@]*)/.exec(standby?.source ?? '')?.[1] ?? '');
  const ifLost = isReader ? '' : ` If that site is lost: obstandby failover ${name}`;
  return { code: 'source-failing', text: `Check the primary's site and the network.${ifLost}` };
}

/** The logs are equal, so the level is the mode. Maximum availability degrades only when the tenant wakes. */
function protectionOf(last: LeaderReport, { entry, isHeard }: ColdStanding): { protection?: ProtectionInfo } {
  if (entry.protection === undefined || entry.owes?.standby) return {};
  const setting = (entry.asks === 'decided' ? lowered : settingOf)(entry.protection);
  const { degraded = [] } = last.protection ?? {};
  const protection = { ...setting, level: setting.mode, degraded, waitedMs: 0, standby: null, problem: null };
  if (setting.mode === 'maximum-performance') return { protection };
  if (entry.role !== 'PRIMARY')
    return {
      protection: { ...protection, ...(isHeard ? { isAwaited: true } : { level: 'resynchronization' }) },
    };
  const problem = isHeard ? null : `standby site ${entry.peer} does not respond`;
  return { protection: { ...protection, standby: entry.peer, problem } };
}

/** The other replicas report what followers do, so that a sum over servers counts the tenant once. */
export function asFollower({ report }: LedState): FollowingState {
  const { protection: _protection, awaited: _awaited, objection: _objection, ...shared } = report;
  const writesRefused = report.role === 'PRIMARY' ? 'another server leads the tenant when it wakes' : null;
  return { kind: 'following', report: { ...shared, writesRefused, settling: true }, advice: null };
}

const advanced = (from: Scn, { isPending }: ColdEntry, to = 0): Scn =>
  isPending === true ? from : scn(Math.max(from, to));

function primaryReport(last: LeaderReport, standing: ColdStanding): LeaderReport {
  const { entry, head, isUnconfirmed } = standing;
  const { peer, end, owes } = entry;
  const watermark = head.archives[watermarkKeyOf(entry) ?? ''];
  const isCovered = watermark !== undefined && watermark.upTo >= entry.change && !owes?.archive;
  const problem = watermark?.problem ?? null;
  const follower = (site: string): LeaderReport['followers'][number] => ({
    address: entry.takenFrom ?? last.followers[0]?.address ?? '',
    site,
    connected: standing.isHeard,
    ackedLsn: end.lsn,
    ackedScn: end.scn,
    appliedLsn: end.lsn,
    appliedScn: end.scn,
    ackedTime: head.contacts[site]?.time ?? null,
  });
  const caughtUpFollowers = peer === null || entry.isOrdered ? [] : [follower(peer)];
  return {
    ...last,
    syncScn: advanced(last.syncScn, entry, isUnconfirmed ? 0 : head.scn),
    standby: null,
    followers: owes?.standby ? last.followers : caughtUpFollowers,
    archive: last.archive && {
      ...last.archive,
      checkpointScn: advanced(last.archive.checkpointScn, entry, isCovered ? watermark.scn : 0),
      ...(problem !== null && { state: 'INTERRUPTED', comment: problem, fault: 'unavailable' }),
      ...(watermark?.errorCode !== undefined && { errorCode: watermark.errorCode }),
    },
    ...restartCheckInfo(standing),
    ...failoverInfo(entry),
  };
}

/** A cold standby had every commit at its last contact with the primary. */
function failoverInfo({ failedOver, epoch, end }: ColdEntry): Pick<LeaderReport, 'failover'> {
  if (failedOver === undefined) return {};
  const keptScn = scn(Math.max(end.scn, failedOver.heardAt ?? 0));
  const { time, isCertified } = failedOver;
  return { failover: { epoch, time, keptScn, lostTransactions: null, ...(isCertified && { isCertified }) } };
}

function restartCheckInfo({ entry, forecast }: ColdStanding): Partial<LeaderReport> {
  const { site, archive, isPending, isWithheld } = forecast;
  if (site === null && archive === null) return {};
  const waiting = [
    ...(site === null ? [] : [`site ${site}`]),
    ...(archive === null ? [] : [`archive ${archive}`]),
  ];
  const refusal = { writesRefused: `the restart check waits for ${waiting.join(' and ')}` };
  if (entry.isDoubted === true)
    return { ...refusal, objection: `site ${entry.peer} has reported that it is primary or being promoted` };
  if (isWithheld) return { ...refusal, objection: withheldText };
  return {
    ...refusal,
    awaited: { archive, sites: site === null ? [] : [site], ...(isPending && { isPending }) },
  };
}

function standbyReport(last: LeaderReport, standing: ColdStanding, now: WallMicros): LeaderReport {
  const { entry, head } = standing;
  const contact = entry.isPending === true ? undefined : head.contacts[entry.peer ?? ''];
  const datumTime = lastContactOf(entry, head);
  const lag = { bytes: 0, seconds: Math.max(0, now - datumTime) / 1e6 };
  return {
    ...last,
    syncScn: advanced(last.syncScn, entry, contact?.scn),
    followers: [],
    standby: {
      source: entry.givenTo === undefined ? null : `SERVICE=${entry.givenTo}`,
      applyDelayMs: 0,
      ...last.standby,
      sourceSite: entry.peer ?? undefined,
      transport: 'network',
      syncStatus: standing.isHeard ? 'NORMAL' : 'CHECK NETWORK',
      comment: standing.isHeard ? '' : 'the site of its primary does not respond',
      lag: { transport: lag, flush: lag, apply: lag, datumTime },
    },
  };
}
