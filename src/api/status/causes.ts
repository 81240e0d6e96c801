/**
 * Folds a site's findings into one entry for each thing that broke. `status`, the dashboard's banner and the
 * metric of causes only present this list. Pure. Must never leave out a finding that needs action.
 */
import { countText } from '../../base/quantities.ts';
import type { TenantInfo } from '../tenant-types.ts';
import { unseenPrimaryRisk } from './archive-sources.ts';
import { type Cause, causeSeverities } from './cause.ts';
import { type Finding, needsAction, tenantTransitions } from './findings.ts';
import { listText, namesOf, type Outage, type OutageFacts } from './outage.ts';
import { isRefused, outagesOf } from './outages.ts';
import { type CauseCode, ofSubject } from './problem.ts';
import { isSealed } from './tenant-state.ts';
import { hasLastingFault } from './transitions.ts';

/** The causes that refuse clients although each tenant here may look sound. */
const refusals: Partial<Record<CauseCode, string>> = {
  'two-primaries': 'Commits at one of them will be lost.',
  'no-primary': 'Clients can only read.',
  certificate: 'Clients that verify it are refused.',
  'size-limit': 'Writes that need more space fail.',
  exhausted: 'Clients of that server are refused.',
};

const causeNamesMax = 20;

export interface Diagnosis {
  /** The most harmful first. */
  readonly causes: readonly Cause[];
  /** The findings to which `causes` leaves nothing to add. */
  readonly folded: ReadonlySet<Finding>;
  /** The cause that a tenant's own finding is a symptom of, by the tenant's name. */
  readonly causeByTenant: ReadonlyMap<string, Cause>;
}

export function diagnose(all: OutageFacts): Diagnosis {
  const facts = { ...all, findings: all.findings.filter(({ transition }) => transition === undefined) };
  const changing = tenantTransitions(all.findings);
  const outages = outagesOf(
    facts,
    facts.tenants.filter(({ name }) => !changing.has(name)),
  );
  const byName = new Map(facts.tenants.map(info => [info.name, info]));
  const affected = new Set(outages.flatMap(({ tenants }) => tenants));
  const refused = new Set(outages.flatMap(outage => outage.refused ?? []));
  const stoppedWork = workStoppedBy(outages, facts);
  const hasFailedTenant = facts.tenants.some(({ failure }) => failure !== null);
  const isSymptom = (finding: Finding): boolean => {
    if (finding.cause === 'background') return stoppedWork.has(finding.problem);
    if (finding.cause === 'replica' && finding.area === 'cluster') return hasFailedTenant;
    if (finding.area !== 'tenant') return outages.some(({ explains }) => explains(finding));
    const info = byName.get(finding.tenant ?? '');
    return (
      info !== undefined &&
      affected.has(info) &&
      !hasOwnFault(info) &&
      (refused.has(info) || !isRefused(info))
    );
  };
  const folded = new Set(facts.findings.filter(isSymptom));
  const alike = Map.groupBy(
    facts.findings.filter(finding => needsAction(finding) && !folded.has(finding)),
    ({ area, cause, problem }) =>
      `${area} ${cause} ${problem.replaceAll(/[\w-]+/g, word => (byName.has(word) || /\d/.test(word) ? '#' : word))}`,
  );
  const others = [...alike.values()].flatMap(group => {
    // A cause quotes only the first step of its group, and a tenant's steps are listed under its name.
    if (group[0]?.tenant === null) folded.add(group[0]);
    return unexplained(group, byName, facts);
  });
  const isAwaited = outages.some(({ cause }) => cause === 'restart-check');
  const isAllServed =
    refused.size === 0 &&
    !facts.tenants.some(isRefused) &&
    [...outages, ...others].every(each => !each.refusal);
  const shown = [...outages.filter(outage => !(isAwaited && outage.isAwaited)), ...others];
  const causes = shown.map(outage => {
    const isCovered = shown.some(({ covers }) => covers?.includes(outage.cause));
    return causeOf(isCovered ? { ...outage, nextStep: null } : outage, facts.tenants, isAllServed);
  });
  const explained = new Set([...folded].flatMap(({ area, tenant }) => (area === 'tenant' ? tenant : [])));
  const rank = ({ severity }: Cause): number => causeSeverities.indexOf(severity);
  const causeByTenant = new Map<string, Cause>();
  for (const [index, cause] of causes.entries())
    for (const { name } of shown[index]?.tenants ?? []) {
      const known = causeByTenant.get(name);
      if (explained.has(name) && (known === undefined || rank(cause) < rank(known)))
        causeByTenant.set(name, cause);
    }
  for (const finding of all.findings) if (finding.transition !== undefined) folded.add(finding);
  return { causes: causes.sort((one, other) => rank(one) - rank(other)), folded, causeByTenant };
}

/** The errors with which background work fails during each kind of outage. */
const errorsDuring: Partial<Record<CauseCode, RegExp>> = {
  archive: /^OBS_ARCHIVE_/,
  site: /^OBS_PEER_/,
  link: /^OBS_PEER_/,
  server: /^OBS_(CLUSTER|NODE|LOG)_/,
  disk: /_FULL$/,
  lease: /^OBS_(FAILOVER|PEER)_/,
  'restart-check': /^OBS_(ARCHIVE|PEER|ROLE)_/,
};

/** The problems of the background work that fails because of these outages. */
function workStoppedBy(outages: readonly Outage[], { site }: OutageFacts): Set<string> {
  const stopped = site?.findings.filter(({ errorCode = '' }) =>
    outages.some(({ cause }) => errorsDuring[cause]?.test(errorCode)),
  );
  return new Set(stopped?.map(each => ofSubject(each).problem));
}

const outageStatuses = [
  'NORMAL',
  'NOT AVAILABLE',
  'CHECK NETWORK',
  'FETCH LOG TIMEOUT',
  'STANDBY LOG DISK IS FULL',
  'WAIT LOG STREAM CREATED',
];

/** No outage explains these either. */
const hasOwnFault = (info: TenantInfo): boolean =>
  hasLastingFault(info) ||
  info.fenced === true ||
  info.switchoverStatus !== 'NORMAL' ||
  isSealed(info) ||
  !outageStatuses.includes(info.standby?.syncStatus ?? 'NORMAL');

/** Findings that differ only in names and numbers, and that no outage explains. */
function unexplained(
  [first, ...more]: readonly Finding[],
  byName: ReadonlyMap<string, TenantInfo>,
  { site }: OutageFacts,
): Outage[] {
  if (first === undefined) return [];
  const { area, tenant, problem, summary, nextStep, cause = 'other' } = first;
  const tenants = [first, ...more].flatMap(each => byName.get(each.tenant ?? '') ?? []);
  const subject = tenant === null || area === 'alarm' ? '' : `${tenant}: `;
  return [
    {
      cause,
      problem: `${subject}${summary ?? problem}${more.length === 0 ? '' : ` (and ${more.length} more like it)`}`,
      detail: summary === undefined ? undefined : problem,
      since: site?.findings.find(each => each.cause === cause && ofSubject(each).problem === problem)?.since,
      nextStep,
      tenants,
      refused: area === 'tenant' ? tenants.filter(isRefused) : [],
      refusal: refusals[cause],
      risks: area === 'tenant' ? unseenPrimaryRisk(tenants) : [],
      explains: () => false,
    },
  ];
}

function causeOf(outage: Outage, all: readonly TenantInfo[], isAllServed: boolean): Cause {
  const { cause: code, problem, since = null, nextStep, tenants, refused = [], refusal, risks = [] } = outage;
  const { unwritten = [], detail } = outage;
  const names = [...new Set([...unwritten, ...namesOf(refused)])].slice(0, causeNamesMax);
  // The problem of a missing primary names its tenants itself.
  const isWholeSite = unwritten.length === all.length && tenants.length === all.length;
  const isNamed = isWholeSite || code === 'no-primary' || unwritten.length === 0;
  const isCritical = refused.length > 0 || refusal !== undefined || code === 'lease';
  const service = (): string | null => {
    if (all.length === 0) return null;
    if (refused.length > 0)
      return `Clients of ${refused.length} of ${countText(all.length, 'tenant')} are refused.`;
    if (!isAllServed) return 'This alone refuses no client.';
    const subject = all.length === 1 ? 'The tenant is' : `All ${all.length} tenants are`;
    return `${subject} served${all.some(({ role }) => role === 'PRIMARY') ? '' : ' for reads'}.`;
  };
  return {
    code,
    severity: isCritical ? 'critical' : 'warning',
    problem,
    ...(detail !== undefined && { detail }),
    since,
    tenants: tenants.length,
    ...(names.length > 0 && { names }),
    service:
      refusal === undefined ? service() : `${refusal}${isNamed ? '' : ` Affected: ${listText(unwritten)}.`}`,
    risk: risks.length === 0 ? null : risks.join(' '),
    nextStep,
  };
}
