/**
 * The check that a restarted primary runs before it serves. It confirms that no other site was promoted
 * meanwhile, and that the local data is not an older copy, whose next writes would replace commits that the
 * standbys or the archive have.
 *
 * Must never accept one site's response on behalf of another, or treat no response as a confirmation. A site
 * claims its epoch in its own configured archive, which may differ from this site's. A standby that reads
 * only the archive is visible only through the archive. A cascaded standby (after a switchover, every other
 * standby is one) is known only to its source, which forwards the request to it.
 *
 * Two exceptions let a failover outlast a restart. The old primary need not respond until it has acknowledged
 * the failover: the failover was decided without it, and the fence notice settles a conflict when it returns.
 * And an operator who repeats an interrupted failover waives the responses that a new failover would not wait
 * for either.
 *
 * This file asks the witnesses. `restart-verdict.ts` decides whether their answers are enough.
 */
import { splitAddresses } from '../../base/address.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { controlTextLengthMax } from '../../base/limits.ts';
import type { RoleEpoch } from '../../base/scalars.ts';
import type { ControlReply, ControlRequest, SilentSite, SiteDescription } from '../protocol/control-ops.ts';
import { describe } from '../protocol/description.ts';
import { ExcuseGuard } from './excused.ts';
import { heedEpoch, staleEpoch } from './fence.ts';
import { roleProbesMax } from '../limits.ts';
import type { ChainHead, Follower } from '../ports.ts';
import { primaryOf } from './primary-search.ts';
import { briefError, call, type Procedure, type RoleContext } from '../procedure.ts';
import { holdsWrites, type RoleRow, type SealRecord, supersedes } from '../row.ts';
import {
  describePeer,
  describeSite,
  primaryToldBy,
  refuseOtherTenant,
  unexpected,
} from '../switchover/seal-search.ts';
import {
  type Answers,
  isWaived,
  judgeRestart,
  noWaiver,
  type RestartVerdict,
  type SiteWaiver,
  type Waiver,
} from './restart-verdict.ts';
import { archiveConfirms, sitesThatPromised } from './two-of-three.ts';
import { change, claimLost, load } from '../transition.ts';

/** The sites that did not respond or may be primary, or `newer` once this site has recorded a newer epoch. */
type Heard = 'newer' | readonly Doubt[];

/** `isAhead`: the site responded, and has more of this primary's log than the primary itself. */
type Doubt = SilentSite & { readonly isAhead?: true };

/** The archive could not be read, or has log that this site lacks. */
type ArchiveDoubt =
  | { readonly kind: 'unreadable'; readonly archive: string; readonly error: ObError }
  | { readonly kind: 'ahead'; readonly error: ObError };

/** Waits until every site has responded. Returns false if a newer epoch is found meanwhile. */
export function* confirmEpoch(
  context: RoleContext,
  waiting: (refusal: ObError) => void,
  waiver: () => Waiver = () => noWaiver,
): Procedure<boolean> {
  const isConfirmed = context.settings.wasJustServed || (yield* awaitAnswers(context, waiting, waiver));
  if (isConfirmed) context.restartCheckPassed();
  return isConfirmed;
}

/** The sites that the first round skips, and whether it may do without an unreadable archive. */
export function clearedWhileCold(context: RoleContext): {
  readonly sites: string[];
  readonly archive: boolean;
} {
  const { confirmedBy = null, isUnclaimed = false, uptimePeriod } = context.settings;
  if (confirmedBy === null) return { sites: [], archive: isUnclaimed };
  // The archive may have been lost with the giver. Before this uptime period, a third site may have taken
  // over.
  return { sites: [confirmedBy], archive: isUnclaimed || context.row().unopened?.run === uptimePeriod };
}

function* awaitAnswers(
  context: RoleContext,
  waiting: (refusal: ObError) => void,
  waiver: () => Waiver,
): Procedure<boolean> {
  const { epoch: asked } = context.row();
  // Once the data is known to be an older copy, an outage of the reporting party must not open the tenant.
  let isOlder = context.row().olderCopyIn === asked;
  const guard = new ExcuseGuard();
  // A silent archive is not waited for while the standbys may answer in its place.
  let areSitesMissing = false;
  for (let cleared = clearedWhileCold(context); ; cleared = { sites: [], archive: false }) {
    const { fenced, epoch } = context.row();
    if (fenced !== null || context.fencing() !== null || epoch !== asked) return false;
    try {
      if (context.openAnyway()) return yield* pass(context);
      const promisedBy = yield* sitesThatPromised(context);
      const isHurried: boolean = promisedBy.length > 0 && !areSitesMissing;
      const archived: 'newer' | ArchiveDoubt | null = yield* askArchive(
        context,
        cleared.archive || isHurried,
      );
      if (archived === 'newer') return false;
      const followers = yield* followersToAsk();
      const heard = yield* askEach(context, context.row().epoch, cleared.sites, followers);
      if (heard === 'newer' || (yield* wasTakenBack(context))) return false;
      isOlder ||= archived?.kind === 'ahead' || heard.some(({ isAhead }) => isAhead === true);
      if (isOlder) yield* storeOlderCopy(context, asked);
      const objection = guard.objection(isOlder, heard);
      const { isEnrolled = false, heldLease = null, excused } = context.settings;
      const verdict: RestartVerdict<Doubt> = judgeRestart(
        {
          ...answersOf(context.row(), followers, heard, archived),
          isOlder,
          hasObjection: objection !== undefined,
        },
        {
          waiver: waiver(),
          isArchiveCleared: cleared.archive,
          isEnrolled,
          lease: heldLease,
          excused,
          promisedBy,
        },
      );
      if (verdict.kind === 'open')
        return verdict.by === 'answers' ? yield* pass(context) : context.fencing() === null;
      const sites: readonly Doubt[] = verdict.missing.sites;
      const archive = verdict.missing.archive ? archived : null;
      areSitesMissing = sites.length > 0;
      if (verdict.kind === 'ask-archive' && (yield* archiveConfirms(context)))
        return context.fencing() === null;
      // The archive's requests get their full time limit before clients are refused.
      if (isHurried && areSitesMissing && archive?.kind === 'unreadable') continue;
      waiting(refusalFor(context, archive, sites, objection));
    } catch (error) {
      // The standby list is in the sys tenant, which may be electing. Nothing else would restart the check.
      if (!isObError(error) || error.code === 'OBS_ROLE_STOPPED') throw error;
      waiting(unconfirmed(context.row().tenant, [`this site: ${briefError(error)}`]));
    }
    yield* call('timer', 'sleep', context.settings.fenceRetryMs);
  }
}

function answersOf(
  row: RoleRow,
  followers: readonly Follower[],
  unconfirmed: readonly Doubt[],
  archived: ArchiveDoubt | null,
): Pick<Answers<Doubt>, 'standbys' | 'unconfirmed' | 'archive'> {
  // A replaced primary that is away is not among the unconfirmed sites, but has confirmed nothing.
  const standbys = followers.map(({ site }) => ({
    site,
    hasConfirmed: waiverOf(row, site) === 'none' && !unconfirmed.some(doubt => doubt.site === site),
  }));
  const isDamaged = archived?.error.code === 'OBS_ARCHIVE_CORRUPT';
  return { standbys, unconfirmed, archive: isDamaged ? 'damaged' : (archived?.kind ?? 'confirmed') };
}

/** Every party has responded without an objection, or an operator has overridden it. */
function* pass(context: RoleContext): Procedure<boolean> {
  yield* storeOlderCopy(context, undefined);
  return context.fencing() === null;
}

/** The next leader may run its check while the party that has the newer log is away. */
function* storeOlderCopy(context: RoleContext, olderCopyIn: RoleEpoch | undefined): Procedure<void> {
  if (context.row().olderCopyIn === olderCopyIn) return;
  yield* change(
    context,
    () => {},
    row => ({ ...row, olderCopyIn }),
  );
}

/**
 * Checks whether the primary that this site's failover fenced was forced to take over again. It is not a
 * standby and may have been retired, so it is probed but not waited for.
 */
function* wasTakenBack(context: RoleContext): Procedure<boolean> {
  const { replaced = null, certificate, epoch: own } = context.row();
  if (replaced === null || replaced.address === null || certificate?.newEpoch !== own) return false;
  if ((yield* call('peers', 'followers')).some(({ site }) => site === replaced.site)) return false;
  const { found } = yield* describeSite(context, replaced.address);
  if (found === null || (found.description.opened?.epoch ?? 0) <= own) return false;
  const { epoch, site, openings } = found.description;
  yield* heedEpoch(context, { epoch, site, address: found.address, openings, certainty: 'opened' });
  return true;
}

/** Returns a site's waiver. Only the primary replaced by this site's failover has one, until it responds. */
function waiverOf({ unfenced, certificate, openings }: RoleRow, site: string): SiteWaiver {
  if (unfenced === null || certificate === null) return 'none';
  // A failover that never reached its source knows the site only as the one that opened the old epoch.
  const opener = openings.find(({ epoch }) => epoch === certificate.oldEpoch)?.site;
  if (site !== (unfenced.site === 'unknown' ? opener : unfenced.site)) return 'none';
  return certificate.forced && unfenced.keptPrimaryGuard !== true ? 'forced' : 'unreachable';
}

/**
 * The restart check for either side of an interrupted switchover, before it opens or lets the other side
 * open. A caller is waiting, so each site is asked only once. Throws OBS_ROLE_SEAL_UNCONFIRMED, or the error
 * for a newer epoch. `asker`: the site that requests the seal.
 */
export function* confirmSeal(
  context: RoleContext,
  seal: SealRecord,
  asker: string | null = null,
): Procedure<void> {
  if (!context.owesRestartCheck()) return;
  const { tenant, site } = context.row();
  if (asker === null || !mayHaveLostGrant(seal, site)) return yield* checkSeal(context, seal, asker);
  // The check for one standby cancels all others, so checks for two at once could cancel both.
  const { sealAskers } = context;
  const rival = sealAskers.find(each => each !== asker);
  if (rival !== undefined) {
    const waiting = `the check for site ${rival}, which asked first`;
    const nextStep = `Let the switchover to site ${rival} finish. If it fails, run this command again.`;
    throw new ObError('OBS_ROLE_SEAL_UNCONFIRMED', { tenant, site, waiting, nextStep });
  }
  sealAskers.push(asker);
  try {
    yield* checkSeal(context, seal, asker);
  } finally {
    sealAskers.pop();
  }
}

const mayHaveLostGrant = (seal: SealRecord, own: string): boolean =>
  seal.site === own && seal.arbiter === 'network' && seal.target === null;

function* checkSeal(context: RoleContext, seal: SealRecord, asker: string | null): Procedure<void> {
  const before = context.row();
  const sites = yield* askFollowers(context, seal.epoch, [seal.site]);
  const { epoch, fenced } = context.row();
  if (sites === 'newer' || epoch > seal.epoch || fenced !== null) {
    throw staleEpoch(before, { epoch, site: primaryOf(context, context.row())?.site ?? 'unknown' });
  }
  const silent = [
    ...(yield* askArchiveAbout(context, seal)),
    ...sites.map(each => silentText(context, each)),
  ];
  // This comes last, because a cancellation cannot be reversed.
  if (silent.length === 0) silent.push(...(yield* revokeLostGrant(context, seal, asker)));
  if (silent.length > 0) {
    throw new ObError('OBS_ROLE_SEAL_UNCONFIRMED', {
      tenant: before.tenant,
      site: before.site,
      waiting: silent.join('; '),
    });
  }
  context.restartCheckPassed();
}

/**
 * A row without a grant may be a copy from before one was given. The grantee shows only that it is in a
 * switchover, so every such standby must cancel; one that begins later asks this row. Returns those that did
 * not.
 */
function* revokeLostGrant(
  context: RoleContext,
  seal: SealRecord,
  asker: string | null,
): Procedure<readonly string[]> {
  const { site: own } = context.row();
  if (!mayHaveLostGrant(seal, own)) return [];
  const { operationId, epoch } = seal;
  const unrevoked: string[] = [];
  for (const { site, address } of yield* followersToAsk()) {
    if (site === asker) continue;
    try {
      const told = yield* describePeer(context, address);
      const isTarget = told.switchoverStatus === 'PREPARE SWITCHING TO PRIMARY' && told.undoing === null;
      // A site that has decided to open since it vouched refuses this.
      if (!isTarget && told.epoch <= epoch) continue;
      const reply = yield* call('peers', 'control', address, { op: 'cancel', operationId, epoch });
      if (reply.kind !== 'cancelled') throw unexpected(address, reply.kind, 'cancelled');
    } catch (error) {
      if (!isObError(error)) throw error;
      unrevoked.push(silentText(context, { site, address, knownTo: own, problem: error }));
    }
  }
  return unrevoked;
}

/** A claim on the seal itself is part of the switchover, and the next claim in the chain resolves it. */
function* askArchiveAbout(context: RoleContext, seal: SealRecord): Procedure<readonly string[]> {
  const archive = yield* call('archive', 'configured');
  if (archive === null) return [];
  let head: ChainHead;
  try {
    head = yield* call('archive', 'head');
  } catch (error) {
    if (!isObError(error)) throw error;
    return [`archive ${archive}: ${error.message}`];
  }
  if (head.epoch > seal.epoch && head.operationId !== seal.operationId) throw claimLost(context.row(), head);
  return [];
}

/** Reports first what an operator must know before giving up on any site. */
function refusalFor(
  context: RoleContext,
  archive: ArchiveDoubt | null,
  sites: readonly Doubt[],
  objection: string | undefined,
): ObError {
  const { tenant, site: own } = context.row();
  const ahead = sites.filter(({ isAhead }) => isAhead === true).map(each => silentText(context, each));
  if (ahead.length > 0) return new ObError('OBS_ROLE_DATA_OLDER', { tenant, ahead: ahead.join('; ') });
  if (archive?.kind === 'ahead') return archive.error;
  const denying = sites
    .filter(({ problem }) => problem?.code === 'OBS_PEER_ACCESS_DENIED')
    .map(each => silentText(context, each));
  if (denying.length > 0)
    return new ObError('OBS_ROLE_STANDBY_DENIES', { tenant, denying: denying.join('; ') });
  const waiting = sites.map(each => silentText(context, each));
  if (archive !== null) waiting.unshift(`archive ${archive.archive}: ${briefError(archive.error)}`);
  const canForget = sites.every(({ knownTo, problem }) => knownTo === own && problem !== null);
  // The other details choose the next step that `status` prints.
  return new ObError('OBS_ROLE_FENCE_PENDING', {
    tenant,
    waiting: waiting.join('; '),
    archive: archive?.archive,
    archiveCode: archive?.error.code,
    objection,
    sites: canForget ? sites.map(({ site }) => site).join(' ') : undefined,
    isPromoting: sites.some(({ problem }) => problem === null),
    isRefusing: sites.some(doubt => !isWaived(doubt, 'unreachable')),
  });
}

export const unconfirmed = (tenant: string, waiting: readonly string[]): ObError =>
  new ObError('OBS_ROLE_FENCE_PENDING', { tenant, waiting: waiting.join('; ') });

/** Describes an unresponsive site, with its error and where to run `standby forget` if not at this site. */
function silentText(context: RoleContext, { site, address, knownTo, problem }: SilentSite): string {
  const place = knownTo === context.row().site ? '' : `, which follows site ${knownTo}`;
  return `site ${site} at ${address}${place}${problem === null ? '' : `: ${problem.message}`}`;
}

function* askArchive(context: RoleContext, isOptional: boolean): Procedure<'newer' | ArchiveDoubt | null> {
  const archive = yield* call('archive', 'configured');
  if (archive === null) return null;
  try {
    const head = yield* call('archive', 'head', false, isOptional);
    if (!supersedes(head, context.row())) return yield* compareWithArchive(context, archive, head);
    yield* heedEpoch(context, { ...head, address: null, certainty: 'claimed' });
    return 'newer';
  } catch (error) {
    if (!isObError(error)) throw error;
    return { kind: 'unreadable', archive, error };
  }
}

/**
 * The archive holds only committed log, so under this site's own epoch the local log must pass through its
 * end. Under an earlier epoch it may still hold log that a failover abandoned. An end that was recycled here
 * cannot be compared.
 */
function* compareWithArchive(
  context: RoleContext,
  archive: string,
  { epoch, site, log }: ChainHead,
): Procedure<ArchiveDoubt | null> {
  const row = context.row();
  if (log === null || epoch !== row.epoch || site !== row.site) return null;
  if (yield* call('local', 'holds', log.end)) return null;
  const { end } = yield* call('local', 'observe');
  if (log.end.lsn < end.lsn) return null;
  const details = { tenant: row.tenant, archive, archived: log.end.lsn, end: end.lsn };
  return { kind: 'ahead', error: new ObError('OBS_ROLE_ARCHIVE_NEWER', details) };
}

/**
 * Queries the downstream standbys for the restarted primary of `epoch`, which may be another site. `asked`
 * lists the sites that are already being queried, so that sites that follow each other do not loop.
 */
function* askFollowers(context: RoleContext, epoch: RoleEpoch, asked: readonly string[]): Procedure<Heard> {
  return yield* askEach(context, epoch, asked, yield* followersToAsk());
}

function* followersToAsk(): Procedure<readonly Follower[]> {
  return (yield* call('peers', 'followers')).slice(0, roleProbesMax);
}

function* askEach(
  context: RoleContext,
  epoch: RoleEpoch,
  asked: readonly string[],
  all: readonly Follower[],
): Procedure<Heard> {
  const followers = all.filter(({ site }) => !asked.includes(site));
  const own = context.row().site;
  const known = [...new Set([...asked, own, ...followers.map(({ site }) => site)])];
  const silent: Doubt[] = [];
  for (const follower of followers) {
    const heard = yield* askFollower(context, epoch, follower, known, all);
    if (heard === 'newer') return 'newer';
    silent.push(...heard.filter(doubt => !isWaived(doubt, waiverOf(context.row(), doubt.site))));
  }
  return silent;
}

/** A site that replaces a lost one has a new id, and announces the old address as its own. */
function hasAnnounced(followers: readonly Follower[], site: string, address: string): boolean {
  const own = splitAddresses(followers.find(each => each.site === site)?.address ?? '');
  return splitAddresses(address).some(each => own.includes(each));
}

function* askFollower(
  context: RoleContext,
  asking: RoleEpoch,
  { site: name, address }: Follower,
  asked: readonly string[],
  followers: readonly Follower[],
): Procedure<Heard> {
  const itself: Doubt = { site: name, address, knownTo: context.row().site, problem: null };
  try {
    const request = { op: 'vouch', epoch: asking, asked: asked.map(site => ({ site })) } as const;
    const reply = yield* call('peers', 'control', address, request);
    if (reply.kind !== 'vouched') throw unexpected(address, reply.kind, 'vouched');
    refuseOtherTenant(context, address, reply.description);
    const { epoch, site, opened, role, switchoverStatus } = reply.description;
    const row = context.row();
    // If two sites opened under one epoch, their ids decide which one stops.
    const isRival = holdsWrites(row) && opened?.epoch === row.epoch;
    // If this site opened while the response was in flight, its standbys report this site's own epoch.
    const newer = isRival || epoch > Math.max(asking, row.epoch);
    if (newer && supersedes({ epoch, site }, row)) {
      const told = { address, description: reply.description };
      const opener = epoch > asking ? yield* primaryToldBy(context, told) : told;
      const sign = {
        epoch: opener.description.epoch,
        site: opener.description.site,
        address: opener.address,
      };
      const { openings } = opener.description;
      yield* heedEpoch(context, { ...sign, certainty: 'opened', openings });
      // A site that is already fenced keeps the epoch that fenced it, so the newer site is reported instead.
      return context.row().epoch >= epoch ? 'newer' : [itself];
    }
    // A site in a failover has already probed for this primary, and may decide at any moment.
    const promoting = switchoverStatus === 'PREPARE FLASHBACK' || switchoverStatus === 'FLASHBACK';
    // A standby that missed the last switchover may have been promoted under the same epoch.
    const isPrimary = epoch === asking && holdsWrites({ role, switchoverStatus, fenced: null });
    if (promoting || isPrimary) return [itself, ...reply.silent];
    if (site !== name && !hasAnnounced(followers, site, address))
      throw new ObError('OBS_PEER_UNREACHABLE', { address, why: `that address leads to site ${site}` });
    if (!isOfHistory(reply.description, row)) return reply.silent;
    const own = (yield* call('local', 'observe')).end;
    const { end } = reply.description;
    const isAhead = end.lsn > own.lsn && end.scn > own.scn;
    return isAhead ? [{ ...itself, isAhead }, ...reply.silent] : reply.silent;
  } catch (error) {
    if (!isObError(error)) throw error;
    const { code, message } = error;
    return [{ ...itself, problem: { code, message: message.slice(0, controlTextLengthMax) } }];
  }
}

/**
 * True if a standby's log belongs to this primary's history. A site left out of a failover can have more log
 * than the new primary, but of the earlier history: an old primary is then fenced, a standby does not list
 * the epoch, and the log of either was written before the new primary opened.
 */
const isOfHistory = ({ openings, fencedBy }: SiteDescription, row: RoleRow): boolean =>
  holdsWrites(row) &&
  fencedBy === null &&
  openings.some(({ epoch, site }) => epoch === row.epoch && site === row.site);

/** Responds for this site and its downstream standbys. The description includes any epoch they report. */
export function* vouch(
  context: RoleContext,
  request: Extract<ControlRequest, { op: 'vouch' }>,
): Procedure<ControlReply> {
  const row = yield* load(context);
  // A primary, or a site past the caller's epoch, settles the question with its own description.
  const isPast = holdsWrites(row) || row.epoch > request.epoch;
  const asked = request.asked.map(({ site }) => site);
  const heard = isPast ? [] : yield* askFollowers(context, request.epoch, asked);
  const silent = heard === 'newer' ? [] : heard.slice(0, roleProbesMax);
  return { kind: 'vouched', description: yield* describe(context), silent };
}
