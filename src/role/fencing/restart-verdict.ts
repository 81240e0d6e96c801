/**
 * Decides one round of the restart check. Pure. `restart-check.ts` asks the witnesses, which are the standbys
 * and the archive, and `status` predicts their answers for a cold tenant.
 *
 * A primary opens if every witness has confirmed, or has given no answer and has a stand-in. Must never open
 * while a witness reports a rival, or more log than the primary has.
 */
import { isLeaderless, isSilence } from '../../base/silence.ts';
import type { Excused, RoleSettings } from '../procedure.ts';

/** A site that has not confirmed. Without a problem, it has responded: it is a rival, or has more log. */
export interface UnconfirmedSite {
  readonly site: string;
  readonly problem: { readonly code: string } | null;
}

export interface Answers<Site extends UnconfirmedSite> {
  /** The sites that follow this one directly, and whether each has itself confirmed. */
  readonly standbys: readonly { readonly site: string; readonly hasConfirmed: boolean }[];
  /** Includes cascaded standbys. */
  readonly unconfirmed: readonly Site[];
  /** A tenant without an archive has `confirmed`. With `ahead`, the archive has log that this site lacks. */
  readonly archive: 'confirmed' | 'unreadable' | 'damaged' | 'ahead';
  /** A witness has shown, now or earlier, that the data is an older copy. */
  readonly isOlder: boolean;
  /** A witness has shown that, or a rival, and has not confirmed since. */
  readonly hasObjection: boolean;
}

/** The sites not to wait for: unreachable ones or, with the primary guard overridden, unresponsive ones. */
export type SiteWaiver = 'none' | 'unreachable' | 'forced';

/** What a repeated failover does not wait for. `archive` waives an unreadable archive. */
export interface Waiver {
  readonly sites: SiteWaiver;
  readonly archive: boolean;
}

export const noWaiver: Waiver = { sites: 'none', archive: false };

/** Everything that can replace a missing answer. */
export interface StandIns {
  readonly waiver: Waiver;
  /** The root service has read the archive for this cold tenant since the restart. */
  readonly isArchiveCleared: boolean;
  /** The site takes part in automatic failover. */
  readonly isEnrolled: boolean;
  readonly lease: Omit<NonNullable<RoleSettings['heldLease']>, 'enrolment'> | null;
  /** The operator's decision to open without some witnesses. */
  readonly excused: Excused | undefined;
  /** The sites that have made the archive promise for this tenant's archive. */
  readonly promisedBy: readonly string[];
}

interface Witnesses<Site> {
  readonly sites: readonly Site[];
  readonly archive: boolean;
}

export type RestartVerdict<Site> =
  | { readonly kind: 'open'; readonly by: 'answers' | 'decision' | 'promise' }
  | {
      /** With `ask-archive`, the primary opens if the archive confirms in place of the missing sites. */
      readonly kind: 'wait' | 'ask-archive';
      readonly missing: Witnesses<Site>;
      /** The missing witnesses that the operator's decision does not name. */
      readonly unexcused: Witnesses<Site>;
    };

export function judgeRestart<Site extends UnconfirmedSite>(
  answers: Answers<Site>,
  standIns: StandIns,
): RestartVerdict<Site> {
  const missing = {
    sites: answers.unconfirmed.filter(site => !hasStandIn(site, answers, standIns)),
    archive: answers.archive !== 'confirmed' && !hasArchiveStandIn(answers, standIns),
  };
  if (isEmpty(missing)) return { kind: 'open', by: 'answers' };

  // The decision and the promise each have to cover all missing witnesses. They do not add up.
  const unexcused = withoutExcused(missing, answers, standIns);
  if (answers.hasObjection) return { kind: 'wait', missing, unexcused };
  if (isEmpty(unexcused)) return { kind: 'open', by: 'decision' };
  if (!hasTwoOfThree(missing, answers, standIns)) return { kind: 'wait', missing, unexcused };
  const wasCleared = answers.archive !== 'confirmed' && standIns.isArchiveCleared;
  return missing.archive || wasCleared
    ? { kind: 'open', by: 'promise' }
    : { kind: 'ask-archive', missing, unexcused };
}

const isEmpty = ({ sites, archive }: Witnesses<unknown>): boolean => sites.length === 0 && !archive;

/** A site that responded, and is being promoted or has more log, is never waived. */
export function isWaived({ problem }: UnconfirmedSite, waiver: SiteWaiver): boolean {
  if (problem === null || waiver === 'none') return false;
  return waiver === 'forced' || isSilence(problem) || isLeaderless(problem);
}

/** With an assured lease, the observer has the paired site's word that it has promoted nothing (X5). */
function hasStandIn(
  site: UnconfirmedSite,
  { isOlder }: Answers<UnconfirmedSite>,
  { waiver, lease }: StandIns,
): boolean {
  if (isWaived(site, waiver.sites)) return true;
  const isAway = isWaived(site, 'unreachable') || site.problem?.code === 'OBS_PEER_BROKE_OFF';
  return !isOlder && isAway && lease?.isAssured === true && lease.peer === site.site;
}

/** The lease does not cover a tenant with no standby at the paired site, which recovers from its archive. */
function hasArchiveStandIn(
  { archive, isOlder, standbys }: Answers<UnconfirmedSite>,
  { waiver, isArchiveCleared, isEnrolled, lease }: StandIns,
): boolean {
  if (archive === 'ahead') return false;
  const isLeased = isEnrolled && standbys.some(({ site }) => site === lease?.peer);
  return waiver.archive || (!isOlder && (isArchiveCleared || isLeased));
}

/**
 * The root service ends the decision for a witness that responds, but a tenant that starts with its site can
 * get here first (W26). So a site that responds without a leader is not excused, and neither is an archive
 * with a damaged manifest. Either may hide a failover that took place after the decision.
 */
function withoutExcused<Site extends UnconfirmedSite>(
  missing: Witnesses<Site>,
  { archive }: Answers<Site>,
  { excused }: StandIns,
): Witnesses<Site> {
  const isExcused = ({ site, problem }: Site): boolean =>
    excused?.sites.includes(site) === true && problem !== null && isSilence(problem);
  return {
    sites: missing.sites.filter(site => !isExcused(site)),
    archive: missing.archive && !(excused?.archive === true && archive === 'unreadable'),
  };
}

/** A standby that has made the promise answers for the archive, or the archive for it (`two-of-three.ts`). */
function hasTwoOfThree(
  missing: Witnesses<UnconfirmedSite>,
  { standbys }: Answers<UnconfirmedSite>,
  { promisedBy, isEnrolled, lease }: StandIns,
): boolean {
  const bound = standbys.filter(({ site }) => promisedBy.includes(site));
  if (missing.archive) return missing.sites.length === 0 && bound.some(({ hasConfirmed }) => hasConfirmed);
  // An automatic failover needs no archive. It revokes the site lease instead.
  if (isEnrolled && lease === null) return false;
  return missing.sites.every(
    ({ site, problem }) => problem !== null && bound.some(each => each.site === site),
  );
}
