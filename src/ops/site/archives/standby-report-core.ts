/**
 * Decides what a site that follows an archive reports there, and what the archive's owner makes of such a
 * report. Pure.
 *
 * Must never pair a site with an archive unless the reporting site has taken over one of its tenants.
 */
import type { ArchiveStandbyInfo } from '../../../api/site/site-types.ts';
import { siteAnswerAtStandby } from '../../../api/status/survival.ts';
import { isLed } from '../../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../../api/tenant-types.ts';
import type { StandbyReport } from '../../../archive/site-reports.ts';
import { publicLocation } from '../../../archive/store/location.ts';
import { placeOf } from '../../../base/location.ts';
import { pairingsMax, reconcileMsPerTenant, standbyReportMs } from '../limits.ts';
import type { Observation } from '../reconcile/reconcile-core.ts';
import { type Pairing, type SiteState, withPairing } from '../site-store.ts';
import { withHeir } from '../pairing/third-site-core.ts';

export type ArchivePairing = Pairing & { readonly archive: string };

export const archivePairings = ({ pairings }: Pick<SiteState, 'pairings'>): ArchivePairing[] =>
  pairings.filter((each): each is ArchivePairing => each.from === null && each.archive !== null);

/** A tenant's status shows its destination without parameters. */
const pathOf = (location: string): string => placeOf(location.replace(/\?.*$/, ''));

export function reportOf(
  { site, pattern, archive }: ArchivePairing,
  { local, remote }: Observation,
  own: Pick<StandbyReport, 'site' | 'name' | 'time' | 'damage'>,
): StandbyReport {
  const listed = new Set(remote.get(site)?.map(({ incarnation }) => incarnation));
  const copies = local.filter(info => listed.has(info.incarnation) && isLed(info));
  const standbys = copies
    .filter(({ role }) => role !== 'PRIMARY')
    .map(info => ({ incarnation: info.incarnation, ...siteAnswerAtStandby(info) }));
  const ready = standbys.filter(({ verdict }) => verdict === 'yes');
  const taken = copies.filter(
    info =>
      info.role === 'PRIMARY' && info.roleEpoch > 1 && pathOf(info.archive?.dest ?? '') === pathOf(archive),
  );
  return {
    kind: 'standby-report',
    ...own,
    pattern,
    // The comparisons of a large site are further apart than its reports would be.
    validMs: 3 * Math.max(standbyReportMs, 2 * local.length * reconcileMsPerTenant.archive),
    ready: ready.map(({ incarnation }) => incarnation),
    lagMs: Math.ceil(ready.reduce((most, { lossSeconds = 0 }) => Math.max(most, lossSeconds), 0) * 1_000),
    unready: standbys.flatMap(({ verdict, incarnation }) => (verdict === 'yes' ? [] : incarnation)),
    primaries: taken.map(({ incarnation }) => incarnation),
  };
}

/** A site without standbys has nothing to keep current, so it writes only changes. */
export function isDue(report: StandbyReport, last: StandbyReport | undefined): boolean {
  if (last === undefined) return true;
  const content = ({ pattern, ready, unready, primaries, damage }: StandbyReport): string =>
    JSON.stringify([pattern, ready, unready, primaries, damage]);
  const hasStandbys = report.ready.length + report.unready.length > 0;
  const isOld = Math.abs(report.time - last.time) >= standbyReportMs * 1_000;
  return content(report) !== content(last) || (hasStandbys && isOld);
}

/** `now` is in microseconds since 1970. */
export const standbyInfoOf = (report: StandbyReport, now: number): ArchiveStandbyInfo => ({
  site: report.name,
  id: report.site,
  time: report.time,
  isCurrent: Math.abs(now - report.time) <= report.validMs * 1_000,
  ready: report.ready,
  lagSeconds: report.lagMs / 1_000,
  unready: report.unready,
});

/**
 * The copies here that no network source feeds. Another site may have taken them over through the archive.
 */
export const replacedAmong = (local: readonly TenantInfo[]): TenantInfo[] =>
  local.filter(
    info =>
      isLed(info) &&
      info.role === 'STANDBY' &&
      info.archive !== null &&
      info.standby?.source?.startsWith('SERVICE=') !== true,
  );

/**
 * The pairing in the other direction, as a site that issued a credential gets one after a role change. An
 * archive that an operator has unfollowed is left alone.
 */
export function pairedBack(state: SiteState, location: string, report: StandbyReport): Partial<SiteState> {
  if (!mayPairBack(state, location)) return {};
  const pairing: Pairing = {
    site: publicLocation(location),
    secret: null,
    from: null,
    pattern: report.pattern,
    archive: location,
    reportedArchive: null,
    isFollower: true,
    followedSite: report.site,
  };
  return { pairings: withPairing(state.pairings, pairing) };
}

/** A pairing that this site has made itself may be replaced. One that an operator has made may not. */
export const mayPairBack = (state: SiteState, location: string): boolean =>
  archivePairings(state).every(each => each.followedSite !== undefined && each.archive === location) &&
  state.unfollowedArchives?.includes(placeOf(location)) !== true;

/**
 * The report of the site to pair back with, unless that site is followed already. A lost site's report stays
 * in the archive, so the followed site gives way to a later report that has all the tenants it had taken.
 */
export function takerAmong(
  reports: readonly StandbyReport[],
  state: SiteState,
  replaced: readonly TenantInfo[],
): StandbyReport | undefined {
  const incarnations = new Set(replaced.map(({ incarnation }) => incarnation));
  const takenBy = ({ primaries }: StandbyReport): string[] =>
    primaries.filter(each => incarnations.has(each));
  const followed = reports.find(({ site }) => site === archivePairings(state)[0]?.followedSite);
  const supersedes = ({ time, primaries }: StandbyReport): boolean => {
    const taken = new Set(primaries);
    return (
      followed === undefined || (time > followed.time && takenBy(followed).every(each => taken.has(each)))
    );
  };
  return reports
    .filter(report => takenBy(report).length > 0 && supersedes(report))
    .toSorted((one, other) => other.time - one.time)[0];
}

/**
 * The primaries here whose loss is not counted, and whose old primary has reported a copy since the failover.
 * That site stores the count when it is fenced, or else by the time the copy is ready, so `stage` names both.
 */
export function countableAmong(
  local: readonly TenantInfo[],
  reports: readonly StandbyReport[],
): { readonly name: string; readonly stage: string }[] {
  const uncounted = local.filter(({ failover }) => failover?.lostTransactions === null);
  if (uncounted.length === 0) return [];
  return reports.flatMap(report => {
    const [ready, unready] = [new Set(report.ready), new Set(report.unready)];
    return uncounted.flatMap(({ name, incarnation, roleEpoch, failover }) =>
      report.time > (failover?.time ?? 0) && (ready.has(incarnation) || unready.has(incarnation))
        ? { name, stage: `${incarnation} ${roleEpoch} ${report.site} ${ready.has(incarnation)}` }
        : [],
    );
  });
}

/** The state after the operator has ended a pairing. */
export function unpaired(state: SiteState, ended: Pairing): Partial<SiteState> {
  const { site, from, archive } = ended;
  const pairings = withHeir(
    state.pairings.filter(each => each.site !== site),
    ended,
  );
  if (from !== null || archive === null) return { pairings };
  const places = new Set([...(state.unfollowedArchives ?? []), placeOf(archive)]);
  return { pairings, unfollowedArchives: [...places].slice(-pairingsMax) };
}
