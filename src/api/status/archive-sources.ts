/** Recognises the outages of standbys whose only source is an archive. Pure. */
import { countText } from '../../base/quantities.ts';
import { shellWord } from '../../base/shell-word.ts';
import type { TenantInfo } from '../tenant-types.ts';
import { archiveStandbysOf, standbyTestAt } from './absent-standbys.ts';
import { isPrimary, latest, namesOf, namesText, type Outage, type OutageFacts } from './outage.ts';
import { unlistedProblem } from './problem.ts';
import { sourceAddresses, sourceArchive } from './source-site.ts';

/** The last signs of life of one site's tenants are up to a watermark's usual interval apart. */
const sameMomentMicros = 15_000_000;

export function archiveSources({ tenants, siteNames }: OutageFacts): Outage[] {
  const byArchive = Map.groupBy(tenants, ({ standby }) =>
    !standby || standby.closed || sourceAddresses(standby) !== undefined ? undefined : sourceArchive(standby),
  );
  return [...byArchive].flatMap(([archive, standbys]) =>
    archive === undefined
      ? []
      : [
          ...sealed(standbys),
          ...unreadable(archive, standbys),
          ...silent(
            archive,
            standbys.filter(info => !awaitsPromotion(info)),
            siteNames,
          ),
        ],
  );
}

/** At the primary's site: the standby sites whose reports in the archive are overdue. */
export const silentArchiveStandbys = ({ tenants, site }: OutageFacts): Outage[] =>
  archiveStandbysOf(tenants, site)
    // While the archive fails here, a newer report may only be unreadable.
    .filter(
      ({ standby, primaries }) =>
        !standby.isCurrent && !primaries.some(({ archive }) => archive?.fault === 'unavailable'),
    )
    .map(({ standby: { site: name, time } }) => ({
      cause: 'site',
      problem: `${name} has not reported on its standbys in the archive`,
      since: time,
      nextStep: `Start ${name}, or repair its access to the archive. If it was removed for good: obstandby standby unfollow ${shellWord(name)}`,
      tenants: [],
      risks: [
        `${countText(lackingStandby(tenants, site).length, 'tenant')} may have no standby to fail over to.`,
      ],
      explains: () => false,
    }));

/** An old report lists only the tenants that its site followed then, so it cannot give the count. */
function lackingStandby(tenants: readonly TenantInfo[], site: OutageFacts['site']): TenantInfo[] {
  const hasStandby = standbyTestAt(site);
  return tenants.filter(info => isPrimary(info) && !hasStandby(info));
}

const awaitsPromotion = ({ standby }: TenantInfo): boolean => standby?.primaryLife?.isSealed === true;

/** The first half of a switchover has run at the other site. */
function sealed(standbys: readonly TenantInfo[]): Outage[] {
  const waiting = standbys.filter(awaitsPromotion);
  if (waiting.length === 0) return [];
  const whom = waiting.length === standbys.length ? '--all' : waiting[0]?.name;
  return [
    {
      cause: 'no-primary',
      problem: `The primary of ${namesText(waiting)} has sealed its log for a switchover`,
      unwritten: namesOf(waiting),
      refusal: `No site takes writes for ${countText(waiting.length, 'tenant')}.`,
      nextStep: `Finish the switchover: obstandby switchover ${whom} --to-primary. Or undo it with obstandby rollback ${whom} at the old primary's site.`,
      tenants: waiting,
      explains: () => false,
    },
  ];
}

export const cannotReadArchive = ({ standby }: TenantInfo): boolean =>
  (standby?.syncStatus === 'CHECK NETWORK' || standby?.primaryLife?.state === 'unreadable') &&
  sourceAddresses(standby) === undefined;

/** A standby that gets nothing from its only source, an archive, cannot tell whether its primary runs. */
export function unseenPrimaryRisk(tenants: readonly TenantInfo[]): string[] {
  const { length } = tenants.filter(
    info =>
      info.standby?.source?.startsWith('LOCATION=') === true &&
      !info.standby.closed &&
      info.fenced !== true &&
      (info.standby.syncStatus === 'NOT AVAILABLE' || cannotReadArchive(info)),
  );
  return length === 0
    ? []
    : [`If the primary is down, no site takes writes for ${countText(length, 'tenant')}.`];
}

function unreadable(archive: string, standbys: readonly TenantInfo[]): Outage[] {
  const failing = standbys.filter(cannotReadArchive);
  if (failing.length === 0) return [];
  const comment = failing[0]?.standby?.comment || 'the store does not respond';
  return [
    {
      cause: 'archive',
      problem: 'This site cannot read the archive, and has had no news of the primary',
      detail: comment.includes(archive) ? comment : `${archive}: ${comment}`,
      since: latest(failing.map(({ standby }) => standby?.lag.datumTime)),
      nextStep:
        "Repair the archive's storage or its mount at this site. To see whether the primary runs, run obstandby status at its site.",
      tenants: failing,
      risks: [
        ...unseenPrimaryRisk(failing),
        'The standbys fall behind, and a failover to this site would be refused.',
      ],
      explains: ({ cause, problem }) =>
        cause === 'archive' || problem.includes(`${unlistedProblem}: OBS_ARCHIVE_`),
    },
  ];
}

function silent(
  archive: string,
  standbys: readonly TenantInfo[],
  siteNames: OutageFacts['siteNames'],
): Outage[] {
  const heardAt = ({ standby }: TenantInfo): number | undefined => standby?.primaryLife?.time;
  const overdue = standbys.filter(({ standby }) => standby?.primaryLife?.state === 'silent');
  const since = latest(overdue.map(heardAt));
  if (since === undefined) return [];
  const isSiteAlive = standbys.some(info => (heardAt(info) ?? 0) > since + sameMomentMicros);
  const name = siteNames[overdue[0]?.standby?.primaryLife?.site ?? ''];
  const there = name ?? 'the primary site';
  const outage = { since, tenants: overdue, explains: () => false };
  if (isSiteAlive)
    return [
      {
        ...outage,
        cause: 'archive',
        problem: `The primary of ${namesText(overdue)} has written nothing to ${archive}`,
        risks: ['Other tenants are still archived there. A failover would lose any commit since then.'],
        nextStep: `Run obstandby status ${overdue[0]?.name} at ${there}.`,
      },
    ];
  return [
    {
      ...outage,
      cause: 'site',
      problem: `${name ?? 'The primary site'} has written nothing to ${archive}`,
      unwritten: namesOf(standbys),
      refusal: `If it is down, no site takes writes for ${countText(standbys.length, 'tenant')}.`,
      risks: ['If it has only lost the archive, it still commits, and this site falls behind.'],
      nextStep: `Run obstandby status at ${there}. If that site is lost, see what a failover would lose: obstandby failover --all --plan`,
    },
  ];
}
