/**
 * Builds the next step that `status` suggests when a tenant needs an operator, with the known names and
 * addresses filled in. Also detects log that has not been archived since a role change. Pure.
 *
 * Must never print a placeholder for a known value, or omit part of the current source: `standby source`
 * replaces all of it.
 */
import type { Advice, AdviceCode } from '../../api/status/advice.ts';
import type { ArchivedLife } from '../../api/tenant-types.ts';
import { catalogue, type ErrorCode } from '../../base/catalogue.ts';
import { leaseWaitStep } from '../../base/catalogue/failover.ts';
import { closedCopyStep } from '../../base/catalogue/site.ts';
import { countText } from '../../base/quantities.ts';
import { type Lsn, scnUnlimited } from '../../base/scalars.ts';
import { shellWord } from '../../base/shell-word.ts';
import { isReaderUser } from '../../codec/pinned-user.ts';
import type { RoleView } from '../../role/core.ts';
import { archiveToFence, notTriedYet } from '../../role/fencing/late-fence.ts';
import { decidedOrder, isUnfinished, type RoleRow } from '../../role/row.ts';
import type { SyncStatus } from '../../standby/sync-status.ts';
import { restartStep } from './restart-step.ts';

export interface TenantSituation {
  readonly name: string;
  readonly view: RoleView;
  /** The log restore source, or null if none is set. */
  readonly source: SourceSituation | null;
  /** This site has had contact with a primary of this history at some time. */
  readonly hasHeard: boolean;
  readonly unarchived: Unarchived | null;
  /** The time since this site's promotion, if a pairing continues the previous primary's archive. */
  readonly pairedForMs?: number | undefined;
  /** Automatic failover is in force at this site. */
  readonly needsLease?: boolean;
  /** The tenant's archive destination, without credentials. */
  readonly destination?: string | undefined;
  /** The source is only an archive, which says that the tenant was dropped. */
  readonly isClosed?: boolean;
  /** The log before this LSN has been recycled. */
  readonly beginLsn?: Lsn;
  /** The sites that pull from here, or recently did. */
  readonly followers: readonly FollowerSituation[];
}

interface FollowerSituation {
  readonly site: string;
  readonly address: string | null;
  /** The user that it logs in as. Both sites have the same users. */
  readonly user: string;
  /** The tenant's name at that site. */
  readonly localTenant: string;
}

interface SourceSituation {
  /** The `host:port` of each configured or reported server. Empty if the source is only an archive. */
  readonly addresses: readonly string[];
  /** The remote `user@tenant`, or null if the source is only an archive. */
  readonly user: string | null;
  /** The source's archive location, without credentials. */
  readonly location: string | null;
  /** Null while the tenant does not pull. */
  readonly status: SyncStatus | null;
  /** The error behind that status. */
  readonly problem: ErrorCode | null;
  /** The time since the last contact, or null if there was none. */
  readonly silentMs: number | null;
  readonly life?: ArchivedLife | undefined;
}

/** A source that is silent for less than this may only be restarting. */
const silenceMs = 30_000;
/** A pairing that has not set up an archive after this long needs an operator. */
const pairingAwaitedMs = 60_000;

/** Log that has not been archived since this site became primary, although an earlier primary archived. */
interface Unarchived {
  readonly archive: string;
  readonly since: Lsn;
}

/**
 * Returns the archive from before this site's promotion. `followed` is the one reported to it as a standby.
 * It may predate the previous primary, because a primary that does not archive passes the name on.
 */
export const archiveBefore = (
  { opening }: Pick<RoleRow, 'opening'>,
  followed: string | null,
): string | null =>
  opening === null || opening.kind === 'bootstrap' ? null : (opening.archiveBefore ?? followed);

/** Applies only to a site without an archive destination. */
export function unarchivedSince(
  row: Pick<RoleRow, 'role' | 'opening'>,
  followed: string | null,
): Unarchived | null {
  const archive = archiveBefore(row, followed);
  if (row.role !== 'PRIMARY' || row.opening === null || archive === null) return null;
  return { archive, since: row.opening.cut.lsn };
}

/** Returns the login for a site, using its own name for the tenant if known, and otherwise the source's. */
function userAt({ name, source, followers }: TenantSituation, site: string | undefined): string {
  const follower = followers.find(each => each.site === site);
  if (follower !== undefined) return `${follower.user}@${follower.localTenant}`;
  return source?.user ?? `root@${name}`;
}

/** Formats the options of a network source. The operator must supply the password. */
const sourceOptions = (from: string, user: string): string =>
  `--from ${shellWord(from)} --user ${shellWord(user)} --password-file FILE`;

const locationOption = (source: SourceSituation | null): string =>
  source === null || source.location === null ? '' : ` --location ${shellWord(source.location)}`;

const advise = (code: AdviceCode, text: string | null): Advice | null =>
  text === null ? null : { code, text };

const roleChangeRuns: Advice = { code: 'wait-for-role-change', text: 'Wait: a role change is in progress.' };

/** The failures of an ordered promotion that end without an operator. */
const promotionDelays: ReadonlySet<ErrorCode> = new Set([
  'OBS_FAILOVER_NO_LEASE',
  'OBS_LOG_IMPAIRED',
  'OBS_LOG_NOT_CAUGHT_UP',
  'OBS_PEER_NOT_READY',
  'OBS_ROLE_OPERATION_RUNNING',
]);

const addressOf = ({ followers }: TenantSituation, site: string | undefined): string | null =>
  followers.find(follower => follower.site === site)?.address ?? null;

/** Returns null if there is nothing to do or to wait for. */
export function roleAdvice(situation: TenantSituation): Advice | null {
  const { name, view } = situation;
  const { row, running, writesRefused } = view;
  if (row.fenced !== null) return fencedAdvice(situation, row.fenced);
  // Writes stop in memory first; the row records the fence a moment later.
  if (writesRefused?.code === 'OBS_ROLE_EPOCH_STALE')
    return {
      code: 'wait-for-divergence',
      text: 'Wait: another site is now primary, and this site is comparing its log with that one.',
    };
  if (writesRefused !== null && isUnanswered(view))
    return { code: 'restart-check-unanswered', text: restartStep(name, row, writesRefused) };
  if (decidedOrder(row) !== undefined) {
    if (writesRefused === null) return roleChangeRuns;
    const isDelayed = promotionDelays.has(writesRefused.code);
    return { code: isDelayed ? 'wait-for-role-change' : 'role-change-unfinished', text: writesRefused.hint };
  }
  if (isUnfinished(row)) {
    if (running === null) return { code: 'role-change-unfinished', text: unfinishedStep(name, row) };
    if (row.step === 'F2' && situation.needsLease)
      return { code: 'wait-for-revocation', text: leaseWaitStep };
    return roleChangeRuns;
  }
  return row.role === 'PRIMARY' ? primaryAdvice(situation) : standbyAdvice(situation);
}

function fencedAdvice(
  situation: TenantSituation,
  { by, cut, suffix }: NonNullable<RoleRow['fenced']>,
): Advice {
  const { name, beginLsn = 0 } = situation;
  const lastCopy = `If the new primary is permanently lost and has no standby, keep this copy and promote it: obstandby failover ${name} --force`;
  const diverged = (step: string): Advice => ({
    code: 'diverged',
    text: `${step}: obstandby reinstate ${name}. ${lastCopy}`,
  });
  if (suffix === null && cut !== null && cut.lsn < beginLsn)
    return diverged(
      `This copy has transactions that the primary at site ${by.site} does not have. Their log is recycled, so they cannot be counted. ` +
        'Save them and follow that primary',
    );
  if (suffix === null && cut !== null)
    return {
      code: 'wait-for-divergence',
      text:
        `Wait: this site is counting the transactions that the primary at site ${by.site} does not have. ` +
        `If that lasts, look for "role manager" in the log of the tenant's leader. ${lastCopy}`,
    };
  if (suffix === null)
    return {
      code: 'wait-for-divergence',
      text: `Wait for site ${by.site} to report where its log diverged from this one. Check that it is running. ${lastCopy}`,
    };
  const from = by.address ?? addressOf(situation, by.site) ?? `site ${by.site}`;
  if (suffix.transactions === 0)
    return diverged(
      `This log has entries that the primary at ${from} does not have, but none is a transaction. ` +
        'Follow that primary (--all does so for every tenant)',
    );
  return diverged(
    `This log has ${countText(suffix.transactions, 'transaction')} that the primary at ${from} does not have. ` +
      'Save them and follow that primary (--all does so for every tenant)',
  );
}

function primaryAdvice(situation: TenantSituation): Advice | null {
  const { name, view, unarchived, pairedForMs = pairingAwaitedMs } = situation;
  if (isConfirming(view))
    return {
      code: 'wait-for-restart-check',
      text: 'Wait: the tenant is checking with its standbys and its archive that no other site was promoted.',
    };
  if (view.writesRefused !== null)
    return { code: 'writes-refused', text: view.writesRefused.hint.replaceAll('TENANT', name) };
  const unfenced = archiveToFence(view.row);
  // A failover claims its epoch in the archive just after it has promoted the tenant.
  if (unfenced?.why === notTriedYet) return roleChangeRuns;
  if (unfenced !== null) return advise('archive-unfenced', unfencedStep(situation));
  if (unarchived === null) return null;
  if (pairedForMs < pairingAwaitedMs)
    return { code: 'wait-for-pairing', text: 'Wait: the pairing is starting the archive at this site.' };
  return {
    code: 'archive-not-set-up',
    text: `Set up archiving at this site, unless its default archive is about to start: obstandby archive dest ${name} URI; obstandby archive start ${name}`,
  };
}

function standbyAdvice(situation: TenantSituation): Advice | null {
  const { name, view, source, hasHeard } = situation;
  const { row } = view;
  if (row.sealed !== null) return { code: 'role-change-unfinished', text: sealedStep(situation) };
  if (situation.isClosed) return { code: 'source-failing', text: closedCopyStep(name) };
  if (source !== null)
    return (
      advise('source-failing', pullStep(situation, source)) ??
      advise('archive-unfenced', unfencedStep(situation))
    );
  // A restored copy is a separate tenant, which has no primary.
  if (!hasHeard && row.recoveryUntilScn !== scnUnlimited)
    return {
      code: 'restored-copy',
      text: `This is a restored copy. Open it for writes: obstandby failover ${name}`,
    };
  const naming =
    archiveToFollow(situation) === null ? ' (after @, use the name of the tenant at the primary)' : '';
  const manual = `${followCommand(situation)}${naming}`;
  // The new primary leaves a login here with its fence notice, and nobody may know the password of root.
  const text = row.openings.some(({ site }) => site === row.site)
    ? `Follow the new primary (--all does so for every tenant): obstandby reinstate ${name}. If that is refused: ${manual}`
    : `Set the primary as the source: ${manual}`;
  return { code: 'no-source', text };
}

/** The archive through which a site that knows no address of any other must follow. Null if there is none. */
function archiveToFollow({ view, source, followers, destination }: TenantSituation): string | null {
  const { sealed, sealRequest, primary } = view.row;
  const addresses = [sealed?.target?.address, sealRequest?.address, primary?.address, source?.addresses[0]];
  if (followers.length > 0 || addresses.some(address => typeof address === 'string')) return null;
  return source?.location ?? destination ?? null;
}

/** The command that follows the target of a switchover, or else the last known primary. */
function followCommand(situation: TenantSituation): string {
  const { name, view, source } = situation;
  const { sealed, primary } = view.row;
  const archive = archiveToFollow(situation);
  if (archive !== null) return `obstandby standby source ${name} --location ${shellWord(archive)}`;
  const target = sealed?.target;
  const from = target?.address ?? primary?.address ?? addressOf(situation, target?.site) ?? 'HOST:PORT';
  const user = userAt(situation, (target ?? primary)?.site);
  return `obstandby standby source ${name} ${sourceOptions(from, user)}${locationOption(source)}`;
}

function sealedStep(situation: TenantSituation): string {
  const { name, view, source } = situation;
  const follow = followCommand(situation);
  const archive = archiveToFollow(situation);
  if (archive !== null && view.row.sealed?.arbiter === 'archive') {
    const then =
      'This site then follows the archive by itself. If the new primary writes to another archive, run here: obstandby standby follow --archive URI';
    return (
      `The log is sealed for a switchover. If no site is primary yet, run obstandby switchover ${name} --to-primary at the standby site ` +
      `(--all does so for every tenant); or undo it: obstandby rollback ${name}. ${then}`
    );
  }
  // If the archive decides, this site is not notified when another one opens on the seal.
  if (view.row.sealed?.arbiter === 'archive')
    return (
      `The log is sealed for a switchover. If no site is primary yet, run obstandby switchover ${name} --to-primary at the standby site; ` +
      `or undo it: obstandby rollback ${name}. Once another site is primary, run here: ${follow}`
    );
  // A site that used to be a standby still has its source.
  const then = source !== null ? '' : `, then run here: ${follow}`;
  return (
    `The log is sealed for a switchover. Run obstandby switchover ${name} --to-primary at the standby site${then}; ` +
    `or undo it: obstandby rollback ${name}`
  );
}

function unfinishedStep(name: string, { role, switchoverStatus, operation, sealed }: RoleRow): string {
  const resume = `Finish the role change: obstandby resume ${name}`;
  if (switchoverStatus === 'SWITCHING TO PRIMARY' || operation?.kind === 'undo-activate') return resume;
  const isRollback = operation?.kind === 'reopen' || operation?.kind === 'undo';
  const undo = isRollback ? '' : `; or undo it: obstandby rollback ${name}`;
  // Until the log is sealed, neither way depends on the archive or on the other site.
  if (role === 'PRIMARY') return `${resume}${undo}`;
  // The primary of a switchover's target may still accept writes, and a lost archive could not fence it.
  const isTarget = sealed === null && operation?.kind !== 'activate';
  const lost = isTarget ? 'the other site' : 'the archive or the other site';
  return `${resume}${undo}. If ${lost} is lost, promote this site: obstandby failover ${name} --force`;
}

/** The site retries by itself; the commands end that for an archive that will never be usable. */
function unfencedStep({ name, view, source }: TenantSituation): string | null {
  const owed = archiveToFence(view.row);
  if (owed === null) return null;
  const isSource = source?.location?.startsWith(owed.archive) === true;
  const forget = isSource
    ? `obstandby standby source ${name} --none`
    : `obstandby archive stop ${name}; obstandby archive dest ${name} URI; obstandby archive start ${name}`;
  return (
    `Archive ${owed.archive} is not fenced, so it does not stop the old primary: keep that site down. Make the archive ` +
    `writable from this site, which then fences it automatically. If it is permanently gone: ${forget}`
  );
}

const repairArchive = "Repair the archive's storage or its mount at this site.";

/** Returns the step for a standby that gets no log and will not recover without an operator. */
function pullStep(situation: TenantSituation, source: SourceSituation): string | null {
  const { name, view } = situation;
  const { addresses, status, problem, silentMs, life } = source;
  const { primary } = view.row;
  const known = primary?.address ?? null;
  // The current source is already being tried, so suggest only a different known primary.
  const other = known !== null && !addresses.some(each => known.split(';').includes(each)) ? known : null;
  const named = addresses.length === 0 ? null : addresses.join(';');
  const options = (from: string | null): string => {
    const user = userAt(situation, from !== null && from === other ? primary?.site : undefined);
    return `${sourceOptions(from ?? 'HOST:PORT', user)}${locationOption(source)}`;
  };
  const follow = (from: string | null): string => `obstandby standby source ${name} ${options(from)}`;
  const isReader = isReaderUser(source.user?.split('@')[0] ?? '');
  const ifLost = isReader ? '' : `; if the primary is lost, promote this standby: obstandby failover ${name}`;
  const unreachable = `The source is unreachable. If another site is now primary, follow it: ${follow(other)}${ifLost}`;
  switch (status) {
    // A standby that has fallen back on the archive stays NORMAL although nothing more arrives there.
    case 'NORMAL':
      if (life?.state === 'alive') return null;
      if (addresses.length > 0) return silentMs !== null && silentMs >= silenceMs ? unreachable : null;
      if (life?.state === 'unreadable') return repairArchive;
      return life?.state === 'silent'
        ? `The primary is down, or cannot write to the archive. Run obstandby status ${name} at its site${ifLost}`
        : null;
    case 'CHECK NETWORK':
    case 'FETCH LOG TIMEOUT':
      if (silentMs !== null && silentMs < silenceMs) return null;
      if (addresses.length === 0) return repairArchive;
      // Changing the source does not fix a certificate problem.
      if (problem === 'OBS_PEER_TLS' || problem === 'OBS_PEER_BROKE_OFF')
        return `The source is reachable, but replication fails. ${catalogue[problem].hint}`;
      return unreachable;
    case 'CHECK USER OR PASSWORD':
      if (addresses.length === 0) return null;
      return `Authentication to the source failed. Set the current password: ${follow(named)}`;
    // Never suggest a drop: a tenant recreated under the same name accepts writes but has none of this data.
    case 'PRIMARY TENANT DROPPED':
      return (
        `The tenant no longer exists at the source. If another site is now primary, follow it: ${follow(other)}; ` +
        'otherwise this may be the last copy of the data.' +
        (isReader ? '' : ` To open it for writes: obstandby failover ${name} --force`)
      );
    case 'STANDBY LOG NOT MATCH':
    case 'SOURCE HAS A GAP':
      return (
        `This standby cannot continue from the log of its source. If another site is now primary, follow it: ${follow(other)}; ` +
        `if that also fails and that primary accepts writes, save and rewind this standby: obstandby reinstate ${name}`
      );
    default:
      return null;
  }
}

const restartRefusals: ReadonlySet<string> = new Set([
  'OBS_ROLE_FENCE_PENDING',
  'OBS_ROLE_DATA_OLDER',
  'OBS_ROLE_ARCHIVE_NEWER',
  'OBS_ROLE_STANDBY_DENIES',
]);

/** True if the restart check of a primary, or of an interrupted promotion, waits for an unresponsive site. */
export const isUnanswered = (view: RoleView): boolean =>
  !isConfirming(view) && view.writesRefused !== null && restartRefusals.has(view.writesRefused.code);

/** True while the restart check runs and every site asked so far has responded. */
export const isConfirming = ({ writesRefused }: RoleView): boolean =>
  writesRefused?.details['waiting'] === 'restart check';
