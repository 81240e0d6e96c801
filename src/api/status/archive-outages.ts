/**
 * Recognises the outages of the archive that a pair shares. Archiving, the standbys' checks and the leases of
 * automatic failover each notice one at their own time, and it is still one cause. Pure.
 */
import { countText } from '../../base/quantities.ts';
import type { TenantInfo } from '../tenant-types.ts';
import { cannotReadArchive } from './archive-sources.ts';
import { archiveTrouble, storageStep } from '../../base/archive-trouble.ts';
import type { Finding } from './findings.ts';
import { isPrimary, latest, namesText, type Outage, type OutageFacts, restartRisk } from './outage.ts';
import { isSameArchive, type UnreadyTenant } from './readiness.ts';

type Archive = NonNullable<TenantInfo['archive']>;

export function archiveOutages(facts: OutageFacts): Outage[] {
  const failing = failingArchivers(facts);
  const here = standbysHere(facts, failing);
  const outages = [...failing, ...here, ...standbysThere(facts, [...failing, ...here])];
  const observer = observerOutage(facts);
  if (observer === null) return outages;
  const shared = facts.site?.autoFailover?.usesArchive && outages.find(({ isStorage }) => isStorage);
  if (!shared) return [...outages, observer];
  return outages.with(outages.indexOf(shared), {
    ...shared,
    risks: [...(shared.risks ?? []), ...(observer.risks ?? [])],
    explains: finding => shared.explains(finding) || observer.explains(finding),
  });
}

const hasFailingArchive = ({ role, archive }: TenantInfo): boolean =>
  role === 'PRIMARY' && (archive?.fault !== undefined || archive?.state === 'INTERRUPTED');

/** The standbys at paired sites that cannot use the archive which their failover needs. */
const blockedStandbys = (site: OutageFacts['site']): UnreadyTenant[] =>
  (site?.unready ?? []).filter(({ kind, remote }) => kind === 'refused' && remote !== undefined);

function primariesOf(standbys: readonly UnreadyTenant[], tenants: readonly TenantInfo[]): TenantInfo[] {
  const names = new Set(standbys.map(({ tenant }) => tenant));
  return tenants.filter(info => isPrimary(info) && names.has(info.name));
}

const awaitsBackup = ({ nextStepCode }: TenantInfo): boolean => nextStepCode === 'wait-for-backup';

const isAboutArchive = ({ cause }: Finding): boolean => cause === 'archive';

function wording(
  group: readonly TenantInfo[],
  { dest, comment, fault }: Archive,
): Pick<Outage, 'problem' | 'detail'> & { readonly risk: string } {
  const whom = namesText(group);
  const risk = 'New commits cannot be restored.';
  if (dest === 'none') return { problem: `Archiving has not started for ${whom}`, detail: comment, risk };
  if (group.every(awaitsBackup)) return { problem: `${dest} has no usable base backup of ${whom} yet`, risk };
  const detail = comment.includes(dest) ? comment : `${dest}: ${comment}`;
  return fault === 'unavailable' && archiveTrouble(comment) === 'absent'
    ? {
        problem: 'The archive has been missing from its location',
        detail,
        risk: 'Nothing can be restored from there, not even to an earlier time.',
      }
    : { problem: `Archiving has failed for ${whom}`, detail, risk };
}

function failingArchivers({ tenants, site }: OutageFacts): Outage[] {
  // After a failover the archive starts by itself, and the lost site is the cause.
  const hasLostSite = site?.findings.some(({ cause }) => cause === 'site') === true;
  const groups = Map.groupBy(
    tenants.filter(
      info => hasFailingArchive(info) && !(hasLostSite && info.nextStepCode === 'wait-for-pairing'),
    ),
    info => `${info.archive?.fault} ${info.archive?.dest} ${awaitsBackup(info)}`,
  );
  const restartsWithout = ({ followers }: TenantInfo): boolean =>
    followers.some(
      ({ site: id, connected }) =>
        connected && site?.pairings?.some(each => each.id === id && each.restartArchive),
    );
  return [...groups.values()].flatMap(group => {
    const [first] = group;
    if (!first?.archive) return [];
    const { dest, fault, comment } = first.archive;
    const names = new Set<string | null>(group.map(({ name }) => name));
    const isStorage = fault === 'unavailable';
    const isDecided = site?.openDecisions?.some(decision => decision.archives.includes(dest)) === true;
    // An idle tenant makes no request that could fail.
    const idle = tenants.filter(
      info => isPrimary(info) && info.archive?.dest === dest && !names.has(info.name),
    );
    const { risk, ...words } = wording(group, first.archive);
    return {
      ...words,
      cause: 'archive',
      // An SCN is a time, and the archive is complete up to this one.
      since: isStorage ? latest(group.map(({ archive }) => archive?.checkpointScn)) : undefined,
      nextStep: isStorage
        ? storageStep(dest, comment, isSameArchive(site?.autoFailover?.observer ?? '', dest))
        : (first.nextStep ?? `See obstandby archive status ${first.name}`),
      // The standbys' site may notice the failure before an idle primary does.
      tenants: [...new Set([...group, ...primariesOf(blockedStandbys(site), tenants)])],
      risks: [
        risk,
        ...(isStorage && idle.length > 0
          ? [`Expect the same for ${countText(idle.length, 'other tenant')} of this archive.`]
          : []),
        ...(isStorage && !isDecided ? restartRisk(group.filter(info => !restartsWithout(info))) : []),
      ],
      isStorage,
      isAwaited: isStorage && tenants.some(({ awaited }) => awaited?.archive === dest),
      explains: finding => isAboutArchive(finding) || (finding.area === 'job' && names.has(finding.tenant)),
    };
  });
}

const repairHere = "Repair the archive's storage, or this site's access to it.";

/** The archive that a failover needs, as this site sees it. */
function standbysHere({ tenants, findings }: OutageFacts, failing: readonly Outage[]): Outage[] {
  const own = tenants.filter(info => info.standby?.obstacle?.kind === 'refused' && !cannotReadArchive(info));
  const detail =
    own[0]?.standby?.obstacle?.problem ??
    findings.find(each => isAboutArchive(each) && each.area !== 'failover')?.problem;
  if (detail === undefined || (own.length === 0 && (failing.length > 0 || tenants.some(cannotReadArchive))))
    return [];
  return [
    {
      cause: 'archive',
      problem: 'This site cannot use the archive',
      detail,
      nextStep: repairHere,
      tenants: own,
      risks: ['A failover to this site would be refused.'],
      isStorage: true,
      explains: isAboutArchive,
    },
  ];
}

/** The same, as the standbys' site has reported it. */
function standbysThere({ tenants, site }: OutageFacts, known: readonly Outage[]): Outage[] {
  const remote = blockedStandbys(site);
  const theirs = primariesOf(remote, tenants);
  const there = remote[0]?.remote?.site;
  if (theirs.length === 0 || tenants.some(hasFailingArchive)) return [];
  const isKnown = known.length > 0;
  return [
    {
      cause: 'archive',
      problem: `${there} cannot use the archive${isKnown ? ' either' : ''}`,
      detail: remote[0]?.problem,
      nextStep: isKnown ? null : `Run obstandby status at ${there}.`,
      tenants: theirs,
      risks: [`A failover to ${there} would be refused.`],
      isStorage: true,
      explains: ({ cause, area }) => cause === 'archive' && area === 'failover',
    },
  ];
}

/** One of the two sites does not reach the observer, which may be the archive. */
function observerOutage({ site, findings, autoFailover }: OutageFacts): Outage | null {
  const info = site?.autoFailover;
  const explains = ({ area }: Finding): boolean => area === 'failover';
  if (info === undefined || !findings.some(explains) || findings.some(({ cause }) => cause === 'lease'))
    return null;
  const { isHere = !info.reachesObserver, problem: detail } = autoFailover?.observerFault ?? {};
  if (!isHere && detail === undefined) return null;
  const observer = info.usesArchive === true ? 'the archive' : `the observer at ${info.observer}`;
  const ownStep =
    info.usesArchive === true
      ? `${repairHere} If it was emptied, disable automatic failover, accept the archive, and enable it again.`
      : 'Start it, or repair the network to it. If it has lost its journal, run obstandby auto-failover enable again.';
  return {
    cause: 'observer',
    problem: `${isHere ? 'This site' : info.site} cannot use ${observer}`,
    detail,
    nextStep: isHere ? ownStep : `Run obstandby status at ${info.site}.`,
    tenants: [],
    risks: [
      info.observeOnly
        ? 'No automatic failover would be recorded.'
        : `If ${isHere ? info.site : 'this site'} is lost too, no site takes writes.`,
    ],
    explains,
  };
}
