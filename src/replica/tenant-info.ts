/** Collects a tenant's status from its components, without blocking, for `status`, views and metrics. */
import type { Obstacle } from '../api/status/readiness.ts';
import type { TenantInfo } from '../api/tenant-types.ts';
import { locationToRepeat } from '../archive/store/location.ts';
import { scnAheadMsMax } from '../base/limits.ts';
import type { LogState } from '../base/log-access.ts';
import { momentText } from '../base/moment.ts';
import { lsn, roleEpoch, type Scn, scn, scnUnlimited, wallMicros } from '../base/scalars.ts';
import { primarySiteOf } from '../role/failover/primary-watch.ts';
import { forGroup } from '../role/group/membership.ts';
import { archiveToFence } from '../role/fencing/late-fence.ts';
import { isUnfinished, type RoleRow } from '../role/row.ts';
import { restoreSourceText } from '../standby/restore-source.ts';
import { unknownLag } from '../standby/sync-status.ts';
import type { RoleSummary, StoredRestoreSource } from '../sys/sys-store.ts';
import { type FailedTenant, failureInfo } from './lifecycle/failed-tenant.ts';
import type { TenantHost } from './host.ts';
import { archiveStep } from './leader/archive-step.ts';
import {
  isConfirming,
  isUnanswered,
  nextStep,
  type TenantSituation,
  unarchivedSince,
} from './leader/next-step.ts';
import type { TenantLeader } from './leader/tenant-leader.ts';
import { promisedArchiveFailure } from './sites/promised-archives.ts';
import type { ReplicaFile } from './storage/replica-file.ts';
import type { UserTenant } from './user-tenant.ts';

const withoutLease = {
  lacksLease: true,
  writesRefused: 'no lease, so no write is acknowledged',
  nextStep: 'Wait for the lease of automatic failover. To see why it is missing, run obstandby status.',
} as const;

export const withLease = ({ siteLease }: TenantHost, info: TenantInfo): TenantInfo =>
  info.role === 'PRIMARY' && info.writesRefused === null && !siteLease.isHeld
    ? { ...info, ...withoutLease }
    : info;

/** A replica that does not lead reports only its own state, without the role row or the leader's standbys. */
export function tenantInfo(host: TenantHost, userTenant: UserTenant): TenantInfo {
  const { leadership, replica } = userTenant;
  const storage = replica.hasEngine ? replica.engine.state() : undefined;
  const known = {
    ...(leadership === null ? replicaInfo(userTenant) : leaderInfo(host, userTenant, leadership)),
    databaseBytes: storage && storage.databasePages * storage.pageBytes,
    ...(storage?.usage && { usage: storage.usage }),
  };
  const info: TenantInfo = replica.log.isDormant ? { ...known, dormant: 'unelected' } : known;
  const { damageInfo: damage, damagesFound } = replica;
  if (damage === null) return withLease(host, { ...info, damagesFound, ...coolingInfo(userTenant, info) });
  const writesRefused = info.role === 'PRIMARY' ? damage.message : info.writesRefused;
  return { ...info, damagesFound, damage, writesRefused, nextStep: damage.hint, settling: false };
}

function coolingInfo(
  { wasJustCold, staysWarm, leadership }: UserTenant,
  { settling, standby, nextStep }: TenantInfo,
): Pick<TenantInfo, 'waking' | 'staysWarm'> {
  const isConnecting = standby?.syncStatus === 'NOT AVAILABLE' && standby.source !== null;
  // While the restart check runs, the next step only says to wait.
  const isChecking = settling && leadership !== null && isConfirming(leadership.role.view());
  const isUnderWay = isChecking || (nextStep === null && (settling || isConnecting));
  if (wasJustCold && isUnderWay) return { waking: true };
  return staysWarm === null ? {} : { staysWarm };
}

function leaderInfo(host: TenantHost, userTenant: UserTenant, leadership: TenantLeader): TenantInfo {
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
  const followers = host.followers(record.incarnation);
  // A closed SCN may be past a recovery target that was set later.
  const bounded = (closed: Scn, last: Scn): Scn =>
    scn(Math.max(last, Math.min(closed, row.recoveryUntilScn)));
  const shownScn = bounded(replica.scns.readable, readableScn);
  const syncScn = bounded(replica.scns.end.scn, state.end.scn);
  const aheadMs = (syncScn - host.clock.wall()) / 1_000;
  const isAhead = aheadMs > scnAheadMsMax;
  const step =
    nextStep({
      name: record.name,
      view: role.view(),
      source: pull.source === null ? null : sourceSituation(host, leadership),
      beginLsn: state.beginLsn,
      hasHeard: pull.contact().time !== null || row.primary !== null,
      unarchived: unarchivedHere(leadership),
      pairedForMs:
        pull.pairedArchive === null ? undefined : (host.clock.wall() - (row.opening?.time ?? 0)) / 1_000,
      needsLease: host.siteLease.isRequired,
      followers,
    }) ??
    stallStep(row, replica.apply.stalledMember) ??
    (archive.fault === null ? null : archiveStep(record.name, archive.fault)) ??
    (isAhead ? aheadStep(record.name, syncScn) : null);
  return {
    tenantId: record.id,
    name: record.name,
    incarnation: record.incarnation,
    createTime: record.createTime,
    status: record.status === 'NORMAL' && row.role === 'RESTORE' ? 'RESTORE' : record.status,
    role: row.role,
    switchoverStatus: row.switchoverStatus,
    roleEpoch: row.epoch,
    syncScn,
    replayableScn: scn(Math.min(syncScn, row.recoveryUntilScn)),
    readableScn: shownScn,
    recoveryUntilScn: row.recoveryUntilScn,
    logMode: archive.dest?.enabled === true ? 'ARCHIVELOG' : 'NOARCHIVELOG',
    failure: null,
    writesRefused:
      isStandby && row.fenced === null && !isUnanswered(role.view())
        ? null
        : refusalText(leadership, writesRefused?.message ?? stuckText(state)),
    ...(row.fenced === null ? leadership.excused.info(role.view()) : { fenced: true }),
    ...(row.group && { group: { name: row.group.name, members: row.group.members.map(({ name }) => name) } }),
    nextStep: step === null ? null : forGroup(step, row),
    ...(isAhead && { aheadSeconds: aheadMs / 1_000 }),
    ...unfencedArchiveInfo(row),
    settling: row.role === 'PRIMARY' && !isUnfinished(row) && isSettling(leadership),
    log: logInfo(state),
    applied: { lsn: appliedLsn, checkpointLsn },
    standby:
      isStandby && !isUnfinished(row)
        ? {
            source: pull.source === null ? null : sourceText(pull.source),
            sourceSite: host.siteNames.siteAt(pull.source?.service?.addresses ?? []),
            applyDelayMs: pull.source?.delayMs ?? 0,
            transport: status?.transport ?? null,
            syncStatus: pull.source === null ? 'NOT AVAILABLE' : (status?.status ?? 'NOT AVAILABLE'),
            comment:
              pull.source === null ? 'no log restore source is set' : (status?.comment ?? 'not pulling'),
            // A fenced tenant's lag from its last time as a standby says nothing about the current primary.
            lag: row.fenced === null ? (status?.lag ?? unknownLag) : unknownLag,
            ...(obstacle && { obstacle }),
          }
        : null,
    archive: archiveInfo(leadership),
    protection: leadership.protectionInfo(),
    placement: null,
    followers: followers.map(follower => ({
      address: follower.address ?? '',
      site: follower.site,
      connected: follower.connected,
      ackedLsn: follower.ackedLsn,
      ackedScn: follower.ackedScn,
      appliedLsn: follower.appliedLsn,
      appliedScn: follower.appliedScn,
      ackedTime: follower.ackedTime,
    })),
  };
}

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

const stallStep = ({ group }: RoleRow, member: string | null): string | null =>
  group === undefined || member === null
    ? null
    : `Its log is not applied, because member ${member} of group ${group.name} is missing or receives no log. See obstandby group show ${group.name}; obstandby status ${member}`;

export function unfencedArchiveInfo(row: RoleRow): Pick<TenantInfo, 'unfencedArchive'> {
  const owed = archiveToFence(row);
  return owed === null ? {} : { unfencedArchive: { archive: owed.archive, why: owed.why } };
}

function replicaInfo({ record, log, replica }: UserTenant): TenantInfo {
  const state = log.state();
  const engine = replica.hasEngine ? replica.engine.state() : null;
  const isStandby = state.accessMode !== 'APPEND';
  const readableScn = engine === null ? scn(0) : replica.scns.readable;
  const syncScn = replica.scns.end.scn;
  return {
    tenantId: record.id,
    name: record.name,
    incarnation: record.incarnation,
    createTime: record.createTime,
    status: record.status,
    role: isStandby ? 'STANDBY' : 'PRIMARY',
    switchoverStatus: 'NORMAL',
    roleEpoch: roleEpoch(0),
    syncScn,
    replayableScn: syncScn,
    readableScn,
    recoveryUntilScn: scnUnlimited,
    logMode: 'NOARCHIVELOG',
    failure: null,
    writesRefused: isStandby ? null : (replica.problem ?? replica.notLeading()).message,
    nextStep: null,
    settling: true,
    log: logInfo(state),
    applied: { lsn: engine?.appliedLsn ?? lsn(0), checkpointLsn: engine?.checkpointLsn ?? lsn(0) },
    standby: null,
    archive: null,
    placement: null,
    followers: [],
  };
}

/** Explains why writes are refused for lack of space, or why commits wait for this disk without an error. */
function stuckText({ isStuck, noRoom }: LogState): string | null {
  if (noRoom !== null) return `the log disk is full: ${noRoom}`;
  return isStuck
    ? 'a log write is stalled: the disk is slow or unresponsive, or no file descriptor is free'
    : null;
}

/** The defaults for a tenant whose replicas cannot be read. */
const nothingKnown = {
  role: 'STANDBY',
  switchoverStatus: 'NORMAL',
  roleEpoch: roleEpoch(0),
  syncScn: scn(0),
  replayableScn: scn(0),
  readableScn: scn(0),
  recoveryUntilScn: scnUnlimited,
  logMode: 'NOARCHIVELOG',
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
  standby: null,
  archive: null,
  placement: null,
  followers: [],
} as const satisfies Partial<TenantInfo>;

/** The status of a tenant that failed to open: its identity, its last role and the failure. */
export function failedTenantInfo({ record, row, failure }: FailedTenant): TenantInfo {
  const told = failureInfo(record.name, failure);
  return {
    ...nothingKnown,
    tenantId: record.id,
    name: record.name,
    incarnation: record.incarnation,
    createTime: record.createTime,
    status: record.status,
    ...(row === null
      ? {}
      : {
          role: row.role,
          switchoverStatus: row.switchoverStatus,
          roleEpoch: row.epoch,
          recoveryUntilScn: row.recoveryUntilScn,
        }),
    failure: told,
    writesRefused: `the tenant failed to open: ${told.code}: ${told.message}`,
    nextStep: told.hint,
    settling: false,
  };
}

/** The status of a tenant whose replica has not been opened yet. */
export const dormantTenantInfo = ({ tenant }: ReplicaFile, role: RoleSummary | null): TenantInfo => ({
  ...nothingKnown,
  ...(role === null ? {} : { role: role.role, switchoverStatus: role.switchoverStatus }),
  tenantId: tenant.id,
  name: tenant.name,
  incarnation: tenant.incarnation,
  createTime: tenant.createTime,
  status: 'NORMAL',
  failure: null,
  writesRefused:
    role === null || role.role === 'PRIMARY'
      ? 'the tenant has not been opened since its server started'
      : null,
  nextStep: null,
  settling: true,
  dormant: 'unopened',
});

/** The status of a tenant that no server reports, because its servers are down or have just started. */
export const silentTenantInfo = ({
  tenantId,
  name,
  incarnation,
  status,
}: Pick<TenantInfo, 'tenantId' | 'name' | 'incarnation' | 'status'>): TenantInfo => ({
  ...nothingKnown,
  tenantId,
  name,
  incarnation,
  createTime: wallMicros(0),
  status,
  failure: null,
  writesRefused: 'no replica is reachable, so the role is unknown',
  nextStep: 'Start the servers that host its replicas; obstandby cluster status lists them.',
  settling: true,
});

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
    ...(status?.beginTime && { beginTime: status.beginTime }),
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
