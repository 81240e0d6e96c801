/**
 * Before a failover, copies the log that this standby lacks from every archive that the site knows.
 *
 * Must never take log from an abandoned history (D7). The checksum chain proves only that archived log
 * continues the local log, and an abandoned branch does too; the epochs of the archive must therefore match
 * the epochs of the local log.
 */
import { isObError, ObError } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { type RoleEpoch, roleEpoch } from '../../base/scalars.ts';
import { blocksFailover, breaksPromise, isArchiveFailure, isEmptyArchive } from '../archive-failure.ts';
import { unclaimedEpochsMax } from '../limits.ts';
import { type Failover, skips } from './overrides.ts';
import { presumedOpenerOf } from '../observer/eligibility.ts';
import type { ChainHead } from '../ports.ts';
import { searches } from '../fencing/primary-search.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { decidedOrder, type EpochStart, forkPoint, learnedOpenings, type RoleRow } from '../row.ts';
import { isPromisedClaim } from '../switchover/seal-promise.ts';
import { change, claimLost, rowChanged } from '../transition.ts';

export interface InspectedArchive {
  readonly name: string;
  readonly head: ChainHead;
  readonly isPaired?: boolean;
}

export interface ArchiveSurvey {
  /** Sorted by oldest log first, so that one archive can fill the gap before the next. */
  readonly readable: readonly InspectedArchive[];
  /** Journal notes on the archives that could not be read. */
  readonly notes: readonly string[];
  /** The archive, other than the configured one, in which the failover must claim its epoch (W19). */
  readonly promised: string | undefined;
  /** An archive with a newer epoch of this standby's own primary. The failover must read that epoch's log. */
  readonly reopened: ChainHead | undefined;
  /** A primary is known to write to one of the archives. A restored copy has no such archive. */
  readonly isFollowed: boolean;
}

/**
 * The failover of this cold tenant's site has already found it caught up with the archive (Z9). After a
 * restart, the site must have read that archive once or have excused it, as for any restart check.
 */
export function isArchiveOptional(context: RoleContext): boolean {
  const { order } = context.row();
  const { uptimePeriod, isUnclaimed = false, excused } = context.settings;
  return order?.isLevel === true && (order.run === uptimePeriod || isUnclaimed || excused?.archive === true);
}

/**
 * Reads the head of every known archive. Unless forced, throws if the configured or the promised archive is
 * unusable, or if any of them has a newer epoch that this standby cannot catch up with. The other archives
 * are optional: they may be directories of another machine.
 */
export function* surveyArchives(
  context: RoleContext,
  order: Failover & { readonly force: boolean; readonly automatic?: object },
): Procedure<ArchiveSurvey> {
  const row = context.row();
  const configured = yield* call('archive', 'configured');
  const readable: InspectedArchive[] = [];
  const notes: string[] = [];
  const isOptional = isArchiveOptional(context);
  const needsArchive = !skips(order, 'archive') && !isOptional;
  const known = yield* call('archives', 'list');
  const promised = known.find(
    ({ name, isPromised }) => needsArchive && isPromised && name !== configured,
  )?.name;
  for (const { name, isExpected, isPaired = false, ...archive } of known) {
    const isRequired = name === configured && needsArchive;
    const isPromised = name === promised;
    try {
      // The id of a promised archive shows that it is there, so it may lack a tenant that is new.
      const head = yield* inspectArchive(name, isExpected && !isPromised, true, isOptional);
      if (head !== null)
        readable.push({ name, head, isPaired: isPaired && name !== configured && !isPromised });
      // Opens the archive for writing, so a failover that cannot claim there fails before any truncation.
      if (isRequired) yield* call('archive', 'head', true);
      if (needsArchive && archive.isPromised === true) yield* call('archives', 'mustAcceptClaim', name);
    } catch (error) {
      if (!isArchiveFailure(error)) throw error;
      if (isPromised) throw breaksPromise(error, row.tenant);
      if (isRequired) throw blocksFailover(error, row.tenant);
      notes.push(`archive ${name} was not read: ${error.message}`);
    }
  }
  let reopened: ChainHead | undefined;
  for (const { head } of order.force ? [] : readable) {
    if (head.epoch <= row.epoch || head.site === row.site || isPromisedClaim(row, head)) {
      if (yield* isLaterClaim(context, head)) throw claimLost(row, head);
      continue;
    }
    if (!mayCatchUp(row, order)) throw missedEpoch(row, head);
    const { end } = yield* call('local', 'observe');
    // The standby may be pulling from this archive.
    const current = context.row();
    const hasArrived = current.epoch === head.epoch && hasFollowed(row, current, head);
    if (!hasArrived && !continuesLog(current, head, end)) throw missedEpoch(row, head);
    if (head.epoch > (reopened?.epoch ?? 0)) reopened = head;
  }
  readable.sort((a, b) => (a.head.log?.begin ?? 0) - (b.head.log?.begin ?? 0));
  return { readable, notes, promised, reopened, isFollowed: known.some(({ isExpected }) => isExpected) };
}

/** An automatic failover, or a decided order, was judged for the epoch that this standby has. */
export const mayCatchUp = (row: RoleRow, order: { readonly automatic?: object }): boolean =>
  searches(row) && order.automatic === undefined && decidedOrder(row) === undefined;

/** Whether the standby's newer epoch was opened by its primary of `before`, which still owns the archive. */
export const hasFollowed = (before: RoleRow, now: RoleRow, head: ChainHead): boolean =>
  isOfOwnPrimary(before, head) && isOfOwnPrimary(now, head);

/** Whether this standby's primary owns the archive, and opened the standby's epoch there. */
export const isOfOwnPrimary = (row: RoleRow, head: ChainHead): boolean =>
  head.site === presumedOpenerOf(row, row.epoch) &&
  head.openings.some(({ epoch, site }) => epoch === row.epoch && site === head.site);

/**
 * Whether this standby's own primary has opened the archive's newer epoch, as an undrop does, and the log of
 * that epoch continues the local log, which ends at `end`. A claim without log may be a role change that is
 * still running, and the failover must lose to it.
 */
function continuesLog(row: RoleRow, head: ChainHead, end: LogPosition): boolean {
  const fork = forkPoint(head.openings, row.epoch);
  return (
    isOfOwnPrimary(row, head) &&
    fork !== null &&
    end.lsn <= fork.lsn &&
    head.log !== null &&
    writerOf(head, head.log.end)?.epoch === head.epoch
  );
}

/** The refusal for an archive whose epoch is newer than this standby's. */
export function missedEpoch(row: RoleRow, head: ChainHead): ObError {
  const error = claimLost(row, head);
  if (head.site !== presumedOpenerOf(row, row.epoch)) return error;
  const nextStep = `That site has opened the tenant again, and this standby has not followed. If the site is lost for good: obstandby failover ${row.tenant} --force`;
  return new ObError(error.code, { ...error.details, nextStep });
}

/**
 * Handovers of a cold tenant raise its epoch without a claim. A third site that has taken it over from the
 * archive since may therefore have a lower epoch than this one (Z4).
 */
export function* isLaterClaim(context: RoleContext, head: ChainHead): Procedure<boolean> {
  const { site: own, openings } = context.row();
  if (context.settings.uptimePeriod === undefined || head.site === own) return false;
  if (isPromisedClaim(context.row(), head)) return false;
  if (openings.some(({ epoch, site }) => epoch === head.epoch && site === head.site)) return false;
  const { end } = yield* call('local', 'observe');
  return head.epoch > (openings.findLast(({ cut }) => cut.lsn < end.lsn)?.epoch ?? head.epoch);
}

/** A third site cannot see those handovers, so it skips every epoch that they may have used. */
export function epochAboveHandovers(archives: readonly InspectedArchive[]): RoleEpoch | undefined {
  const epochs = archives.flatMap(({ head }) => (head.isColdPair === true ? head.epoch : []));
  return epochs.length === 0 ? undefined : roleEpoch(Math.max(...epochs) + unclaimedEpochsMax + 1);
}

/** Null for an empty archive that no primary is known to have written to. */
export function* inspectArchive(
  name: string,
  isExpected: boolean,
  needsClosedScn: boolean,
  isOptional: boolean,
): Procedure<ChainHead | null> {
  try {
    return yield* call('archives', 'inspect', name, needsClosedScn, isOptional);
  } catch (error) {
    if (isExpected || !isObError(error) || !isEmptyArchive(error)) throw error;
    return null;
  }
}

export interface ArchivedLog {
  /** This history's furthest position in any archive, with its closed SCN, even if it could not be copied. */
  readonly end: LogPosition | null;
  /** Notes for the journal. */
  readonly notes: readonly string[];
}

/**
 * Pulling must be stopped. Unless forced, this throws OBS_ROLE_ARCHIVE_AHEAD if an archive lists log that it
 * cannot deliver.
 */
export function* takeArchivedLog(
  context: RoleContext,
  archives: readonly InspectedArchive[],
  force: boolean,
): Procedure<ArchivedLog> {
  const notes: string[] = [];
  const failures: { readonly name: string; readonly wanted: LogPosition; readonly error: ObError }[] = [];
  let furthest: LogPosition | null = null;
  for (const { name, head } of archives) {
    const wanted = trustedEnd(context.row(), head);
    const before = yield* call('local', 'observe');
    if (wanted === null) continue;
    const closedScn = wanted.lsn === head.log?.end.lsn ? (head.closedScn ?? wanted.scn) : wanted.scn;
    if (furthest === null || (wanted.lsn - furthest.lsn || closedScn - furthest.scn) > 0)
      furthest = { ...wanted, scn: closedScn };
    const { recoveryUntilScn } = context.row();
    const canTake = before.accessMode === 'RAW_WRITE' && before.applyProblem === null;
    if (wanted.lsn <= before.end.lsn || before.end.scn >= recoveryUntilScn || !canTake) continue;
    try {
      yield* call('archives', 'copyLog', name, wanted.scn < recoveryUntilScn ? wanted.scn : recoveryUntilScn);
    } catch (error) {
      if (!isObError(error) || error.code === 'OBS_ROLE_STOPPED') throw error;
      failures.push({ name, wanted, error });
    }
    const { end } = yield* call('local', 'observe');
    if (end.lsn === before.end.lsn) continue;
    notes.push(`read LSN ${before.end.lsn} to ${end.lsn} from archive ${name}`);
    yield* adoptEpochs(context, head, end);
  }
  const { end } = yield* call('local', 'observe');
  for (const { name, wanted, error } of failures.filter(each => each.wanted.lsn > end.lsn)) {
    // No retry can fill a gap, so it counts only against the lag limit.
    if (!force && error.code !== 'OBS_ARCHIVE_GAP') {
      const details = { tenant: context.row().tenant, archive: name, archived: wanted.lsn, end: end.lsn };
      throw new ObError('OBS_ROLE_ARCHIVE_AHEAD', { ...details, why: `: ${error.message}` }, error);
    }
    notes.push(`log up to LSN ${wanted.lsn} in archive ${name} was not read: ${error.message}`);
  }
  return { end: furthest, notes };
}

/** The epoch that wrote the log just before `end`. A later claim may have written nothing. */
const writerOf = ({ openings }: ChainHead, end: LogPosition): EpochStart | undefined =>
  openings.findLast(({ cut }) => cut.lsn < end.lsn);

/** The end of the archived log known to belong to this site's history or a newer one. Null if none is. */
function trustedEnd(row: RoleRow, head: ChainHead): LogPosition | null {
  if (head.log === null) return null;
  const { end } = head.log;
  const { epoch, site } = writerOf(head, end) ?? head;
  if (epoch > row.epoch) {
    if (searches(row)) return end;
    // A site in a role change cannot adopt the newer epoch, but the rest of its own epoch is there too.
    const own = row.openings.find(each => each.epoch === row.epoch)?.site;
    const isSame = head.openings.some(each => each.epoch === row.epoch && each.site === own);
    const cut = isSame ? forkPoint(head.openings, row.epoch) : null;
    return cut !== null && cut.lsn <= end.lsn ? cut : null;
  }
  const opener = row.openings.find(each => each.epoch === epoch)?.site;
  if (epoch === row.epoch) return opener === undefined || opener === site ? end : null;
  const fork = opener === site ? forkPoint(row.openings, epoch) : null;
  return fork === null || fork.lsn < end.lsn ? fork : end;
}

/** The copied log may belong to epochs that this standby missed. The failover must open above them. */
function* adoptEpochs(context: RoleContext, head: ChainHead, end: LogPosition): Procedure<void> {
  const { epoch } = writerOf(head, end) ?? head;
  if (epoch <= context.row().epoch) return;
  const told = head.openings.filter(each => each.epoch <= epoch);
  yield* change(
    context,
    row => {
      if (!searches(row)) throw rowChanged(row);
    },
    row =>
      row.epoch >= epoch ? row : { ...row, epoch, openings: learnedOpenings(row.openings, told, epoch) },
  );
}
