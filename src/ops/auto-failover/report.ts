/** Says whether an automatic failover could happen now, and if not, why. Pure. */
import {
  type AutoFailoverInfo,
  awaitCatchUp,
  enableAgain,
  noStandbyProblem,
  type Takeover,
} from '../../api/site/auto-failover-types.ts';
import type { SiteFinding } from '../../api/site/site-types.ts';
import { unwritableObserver, withObserverFault } from '../../api/status/readiness.ts';
import { ObError } from '../../base/errors.ts';
import type { FailoverPlan } from '../../role/observer/eligibility.ts';
import type { Answer, Enrolment, Instant } from '../../role/observer/protocol.ts';
import type { Grantor, SiteCore } from '../../role/observer/site-core.ts';
import { pendingOf, protectionOf, wantsStandby } from '../../role/protection/record.ts';
import type { RoleRow } from '../../role/row.ts';
import { type Census, emptyCensus, expectedOf, leftBehindOf, stayingOf, withAllPrimaries } from './census.ts';

export interface SiteView {
  readonly core: SiteCore;
  readonly name: string;
  /** The observer's address, or the archive's location. */
  readonly address: string;
  /** Set if the archive is the observer. `doubt`: why it must revoke no lease now. */
  readonly archive?: { readonly doubt: string | null };
  readonly heard: Readonly<Record<Grantor, Answer | ObError | null>>;
  readonly undone: SiteFinding | null;
  readonly now: Instant;
}

const finding = (problem: string, nextStep: string): SiteFinding => ({
  subject: 'automatic failover',
  problem,
  nextStep,
});

export function countsOf({ promote }: FailoverPlan): Pick<Takeover, 'synchronous' | 'bounded' | 'unbounded'> {
  const synchronous = promote.filter(({ maxLossMs }) => maxLossMs === 0).length;
  const unbounded = promote.filter(({ maxLossMs }) => maxLossMs === null).length;
  return { synchronous, bounded: promote.length - synchronous - unbounded, unbounded };
}

type Direction = Pick<Takeover, 'from' | 'to'>;

/** What would let this standby be promoted. */
function remedyOf(row: RoleRow, { from, to }: Direction): string {
  if (row.fenced !== null) return `Run obstandby reinstate ${row.tenant} at ${to}.`;
  return !wantsStandby(protectionOf(row))
    ? `Run obstandby protection ${row.tenant} maximum-availability at ${from}.`
    : `See why with obstandby status ${row.tenant} at both sites.`;
}

function planObstacle({ promote, stay, isPossible }: FailoverPlan, direction: Direction): SiteFinding | null {
  const [first] = stay;
  if (isPossible || first === undefined) return null;
  const example = `${first.row.tenant} would stay, because ${first.why}`;
  const isCatchingUp = stay.every(({ row }) => row.fenced === null && pendingOf(protectionOf(row)));
  if (isCatchingUp)
    return finding(`${first.row.tenant} would stay, because its mode is not in force yet`, awaitCatchUp);
  const remedy = remedyOf(first.row, direction);
  return promote.length === 0
    ? finding(`no tenant of ${direction.from} can be promoted: ${example}`, remedy)
    : finding(
        `others is set to block, and ${example}`,
        `${remedy} Or enable automatic failover with --others leave.`,
      );
}

/** Null if `to` has no standby of a primary at `from`. `expected` is what would come of the plan. */
export function takeoverOf(
  plan: FailoverPlan,
  { from, to }: Direction,
  obstacles: readonly SiteFinding[] = [],
  expected: FailoverPlan = plan,
): Takeover | null {
  if (plan.promote.length + plan.stay.length === 0) return null;
  const staying = stayingOf(expected);
  const own = planObstacle(plan, { from, to });
  return {
    from,
    to,
    ...countsOf(expected),
    staying,
    obstacles: own === null ? obstacles : [...obstacles, own],
  };
}

function observerObstacle({ heard: { observer }, name, address, archive }: SiteView): SiteFinding | null {
  if (observer instanceof ObError) return finding(`at ${name}, ${observer.message}`, observer.hint);
  if (observer === null)
    return finding(`${name} has not reached the observer yet`, 'Look again in a moment.');
  if (observer.outcome === 'unknown')
    return finding(
      archive === undefined
        ? `the observer at ${address} does not know these sites; it may have lost its journal`
        : `the archive ${address} has lost the leases of these sites; it may have been emptied or replaced`,
      enableAgain,
    );
  if (observer.cannotStore !== undefined)
    return finding(
      `${name} cannot write to the archive, so commits would go on waiting for a lost standby: ${observer.cannotStore}`,
      'Make the archive accept writes again.',
    );
  const doubt = archive?.doubt ?? null;
  return doubt === null
    ? null
    : finding(`the archive must revoke no lease: ${doubt}`, 'See obstandby status.');
}

/** Why this site cannot use the observer. The other site learns of it, so that both give one verdict. */
export const observerFault = (view: SiteView, { unwritable }: Census): SiteFinding | null =>
  observerObstacle(view) ?? (view.archive ? unwritableObserver(view.address, unwritable, view.name) : null);

/** What prevents this site from taking over, whatever its tenants. */
function siteObstacles(view: SiteView): SiteFinding[] {
  const { core, name, heard } = view;
  const other = heard.observer instanceof ObError ? undefined : heard.observer?.other;
  return [
    observerObstacle(view),
    core.isRevoked &&
      finding(`${name} was replaced and has no lease`, `See obstandby status at ${core.peer.name}.`),
    other?.isEnforced === false &&
      finding(
        `not every server of ${core.peer.name} has confirmed the lease`,
        'Start its servers that are down.',
      ),
  ].flatMap(each => each || []);
}

/** What would happen by itself if the other site were lost. Null also once it has been replaced. */
export function incomingTakeover(
  view: SiteView,
  plan: FailoverPlan,
  census: Census = emptyCensus,
): Takeover | null {
  const { core, heard, archive, name } = view;
  const { revocation, enrolment } = core.state;
  if (revocation !== null || enrolment.manual === true) return null;
  const expected = expectedOf(plan, census, archive !== undefined);
  const takeover = takeoverOf(plan, { from: core.peer.name, to: name }, siteObstacles(view), expected);
  return (
    takeover && {
      ...takeover,
      ...(!isReached(heard.observer) && { lacksObserver: true }),
      // An observer process discloses its waivers only with a revocation.
      ...(archive === undefined && !isReached(heard.peer) && { isUpperBound: true }),
    }
  );
}

/**
 * Why this site does not take over from an unreachable one, or null if it is about to. The text changes only
 * when the cause does.
 */
export function refusalOf({ core, name, heard, archive, now }: SiteView, plan: FailoverPlan): string | null {
  const { other, cannotStore } = (heard.observer instanceof ObError ? null : heard.observer) ?? {};
  const { thresholdMs, manual } = core.state.enrolment;
  if (manual === true) return 'only an operator begins a failover';
  if (other === undefined) return 'the observer does not grant this site a lease';
  if (cannotStore !== undefined) return 'the archive accepts no writes';
  if (archive !== undefined && archive.doubt !== null) return archive.doubt;
  if (other.silentMs < thresholdMs / 2) return 'the observer still hears from the other site';
  if (!other.isEnforced) return 'not every server of the other site has confirmed the lease';
  if (core.cooldownMs(now) > 0 && core.watchedMs(now.at) < core.suspicionMs(now))
    return 'the last automatic failover is too recent, so this one needs a longer silence';
  return planObstacle(plan, { from: core.peer.name, to: name })?.problem ?? null;
}

/**
 * For how long the other site has been silent, here and at the observer. A site that renews its lease here
 * leaves no trace in an archive, so only the time since its last renewal is a silence there.
 */
export function silencesOf(
  { core, archive, now }: SiteView,
  other: Answer['other'],
): { readonly silentMs: number; readonly observerSilentMs: number | null } {
  const silentMs = core.peerSilentMs(now.at);
  const most = archive === undefined ? Number.POSITIVE_INFINITY : silentMs;
  return { silentMs, observerSilentMs: other === undefined ? null : Math.min(other.silentMs, most) };
}

const isReached = (heard: Answer | ObError | null): boolean =>
  heard !== null && !(heard instanceof ObError) && heard.outcome !== 'unknown';

export const settingsOf = ({
  id: _id,
  sites: _sites,
  peerLeaseMs: _peerLeaseMs,
  ...settings
}: Enrolment): Omit<Enrolment, 'id' | 'sites' | 'peerLeaseMs'> => settings;

/** `outgoing`: the other site's report, or undefined if it gave none. `theirFault`: its `observerFault`. */
export function infoOf(
  view: SiteView,
  plan: FailoverPlan,
  outgoing: Takeover | null | undefined,
  census: Census = emptyCensus,
  theirFault: SiteFinding | null = null,
): AutoFailoverInfo {
  const { core, heard, now } = view;
  const { enrolment, phase, revocation, isManual, failedOverAt } = core.state;
  const site = core.peer.name;
  const holdsLease = core.remainingMs(now) > 0;
  const incoming = incomingTakeover(view, plan, census);
  const takeovers = withAllPrimaries({ incoming, outgoing }, { own: view.name, other: site }, census);
  const leftBehind = revocation === null || enrolment.observeOnly ? [] : leftBehindOf(plan, census);
  const findings = [siteFinding(view, plan, outgoing !== undefined), view.undone].flatMap(each => each ?? []);
  const unobserved = incoming === null ? observerObstacle(view) : null;
  if (unobserved !== null) findings.push(unobserved);
  if (findings.length + takeovers.length === 0 && enrolment.manual !== true)
    findings.push(finding(noStandbyProblem, 'See obstandby status for the pairing.'));
  const info: AutoFailoverInfo = {
    ...settingsOf(enrolment),
    site,
    observer: view.address,
    ...(view.archive && { usesArchive: true }),
    phase: phase === 'off' ? 'ending' : phase,
    holdsLease,
    reachesObserver: isReached(heard.observer),
    reachesSite: isReached(heard.peer),
    replaced: revocation !== null ? 'other' : core.isRevoked ? 'this' : null,
    ...(revocation !== null && isManual === true && { isByOperator: true }),
    failedOverAt,
    takeovers,
    findings,
    ...(leftBehind.length > 0 && { leftBehind }),
  };
  // Until 0.10: a site of 0.8.0 reports its fault only as the first obstacle of its takeover.
  const there = theirFault ?? (outgoing?.lacksObserver ? (outgoing.obstacles[0] ?? null) : null);
  return withObserverFault(withObserverFault(info, there, false), observerFault(view, census), true);
}

/** The most important thing to know about the two sites. */
function siteFinding(
  { core, heard, now, archive }: SiteView,
  { promote, stay }: FailoverPlan,
  hasReport: boolean,
): SiteFinding | null {
  const { enrolment, phase, revocation } = core.state;
  const site = core.peer.name;
  const [replaced, stops] = enrolment.observeOnly
    ? ['would have replaced', 'would acknowledge']
    : ['has replaced', 'acknowledge'];
  if (revocation !== null && core.isPeerBack)
    return finding(`${site} is back, and waits for its lease`, 'Look again in a moment.');
  const rest =
    stay.length > 0 ? ' For the standbys that were not promoted, see obstandby failover --all --plan.' : '';
  if (revocation !== null)
    return finding(
      `this site ${replaced} ${site}, which is not back yet`,
      enrolment.observeOnly
        ? `Start ${site}, or begin a failover by hand with obstandby failover --all --plan.`
        : `Start ${site}. If it is gone for good, invite a new machine with obstandby invite site ${site} --replace.${rest}`,
    );
  if (core.isRevoked)
    return finding(
      `${site} ${replaced} this site, whose primaries ${stops} nothing`,
      `Restore the connection between the sites. This one gets its lease back once ${site} has fenced the tenants that it promoted.`,
    );
  if (core.remainingMs(now) === 0) {
    const takeOver =
      promote.length + stay.length > 0
        ? ` To take over its tenants, then run obstandby failover --all --primary-down${archive ? ' --skip-archive' : ''}.`
        : '';
    return finding(
      `this site has no lease, so its primaries ${stops} nothing`,
      `Restore the connection to the ${archive ? 'archive' : 'observer'} or to ${site}. If both are down and ${site} was not promoted, run obstandby auto-failover disable --force.${takeOver}`,
    );
  }
  if (phase === 'ending') return finding('it is being disabled', `Bring the observer or ${site} back.`);
  if (!(heard.peer instanceof ObError) && heard.peer?.outcome === 'unknown')
    return finding(`it is not enabled at ${site}`, enableAgain);
  if (phase === 'starting' && !(heard.peer instanceof ObError))
    return finding('not every server has confirmed the lease', 'Start the servers that are down.');
  const byHand =
    promote.length + stay.length > 0
      ? ' If it is down and this site does not take over, start with obstandby failover --all --plan.'
      : '';
  return hasReport
    ? null
    : finding(
        `${site} does not respond`,
        `Bring it back. If the observer is lost too, this site's primaries ${enrolment.observeOnly ? 'would ' : ''}stop.${byHand}`,
      );
}
