/** Collects the state of a local replica, without blocking, for `status`, views and metrics. */
import type { Advice } from '../../api/status/advice.ts';
import type { Obstacle } from '../../api/status/readiness.ts';
import type {
  FollowingState,
  LeaderReport,
  LedState,
  ReplicaReport,
  TenantIdentity,
  TenantState,
} from '../../api/status/tenant-state.ts';
import type { ArchivedLife, TenantInfo } from '../../api/tenant-types.ts';
import { locationToRepeat } from '../../archive/store/location.ts';
import { scnAheadMsMax } from '../../base/limits.ts';
import type { LogState } from '../../base/log-access.ts';
import { momentText } from '../../base/moment.ts';
import { lsn, type Scn, scn, scnUnlimited, wallMicros } from '../../base/scalars.ts';
import { digestedBytesMax, digestOf } from '../../base/statement-digest.ts';
import type { EndedWork } from '../../tenant/engine.ts';
import { culpritShownMs } from '../../tenant/isolation/limits.ts';
import { signInFlightMs } from '../../role/limits.ts';
import { primarySiteOf } from '../../role/failover/primary-watch.ts';
import { forGroup } from '../../role/group/membership.ts';
import { archiveToFence, notTriedYet } from '../../role/fencing/late-fence.ts';
import { isDropped, isUnfinished, type RoleRow } from '../../role/row.ts';
import { restoreSourceText } from '../../standby/restore-source.ts';
import { type StandbyLag, unknownLag } from '../../standby/sync-status.ts';
import type { StoredRestoreSource, StoredTenant } from '../../sys/sys-store.ts';
import { type FailedTenant, failureInfo } from '../lifecycle/failed-tenant.ts';
import type { TenantHost } from '../host.ts';
import { archiveAdvice } from '../leader/archive-step.ts';
import {
  isConfirming,
  isUnanswered,
  roleAdvice,
  type TenantSituation,
  unarchivedSince,
} from '../leader/next-step.ts';
import type { TenantLeader } from '../leader/tenant-leader.ts';
import type { HostedReplica } from '../lifecycle/hosted-replica.ts';
import { promisedArchiveFailure } from '../sites/promised-archives.ts';
import type { UserTenant } from '../user-tenant.ts';
import { archivedLife } from './archived-life.ts';
import { tenantJson } from './tenant-json.ts';

/** A primary acknowledges nothing while its server lacks the site's lease of automatic failover. */
export function withLease({ siteLease }: TenantHost, state: LedState): LedState {
  const { kind, report } = state;
  if (report.role !== 'PRIMARY' || report.writesRefused !== null || siteLease.isHeld) return state;
  return {
    kind,
    report: { ...report, lacksLease: true, writesRefused: 'no lease, so no write is acknowledged' },
    advice: {
      code: 'wait-for-lease',
      text: 'Wait for the lease of automatic failover. To see why it is missing, run obstandby status.',
    },
  };
}

/** Returns undefined for a replica that is being created or dropped, and for a follower unless asked. */
export function replicaState(
  host: TenantHost,
  replica: HostedReplica,
  withFollowers: boolean,
): TenantState | undefined {
  const cold = replica.cold && host.cold().state(replica.id, withFollowers);
  if (cold !== undefined) return cold;
  const { dormant, userTenant, failed, file } = replica;
  if (dormant !== undefined) {
    if (!withFollowers) return undefined;
    const { role, databaseBytes } = dormant;
    return {
      kind: 'dormant',
      tenant: identityOf({ ...file.tenant, status: 'NORMAL' }),
      role: role && { role: role.role, switchoverStatus: role.switchoverStatus },
      databaseBytes,
    };
  }
  if (userTenant === undefined) return failed && failedState(failed);
  return withFollowers || userTenant.leadership !== null ? openState(host, userTenant) : undefined;
}

export const failedState = ({ record, row, failure }: FailedTenant): TenantState => ({
  kind: 'failed',
  tenant: identityOf(record),
  role: row && {
    role: row.role,
    switchoverStatus: row.switchoverStatus,
    roleEpoch: row.epoch,
    recoveryUntilScn: row.recoveryUntilScn,
  },
  failure: failureInfo(record.name, failure),
});

/** The JSON of an open replica. */
export const tenantInfo = (host: TenantHost, userTenant: UserTenant): TenantInfo =>
  tenantJson(openState(host, userTenant));

const openState = (host: TenantHost, userTenant: UserTenant): LedState | FollowingState =>
  userTenant.leadership === null
    ? withLocalFacts(userTenant, { kind: 'following', report: followerReport(userTenant), advice: null })
    : leadingState(host, userTenant, userTenant.leadership);

export const leadingState = (host: TenantHost, userTenant: UserTenant, leadership: TenantLeader): LedState =>
  withLease(host, withLocalFacts(userTenant, roleState(host, userTenant, leadership)));

function identityOf(record: Omit<StoredTenant, 'pageBytes'>): TenantIdentity {
  const { id: tenantId, name, incarnation, createTime, status } = record;
  return { tenantId, name, incarnation, createTime, status };
}

/** Adds what does not depend on leadership: size, damage, and whether the replica is stuck or waking. */
function withLocalFacts<State extends LedState | FollowingState>(
  userTenant: UserTenant,
  state: State,
): State {
  const { replica } = userTenant;
  const { damageInfo: damage, damagesFound } = replica;
  const storage = replica.hasEngine ? replica.engine.state() : undefined;
  const report: ReplicaReport = {
    ...state.report,
    databaseBytes: storage && storage.databasePages * storage.pageBytes,
    ...(storage?.usage && { usage: storage.usage }),
    ...(replica.log.isDormant && { dormant: 'unelected' }),
    ...(replica.hasEngine && endedWorkerInfo(replica.engine.endedWork)),
    damagesFound,
  };
  const running = replica.hasEngine ? replica.engine.running : undefined;
  if (damage === null && running?.isStuck === true) {
    const statement =
      running.sql === undefined ? null : digestOf(running.sql.slice(0, digestedBytesMax), true);
    const stuck = { seconds: Math.floor(running.ms / 1_000), statement };
    return { ...state, report: { ...report, stuck }, advice: stuckAdvice };
  }
  if (damage === null) return { ...state, report: { ...report, ...coolingInfo(userTenant, state) } };
  const writesRefused = report.role === 'PRIMARY' ? damage.message : report.writesRefused;
  const advice: Advice = { code: 'damaged', text: damage.hint };
  return { ...state, report: { ...report, damage, writesRefused, settling: false }, advice };
}

function endedWorkerInfo(work: EndedWork | undefined): Pick<ReplicaReport, 'endedWorker'> {
  if (work === undefined || work.agoMs >= culpritShownMs) return {};
  const { agoMs, ...facts } = work;
  return { endedWorker: { ...facts, secondsAgo: Math.floor(agoMs / 1_000) } };
}

const stuckAdvice: Advice = {
  code: 'stuck',
  text: 'Other tenants are not affected. Let it finish, or end it without effect with KILL QUERY.',
};

function coolingInfo(
  { wake, staysWarm, leadership }: UserTenant,
  { kind, report, advice }: LedState | FollowingState,
): Pick<TenantInfo, 'waking' | 'staysWarm'> {
  const standby = kind === 'following' ? null : report.standby;
  const isConnecting = standby?.syncStatus === 'NOT AVAILABLE' && standby.source !== null;
  // While the restart check runs, the advice is only to wait.
  const isChecking = report.settling && leadership !== null && isConfirming(leadership.role.view());
  const isUnderWay = isChecking || (advice === null && (report.settling || isConnecting));
  if (wake?.wasCold === true && wake.isOnTime && isUnderWay) return { waking: true };
  return staysWarm === null ? {} : { staysWarm };
}

function roleState(host: TenantHost, userTenant: UserTenant, leadership: TenantLeader): LedState {
  const { record, log, replica } = userTenant;
  const { role, pull, archive } = leadership;
  const { row, writesRefused } = role.view();
  const state = log.state();
  // An engine that is being reopened is shown with its last position.
  const applied = replica.apply.applied;
  const {
    appliedLsn = applied.lsn,
    readableScn = applied.scn,
    checkpointLsn = lsn(0),
  } = replica.hasEngine ? replica.engine.state() : {};
  const status = pull.status();
  const isStandby = row.role !== 'PRIMARY';
  const obstacle = isStandby ? failoverObstacle(host, userTenant, leadership) : null;
  const isClosed = isStandby && row.fenced === null && isDropped(row) && pull.source?.service === null;
  const primaryLife =
    status === null || row.fenced !== null || isClosed
      ? undefined
      : archivedLife(status, pull.lastMessage, host.settings.archiveLagTargetMs, host.clock.wall());
  const awaitsPromotion =
    status?.archiveSign?.isSealed === true && pull.source?.service === null && row.sealed === null;
  const pairedArchive = pull.source?.location === null ? pull.pairedArchive : null;
  const followers = host.followers(record.incarnation);
  // The site that has taken over was a standby of this one until then.
  const primarySite = isStandby ? (row.sealed?.target?.site ?? primarySiteOf(row)) : null;
  const sourceSite = host.siteNames.siteAt(pull.source?.service?.addresses ?? []);
  const isDownstream = ({ site, connected }: (typeof followers)[number]): boolean =>
    connected || !isStandby || (site !== primarySite && site !== sourceSite);
  // A closed SCN may be past a recovery target that was set later.
  const bounded = (closed: Scn, last: Scn): Scn =>
    scn(Math.max(last, Math.min(closed, row.recoveryUntilScn)));
  const shownScn = bounded(replica.scns.readable, readableScn);
  const syncScn = bounded(replica.scns.end.scn, state.end.scn);
  const aheadMs = (syncScn - host.clock.wall()) / 1_000;
  const isAhead = aheadMs > scnAheadMsMax;
  const archived = archiveInfo(leadership);
  const advice: Advice | null =
    roleAdvice({
      name: record.name,
      view: role.view(),
      source:
        pull.source === null
          ? null
          : sourceSituation(host, leadership, awaitsPromotion ? undefined : primaryLife),
      destination: archive.dest === null ? undefined : locationToRepeat(archive.dest.location),
      isClosed,
      beginLsn: state.beginLsn,
      hasHeard: pull.contact().time !== null || row.primary !== null,
      unarchived: unarchivedHere(leadership),
      pairedForMs:
        pull.pairedArchive === null ? undefined : (host.clock.wall() - (row.opening?.time ?? 0)) / 1_000,
      needsLease: host.siteLease.isRequired,
      followers,
    }) ??
    (awaitsPromotion && isStandby && !isUnfinished(row) ? promotionAdvice(record.name) : null) ??
    stallAdvice(row, replica.apply.stalledMember) ??
    archiveAdvice(record.name, archived, archive.isBackingUp) ??
    (isAhead ? { code: 'clock-behind', text: aheadStep(record.name, syncScn) } : null);
  const report: LeaderReport = {
    ...identityOf(record),
    status: record.status === 'NORMAL' && row.role === 'RESTORE' ? 'RESTORE' : record.status,
    role: row.role,
    switchoverStatus: row.switchoverStatus,
    roleEpoch: row.epoch,
    syncScn,
    replayableScn: scn(Math.min(syncScn, row.recoveryUntilScn)),
    readableScn: shownScn,
    recoveryUntilScn: row.recoveryUntilScn,
    logMode: archive.dest?.enabled === true ? 'ARCHIVELOG' : 'NOARCHIVELOG',
    writesRefused:
      isStandby && row.fenced === null && !isUnanswered(role.view())
        ? null
        : refusalText(leadership, writesRefused?.message ?? stuckText(state)),
    ...(row.fenced === null ? leadership.excused.info(role.view()) : { fenced: true }),
    ...(row.group && { group: { name: row.group.name, members: row.group.members.map(({ name }) => name) } }),
    ...(isAhead && { aheadSeconds: aheadMs / 1_000 }),
    ...unfencedArchiveInfo(row),
    ...failoverInfo(row),
    ...roleChangeInfo(row),
    settling: row.role === 'PRIMARY' && !isUnfinished(row) && isSettling(leadership),
    log: logInfo(state),
    applied: { lsn: appliedLsn, checkpointLsn },
    standby:
      isStandby && !isUnfinished(row)
        ? {
            source: pull.source === null ? null : sourceText(pull.source),
            sourceSite,
            applyDelayMs: pull.source?.delayMs ?? 0,
            transport: status?.transport ?? null,
            syncStatus: pull.source === null ? 'NOT AVAILABLE' : (status?.status ?? 'NOT AVAILABLE'),
            comment:
              pull.source === null ? 'no log restore source is set' : (status?.comment ?? 'not pulling'),
            // A fenced tenant's lag from its last time as a standby says nothing about the current primary.
            lag: row.fenced === null && !isClosed ? lagOf(leadership, row) : unknownLag,
            ...(pairedArchive !== null && { pairedArchive: pairedArchive.replace(/\?.*$/, '') }),
            ...(primaryLife && {
              primaryLife: {
                ...primaryLife,
                site: primarySiteOf(row) ?? undefined,
                ...(awaitsPromotion && { isSealed: true }),
              },
            }),
            ...(obstacle && { obstacle }),
            ...(isClosed && { closed: true }),
          }
        : null,
    archive: archived,
    protection: leadership.protectionInfo(),
    followers: followers.filter(isDownstream).map(follower => ({
      address: follower.address ?? '',
      site: follower.site,
      connected: follower.connected,
      ackedLsn: follower.ackedLsn,
      ackedScn: follower.ackedScn,
      appliedLsn: follower.appliedLsn,
      appliedScn: follower.appliedScn,
      ackedTime: follower.ackedTime,
      ...(follower.isCopying && { isCopying: true }),
    })),
  };
  return { kind: 'leading', report, advice: advice && { ...advice, text: forGroup(advice.text, row) } };
}

/** After a restart, only the last contact is known. It counts unless this site has been primary since. */
function lagOf({ pull }: TenantLeader, { opening }: RoleRow): StandbyLag {
  const lag = pull.status()?.lag ?? unknownLag;
  const { time } = pull.contact();
  return lag.datumTime === null && time !== null && time > (opening?.time ?? 0)
    ? { ...lag, datumTime: time }
    : lag;
}

const promotionAdvice = (name: string): Advice => ({
  code: 'primary-sealed',
  text: `Finish the switchover: obstandby switchover ${name} --to-primary. Or undo it with obstandby rollback ${name} at the old primary's site.`,
});

const aheadStep = (name: string, until: Scn): string =>
  `Its SCNs are ahead of this server's clock until ${momentText(until)}, so restores to a time, apply delays and ` +
  'bounds on lag are unreliable. Correct any wrong clock, at either site. Then wait until that time, or stop its ' +
  `writers and move the data to a new tenant at the primary: obstandby tenant export ${name} --to ${name}_new.db; ` +
  `obstandby tenant create ${name}_new --from-sqlite ${name}_new.db (for a MySQL application, add --dialect mysql). ` +
  'Users and grants are not copied.';

/** Follows the checks of a failover that do not depend on the primary. */
function failoverObstacle(host: TenantHost, { replica }: UserTenant, leader: TenantLeader): Obstacle | null {
  const { local, pull, archive } = leader;
  const { problem: failure, stalledMember } = replica.apply;
  const problem = local.applyProblem();
  // A new standby with a delay has nothing to open yet, which is no fault.
  if (problem !== null && (failure ?? replica.damage) !== null) return { kind: 'stopped', problem };
  if (stalledMember !== null && pull.problem() === null)
    return { kind: 'stopped', problem: `member ${stalledMember} of its group is missing or receives no log` };
  const location = pull.source?.location ?? (archive.dest?.enabled === true ? archive.dest.location : null);
  const probed = location === null || pull.source === null ? null : host.archiveProbes.failureOf(location);
  // A standby that follows only its archive notices a failed read by itself.
  const isNoticed = probed?.access === 'read' && !pull.source?.service;
  const primarySite = pull.source?.service ? primarySiteOf(leader.role.view().row) : null;
  const error = (isNoticed ? null : probed?.error) ?? promisedArchiveFailure(host, primarySite);
  return error === null ? null : { kind: 'refused', problem: error.message };
}

const stallAdvice = ({ group }: RoleRow, member: string | null): Advice | null =>
  group === undefined || member === null
    ? null
    : {
        code: 'group-stalled',
        text: `Its log is not applied, because member ${member} of group ${group.name} is missing or receives no log. See obstandby group show ${group.name}; obstandby status ${member}`,
      };

export function unfencedArchiveInfo(row: RoleRow): Pick<TenantInfo, 'unfencedArchive'> {
  const owed = archiveToFence(row);
  return owed === null || owed.why === notTriedYet
    ? {}
    : { unfencedArchive: { archive: owed.archive, why: owed.why } };
}

export function failoverInfo({ opening, certificate, failoverTime }: RoleRow): Pick<TenantInfo, 'failover'> {
  if (certificate === null) return {};
  const { newEpoch: epoch, cutLsn, cutScn, knownEndLsn, lastContact, lostTransactions } = certificate;
  // A restored copy has a certificate too, but it never had contact with a primary.
  if (lastContact === null) return {};
  // At the last contact, the primary's log ended where it was cut. That news was a moment under way.
  const keptScn =
    knownEndLsn === cutLsn ? scn(Math.max(cutScn, lastContact - signInFlightMs * 1_000)) : cutScn;
  const time = failoverTime ?? (opening?.epoch === epoch ? opening.time : lastContact);
  const isCertified = certificate.automatic === true && certificate.protection?.verdict === 'certified';
  return { failover: { epoch, time, keptScn, lostTransactions, ...(isCertified && { isCertified }) } };
}

function roleChangeInfo(row: RoleRow): Pick<TenantInfo, 'roleChange'> {
  const { operation, sealed, sealRequest, opening, openings, fenced } = row;
  // Only a site that has asked for the seal goes on with the switchover by itself.
  if (operation === null && sealed !== null && sealRequest?.operationId !== sealed.operationId) return {};
  const time = Math.max(
    operation?.kind === 'bootstrap' ? 0 : (operation?.startTime ?? 0),
    opening?.kind === 'bootstrap' ? 0 : (opening?.time ?? 0),
    fenced?.time ?? 0,
    // An SCN is a time, and a switchover's seal is the last entry before the next epoch.
    sealed?.position.scn ?? 0,
    openings.at(-1)?.cut.scn ?? 0,
  );
  const from = row.role === 'PRIMARY' ? openings.at(-2)?.site : undefined;
  return time === 0 ? {} : { roleChange: { time: wallMicros(time), from } };
}

/** A follower has no role row, so it takes the role from its log's access mode. */
function followerReport({ record, log, replica }: UserTenant): ReplicaReport {
  const state = log.state();
  const engine = replica.hasEngine ? replica.engine.state() : null;
  const isStandby = state.accessMode !== 'APPEND';
  const readableScn = engine === null ? scn(0) : replica.scns.readable;
  const syncScn = replica.scns.end.scn;
  return {
    ...identityOf(record),
    role: isStandby ? 'STANDBY' : 'PRIMARY',
    switchoverStatus: 'NORMAL',
    syncScn,
    replayableScn: syncScn,
    readableScn,
    recoveryUntilScn: scnUnlimited,
    writesRefused: isStandby ? null : (replica.problem ?? replica.notLeading()).message,
    settling: true,
    log: logInfo(state),
    applied: { lsn: engine?.appliedLsn ?? lsn(0), checkpointLsn: engine?.checkpointLsn ?? lsn(0) },
  };
}

/** Explains why writes are refused for lack of space, or why commits wait for this disk without an error. */
function stuckText({ isStuck, noRoom }: LogState): string | null {
  if (noRoom !== null) return `the log disk is full: ${noRoom}`;
  return isStuck
    ? 'a log write is stalled: the disk is slow or unresponsive, or no file descriptor is free'
    : null;
}

/** The log as operators see it. */
export const logInfo = (state: LogState): TenantInfo['log'] => ({
  accessMode: state.accessMode,
  proposalId: state.proposalId,
  beginLsn: state.beginLsn,
  endLsn: state.end.lsn,
  endScn: state.end.scn,
  checksum: state.end.checksum,
  proposalHistory: state.proposalHistory,
});

function refusalText({ local }: TenantLeader, decided: string | null): string | null {
  if (decided !== null) return decided;
  if (local.refusal !== null) return local.refusal;
  return local.writable ? null : 'the tenant is opening';
}

/** True for a primary that is about to accept writes without an operator's help. */
export function isSettling({ local, role }: TenantLeader): boolean {
  const view = role.view();
  if (view.writesRefused !== null) return isConfirming(view);
  return local.refusal === null && !local.writable;
}

function sourceSituation(
  { clock }: TenantHost,
  { pull, sourceAddresses }: TenantLeader,
  life: ArchivedLife | undefined,
): TenantSituation['source'] {
  const heard = pull.contact().time;
  const { status = null, problem = null } = pull.status() ?? {};
  const { service = null, location = null } = pull.source ?? {};
  return {
    addresses: sourceAddresses,
    user: service === null ? null : `${service.credential.user}@${service.tenant}`,
    location: location === null ? null : locationToRepeat(location),
    status,
    problem,
    silentMs: heard === null ? null : (clock.wall() - heard) / 1_000,
    life,
  };
}

function unarchivedHere({ archive, pull, role }: TenantLeader): ReturnType<typeof unarchivedSince> {
  return archive.dest === null ? unarchivedSince(role.view().row, pull.archive) : null;
}

function archiveInfo(leadership: TenantLeader): TenantInfo['archive'] {
  const { archive } = leadership;
  const { dest, problem, fault, backupTime } = archive;
  if (dest === null) {
    const unarchived = unarchivedHere(leadership);
    if (unarchived === null) return null;
    return {
      dest: 'none',
      state: 'INTERRUPTED',
      roundId: 0,
      pieceId: 0,
      checkpointScn: scn(0),
      archivedLsn: unarchived.since,
      comment: `not archived since this site became primary; the previous archive was ${unarchived.archive}`,
    };
  }
  const status = archive.status();
  const isDeferred = status === null && dest.enabled && dest.deferred;
  const shown = status?.dest ?? dest.location.replace(/\?.*$/, '');
  const idle = isDeferred ? 'deferred: nothing will be archived' : 'archives while this site is primary';
  const resting = isDeferred ? 'SUSPEND' : 'PREPARE';
  const isFailing = dest.enabled && problem !== '';
  return {
    dest: shown,
    state: status?.state ?? (dest.enabled ? (isFailing ? 'INTERRUPTED' : resting) : 'STOP'),
    roundId: status?.round?.roundId ?? 0,
    pieceId: status?.round?.usedPieceId ?? 0,
    checkpointScn: status?.checkpointScn ?? scn(0),
    // If an archiver should be running but is not, all log counts as unarchived.
    archivedLsn: status?.archivedLsn ?? (isFailing ? lsn(0) : null),
    comment: status?.comment ?? (dest.enabled ? problem || idle : ''),
    ...(fault === null ? {} : { fault }),
    ...(backupTime === undefined ? {} : { lastBackupTime: backupTime }),
    restorableFromScn: status?.restorableFromScn ?? null,
    ...(status?.purgeableFromScn !== undefined && { purgeableFromScn: status.purgeableFromScn }),
    ...(status && { lagTargetMs: status.lagTargetMs }),
    ...(status?.holdsLogBack === true && { holdsLogBack: true }),
    ...(typeof status?.requestsPerMinute === 'number' && { requestsPerMinute: status.requestsPerMinute }),
  };
}

/** The stored source as LOG_RESTORE_SOURCE text without secrets. */
const sourceText = ({ service, location, delayMs }: StoredRestoreSource): string =>
  restoreSourceText({
    service:
      service === null
        ? null
        : {
            addresses: service.addresses,
            user: service.credential.user,
            tenant: service.tenant,
            password: '',
          },
    location,
    delayMs,
  });
